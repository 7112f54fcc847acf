//! Adds what a command has changed in its conversation to the app's feed. The feed's head is read before the operation and
//! written after it, so no operation can miss a row because of the feed.

use bytes::{Bytes, BytesMut};
use stentor_proto::{
    Message,
    ids::id_hash,
    internal::{FeedConsumersRow, FeedPageRow, FeedRef, FeedRow, PushTokensRow},
    v1::{FeedEntryKind, Relation},
};

use super::{Changed, Keys, SINCE, consumer, end, page, turn_page};
use crate::{
    apply::{ApplyError, Txn},
    command::text,
    effect::Effect,
    integrations::push::CONSUMER,
    key::{Entity, RowKey},
    operation::Scope,
    rows::Rows,
    rules::LEVEL_6,
    state,
    user::push::tokens_key,
};

/// A page is closed at this size. Frozen.
const PAGE_BYTES: usize = 4_096;
/// Or at this age, since a page expires with its newest entry. Frozen.
const PAGE_MS: u64 = 60 * 60 * 1_000;

/// What the command in progress has changed. It exists only while the feed is on.
pub(crate) struct Pending {
    head: RowKey,
    /// Kind, first seq and last seq.
    changes: Vec<(FeedEntryKind, u64, u64)>,
    user_entries: Vec<FeedRef>,
}

impl<R: Rows> Txn<'_, R> {
    /// Reads whether the feed is on. It must be called before the operation writes anything.
    pub(crate) fn begin_feed(&mut self, scope: Scope) -> Result<(), ApplyError> {
        if scope == Scope::Conversation && self.ctx.level >= SINCE {
            let head = RowKey::feed(self.rows.first_slot(), self.app());
            if state::read::<FeedRow>(self.rows, &head)?.is_some_and(|feed| feed.on) {
                self.feed = Some(Pending { head, changes: Vec::new(), user_entries: Vec::new() });
            }
        }
        Ok(())
    }

    /// The same for a user's operation. Only users with a push token get entries. An app without push reads no row of the user.
    pub(crate) fn begin_user_feed(&mut self, user: &Entity) -> Result<(), ApplyError> {
        if self.ctx.level >= LEVEL_6 {
            self.begin_feed(Scope::Conversation)?;
        }
        let Some(pending) = self.feed.take() else { return Ok(()) };
        let consumers = Keys::new(self.rows.first_slot(), self.app()).consumers();
        if state::read::<FeedConsumersRow>(self.rows, &consumers)?.is_some_and(|row| consumer(row, CONSUMER).is_some())
            && state::read::<PushTokensRow>(self.rows, &tokens_key(user))?.is_some()
        {
            self.feed = Some(pending);
        }
        Ok(())
    }

    /// Records a user entry about the seqs `from..=to`; see [`FeedRef::user`].
    pub(crate) fn record_user(&mut self, conversation: &Bytes, relation: Relation, (from, to): (u64, u64)) {
        let Some(pending) = &mut self.feed else { return };
        pending.user_entries.push(FeedRef {
            conversation: conversation.clone(),
            user: id_hash(text(&self.command.app), text(&self.command.target)),
            relation: relation.into(),
            seq: from,
            more: to.saturating_sub(from),
            ..FeedRef::default()
        });
    }

    /// Records a change of the seqs `from..=to`, unless that range is empty. It joins a change that it continues.
    pub(crate) fn record(&mut self, kind: FeedEntryKind, from: u64, to: u64) {
        let Some(Pending { changes, .. }) = self.feed.as_mut().filter(|_| from <= to) else { return };
        match changes.last_mut() {
            Some(last) if last.0 == kind && last.2.checked_add(1) == Some(from) => last.2 = to,
            _ => changes.push((kind, from, to)),
        }
    }

    /// Records that these events have lost their content or a name, without an event of its own for each.
    pub(crate) fn record_erased(&mut self, lists: &[&[u64]]) {
        if self.feed.is_some() {
            let mut seqs = lists.concat();
            seqs.sort_unstable();
            seqs.dedup();
            seqs.into_iter().for_each(|seq| self.record(FeedEntryKind::Erased, seq, seq));
        }
    }

    /// Writes the recorded changes into the open page.
    pub(crate) fn end_feed(&mut self) -> Result<(), ApplyError> {
        let pending = self.feed.take().filter(|it| !it.changes.is_empty() || !it.user_entries.is_empty());
        let Some(Pending { head, changes, user_entries }) = pending else { return Ok(()) };
        let command = self.command;
        let changes = changes.into_iter().map(|(kind, from, to)| FeedRef {
            conversation: command.target.clone(),
            kind: kind as i32,
            seq: from,
            more: to - from,
            ..FeedRef::default()
        });
        let (floor, first_slot, now_ms) = (self.seq_floor(), self.rows.first_slot(), self.ctx.shown().0);
        let (feed, mut closed) = (state::change::<FeedRow>(self.rows, &head)?, Vec::new());
        for added in changes.chain(user_entries) {
            let open = feed.open.get_or_insert_default();
            let is_old = open.entries > 0 && now_ms >= open.first_ms.saturating_add(PAGE_MS);
            if open.refs.len() >= PAGE_BYTES || is_old || end(open) < floor {
                let start = end(open).max(floor);
                closed.extend(Some(turn_page(feed, start)).filter(|page| page.entries > 0));
            }
            push(feed.open.get_or_insert_default(), added, now_ms);
        }
        let change = Changed::Appended { head: super::head(feed, floor) };
        for page in closed {
            let key = Keys::new(first_slot, self.app()).page(end(&page));
            self.rows.put(key, page.into());
        }
        self.feed_changed(change);
        Ok(())
    }

    /// Tells the leader that the app's feed has changed.
    pub(super) fn feed_changed(&mut self, change: Changed) {
        self.effects.push(Effect::Feed { app: self.command.app.clone(), change });
    }
}

fn push(open: &mut FeedPageRow, added: FeedRef, now_ms: u64) {
    if open.entries == 0 {
        open.first_ms = now_ms;
    }
    open.last_ms = open.last_ms.max(now_ms);
    open.entries += page::entries(added.kind(), added.more);
    // The display time can go back.
    let added = FeedRef { after_ms: now_ms.wrapping_sub(open.first_ms) as i64, ..added };
    // This copies only if a reader shares the page. A `BytesMut` grows as needed, so encoding cannot fail.
    let mut refs = BytesMut::from(std::mem::take(&mut open.refs));
    let _ = added.encode_length_delimited(&mut refs);
    open.refs = refs.freeze();
}
