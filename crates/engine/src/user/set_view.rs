//! Changes a user's private view of a conversation: archived, favourite, muted, unread, draft and saved messages. The
//! conversation itself is not touched.

use std::collections::BTreeSet;

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, UserId},
    internal::{Command, DraftRow, MoveCursors, OwnMarks, SetView, UserConversationRow, UserRow, ViewRow, command::Op},
    reason::Reason,
    v1::{ConversationView, Relation},
};

use super::{conversation_key, draft_key, user_key};
use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::{deletion::delete_for_me::MAX_DELETED, send::crc_of},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, id},
    rows::Rows,
    rules::{LEVEL_4, LEVEL_5, Rules},
    state,
};

/// Bytes of a draft. Frozen: another value needs a new apply level.
pub const DRAFT_BYTES: usize = 4 * 1024;
/// Saved messages of one conversation. Frozen, too.
const SAVED: usize = 500;
/// A conversation is muted until then if it is muted for good.
pub const FOR_GOOD_MS: u64 = u64::MAX;

/// Changes how a user keeps a conversation.
pub fn set_view(app: &AppId, user: &UserId, view: SetView) -> Command {
    command::of(app, user.as_str(), Op::SetView(view))
}

/// As the user is told it at this time, by the wall clock.
pub fn shown(row: &ViewRow, draft: String, now_ms: u64) -> ConversationView {
    let muted = row.muted_until_ms > now_ms;
    let muted_until_ms = if muted && row.muted_until_ms < FOR_GOOD_MS { row.muted_until_ms } else { 0 };
    let ViewRow { archived, favourite, unread, .. } = *row;
    let OwnMarks { cleared_seq, deleted, .. } = row.own.as_deref().cloned().unwrap_or_default();
    let (saved, hidden_seq) = (row.saved.clone(), row.hidden_seq);
    ConversationView {
        request: row.request,
        declined: row.declined,
        archived,
        favourite,
        muted,
        muted_until_ms,
        unread,
        draft,
        saved,
        hidden_seq,
        cleared_seq,
        deleted,
        push_level: row.push_level,
    }
}

impl Operation for SetView {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_4;

    fn since(&self) -> ApplyLevel {
        let marks = self.hidden_seq.is_some() || self.cleared_seq > 0 || self.deleted_seq > 0;
        if marks || self.push_level.is_some() { LEVEL_5 } else { LEVEL_4 }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        id(ConversationId::check(&self.conversation))?;
        match &self.draft {
            Some(draft) if draft.len() > DRAFT_BYTES => Err(Reason::BodyTooLarge),
            Some(draft) if std::str::from_utf8(draft).is_err() => Err(Reason::Malformed),
            _ => Ok(()),
        }
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
        visit(conversation_key(user, command::text(&self.conversation)));
        visit(draft_key(user, command::text(&self.conversation)));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let entity = Entity::user(txn.app(), txn.target());
        let conversation = command::text(&self.conversation);
        let (user_key, key, draft_key) =
            (user_key(&entity), conversation_key(&entity, conversation), draft_key(&entity, conversation));
        let mut user = state::read::<UserRow>(txn.rows, &user_key)?.cloned().unwrap_or_default();
        let listed = state::read::<UserConversationRow>(txn.rows, &key)?.cloned().filter(|row| !row.removed);
        let listed = listed.ok_or(Reason::NotAParticipant)?;
        let draft = self.draft.as_ref().map(|draft| command::text(draft));
        let written = state::read::<DraftRow>(txn.rows, &draft_key)?.map_or("", |row| &row.text);
        let has_new_words = draft.is_some_and(|draft| draft != written);
        let replaces_draft = has_new_words && !written.is_empty();
        let before = listed.view.unwrap_or_default();
        let view = changed(&before, self);
        if view.saved.len() > SAVED {
            return Err(Reason::TooManySaved.into());
        }
        if view == before && !has_new_words {
            return Ok(Outcome::Done);
        }
        txn.begin_user_feed(&entity)?;
        if self.deleted_seq > 0 {
            txn.record_user(&self.conversation, Relation::Deleted, (self.deleted_seq, self.deleted_seq));
        } else if self.cleared_seq > 0 || badge_inputs(&view) != badge_inputs(&before) {
            txn.record_user(&self.conversation, Relation::Unspecified, (0, 0));
        }
        // From here on nothing is read.
        if replaces_draft {
            txn.rows.scrub_replaced(&entity);
        }
        match draft.filter(|_| has_new_words) {
            Some("") => txn.rows.remove(&draft_key),
            Some(text) => txn.rows.put(draft_key, DraftRow { text: text.to_owned() }.into()),
            None => {}
        }
        user.marked = (user.marked + u32::from(view.unread)).saturating_sub(u32::from(before.unread));
        let user_seq = super::change_list(txn, &mut user).0;
        txn.rows.put(key, UserConversationRow { user_seq, view: Some(view), ..listed }.into());
        txn.rows.put(user_key, user.into());
        Ok(Outcome::Done)
    }

