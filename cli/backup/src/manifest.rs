//! The manifest, which lists the chunks of one backup. Every later release must be able to read it.

use std::collections::HashMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{chunk::hex, lineage::Lineage};

/// The format that is written. Formats 1 and 2 are read as it is: they only lack fields.
const FORMAT: u32 = 3;

/// One backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    format: u32,
    /// When it was begun, in UTC: `20261220T181500.123Z`.
    pub id: String,
    /// Whose it is.
    pub cluster_id: String,
    /// When it was begun, in ms since 1970. All that was acknowledged by then is in it.
    pub begun_ms: u64,
    /// When it was complete.
    pub done_ms: u64,
    /// The apps and their settings.
    pub apps: Vec<App>,
    /// The only app of the backup; `None` if it has the whole cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// The apps whose restore was unfinished, so that the backup has only a part of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unfinished_apps: Vec<String>,
    /// The chunks that have `apps`. If there are any, the stored manifest has only the names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) settings: Vec<String>,
    /// The chunks of further revocations and suspensions, for [`crate::read_access`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub access: Vec<String>,
    /// The cluster's version of `access`.
    #[serde(default)]
    pub(crate) access_version: Hex,
    /// The names of the safeguards that were on. A restore does not change those of its target.
    #[serde(default)]
    pub safeguards: Vec<String>,
    /// The cluster's shards as they were.
    pub shards: Vec<Shard>,
    /// How much there is.
    pub totals: Totals,
    /// The chunks, in the order in which they are restored.
    pub pieces: Vec<Piece>,
    /// Which cluster made it; `None` in a backup of 0.2.0.
    #[serde(default)]
    pub lineage: Option<Lineage>,
    /// The shards that could not be read. Empty in a complete backup.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<u32>,
    /// The place has copies of its files.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_files: bool,
    /// The ids of the files that the cluster's store lacked, in ascending order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_files: Vec<String>,
    /// Whether it is encrypted. Set by the reader from what it found.
    #[serde(skip)]
    pub encrypted: bool,
    /// Where the next backup continues.
    #[serde(default)]
    pub(crate) cursors: Vec<Cursor>,
}

/// The state of a shard that its conversations, or its users, were read from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cursor {
    pub(crate) shard: u32,
    pub(crate) users: bool,
    /// As the broker reported it.
    pub(crate) position: Hex,
    /// False in a backup of 0.3.0 or older, whose users must be read whole once.
    #[serde(default)]
    pub(crate) has_push_tokens: bool,
    /// Key prefixes of the conversations that were left out because they were being restored or imported.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) unfinished: Vec<Hex>,
}

/// Bytes that JSON has as hexadecimal text.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Hex(pub Vec<u8>);

impl From<Hex> for String {
    fn from(bytes: Hex) -> Self {
        hex(&bytes.0)
    }
}

impl TryFrom<String> for Hex {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let byte = |at: usize| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
        (0..text.len()).step_by(2).map(byte).collect::<Option<_>>().map(Self).ok_or("expected hexadecimal digits")
    }
}

/// An app.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct App {
    /// Its name.
    pub app: String,
    /// The keys that sign its tokens.
    pub keys: Vec<AppKey>,
    /// The age at which its events are removed; 0: never.
    #[serde(default)]
    pub retention_ms: u64,
    /// Its revoked tokens.
    #[serde(default)]
    pub revocations: Vec<Revocation>,
    /// Its `stentor.v1.AppConfig`, encoded.
    #[serde(default)]
    pub config: Hex,
    /// Its suspended users.
    #[serde(default)]
    pub suspensions: Vec<Suspension>,
    /// Its integrations, encoded. They include the secrets of webhooks and push providers.
    #[serde(default)]
    pub integrations: Hex,
}

impl App {
    /// An app without settings.
    pub fn named(app: &str) -> Self {
        Self { app: app.to_owned(), ..Self::default() }
    }
}

/// A suspended user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspension {
    /// The user.
    pub user: String,
    /// When the suspension began.
    pub since_ms: u64,
    /// When it ends; 0: when it is lifted.
    pub until_ms: u64,
}

/// A revoked token, or the revoked tokens of a user or a device.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revocation {
    /// The SHA-256 of a single token; `user` is then empty.
    pub token: Hex,
    /// The user.
    pub user: String,
    /// Only the tokens of this device; empty: all of the user's.
    pub device: String,
    /// Tokens issued after this time stay valid.
    pub issued_ms: u64,
    /// When the revocation ends.
    pub until_ms: u64,
}

/// A public key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppKey {
    /// Its name in tokens.
    pub kid: String,
    /// `EdDSA` or `ES256`.
    pub algorithm: String,
    /// The key.
    pub public_key_pem: String,
}

/// A shard and its slots, [`first_slot`, `end_slot`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    /// Its number.
    pub shard: u32,
    /// Its first slot.
    pub first_slot: u32,
    /// The slot behind its last one.
    pub end_slot: u32,
}

impl Shard {
    /// The bounds of its keys.
    pub(crate) fn keys(&self) -> [[u8; 2]; 2] {
        [self.first_slot, self.end_slot].map(|slot| (slot as u16).to_be_bytes())
    }
}

/// What a backup has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// Conversations.
    pub conversations: u64,
    /// Users.
    pub users: u64,
    /// Events.
    pub events: u64,
    /// Bytes of rows, before they are compressed.
    pub bytes: u64,
    /// Complete files.
    #[serde(default)]
    pub files: u64,
}

