//! The entries that tell the push consumer of a user's reads and list changes.

use stentor_proto::{
    ids::{ApplyLevel, DeviceId, Seq, SessionNo, Slot},
    internal::{PushRegistration, PushTokensRow, SetView},
    v1::Relation,
};

use super::Shard;
use crate::{
    apply::LEVEL,
    feed::split::select,
    key::Entity,
    rules::LEVEL_5,
    samples::{app, tea_id, user},
    user::{
        block::block, move_cursors::move_cursors, open_session::open_session, push::tokens_key, set_view::set_view,
        user_conversation::user_conversation,
    },
};

fn after_changes(level: ApplyLevel, consumer: &str, has_token: bool) -> Shard {
    let (mut shard, ann, phone) = (Shard::new(), user("ann"), DeviceId::new("phone").unwrap());
    shard.change(consumer, "").into_result().unwrap();
    if has_token {
        let row = PushTokensRow { registrations: vec![PushRegistration::default()] };
        shard.rows.rows.insert(tokens_key(&Entity::user("app", "ann")), row.into());
    }
    let read = |seq| move_cursors(&app(), &ann, &phone, SessionNo(1), &[], &[(tea_id(), Seq(seq))]);
    let view = |view: SetView| set_view(&app(), &ann, SetView { conversation: "tea".into(), ..view });
    for command in [
        open_session(&app(), &ann, &phone, &[1; 16]),
        user_conversation(&app(), &ann, &tea_id(), Seq(1), false),
        read(4),
        read(4),
        read(9),
        // Without a direct conversation, there is no entry with its id.
        block(&app(), &ann, &user("stranger"), false),
        view(SetView { favourite: Some(1), ..SetView::default() }),
        view(SetView { deleted_seq: 11, ..SetView::default() }),
        view(SetView { archived: Some(true), ..SetView::default() }),
        user_conversation(&app(), &ann, &tea_id(), Seq(12), true),
    ] {
        shard.apply_at(level, &command).into_result().unwrap();
    }
    shard
}

#[test]
fn user_entries_need_level_6_and_a_token_and_reach_only_push_in_the_users_shard() {
    assert!(
        after_changes(LEVEL_5, "push", true).read(0).is_empty()
            && after_changes(LEVEL, "push", false).read(0).is_empty()
    );
    assert!(after_changes(LEVEL, "search", true).read(0).is_empty());
    let (pages, slot) = (Vec::from_iter(after_changes(LEVEL, "push", true).feed().open), Slot::of("app", "ann").0);
    assert!(!String::from_utf8_lossy(&pages[0].refs).contains("ann"), "an erasure would leave the name here");
    let selected = |slots: std::ops::Range<u16>, with_users| {
        let selection = select(&pages, ("app", &slots), 0, 100, with_users).unwrap();
        assert_eq!(selection.next, 5);
        selection.spans.iter().map(|it| (it.relation, it.from_seq, it.to_seq)).collect::<Vec<_>>()
    };
    let listed = (Relation::Unspecified, 0, 0);
    let expected = [(Relation::Opened, 1, 4), (Relation::Opened, 5, 9), (Relation::Deleted, 11, 11), listed, listed];
    assert_eq!(selected(slot..slot + 1, true), expected);
    assert!(selected(0..u16::MAX, false).is_empty() && selected(0..slot, true).is_empty());
}