    fn body_crc(&self) -> u32 {
        self.draft.as_ref().map_or(0, |draft| crc_of(draft))
    }
}

/// The parts of a view that decide whether its conversation counts in the unread total.
fn badge_inputs(view: &ViewRow) -> (bool, bool, u64, u64) {
    (view.archived, view.unread, view.muted_until_ms, view.hidden_seq)
}

fn changed(before: &ViewRow, set: &SetView) -> ViewRow {
    let saved: BTreeSet<u64> = before.saved.iter().copied().chain([set.save]).collect();
    ViewRow {
        saved: saved
            .into_iter()
            .filter(|&seq| seq > set.cleared_seq && seq != set.unsave && seq != set.deleted_seq)
            .collect(),
        push_level: set.push_level.unwrap_or(before.push_level),
        request: before.request,
        declined: before.declined,
        hidden_seq: set.hidden_seq.unwrap_or(before.hidden_seq),
        own: own_deletions(before, set),
        archived: set.archived.unwrap_or(before.archived),
        favourite: set.favourite.unwrap_or(before.favourite),
        muted_until_ms: set.muted_until_ms.unwrap_or(before.muted_until_ms),
        unread: set.unread.unwrap_or(before.unread),
        draft: set.draft.as_ref().map_or(before.draft, |draft| !draft.is_empty()),
    }
}

/// The conversation's shard drops expired seqs, which this copy cannot know. It drops the lowest instead.
fn own_deletions(before: &ViewRow, set: &SetView) -> Option<Box<OwnMarks>> {
    let before = before.own.as_deref().cloned().unwrap_or_default();
    let cleared_seq = before.cleared_seq.max(set.cleared_seq);
    let seqs: BTreeSet<u64> =
        before.deleted.into_iter().chain([set.deleted_seq]).filter(|&seq| seq > cleared_seq).collect();
    let seqs: Vec<u64> = seqs.iter().copied().skip(seqs.len().saturating_sub(MAX_DELETED)).collect();
    (cleared_seq > 0 || !seqs.is_empty())
        .then(|| Box::new(OwnMarks { cleared_seq, deleted: seqs, ..OwnMarks::default() }))
}

/// The conversations that a user has marked as unread and now reads, though perhaps nothing new. Nearly nobody has marked one,
/// and then nothing more is read.
pub(super) fn marks<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    user: &UserRow,
    moves: &MoveCursors,
) -> Result<BTreeSet<RowKey>, ApplyError> {
    let mut marked = BTreeSet::new();
    for moved in moves.read.iter().filter(|_| user.marked > 0) {
        let key = conversation_key(entity, command::text(&moved.conversation));
        let row = state::read::<UserConversationRow>(txn.rows, &key)?;
        if row.and_then(|row| row.view.as_ref()).is_some_and(|view| view.unread) {
            marked.insert(key);
        }
    }
    Ok(marked)
}

