//! The slots that a request needs. A shard answers only while it has all of them, so a node whose placement is older than a
//! split is redirected (docs/internals/architecture.md, "Routing across a split").
//!
//! A command or a read of one id then goes to the child, and so does an interest. A read of several ids is grouped
//! again. A read of a whole shard is repeated in both halves, and so is a change of one if a later check of its slots
//! fails. The parent proposes nothing for a task of the upper half, since the rows that it has read may be incomplete.

use std::{fmt, ops::Range};

use stentor_proto::{
    Bytes, Message,
    ids::{ConversationId, SLOTS, Slot},
    internal::{CommandTarget, Lookup, SlotRange, gateway_frame::Frame, lookup::What},
    reason::Reason,
    v1::Refusal,
};

/// Consecutive slots.
pub type Slots = Range<u16>;

/// Every slot.
pub const ALL: Slots = 0..SLOTS;

/// Whether `outer` has all of `inner`.
pub fn covers(outer: &Slots, inner: &Slots) -> bool {
    outer.start <= inner.start && inner.end <= outer.end
}

/// Whether a request needed slots that a split has taken from its shard.
pub fn is_wrong_shard(refusal: &Refusal) -> bool {
    refusal.reason == Reason::WrongShard.code()
}

/// The slot of a conversation or a user.
pub fn of_id(app: &str, id: &str) -> Slots {
    let slot = Slot::of(app, id).0;
    slot..slot + 1
}

/// From the lowest slot of these ids to the highest; `None` without ids.
pub fn of_ids<'a>(app: &str, ids: impl IntoIterator<Item = &'a String>) -> Option<Slots> {
    ids.into_iter().map(|id| of_id(app, id)).reduce(|all, one| all.start.min(one.start)..all.end.max(one.end))
}

/// The slot of an encoded command, of which it decodes only the target. `None` for the meta shard and for a feed.
pub fn of_command(command: &Bytes) -> Option<Slots> {
    let CommandTarget { app, target } = CommandTarget::decode(command.clone()).ok()?;
    let (app, target) = (str::from_utf8(&app).ok()?, str::from_utf8(&target).ok()?);
    (!target.is_empty()).then(|| of_id(app, target))
}

/// The slots that a lookup states, or else those of its target. `None` for a read of the shard's feed.
pub fn of_lookup(lookup: &Lookup) -> Option<Slots> {
    if let Some(SlotRange { first, end }) = lookup.slots {
        return Some(first.min(SLOTS.into()) as u16..end.min(SLOTS.into()) as u16);
    }
    match lookup.what.as_ref()? {
        What::Show(show) => Some(of_id(&lookup.app, &show.conversation)),
        What::Hold(hold) => Some(of_id(&lookup.app, &hold.conversation)),
        What::Conversations(_) | What::Presence(_) => Some(of_id(&lookup.app, &lookup.user)),
        _ => None,
    }
}

/// The slots of a read frame.
pub fn of_read(frame: &Frame) -> Option<Slots> {
    match frame {
        Frame::Read(read) => Some(of_id(&read.app, &read.request.as_ref()?.conversation)),
        Frame::Heads(heads) => of_ids(&heads.app, &heads.conversations),
        Frame::Lookup(lookup) => of_lookup(lookup),
        _ => None,
    }
}

/// The value of `Lookup.slots`.
pub fn stated(slots: &Slots) -> Option<SlotRange> {
    Some(SlotRange { first: slots.start.into(), end: slots.end.into() })
}

/// The place in a list of conversations that is ordered by id within each shard. It names the shard by its slots: after a
/// split, the list continues in the same order over the shards that have them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListCursor {
    /// The slots whose conversations are being listed. The higher ones follow.
    pub slots: Slots,
    /// The last listed id; empty at the beginning.
    pub after: String,
}

impl ListCursor {
    /// Parses `FIRST-END/ID`.
    pub fn parse(text: &str) -> Option<Self> {
        let (slots, after) = text.split_once('/')?;
        let (first, end) = slots.split_once('-')?;
        let slots: Slots = first.parse().ok()?..end.parse().ok()?;
        let has_id = after.is_empty() || ConversationId::check(after.as_bytes()).is_ok();
        (has_id && !slots.is_empty() && covers(&ALL, &slots)).then(|| Self { slots, after: after.to_owned() })
    }
}

impl fmt::Display for ListCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}/{}", self.slots.start, self.slots.end, self.after)
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::{
        ids::AppId,
        internal::{self, ChangeFeed, Heads},
        v1::ShowRequest,
    };

    use super::*;
    use crate::command;

    #[test]
    fn a_command_has_the_slot_by_which_apply_judges_it() {
        let (app, id) = (AppId::new("demo").unwrap(), ConversationId::new("general").unwrap());
        let send = command::send(&app, &id, internal::Send { body: "x".into(), ..Default::default() });
        for made in [send, command::change_feed(&app, ChangeFeed::default()), command::raise_seq_floor(1)] {
            let slot = command::target_shard_slot(&made).map(|slot| slot.0..slot.0 + 1);
            assert_eq!(of_command(&command::encode(&made)), slot);
        }
        assert_eq!(of_command(&Bytes::from_static(b"\xff")), None);
    }

    #[test]
    fn a_read_needs_the_slots_of_all_its_ids() {
        let conversations: Vec<String> = (0..20).map(|n| format!("c{n}")).collect();
        let slots: Vec<u16> = conversations.iter().map(|id| Slot::of("demo", id).0).collect();
        let heads = Heads { app: "demo".into(), conversations, ..Heads::default() };
        let (lowest, highest) = (*slots.iter().min().unwrap(), *slots.iter().max().unwrap());
        assert_eq!(of_read(&Frame::Heads(heads)), Some(lowest..highest + 1));
        assert_eq!(of_read(&Frame::Heads(Heads::default())), None);
        let what = Some(What::Show(ShowRequest { conversation: "general".into(), ..ShowRequest::default() }));
        let show = Lookup { app: "demo".into(), user: "ann".into(), what, ..Lookup::default() };
        assert_eq!(of_lookup(&show), Some(10_129..10_130));
        assert_eq!(of_lookup(&Lookup { slots: stated(&(5..9)), ..show }), Some(5..9));
    }

    #[test]
    fn a_cursor_is_parsed_as_it_is_written() {
        for (slots, after) in [(ALL, ""), (7..8, "direct/ann/bob"), (0..9, "1-2/x")] {
            let cursor = ListCursor { slots, after: after.into() };
            assert_eq!(ListCursor::parse(&cursor.to_string()), Some(cursor));
        }
        for bad in ["", "room-11", "1/x", "5-5/x", "9-5/x", "0-16385/x", "0-70000/", "0-9/\n"] {
            assert_eq!(ListCursor::parse(bad), None, "{bad}");
        }
    }
}
