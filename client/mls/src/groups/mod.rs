//! A device's part in the MLS group of one conversation (docs/internals/encryption.md, "Groups").
//!
//! The MLS state changes only in the order of the log, and is written in one batch with the position and the decrypted
//! messages. Whatever the device sends is written before it leaves. After an error or a dropped future, a [`Group`] may be
//! ahead of its rows, and must be loaded again.

mod audit;
mod commit;
mod log;
mod merge;
mod missing;
mod post;
mod readers;
mod signal;
mod storage;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeMap;

use openmls::prelude::{
    GroupId, MlsGroup, MlsGroupJoinConfig, MlsMessageIn, PURE_PLAINTEXT_WIRE_FORMAT_POLICY, SenderRatchetConfiguration,
    tls_codec::Deserialize as _,
};
pub(crate) use post::Post;
use stentor_proto::{ids::Seq, reason::Reason};
use storage::{Storage, Values};

use crate::{
    Error, Result,
    context::{self, Batch, Context},
    identity::Identity,
    ids::{self, Id},
    pb, rows,
};

/// The most devices in a group.
const MAX_DEVICES: usize = 500;
/// A device commits after it has encrypted this many messages in one epoch.
const MESSAGES_PER_EPOCH: u64 = 500;
/// How far a sender's message may lag behind its later ones, as after a retry.
const OUT_OF_ORDER: u32 = 32;
/// The most messages of one sender that a receiver can skip. Deleted and refused ones count.
const FORWARD_DISTANCE: u32 = 1000;
/// Messages are padded to a multiple of this many bytes.
const PADDING: usize = 32;
const WEEK_MS: u64 = 7 * 24 * 3_600_000;
/// The kind of the rows that name the conversations with own messages that the log has not returned yet.
const UNSETTLED: &str = "g/u";
/// The time after a send at which a device without a stream reads the message back.
const SETTLE_MS: u64 = 5_000;
/// How often one call tries again while other devices win the race for the next epoch.
const ROUNDS: usize = 12;

#[derive(Clone, Copy)]
struct Env<'a> {
    context: &'a Context,
    identity: &'a Identity,
}

pub(crate) struct Group {
    conversation: String,
    /// Of its rows: `s` the state, `r` the roster, `c` an own commit, `m/…` the MLS state, `o/…` outgoing and `p/…` posted
    /// messages.
    prefix: String,
    /// Whether the state has its first position.
    started: bool,
    state: rows::GroupState,
    roster: rows::GroupRoster,
    commit: Option<rows::GroupCommit>,
    outgoing: BTreeMap<String, rows::GroupOutgoing>,
    posted: BTreeMap<String, rows::GroupPosted>,
    /// Whether the conversation has its row under [`UNSETTLED`].
    unsettled: bool,
    storage: Storage,
    /// `None` while the device is no member.
    mls: Option<Box<MlsGroup>>,
    batch: Batch,
    memory: Memory,
}

/// What a group can lose.
#[derive(Default)]
struct Memory {
    /// A commit or a change of the roster clears it.
    audited: Option<Audit>,
    /// A commit was merged whose leaves have not been looked at.
    review: bool,
    /// The epoch in which the server was last asked who belongs in the group.
    consulted: Option<u64>,
    /// The hashed ids of users who have leaves in this epoch and are certainly no participants.
    strangers: Vec<Id>,
    /// The server is known to refuse sends until the next commit.
    needs_commit: bool,
    new_epoch: bool,
    synced_ms: u64,
    /// No attempt to join again is made before this time.
    rejoin_ms: u64,
}

/// The last check that found all leaves in order.
struct Audit {
    checked_ms: u64,
    /// The users of the other leaves.
    users: Vec<Id>,
    /// The participants without a leaf.
    left_out: Vec<Id>,
}

impl Group {
    /// Reads the conversation's rows. It makes no request.
    pub(crate) async fn load(context: &Context, conversation: &str) -> Result<Self> {
        let mut group = Self {
            conversation: conversation.into(),
            prefix: context::prefix("g", conversation),
            started: false,
            state: rows::GroupState::default(),
            roster: rows::GroupRoster::default(),
            commit: None,
            outgoing: BTreeMap::new(),
            posted: BTreeMap::new(),
            unsettled: false,
            storage: Storage::default(),
            mls: None,
            batch: Batch::default(),
            memory: Memory::default(),
        };
        let mut values = Values::new();
        for (key, value) in context.list(&group.prefix).await? {
            let name = key.strip_prefix(&group.prefix).unwrap_or_default();
            match name.split_once('/').unwrap_or((name, "")) {
                ("s", _) => (group.state, group.started) = (context::decode(&key, value)?, true),
                ("r", _) => group.roster = context::decode(&key, value)?,
                ("c", _) => group.commit = Some(context::decode(&key, value)?),
                ("m", name) => drop(values.insert(name.into(), value)),
                ("o", id) => drop(group.outgoing.insert(id.into(), context::decode(&key, value)?)),
                ("p", slot) => drop(group.posted.insert(slot.into(), context::decode(&key, value)?)),
                _ => {}
            }
        }
        group.unsettled = group.unread_posts() > 0;
        group.state.unscanned_seq.get_or_insert(group.state.position);
        if !values.is_empty() {
            group.storage = Storage::new(values);
            group.open(context)?;
        }
        Ok(group)
    }

