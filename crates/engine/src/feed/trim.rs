//! Removes a feed's expired pages and the notes of closed consumers, or the whole feed of an app that is being removed.
//! `apply` cannot scan, so the leader names the rows. A row that is still needed stays, whatever the command names.

use stentor_proto::{
    ids::{AppId, ApplyLevel},
    internal::{Command, FeedConsumersRow, FeedPageRow, FeedRow, RowName, TrimFeed, command::Op},
    reason::Reason,
};

use super::{Changed, Keys, SINCE, end, turn_page};
use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::Outcome,
    key::{Class, Kind},
    operation::{Operation, Scope},
    rows::Rows,
    rules::Rules,
    state,
};

/// Rows or notes of one command. Frozen.
pub const AT_ONCE: usize = 1_024;

/// Removes rows of an app's feed in the shard to which it is proposed.
pub fn trim_feed(app: &AppId, trim: TrimFeed) -> Command {
    command::of(app, "", Op::TrimFeed(trim))
}

/// When the page that expires next got its newest entry; 0 if it is due anyway, and `None` without entries. `oldest` is the
/// first closed page.
pub fn oldest_ms(feed: &FeedRow, oldest: Option<&FeedPageRow>) -> Option<u64> {
    if let Some(ancestor) = feed.ancestors.first() {
        return Some(ancestor.last_ms);
    }
    let page = oldest.or(feed.open.as_ref()).filter(|page| page.entries > 0)?;
    Some(if end(page) <= feed.first { 0 } else { page.last_ms })
}

/// What expires if entries before `cutoff_ms` are too old. `pages` are the first closed pages, read after `feed`, and
/// `is_all` says that there are no others. An ancestor's entries come first, and expire together.
pub fn expired(feed: &FeedRow, pages: &[FeedPageRow], is_all: bool, cutoff_ms: u64) -> TrimFeed {
    if let Some(ancestor) = feed.ancestors.first() {
        return TrimFeed { first: if ancestor.last_ms < cutoff_ms { ancestor.end } else { 0 }, ..TrimFeed::default() };
    }
    let is_old = |page: &&FeedPageRow| end(page) <= feed.first || page.last_ms < cutoff_ms;
    let old: Vec<u64> = pages.iter().take_while(is_old).map(end).collect();
    let open = feed.open.as_ref().filter(|open| is_all && old.len() == pages.len() && open.entries > 0 && is_old(open));
    let name = |end: &u64| RowName { kind: Kind::FeedPage as u32, sub: end.to_be_bytes().to_vec().into() };
    let first = open.map(end).max(old.last().copied()).unwrap_or_default();
    TrimFeed { first, rows: old.iter().map(name).collect(), ..TrimFeed::default() }
}

impl Operation for TrimFeed {
    const SCOPE: Scope = Scope::Feed;
    const SINCE: ApplyLevel = SINCE;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        let is_valid = |row: &RowName| Kind::from_number(row.kind).and_then(Kind::class) == Some(Class::Feed);
        if self.rows.len() <= AT_ONCE && self.rows.iter().all(is_valid) { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let keys = Keys::new(txn.rows.first_slot(), txn.app());
        if self.remove {
            let named = self.rows.iter().filter_map(|row| keys.0.named(row));
            named.chain([keys.head(), keys.consumers()]).for_each(|key| txn.rows.remove(&key));
            txn.rows.scrub(&keys.0);
            txn.feed_changed(Changed::Closed);
            return Ok(Outcome::Done);
        }
        txn.rows.expect(&keys.consumers());
        let Some(mut feed) = state::read::<FeedRow>(txn.rows, &keys.head())?.cloned() else { return Ok(Outcome::Done) };
        let mut row = state::read::<FeedConsumersRow>(txn.rows, &keys.consumers())?.cloned().unwrap_or_default();
        // From here on nothing is read.
        let stored_head = super::head(&feed, 0);
        feed.first = feed.first.max(self.first.min(stored_head));
        let first = feed.first;
        feed.ancestors.retain(|ancestor| ancestor.end > first);
        if first == stored_head {
            turn_page(&mut feed, stored_head);
        }
        for name in &self.rows {
            let number = name.sub.first_chunk().map(|number| u64::from_be_bytes(*number));
            let is_unused = match (Kind::from_number(name.kind), number) {
                (Some(Kind::FeedPage), Some(end)) => end <= feed.first,
                (Some(Kind::FeedNote), Some(consumer)) => row.closed.contains(&consumer),
                _ => false,
            };
            keys.0.named(name).filter(|_| is_unused).iter().for_each(|key| txn.rows.remove(key));
        }
        row.closed.retain(|&number| number != self.purged);
        txn.rows.put(keys.head(), feed.into());
        txn.rows.put(keys.consumers(), row.into());
        txn.feed_changed(Changed::Other);
        Ok(Outcome::Done)
    }
}
