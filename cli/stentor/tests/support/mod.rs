//! The harness of `tests/testkit`, and what only these tests add to it.

pub(crate) mod device;
#[path = "../../../../raft-store/tests/support/tables.rs"]
pub(crate) mod tables;
pub(crate) mod terminal;

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command},
    time::{Duration, Instant},
};

use serde_json::Value;
use stentor_client::{Client, Incoming};
pub(crate) use stentor_testkit::*;

/// Awaits what must happen before the deadline.
pub(crate) async fn soon<T>(what: &str, future: impl Future<Output = T>) -> T {
    tokio::time::timeout(DEADLINE, future).await.unwrap_or_else(|_| panic!("{what} did not happen in time"))
}

/// Waits for a condition.
pub(crate) async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + DEADLINE;
    while !holds().await {
        assert!(Instant::now() < deadline, "not in time: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Blocks until a condition holds, with the deadline of [`eventually`].
pub(crate) fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    eventually(what, || holds().then_some(()));
}

/// Waits for a value.
pub(crate) async fn until_some<T>(what: &str, find: impl AsyncFn() -> Option<T>) -> T {
    let deadline = Instant::now() + DEADLINE;
    loop {
        if let Some(found) = find().await {
            return found;
        }
        assert!(Instant::now() < deadline, "not in time: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// JSON leaves an empty list out.
pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// JSON has a 64-bit number as a string, and leaves 0 out.
pub(crate) fn number(value: &Value) -> u64 {
    value.as_str().map_or(0, |text| text.parse().unwrap())
}

/// All files below a folder.
pub(crate) fn files(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

/// The answer of a call that is refused for this reason.
pub(crate) fn refused(reason: &str) -> Result<Value, String> {
    Err(reason.to_owned())
}

/// A gRPC request with a bearer token.
pub(crate) fn with_token<T>(message: T, token: &str) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
    request
}

/// The first item of a client from which `pick` makes something.
pub(crate) async fn next<T>(client: &Client, pick: impl Fn(Incoming) -> Option<T>) -> T {
    loop {
        if let Some(picked) = pick(tokio::time::timeout(DEADLINE, client.next()).await.unwrap().unwrap()) {
            return picked;
        }
    }
}

/// A child process that is killed when dropped.
pub(crate) struct Process(pub(crate) Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Sends a signal such as `-TERM`.
pub(crate) fn kill(signal: &str, pid: u32) {
    assert!(Command::new("kill").args([signal, &pid.to_string()]).status().unwrap().success());
}

/// The `cluster.json` in a cluster's folder.
pub(crate) fn cluster_file(dir: &Path) -> Value {
    serde_json::from_slice(&fs::read(dir.join("cluster.json")).unwrap()).unwrap()
}