    /// Whether the device has neither skipped events nor unread ones up to `head`. It loads no MLS state.
    pub(crate) async fn is_current(context: &Context, conversation: &str, head: u64) -> Result<bool> {
        let state = context.get::<rows::GroupState>(&(context::prefix("g", conversation) + "s")).await?;
        Ok(state.is_some_and(|state| state.position >= head && state.unscanned_seq == Some(0)))
    }

    /// Forgets everything about the group.
    async fn erase(&mut self, context: &Context) -> Result<()> {
        for (key, _) in context.list(&self.prefix).await? {
            self.batch.remove(key);
        }
        (self.state, self.roster, self.commit, self.outgoing, self.posted) = Default::default();
        (self.storage, self.mls, self.memory) = Default::default();
        Ok(())
    }

    /// Decodes the MLS state in the storage.
    fn open(&mut self, context: &Context) -> Result<()> {
        let mls = MlsGroup::load(&self.storage, &self.group_id(context, self.state.group_epoch))?;
        self.mls = Some(Box::new(mls.ok_or_else(|| Error::Storage("the MLS state is incomplete".into()))?));
        Ok(())
    }

    fn group_id(&self, context: &Context, group_epoch: u64) -> GroupId {
        let parts = [context.app.as_bytes(), &[0], self.conversation.as_bytes(), &[0], &group_epoch.to_be_bytes()];
        GroupId::from_slice(&parts.concat())
    }

    /// The `group_epoch` in `id`, if that is a group of this conversation, and no older than what the device has been in.
    fn accepts(&self, context: &Context, id: &GroupId, mls_epoch: u64) -> Option<u64> {
        let group_epoch = u64::from_be_bytes(*id.as_slice().last_chunk()?);
        let current = (group_epoch, mls_epoch) >= (self.state.group_epoch, self.state.mls_epoch);
        (current && group_epoch <= self.state.epoch && *id == self.group_id(context, group_epoch))
            .then_some(group_epoch)
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// Writes everything that has changed.
    async fn save(&mut self, context: &Context) -> Result<()> {
        let prefix = self.key("m/");
        self.storage.flush(&prefix, &mut self.batch);
        self.batch.put(self.key("s"), &self.state);
        let unsettled = self.unread_posts() > 0;
        let changed = unsettled != std::mem::replace(&mut self.unsettled, unsettled);
        if changed {
            let key = context::prefix(UNSETTLED, &self.conversation);
            if unsettled { self.batch.put(key, &self.conversation) } else { self.batch.remove(key) }
        }
        self.batch.write(context).await?;
        if changed && unsettled {
            context.host.notify(pb::notice::Notice::MaintainMs(context.host.now_ms() + SETTLE_MS));
        }
        if std::mem::take(&mut self.memory.new_epoch) {
            context.host.notify(pb::notice::Notice::NewEpoch(self.conversation.clone()));
        }
        Ok(())
    }
}

fn config() -> MlsGroupJoinConfig {
    MlsGroupJoinConfig::builder()
        .wire_format_policy(PURE_PLAINTEXT_WIRE_FORMAT_POLICY)
        .padding_size(PADDING)
        .use_ratchet_tree_extension(true)
        .sender_ratchet_configuration(SenderRatchetConfiguration::new(OUT_OF_ORDER, FORWARD_DISTANCE))
        .build()
}

fn parse(message: &[u8]) -> Option<MlsMessageIn> {
    MlsMessageIn::tls_deserialize_exact(message).ok()
}

fn own_id(context: &Context) -> Id {
    ids::member_id(&context.app, &context.user, &context.device)
}

/// Whether a restore lies between two seqs.
fn is_later_era(earlier: u64, later: u64) -> bool {
    Seq(earlier.min(u64::MAX / 2)).next_era().0 <= later
}

/// The SDK repeats the call after a pause.
fn contended() -> Error {
    Reason::Unavailable.with("the encrypted group keeps changing").into()
}

/// Whether the server has refused a read because the conversation is closed to this user, or gone.
pub(crate) fn is_shut_out(error: &Error) -> bool {
    [Reason::NotAParticipant, Reason::UnknownConversation, Reason::Banned].into_iter().any(|reason| error.is(reason))
}
