//! Blocks and unblocks users. Their direct conversation is in another shard, so a block stays pending until that shard
//! has applied it.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, DIRECT_PREFIX, UserId},
    internal::{Block, BlockTold, BlockedRow, Command, UserRow, command::Op},
    reason::Reason,
    v1::{Refusal, Relation},
};

use super::{blocked_key, conversation_key, user_key};
use crate::{
    apply::{ApplyError, Txn},
    command::{self, bytes},
    effect::{Effect, Outcome},
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, id},
    rows::Rows,
    rules::{LEVEL_4, LEVEL_5, Rules},
    state,
};

/// Users whom one user blocks. Frozen: another value needs a new apply level.
const BLOCKS: u32 = 10_000;

/// Blocks a user, or lifts that.
pub fn block(app: &AppId, user: &UserId, other: &UserId, lift: bool) -> Command {
    command::of(app, user.as_str(), Op::Block(Block { user: bytes(other.as_str()), lift }))
}

/// The direct conversation with this user has heard of the change that has this seq.
pub fn block_told(app: &AppId, user: &UserId, other: &UserId, seq: u64) -> Command {
    command::of(app, user.as_str(), Op::BlockTold(BlockTold { user: bytes(other.as_str()), seq }))
}

/// Tells the push consumer, but only of a direct conversation that exists: its id has both names.
fn record_block<R: Rows>(txn: &mut Txn<'_, R>, user: &Entity, other: &str) -> Result<(), Stop> {
    txn.begin_user_feed(user)?;
    if txn.feed.is_some()
        && let (Ok(own), Ok(other)) = (UserId::new(txn.target()), UserId::new(other))
    {
        let id = ConversationId::direct(&own, &other);
        if txn.rows.get(&conversation_key(user, id.as_str()))?.is_some() {
            txn.record_user(&bytes(id.as_str()), Relation::Unspecified, (0, 0));
        }
    }
    Ok(())
}

impl Operation for Block {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_4;

    fn check(&self, command: &Command, _: &Rules) -> Result<(), Refusal> {
        id(UserId::check(&self.user))?;
        if self.user == command.target { Err(Reason::Malformed.with("`user` cannot be the caller")) } else { Ok(()) }
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
        visit(blocked_key(user, command::text(&self.user)));
    }

    /// Answers with what the user lets others see: that he blocks somebody is a part of it.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let entity = Entity::user(txn.app(), txn.target());
        let (user_key, key) = (user_key(&entity), blocked_key(&entity, command::text(&self.user)));
        let mut user = state::read::<UserRow>(txn.rows, &user_key)?.cloned().unwrap_or_default();
        let before = state::read::<BlockedRow>(txn.rows, &key)?.copied();
        let was_blocked = before.is_some_and(|before| !before.lifted);
        let mut status = user.status.take().unwrap_or_default();
        // The conversation may be restored from a moment at which there was a block, which it is told to forget.
        if before.is_some_and(|before| before.lifted == self.lift) {
            wake_runner(txn, &user);
            return Ok(Outcome::StatusSet(status));
        }
        if !self.lift && user.blocks >= BLOCKS {
            return Err(Reason::TooManyBlocks.into());
        }
        if !self.lift && txn.ctx.level >= LEVEL_5 {
            record_block(txn, &entity, command::text(&self.user))?;
            super::social::sever(txn, &mut user, command::text(&self.user))?;
        }
        // From here on nothing is read.
        let seq = super::change_list(txn, &mut user).0;
        user.blocks = user.blocks.saturating_sub(u32::from(was_blocked)) + u32::from(!self.lift);
        user.untold += u32::from(before.is_none_or(|before| before.told));
        status.blocks = user.blocks > 0;
        // Whoever watches him looks again.
        status.version = super::set_status::next_version(txn.ctx, status.version);
        wake_runner(txn, &user);
        txn.rows.put(key, BlockedRow { seq, lifted: self.lift, told: false }.into());
        txn.rows.put(user_key, UserRow { status: Some(status.clone()), ..user }.into());
        Ok(Outcome::StatusSet(status))
    }
}

impl Operation for BlockTold {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_4;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        id(UserId::check(&self.user)).map(drop)
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
        visit(blocked_key(user, command::text(&self.user)));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let entity = Entity::user(txn.app(), txn.target());
        let (user_key, key) = (user_key(&entity), blocked_key(&entity, command::text(&self.user)));
        let has_row = state::read::<UserRow>(txn.rows, &user_key)?.is_some();
        let row = state::read::<BlockedRow>(txn.rows, &key)?.copied();
        // It may have changed meanwhile.
        let Some(row) = row.filter(|row| has_row && row.seq == self.seq && !row.told) else { return Ok(Outcome::Done) };
        match row.lifted {
            true => {
                txn.rows.remove(&key);
                // The key may name an erased user.
                txn.rows.scrub(&entity);
            }
            false => txn.rows.put(key, BlockedRow { told: true, ..row }.into()),
        }
        let user = state::change::<UserRow>(txn.rows, &user_key)?;
        user.untold = user.untold.saturating_sub(1);
        Ok(Outcome::Done)
    }
}