/// Ends these marks. Nothing may be read afterwards.
pub(super) fn unmark<R: Rows>(
    txn: &mut Txn<'_, R>,
    user: &mut UserRow,
    marked: &BTreeSet<RowKey>,
) -> Result<(), ApplyError> {
    if marked.is_empty() {
        return Ok(());
    }
    let user_seq = super::change_list(txn, user).0;
    user.marked = user.marked.saturating_sub(marked.len() as u32);
    for key in marked {
        let row = state::change::<UserConversationRow>(txn.rows, key)?;
        row.user_seq = user_seq;
        row.view.get_or_insert_default().unread = false;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use stentor_proto::ids::{DeviceId, Seq, SessionNo};

    use super::*;
    use crate::{
        apply::LEVEL,
        effect::Effect,
        rows::{MemoryRows, Row},
        samples::{app, tea_id, user as id},
    };

    /// Ann, who is in the conversation `tea` since its event 1.
    struct Ann(MemoryRows);

    impl Ann {
        fn new() -> Self {
            let mut ann = Self(MemoryRows::default());
            ann.listed(1, false);
            ann
        }

        fn apply(&mut self, command: &Command) -> (Outcome, bool) {
            let mut out = self.0.applied(5, LEVEL, command);
            let is_told = out.effects.iter().any(|effect| matches!(effect, Effect::UserChanged { .. }));
            (out.outcomes.remove(0), is_told)
        }

        fn listed(&mut self, seq: u64, removed: bool) {
            self.apply(&command::user_conversation(&app(), &id("ann"), &tea_id(), Seq(seq), removed));
        }

        fn set(&mut self, view: SetView) -> (Outcome, bool) {
            self.apply(&set_view(&app(), &id("ann"), SetView { conversation: "tea".into(), ..view }))
        }

        fn draft(&mut self, text: &'static str) -> (Outcome, bool) {
            self.set(SetView { draft: Some(text.into()), ..SetView::default() })
        }

        fn read(&mut self, session: u64, seq: u64) -> (Outcome, bool) {
            let (phone, read) = (DeviceId::new("phone").unwrap(), [(tea_id(), Seq(seq))]);
            self.apply(&command::move_cursors(&app(), &id("ann"), &phone, SessionNo(session), &[], &read))
        }

        fn user(&self) -> UserRow {
            match &self.0.rows[&user_key(&entity())] {
                Row::User(user) => user.clone(),
                other => panic!("{other:?}"),
            }
        }

        /// As she is told at 1,000 ms.
        fn view(&self) -> Option<ConversationView> {
            let Row::UserConversation(row) = &self.0.rows[&conversation_key(&entity(), "tea")] else { panic!() };
            let draft = match self.0.rows.get(&draft_key(&entity(), "tea")) {
                Some(Row::Draft(draft)) => draft.text.clone(),
                _ => String::new(),
            };
            assert_eq!(row.view.as_ref().is_some_and(|view| view.draft), !draft.is_empty());
            Some(shown(row.view.as_ref()?, draft, 1_000))
        }
    }

    fn entity() -> Entity {
        Entity::user("app", "ann")
    }

    const TOLD: (Outcome, bool) = (Outcome::Done, true);
    const NOTHING_NEW: (Outcome, bool) = (Outcome::Done, false);

    #[test]
    fn what_is_left_out_stays_and_devices_hear_of_changes_only() {
        let mut ann = Ann::new();
        assert_eq!(ann.view(), None);
        assert_eq!(ann.set(SetView { archived: Some(true), ..SetView::default() }), TOLD);
        assert_eq!(ann.set(SetView { archived: Some(true), ..SetView::default() }), NOTHING_NEW);
        assert_eq!(ann.draft("dear bob"), TOLD);
        assert_eq!(ann.draft("dear bob"), NOTHING_NEW);
        assert_eq!(ann.set(SetView { favourite: Some(3), muted_until_ms: Some(2_000), ..SetView::default() }), TOLD);
        let expected = ConversationView {
            request: false,
            declined: false,
            archived: true,
            favourite: 3,
            muted: true,
            muted_until_ms: 2_000,
            unread: false,
            draft: "dear bob".into(),
            ..ConversationView::default()
        };
        assert_eq!(ann.view(), Some(expected.clone()));
        assert_eq!(ann.draft(""), TOLD);
        ann.set(SetView { muted_until_ms: Some(FOR_GOOD_MS), ..SetView::default() });
        assert_eq!(ann.view(), Some(ConversationView { muted_until_ms: 0, draft: String::new(), ..expected }));
        ann.set(SetView { muted_until_ms: Some(1_000), ..SetView::default() });
        assert!(!ann.view().unwrap().muted, "it has ended");
    }

    #[test]
    fn reading_a_conversation_ends_its_mark() {
        let mut ann = Ann::new();
        ann.apply(&command::open_session(&app(), &id("ann"), &DeviceId::new("phone").unwrap(), &[1; 16]));
        assert_eq!(ann.read(1, 4), NOTHING_NEW);
        ann.set(SetView { unread: Some(true), ..SetView::default() });
        assert_eq!((ann.view().unwrap().unread, ann.user().marked), (true, 1));
        assert_eq!(ann.read(1, 4), TOLD, "though there is nothing new");
        assert_eq!((ann.view().unwrap().unread, ann.user().marked), (false, 0));
        assert_eq!(ann.read(1, 4), NOTHING_NEW);
    }

    #[test]
    fn who_leaves_begins_anew() {
        let mut ann = Ann::new();
        ann.draft("x");
        ann.set(SetView { unread: Some(true), ..SetView::default() });
        ann.listed(2, false);
        assert!(ann.view().is_some(), "he has stayed");
        ann.listed(3, true);
        assert_eq!((ann.view(), ann.user().marked), (None, 0));
        assert_eq!(ann.draft("y").0, Outcome::refused(Reason::NotAParticipant));
        ann.listed(4, false);
        assert_eq!(ann.view(), None);
    }

    #[test]
    fn long_drafts_are_refused() {
        let mut ann = Ann::new();
        let long = |bytes: Vec<u8>| SetView { draft: Some(bytes.into()), ..SetView::default() };
        assert_eq!(ann.set(long(vec![b'x'; DRAFT_BYTES])).0, Outcome::Done);
        assert_eq!(ann.set(long(vec![b'x'; DRAFT_BYTES + 1])).0, Outcome::refused(Reason::BodyTooLarge));
        assert_eq!(ann.set(long(vec![0xff])).0, Outcome::refused(Reason::Malformed));
    }
}
