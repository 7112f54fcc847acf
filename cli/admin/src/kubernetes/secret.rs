//! Reads and writes the entries of a Kubernetes Secret, preserving the rest of the object.

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::{Map, Value, json};
use stentor_cli_core::failure::Failure;

use super::api::Api;

/// How often somebody else may have been faster.
const ATTEMPTS: usize = 10;

/// What became of a Secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Kept,
    Created,
    Renewed,
}

/// An object of the API.
#[derive(Debug, Clone)]
pub(super) struct Secret(Value);

impl Secret {
    /// An empty one of a type that never changes.
    pub(super) fn new(name: &str, kind: &str, labels: &[(String, String)]) -> Self {
        let labels: Map<String, Value> = labels.iter().map(|(key, value)| (key.clone(), json!(value))).collect();
        Self(json!({
            "apiVersion": "v1", "kind": "Secret", "type": kind, "metadata": { "name": name, "labels": labels },
            "data": {},
        }))
    }

    pub(super) fn kind(&self) -> &str {
        self.0["type"].as_str().unwrap_or_default()
    }

    pub(super) fn name(&self) -> &str {
        self.0["metadata"]["name"].as_str().unwrap_or_default()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0["data"].as_object().is_none_or(Map::is_empty)
    }

    /// One of its texts.
    pub(super) fn get(&self, key: &str) -> Option<String> {
        let bytes = BASE64_STANDARD.decode(self.0["data"].get(key)?.as_str()?).ok()?;
        String::from_utf8(bytes).ok().filter(|text| !text.is_empty())
    }

    pub(super) fn set(&mut self, key: &str, text: &str) {
        if !self.0["data"].is_object() {
            self.0["data"] = json!({});
        }
        self.0["data"][key] = json!(BASE64_STANDARD.encode(text));
    }

    pub(super) fn remove(&mut self, key: &str) {
        self.0["data"].as_object_mut().and_then(|data| data.remove(key));
    }

    /// Changes the Secret of the cluster that `new` names, or creates it. When somebody else does so at the same time, his
    /// work is looked at and not undone.
    pub(super) async fn settle(
        api: &Api,
        new: Self,
        mut change: impl FnMut(&mut Self) -> Result<Change, Failure>,
    ) -> Result<(Self, Change), Failure> {
        let collection = format!("/api/v1/namespaces/{}/secrets", api.namespace);
        let path = format!("{collection}/{}", new.name());
        for _ in 0..ATTEMPTS {
            let found = api.get(&path).await?.map(Self);
            let is_new = found.is_none();
            let mut secret = found.unwrap_or_else(|| new.clone());
            let changed = change(&mut secret)?;
            let is_done = match (changed, is_new) {
                (Change::Kept, _) => true,
                (_, true) => api.create(&collection, &secret.0).await?,
                (_, false) => api.replace(&path, &secret.0).await?,
            };
            if is_done {
                return Ok((secret, changed));
            }
        }
        Err(Failure::failed(format_args!("others keep changing the Secret {}", new.name())))
    }
}
