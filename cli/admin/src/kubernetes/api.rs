//! A client for the Kubernetes API that uses the pod's service account. It retries transient errors, reports others
//! with the API's message, and never treats a missing response as a result.

use std::{
    fmt::Display,
    path::{Path, PathBuf},
    time::Duration,
};

use serde_json::Value;
use stentor_cli_core::{failure::Failure, output::Output};
use stentor_transport::{
    Address,
    client::{Client, Method, Options},
};
use tokio::time::Instant;

/// A control plane that is upgraded is away for longer than a moment.
const TRY_FOR: Duration = Duration::from_secs(60);
const AGAIN: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(10);

const CONFLICT: u16 = 409;
/// All brokers of a new cluster write one ConfigMap at the same time.
const MAX_CONFLICTS: usize = 100;
/// Ten times what an object may have.
const MAX_ANSWER_BYTES: usize = 16 * 1024 * 1024;

/// See the module.
pub(super) struct Api {
    client: Client,
    server: Address,
    account: PathBuf,
    /// The pod's own.
    pub(super) namespace: String,
    output: Output,
}

impl Api {
    /// Finds it as every pod does: by variables of its environment and the files of its service account.
    pub(super) fn of_pod(account: &Path, output: Output) -> Result<Self, Failure> {
        let variable = |name: &str| {
            std::env::var(name).map_err(|_| {
                Failure::misuse(format_args!("{name} is not set: this command runs in a pod of Kubernetes"))
            })
        };
        let place = format!("{}:{}", variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        let server: Address = place.parse().map_err(Failure::misuse)?;
        let ca = account.join("ca.crt");
        let options =
            Options { ca: Some(&ca), timeout: TIMEOUT, max_response_bytes: MAX_ANSWER_BYTES, uses_proxy: true };
        let client = Client::new(&format!("https://{server}"), options).map_err(Failure::misuse)?;
        let namespace = read(account, "namespace")?;
        Ok(Self { client, server, account: account.to_owned(), namespace, output })
    }

    /// An object; `None` if there is none.
    pub(super) async fn get(&self, path: &str) -> Result<Option<Value>, Failure> {
        match self.call(("GET", path), None).await? {
            (404, _) => Ok(None),
            answer => done(("GET", path), answer).map(Some),
        }
    }

    /// Creates an object in a collection. False: there is one of that name.
    pub(super) async fn create(&self, collection: &str, object: &Value) -> Result<bool, Failure> {
        self.write(("POST", collection), object).await
    }

    /// Puts an object into the place of the version that it was made of. False: somebody has changed it since.
    pub(super) async fn replace(&self, path: &str, object: &Value) -> Result<bool, Failure> {
        self.write(("PUT", path), object).await
    }

    /// Edits an object of the pod's namespace and returns the result; `None` if there is none. After a concurrent write,
    /// `edit` runs again on the newer version.
    pub(super) async fn update(
        &self,
        resource: &str,
        name: &str,
        edit: impl Fn(&mut Value),
    ) -> Result<Option<Value>, Failure> {
        let path = format!("/api/v1/namespaces/{}/{resource}/{name}", self.namespace);
        for _ in 0..MAX_CONFLICTS {
            let Some(found) = self.get(&path).await? else { return Ok(None) };
            if !found["metadata"].is_object() {
                return Err(Failure::failed(format_args!("the Kubernetes API answers GET {path} with no object")));
            }
            let mut edited = found.clone();
            edit(&mut edited);
            if edited == found || self.replace(&path, &edited).await? {
                return Ok(Some(edited));
            }
        }
        Err(Failure::failed(format_args!("others keep changing {resource}/{name}")))
    }

    async fn write(&self, call: (&str, &str), object: &Value) -> Result<bool, Failure> {
        match self.call(call, Some(object)).await? {
            (CONFLICT, _) => Ok(false),
            answer => done(call, answer).map(|_| true),
        }
    }

    async fn call(&self, call: (&str, &str), object: Option<&Value>) -> Result<(u16, Value), Failure> {
        let body = object.map(Value::to_string).unwrap_or_default();
        let method: Method = call.0.parse().map_err(Failure::failed)?;
        let failed = |why: &dyn Display| format!("{} https://{}{}: {why}", call.0, self.server, call.1);
        let (deadline, mut is_told) = (Instant::now() + TRY_FOR, false);
        loop {
            // It is a new one every hour.
            let bearer = format!("Bearer {}", read(&self.account, "token")?);
            let headers = [("authorization", &*bearer), ("content-type", "application/json")];
            let why = match self.client.send(method.clone(), call.1, &headers, body.clone()).await {
                Ok(response) if response.is_truncated => {
                    failed(&format_args!("the response broke off, or has more than {MAX_ANSWER_BYTES} bytes"))
                }
                Ok(response) => {
                    let (status, said) = (response.status, serde_json::from_slice(&response.body).unwrap_or_default());
                    if status != 429 && status < 500 {
                        return Ok((status, said));
                    }
                    refusal(call, status, &said)
                }
                Err(error) if error.is_permanent() => return Err(Failure::Failed(failed(&error))),
                Err(error) => failed(&error),
            };
            if Instant::now() + AGAIN >= deadline {
                return Err(Failure::Failed(why));
            }
            if !std::mem::replace(&mut is_told, true) {
                self.output.news(&format!("trying again: {why}"));
            }
            tokio::time::sleep(AGAIN).await;
        }
    }
}

fn done(call: (&str, &str), (status, said): (u16, Value)) -> Result<Value, Failure> {
    if (200..300).contains(&status) { Ok(said) } else { Err(Failure::Failed(refusal(call, status, &said))) }
}

fn refusal((method, path): (&str, &str), status: u16, said: &Value) -> String {
    let why = said["message"].as_str().map(|why| format!(": {why}")).unwrap_or_default();
    format!("the Kubernetes API answers {method} {path} with {status}{why}")
}

fn read(account: &Path, name: &str) -> Result<String, Failure> {
    let path = account.join(name);
    let text = std::fs::read_to_string(&path);
    text.map(|text| text.trim().to_owned()).map_err(|error| {
        let path = path.display();
        Failure::misuse(format_args!("cannot read {path}: {error}. Does the pod have a service account?"))
    })
}
