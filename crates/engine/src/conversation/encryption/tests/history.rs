//! What clearing, erasure, deletion, restores and rescues do to an encrypted conversation.

use stentor_proto::internal::{
    Clear, DeleteConversation, Expire, Forget, ForgetEvents, ForgetParticipant, Purge, Restore, RestoredRow,
    forget::Step,
};

use super::*;
use crate::{
    access::{Segment, View},
    conversation::deletion::{forget, purge},
    key::RowKey,
    kinds::Backup,
};

fn clear(user: &str, for_everybody: bool) -> Op {
    Op::Clear(Clear { actor: actor(user), for_everybody, client_key: None })
}

/// The events that bob gets. His stream must have no hole.
fn seen_by_bob(chat: &Chat) -> Vec<u64> {
    let Row::Participant(row) = chat.rows.rows[&chat.entity().participant("bob")].clone() else {
        panic!("another row")
    };
    let view = View::new(chat.head(), Some(row));
    let mut next = 1;
    for segment in view.segments(Seq(0), view.head()) {
        let (Segment::Visible { from, to } | Segment::Hidden { from, to, .. }) = segment;
        assert!(from.0 == next && from <= to, "{segment:?}");
        next = to.0 + 1;
    }
    assert_eq!(next, chat.head().next_seq);
    let seen: Vec<u64> = view.visible(Seq(0)).flat_map(|(from, to)| from.0..=to.0).collect();
    assert!((1..next).all(|seq| view.sees(Seq(seq)) == seen.contains(&seq)));
    seen
}

/// The group has ended: no message is accepted until a reset, which may come at once.
fn assert_needs_new_group(chat: &mut Chat, epoch: u64) {
    assert_eq!((chat.head().group_epoch, chat.head().epoch), (0, epoch));
    assert_eq!(
        [chat.send("ann", plain()), chat.send("ann", chat.ciphertext())],
        ["ENCRYPTION_REQUIRED", "COMMIT_NEEDED"]
    );
    assert_eq!([chat.commit("ann", &[]), chat.send("ann", chat.ciphertext())], ["ok"; 2]);
    assert_eq!(chat.head().group_epoch, epoch + 1);
}

/// The conversation in a new cluster. The last part arrives twice.
fn restored(chat: &Chat) -> Chat {
    let rows = chat.rows.rows.iter().filter(|(key, _)| key.kind().is_some_and(|it| it.policy().backup == Backup::Rows));
    let rows =
        rows.map(|(key, row)| RestoredRow { kind: key.name().kind, sub: key.name().sub, value: row.message().into() });
    let end = Op::Restore(Restore { rows: rows.collect(), leap: true, ..Restore::default() });
    let records = chat.rows.events.values().map(|record| record.clone().into()).collect();
    let mut after = Chat::empty(chat.id);
    let parts = [Op::Restore(Restore { first_seq: 1, records, ..Restore::default() }), end.clone(), end];
    assert_eq!(parts.map(|op| after.op(op)), ["ok"; 3]);
    after
}

#[test]
fn a_user_who_clears_still_gets_the_commits() {
    let mut chat = Chat::ready();
    assert_eq!([chat.commit("ann", &[]), chat.commit("ann", &[]), chat.send("ann", chat.ciphertext())], ["ok"; 3]);
    assert_eq!([chat.op(clear("bob", false)), chat.send("ann", chat.ciphertext())], ["ok"; 2]);
    assert_eq!(seen_by_bob(&chat), [4, 6, 7, 9]);
    (0..commit::KEPT_COMMITS).for_each(|_| assert_eq!(chat.commit("ann", &[]), "ok"));
    chat.op(clear("bob", false));
    assert_eq!(seen_by_bob(&chat), (10..chat.head().next_seq).collect::<Vec<_>>());
}

#[test]
fn clearing_for_everybody_ends_the_group() {
    let mut chat = Chat::ready();
    assert_eq!(chat.op(clear("ann", true)), "ok");
    assert!(!chat.rows.rows.contains_key(&chat.entity().group_info()));
    assert_needs_new_group(&mut chat, 1);
}

#[test]
fn retention_keeps_the_group_and_its_welcomes() {
    let mut chat = Chat::ready();
    assert_eq!(
        [
            chat.op(Op::Expire(Expire { first_seq: 6, rows: Vec::new(), commits: Vec::new() })),
            chat.send("ann", chat.ciphertext())
        ],
        ["ok"; 2]
    );
    assert_eq!((chat.group().welcomes.len(), chat.send("ann", plain())), (1, "ENCRYPTION_REQUIRED".to_owned()));
}

#[test]
fn an_erasure_takes_annotations_and_spares_commits() {
    let mut chat = Chat::ready();
    assert_eq!([chat.commit("bob", &[]), chat.op(Op::Annotate(chat.annotating("bob", 5)))], ["ok"; 2]);
    let mut found = ForgetEvents::default();
    (4..=7).for_each(|seq| forget::note(&mut found, &chat.event(seq), "bob"));
    assert_eq!((found.contents, found.senders), (vec![7], vec![6, 7]));
    chat.op(Op::Forget(Forget { user: "bob".into(), step: Some(Step::Leave(ForgetParticipant::default())) }));
    assert_eq!(chat.send("ann", chat.ciphertext()), "COMMIT_NEEDED");
}

#[test]
fn a_deleted_id_stays_encrypted() {
    let mut chat = Chat::ready();
    assert_eq!(chat.op(Op::DeleteConversation(DeleteConversation { actor: actor("ann"), client_key: key("k") })), "ok");
    let rows = chat.rows.rows.keys().map(RowKey::name).filter(|row| purge::is_purged(&chat.head(), row)).collect();
    assert_eq!(chat.op(Op::Purge(Purge { seq: 6, rows, last: true })), "ok");
    assert_eq!(chat.group(), GroupRow::default());
    assert_eq!(chat.op(Op::Create(creation(ConversationKind::Channel))), "BAD_KIND");
    assert_eq!(chat.op(Op::Create(Create { encryption_mode: 0, ..creation(ConversationKind::Group) })), "ok");
    assert_needs_new_group(&mut chat, 1);
}

#[test]
fn a_restore_skips_the_epochs_that_may_be_lost() {
    let mut chat = restored(&Chat::ready());
    assert_needs_new_group(&mut chat, Seq(0).next_era().0);
    let mut plain = restored(&Chat::of(creation(ConversationKind::Group)));
    assert_eq!(plain.head().epoch, 0);
    plain.op(Op::EnableEncryption(enabling("ann")));
    assert_needs_new_group(&mut plain, Seq(0).next_era().0);
}

#[test]
fn a_rescue_does_the_same() {
    let (mut head, floor) = (Chat::ready().head(), 5 << 32);
    crate::rescue::floor::leap(&mut head, &mut Vec::new(), floor);
    assert_eq!((head.epoch, head.changes, head.group_epoch, head.needs_commit), (floor, floor, 0, true));
}
