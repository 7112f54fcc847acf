//! The consumer's state in memory and on disk. A commit's payload has the apps that differ from a checkpoint file, so its size
//! follows the active apps. An index with few apps has no checkpoint.

use std::{collections::BTreeMap, fs, path::Path, sync::Arc};

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::Value;
use stentor_proto::{Message, ids::AppId, internal::SearchShard};
use tantivy::Directory;

use super::{directory::Folder, snapshot::corrupt};
use crate::keys::{self, FORMAT};

/// The end of a checkpoint's file name.
pub(super) const CHECKPOINT_SUFFIX: &str = ".checkpoint";
/// An index with fewer apps starts no checkpoint.
const MIN_APPS: usize = 32;

/// The state by app. Copies share the apps that have not changed.
pub(super) type States = BTreeMap<AppId, Arc<AppState>>;

/// Keys and values, sorted. A map would allocate room for 11 of them at once.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct AppState(Vec<(Box<str>, Box<[u8]>)>);

impl AppState {
    fn find(&self, key: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|entry| str::cmp(&entry.0, key))
    }

    pub(super) fn get(&self, key: &str) -> Option<Vec<u8>> {
        self.find(key).ok().map(|at| self.0[at].1.to_vec())
    }

    /// `None` removes the key.
    pub(super) fn set(&mut self, key: String, value: Option<Vec<u8>>) {
        match (self.find(&key), value) {
            (Ok(at), Some(value)) => self.0[at].1 = value.into(),
            (Ok(at), None) => _ = self.0.remove(at),
            (Err(at), Some(value)) => {
                self.0.reserve_exact(1);
                self.0.insert(at, (key.into(), value.into()));
            }
            (Err(_), None) => {}
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// True during a scan or with damage. A conversation's id can name users, so no checkpoint may keep it after their erasure.
    fn names_conversation(&self) -> bool {
        let mut shards = self.0.iter().filter_map(|(_, value)| SearchShard::decode(&value[..]).ok());
        shards.any(|shard| !shard.conversation.is_empty() || !shard.ranges.is_empty() || !shard.unreadable.is_empty())
    }
}

/// The states that payloads leave out.
#[derive(Default)]
pub(super) struct Checkpoint {
    /// Empty if there is none.
    pub(super) file: String,
    states: States,
    /// The sum of the apps in all payloads since it was written or loaded.
    written: usize,
}

impl Checkpoint {
    /// Returns the checkpoint that a payload names, and the states of all apps.
    pub(super) fn load(folder: &Path, payload: &str) -> tantivy::Result<(Self, States)> {
        let (file, changed) = decode(payload)?;
        let states = if file.is_empty() { States::new() } else { decode(&fs::read_to_string(folder.join(&file))?)?.1 };
        let mut all = states.clone();
        all.extend(changed);
        Ok((Self { file, states, written: 0 }, all))
    }

    /// The payload of the next commit. It first writes a new checkpoint if an app was removed, or if the payloads have cost as
    /// much as one. The caller deletes the previous file after the commit.
    pub(super) fn payload(&mut self, folder: &Path, states: &States) -> tantivy::Result<String> {
        let mut changed = self.changed(states);
        self.written += changed.len();
        let added = changed.keys().filter(|app| !self.states.contains_key(*app)).count();
        let has_removal = self.states.len() + added > states.len();
        if has_removal || (MIN_APPS..=self.written).contains(&states.len()) {
            let mut kept = states.clone();
            kept.retain(|_, state| !state.names_conversation());
            let text = encode("", &kept);
            let file = format!("{:x}{CHECKPOINT_SUFFIX}", keys::hash(&[text.as_str()]));
            Folder::open(folder)?.atomic_write(Path::new(&file), text.as_bytes())?;
            *self = Self { file, states: kept, written: 0 };
            changed = self.changed(states);
        }
        Ok(encode(&self.file, &changed))
    }

    fn changed(&self, states: &States) -> States {
        let changed = states.iter().filter(|&(app, state)| self.states.get(app) != Some(state));
        changed.map(|(app, state)| (app.clone(), state.clone())).collect()
    }
}

/// The format, a checksum, the checkpoint's file name and JSON.
fn encode(checkpoint: &str, states: &States) -> String {
    // App by app, since a JSON tree of all takes several times the memory.
    let mut body = format!("{checkpoint}{{");
    for (number, (app, state)) in states.iter().enumerate() {
        let values: Value = state.0.iter().map(|(key, value)| (&**key, BASE64_STANDARD.encode(value))).collect();
        let separator = if number > 0 { "," } else { "" };
        body += &format!("{separator}{}:{values}", Value::from(app.as_str()));
    }
    body.push('}');
    format!("{FORMAT} {:x} {body}", keys::hash(&[body.as_str()]))
}

fn decode(text: &str) -> tantivy::Result<(String, States)> {
    let rest = text.strip_prefix(&format!("{FORMAT} ")).ok_or_else(|| corrupt("the index has another format"))?;
    let parse = || -> Option<(String, States)> {
        let (_, body) = rest.split_once(' ').filter(|&(sum, body)| sum == format!("{:x}", keys::hash(&[body])))?;
        let (checkpoint, json) = body.split_at(body.find('{')?);
        let mut states = States::new();
        for (app, values) in serde_json::from_str::<BTreeMap<String, BTreeMap<String, String>>>(json).ok()? {
            let mut state = AppState(Vec::with_capacity(values.len()));
            for (key, value) in values {
                state.set(key, Some(BASE64_STANDARD.decode(value).ok()?));
            }
            states.insert(AppId::new(app).ok()?, Arc::new(state));
        }
        Some((checkpoint.to_owned(), states))
    };
    parse().ok_or_else(|| corrupt("the consumer's state has a wrong checksum"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::app;

    #[test]
    fn a_payload_of_0_3_0_is_read_and_written_unchanged() {
        let payload = r#"1 e2a871c5a87ea8eee4886a683b6ed81d {"demo":{"build":"CciqxmUdWR9PEI2ctbatNA==","shard/1":"CciqxmUdWR9PEgiIbjqXqIldRiABQICAAQ=="}}"#;
        let folder = tempfile::tempdir().unwrap();
        let (mut checkpoint, states) = Checkpoint::load(folder.path(), payload).unwrap();
        assert!(SearchShard::decode(&states[&app("demo")].get("shard/1").unwrap()[..]).unwrap().built);
        assert_eq!(checkpoint.payload(folder.path(), &states).unwrap(), payload);
    }
}