/// What a chunk has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum What {
    /// Blocks of events.
    Events,
    /// The other rows of conversations.
    Conversations,
    /// Rows of users.
    Users,
}

/// A chunk and its place in the backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    /// What it has.
    pub what: What,
    /// Of which shard.
    pub shard: u32,
    /// The SHA-256 of its rows, or their HMAC in an encrypted backup.
    pub chunk: String,
    /// Bytes of its rows.
    pub bytes: u64,
    /// Chunks of events form runs, each in key order. A conversation's later events are in the same or a later run.
    #[serde(default)]
    pub(crate) run: u64,
    /// The key of its first row; empty in a backup of 0.2.0.
    #[serde(default)]
    pub(crate) first: Hex,
    /// How many events, conversations or users it has; 0 in a backup of 0.2.0.
    #[serde(default)]
    pub(crate) count: u64,
    /// How many rows of complete files it has.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) files: u64,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl Totals {
    pub(crate) fn of<'a>(pieces: impl IntoIterator<Item = &'a Piece>) -> Self {
        let mut totals = Self::default();
        for piece in pieces {
            totals.bytes += piece.bytes;
            totals.files += piece.files;
            match piece.what {
                What::Events => totals.events += piece.count,
                What::Conversations => totals.conversations += piece.count,
                What::Users => totals.users += piece.count,
            }
        }
        totals
    }
}

impl Manifest {
    pub(crate) fn new(cluster_id: String, begun_ms: u64) -> Self {
        Self { format: FORMAT, id: id(begun_ms), cluster_id, begun_ms, ..Self::default() }
    }

    /// Whether some shards are missing.
    pub fn is_partial(&self) -> bool {
        !self.missing.is_empty()
    }

    /// Whether the app can be restored from it.
    pub fn has_app(&self, app: &str) -> bool {
        self.apps.iter().any(|known| known.app == app) && self.unfinished_apps.iter().all(|known| known != app)
    }

    /// Marks a manifest as being of today's format before it is written, since a rewritten old one can gain chunks of settings.
    pub(crate) fn set_format(&mut self) {
        self.format = FORMAT;
    }

    /// The names of all its chunks.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = &String> {
        self.pieces.iter().map(|piece| &piece.chunk).chain(&self.settings).chain(&self.access)
    }

    /// The chunks for whose key range `[first, end)` the test holds. A range can be wider than the chunk's keys.
    pub(crate) fn pieces_in(&self, test: impl Fn(&[u8], &[u8]) -> bool) -> Vec<&Piece> {
        let shards: HashMap<u32, _> = self.shards.iter().map(|shard| (shard.shard, shard.keys())).collect();
        let run = |piece: &Piece| (piece.what, piece.shard, piece.run);
        let mut found = Vec::new();
        for (at, piece) in self.pieces.iter().enumerate() {
            let [first, end] = shards.get(&piece.shard).copied().unwrap_or([[0; 2], [0xff; 2]]);
            // A backup of 0.2.0 does not say where its runs end.
            let next = self.pieces.get(at + 1).filter(|next| self.lineage.is_some() && run(next) == run(piece));
            let end = next.map_or(end.as_slice(), |next| next.first.0.as_slice());
            if test(first.as_slice().max(piece.first.0.as_slice()), end) {
                found.push(piece);
            }
        }
        found
    }

    pub(crate) fn to_json(&self) -> Vec<u8> {
        // Texts and numbers alone: it cannot fail.
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub(crate) fn from_json(text: &[u8]) -> Result<Self, String> {
        let manifest: Self = serde_json::from_slice(text).map_err(|error| format!("it is no manifest: {error}"))?;
        if manifest.format > FORMAT {
            return Err(format!("it has the format {}, which a later release has written", manifest.format));
        }
        Ok(manifest)
    }

    /// What a manifest's name has of its hash.
    pub(crate) fn mark(text: &[u8]) -> String {
        hex(&ring::digest::digest(&ring::digest::SHA256, text).as_ref()[..8])
    }

    /// The shard that had a slot.
    pub(crate) fn shard_of(&self, slot: u16) -> Option<u32> {
        let has = |shard: &&Shard| (shard.first_slot..shard.end_slot).contains(&slot.into());
        self.shards.iter().find(has).map(|shard| shard.shard)
    }
}

/// A time as an id that sorts by it.
fn id(ms: u64) -> String {
    let time = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()).unwrap_or_default();
    time.strftime("%Y%m%dT%H%M%S%.3fZ").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_the_time_in_utc() {
        assert_eq!(id(0), "19700101T000000.000Z");
        assert_eq!(id(951_827_696_000), "20000229T123456.000Z");
        assert_eq!(id(1_798_761_599_999), "20261231T235959.999Z");
    }

    #[test]
    fn a_manifest_of_a_later_release_is_refused() {
        let manifest = Manifest::new("c".into(), 5);
        assert_eq!(Manifest::from_json(&manifest.to_json()), Ok(manifest.clone()));
        let later = Manifest { format: FORMAT + 1, ..manifest };
        assert!(Manifest::from_json(&later.to_json()).unwrap_err().contains("later release"));
        assert!(Manifest::from_json(b"{}").is_err());
    }
}
