//! Tests encrypted conversations as people use them: on the command line, in the terminal chat and with the Rust SDK.

mod commands;
mod lifetime;
mod resends;
mod sdk;

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::{Cluster, Ended, eventually, files, wait_until};

/// Nobody else writes this. It is in every encrypted text.
const SECRET: &str = "zq7secret";

/// A development cluster whose app allows encryption.
struct Setup(Cluster);

impl Setup {
    fn start() -> Self {
        let setup = Self(Cluster::start());
        setup.says("admin config set encryption.mode=allow");
        setup.wait_for_policy();
        setup
    }

    fn wait_for_policy(&self) {
        wait_until("the policy has arrived", || self.run("encryption status --user probe").code == 0);
    }

    /// Runs a command whose words have no blanks.
    fn run(&self, command: &str) -> Ended {
        self.0.run(&command.split(' ').chain(["--json"]).collect::<Vec<_>>(), b"")
    }

    /// The JSON lines of a command that must succeed.
    #[track_caller]
    fn says(&self, command: &str) -> Vec<Value> {
        let ended = self.run(command);
        assert_eq!(ended.code, 0, "{command}: {}{}", ended.stdout, ended.stderr);
        ended.rows()
    }

    /// The output for people.
    fn prints(&self, command: &str) -> Ended {
        self.0.run(&command.split(' ').collect::<Vec<_>>(), b"").well()
    }

    /// The reason why a command is refused.
    #[track_caller]
    fn refusal(&self, command: &str) -> Value {
        let ended = self.run(command);
        assert_eq!(ended.code, 3, "{command}: {}{}", ended.stdout, ended.stderr);
        let of_line = ended.rows().first().map(|line| line["error"].clone());
        of_line.unwrap_or_else(|| ended.error())["reason"].clone()
    }

    fn seq(&self, command: &str) -> u64 {
        self.says(command)[0]["seq"].as_u64().unwrap()
    }

    /// The texts of a conversation's messages, or the causes why they cannot be read.
    fn texts(&self, conversation_and_options: &str) -> Vec<String> {
        let events = self.says(&format!("history {conversation_and_options} --messages-only"));
        let text = |event: &Value| event["undecryptable"].as_str().or(event["body"].as_str()).unwrap().to_owned();
        events.iter().map(text).collect()
    }

    fn dir(&self) -> &Path {
        self.0.dir.path()
    }

    /// Whether the key store of a user's first device has this text.
    fn device_has(&self, user: &str, text: &str) -> bool {
        !files_with(&self.dir().join("devices").join(user).join("cli-1"), text).is_empty()
    }

    /// The files of the servers that have this text.
    fn on_servers(&self, text: &str) -> Vec<PathBuf> {
        let devices = self.dir().join("devices");
        files_with(self.dir(), text).into_iter().filter(|path| !path.starts_with(&devices)).collect()
    }
}

fn files_with(dir: &Path, text: &str) -> Vec<PathBuf> {
    let has = |path: &PathBuf| String::from_utf8_lossy(&crate::support::tables::decompressed(path)).contains(text);
    files(dir).into_iter().filter(has).collect()
}