/// Starts the user's pending blocks without waiting for the task runner's next poll.
pub(super) fn wake_runner<R: Rows>(txn: &mut Txn<'_, R>, user: &UserRow) {
    if user.untold > 0 {
        txn.effects.push(Effect::Tasks);
    }
}

/// The user is in this conversation now. If it is that with somebody whom he blocks, it has not heard so. Nothing may be read
/// afterwards.
pub(super) fn begin<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    user: &mut UserRow,
    conversation: &str,
) -> Result<(), ApplyError> {
    let other = partner(conversation, txn.target()).filter(|_| user.blocks > 0);
    let Some(key) = other.map(|other| blocked_key(entity, other)) else { return Ok(()) };
    if let Some(row) = state::read::<BlockedRow>(txn.rows, &key)?.copied().filter(|row| !row.lifted && row.told) {
        txn.rows.put(key, BlockedRow { told: false, ..row }.into());
        user.untold += 1;
        wake_runner(txn, user);
    }
    Ok(())
}

/// The other user of a direct conversation; `None` for any other conversation.
fn partner<'c>(conversation: &'c str, user: &str) -> Option<&'c str> {
    let (one, other) = conversation.strip_prefix(DIRECT_PREFIX)?.split_once('/')?;
    Some(if one == user { other } else { one })
}

#[cfg(test)]
mod tests {
    use stentor_proto::ids::{ConversationId, Seq};

    use super::*;
    use crate::{
        apply::LEVEL,
        rows::{MemoryRows, Row},
        samples::{app, user as id},
    };

    #[derive(Default)]
    struct Ann(MemoryRows);

    impl Ann {
        /// The outcome, and whether there is something to tell.
        fn apply(&mut self, command: &Command) -> (Outcome, bool) {
            let mut out = self.0.applied(5, LEVEL, command);
            let has_news = out.effects.contains(&Effect::Tasks);
            (out.outcomes.remove(0), has_news)
        }

        /// Blocks or unblocks bob: whether ann blocks somebody then, and whether there is something to tell.
        fn block(&mut self, lift: bool) -> (bool, bool) {
            match self.apply(&block(&app(), &id("ann"), &id("bob"), lift)) {
                (Outcome::StatusSet(status), has_news) => (status.blocks, has_news),
                other => panic!("{other:?}"),
            }
        }

        fn user(&self) -> UserRow {
            match self.0.rows.get(&user_key(&Entity::user("app", "ann"))) {
                Some(Row::User(user)) => user.clone(),
                _ => UserRow::default(),
            }
        }

        fn bob(&self) -> Option<BlockedRow> {
            match self.0.rows.get(&blocked_key(&Entity::user("app", "ann"), "bob")) {
                Some(Row::Blocked(row)) => Some(*row),
                _ => None,
            }
        }

        fn told(&mut self, seq: u64) {
            assert_eq!(self.apply(&block_told(&app(), &id("ann"), &id("bob"), seq)), (Outcome::Done, false));
        }
    }

    #[test]
    fn a_block_is_to_be_told_until_it_was() {
        let mut ann = Ann::default();
        assert_eq!(ann.block(true), (false, true), "the conversation may know of one");
        ann.told(ann.bob().unwrap().seq);
        assert_eq!((ann.bob(), ann.user().untold, ann.user().blocks), (None, 0, 0));
        assert_eq!(ann.block(false), (true, true));
        assert_eq!(ann.block(false), (true, true), "again, since nobody has told it");
        let first = ann.bob().unwrap().seq;
        ann.told(first);
        assert_eq!((ann.user().untold, ann.block(false)), (0, (true, false)));
        assert_eq!(ann.block(true), (false, true));
        ann.told(first);
        assert_eq!(ann.user().untold, 1, "that was said of the block, and late");
        ann.told(ann.bob().unwrap().seq);
        assert_eq!((ann.bob(), ann.user().untold, ann.user().blocks), (None, 0, 0));
        assert_eq!(ann.block(false), (true, true));
        assert!(ann.bob().unwrap().seq > first + 1, "the conversation must take it for newer");
    }

    #[test]
    fn a_direct_conversation_that_begins_later_hears_of_it() {
        let mut ann = Ann::default();
        ann.block(false);
        ann.told(ann.bob().unwrap().seq);
        let mut join = |conversation: &str| {
            let conversation = ConversationId::new(conversation).unwrap();
            ann.apply(&command::user_conversation(&app(), &id("ann"), &conversation, Seq(1), false)).1
        };
        assert_eq!(["tea", "direct/ann/cid", "direct/ann/bob"].map(&mut join), [false, false, true]);
        assert!(!ann.bob().unwrap().told);
    }

    #[test]
    fn nobody_blocks_himself_or_everybody() {
        let mut ann = Ann::default();
        let own = block(&app(), &id("ann"), &id("ann"), false);
        assert_eq!(ann.apply(&own).0, Outcome::refused(Reason::Malformed));
        ann.0.put(user_key(&Entity::user("app", "ann")), UserRow { blocks: BLOCKS, ..UserRow::default() }.into());
        let one_more = block(&app(), &id("ann"), &id("bob"), false);
        assert_eq!(ann.apply(&one_more).0, Outcome::refused(Reason::TooManyBlocks));
    }
}
