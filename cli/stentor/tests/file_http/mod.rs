//! Tests `/files` of real gateways over HTTP/1.1. `tests/files.sh` adds a browser, HTTP/2, nginx and S3.

mod access;
mod downloads;
mod faults;
mod quota;
mod uploads;
pub(crate) mod wire;

use std::{fs, path::PathBuf};

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::json;

use self::wire::Http;
use crate::support::processes::Processes;

const MIB: usize = 1024 * 1024;

/// A cluster with two gateways, and with ann and bob in the group `tea`.
struct Setup {
    cluster: Processes,
    /// At the first gateway.
    ann: Http,
}

impl Setup {
    fn start() -> Self {
        let cluster = Processes::with(&["--brokers", "1", "--gateways", "2", "--shards", "1"]);
        cluster.run(&["conversation", "create", "--kind", "group", "--id", "tea", "--participant", "bob"], b"").well();
        let ann = Http { at: cluster.quic("gateway-1"), token: cluster.token("ann", "phone") };
        Self { cluster, ann }
    }

    fn user(&self, user: &str, gateway: &str) -> Http {
        Http { at: self.cluster.quic(gateway), token: self.cluster.token(user, "phone") }
    }

    fn metric(&self, gateway: &str, name: &str) -> usize {
        self.cluster.metrics(gateway)[&format!("stentor_gateway_{name}")] as usize
    }

    /// The pieces of a file in the store, in their order.
    fn pieces(&self, path: &str) -> Vec<PathBuf> {
        let mut found = vec![self.cluster.dir.join("files")];
        for _ in 0..4 {
            let entries = found.iter().filter_map(|folder| fs::read_dir(folder).ok()).flatten();
            found = entries.map(|entry| entry.unwrap().path()).collect();
        }
        found.retain(|piece| piece.parent().unwrap().ends_with(id(path)) && piece.file_name().unwrap().len() == 16);
        found.sort();
        found
    }

    /// Sends an upload of ann in a message.
    fn send(&self, path: &str) {
        self.ann.call("Messages/Send", &json!({ "conversation": "tea", "files": [id(path)] })).expect(200);
    }

    /// Restarts the second gateway with another section `[files]`, or with none.
    fn reconfigure(&self, files: Option<&str>) -> Http {
        let path = self.cluster.config("gateway-2");
        let mut config: toml::Table = fs::read_to_string(&path).unwrap().parse().unwrap();
        config.remove("files");
        config.extend(files.map(|text| ("files".to_owned(), toml::Value::Table(text.parse().unwrap()))));
        fs::write(&path, toml::to_string(&config).unwrap()).unwrap();
        self.cluster.run(&["cluster", "kill", "gateway-2"], b"").well();
        self.cluster.run(&["cluster", "start", "gateway-2"], b"").well();
        self.user("ann", "gateway-2")
    }
}

fn id(path: &str) -> &str {
    path.rsplit_once('.').unwrap().1
}

/// Bytes that differ at every distance that matters here.
fn content(length: usize) -> Vec<u8> {
    let mut bytes = (0..251).collect::<Vec<u8>>().repeat(length / 251 + 1);
    bytes.truncate(length);
    bytes
}

/// A PNG of one pixel.
fn picture() -> Vec<u8> {
    let text = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==";
    BASE64_STANDARD.decode(text).unwrap()
}
