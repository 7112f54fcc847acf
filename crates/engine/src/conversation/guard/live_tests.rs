//! Tests of live rooms on in-memory rows.

use stentor_proto::internal::{PollRules, Relate};

use super::*;
use crate::conversation::{live::viewer_key, relate::relate};

const LIVE: Permissions = Permissions {
    send: None,
    react: None,
    pin: None,
    invite: None,
    change_details: None,
    delete_messages: None,
    slow_mode_s: None,
    public: Some(true),
    live: Some(true),
    live_events_per_s: 0,
};

fn room(live_events_per_s: u32) -> Club {
    let mut room = Club::new(ConversationKind::Channel);
    assert!(passes(&room.sets("ann", Permissions { live_events_per_s, ..LIVE })));
    room
}

fn passes(outcome: &str) -> bool {
    outcome.parse::<u64>().is_ok()
}

impl Club {
    fn relates(&mut self, user: &str, relation: Relation, (seq, author): (&str, &str)) -> String {
        let mut about = Relate { actor: Some(actor(user)), relation: relation as i32, ..Relate::default() };
        (about.seq, about.author) = (seq.parse().unwrap(), author.to_owned().into());
        match relation {
            Relation::Edit => about.body = "y".into(),
            Relation::ReactionAdded | Relation::ReactionRemoved => about.reaction = "+".into(),
            Relation::Voted => {
                (about.choices, about.poll) =
                    (vec![0], Some(PollRules { options: 2, choices: 1, ..PollRules::default() }))
            }
            _ => {}
        }
        self.does(&relate(&app(), &self.id(), about))
    }

    fn subscribes(&mut self, user: &str) -> String {
        self.does(&command::join(
            &app(),
            &self.id(),
            Join { actor: Some(actor(user)), public: true, ..Join::default() },
        ))
    }

    fn outbox_rows(&self) -> usize {
        self.rows.rows.keys().filter(|key| key.kind() == Some(Kind::Outbox)).count()
    }

    fn has_row(&self, user: &str) -> bool {
        self.rows.rows.contains_key(&viewer_key(&self.entity(), user))
    }
}

#[test]
fn only_the_owner_of_a_public_channel_makes_it_live() {
    assert_eq!(Club::new(ConversationKind::Group).sets("ann", LIVE), "NOT_A_PUBLIC_CHANNEL");
    let mut room = Club::new(ConversationKind::Channel);
    assert_eq!(room.sets("ann", Permissions { public: None, ..LIVE }), "NOT_A_PUBLIC_CHANNEL");
    room.sets("ann", Permissions { live: None, ..LIVE });
    room.gives("bob", Role::Admin);
    assert_eq!([room.sets("bob", LIVE), room.sends("eve")], ["PERMISSION_DENIED", "NOT_A_PARTICIPANT"]);
    assert_eq!(room.sets("ann", Permissions { live_events_per_s: 1_001, ..LIVE }), "MALFORMED");
    assert!(passes(&room.sets("ann", LIVE)) && passes(&room.sends("eve")));
    assert_eq!(room.sets("bob", Permissions { live_events_per_s: 50, ..Permissions::default() }), "PERMISSION_DENIED");
    for public in [false, true] {
        room.sets("ann", Permissions { public: Some(public), ..Permissions::default() });
        assert_eq!([room.sends("eve"), room.sends("carol")], ["NOT_A_PARTICIPANT", "PERMISSION_DENIED"]);
    }
    let set = SetPermissions { actor: Some(actor("ann")), permissions: Some(LIVE), ..Default::default() };
    assert_eq!(crate::operation::Operation::since(&set), ApplyLevel(6));
}

#[test]
fn a_viewer_writes_without_joining_and_leaves_a_row_for_an_erasure() {
    let mut room = room(0);
    let (head, outbox) = (room.head(), room.outbox_rows());
    let seq = room.sends("eve");
    assert!(passes(&seq) && passes(&room.sends("carol")) && room.has_row("eve"));
    assert!(!room.rows.rows.contains_key(&room.entity().participant("eve")), "scans of participants would grow");
    assert_eq!((room.head().participants, room.head().version), (head.participants, head.version));
    assert_eq!((room.outbox_rows(), room.present()), (outbox, vec!["ann", "bob", "carol"]));
    for (user, relation) in [("eve", Relation::Edit), ("fay", Relation::ReactionAdded), ("gus", Relation::Voted)] {
        assert!(passes(&room.relates(user, relation, (&seq, "eve"))) && room.has_row(user), "{relation:?}");
    }
    for (relation, reason) in [
        (Relation::Edit, "PERMISSION_DENIED"),
        (Relation::Deleted, "NOT_A_PARTICIPANT"),
        (Relation::Pinned, "NOT_A_PARTICIPANT"),
    ] {
        assert_eq!(room.relates("hal", relation, (&seq, "eve")), reason);
    }
    assert_eq!(
        room.relates("eve", Relation::ReactionAdded, ("2", "ann")),
        "UNKNOWN_EVENT",
        "from before it was public"
    );
    assert!(passes(&room.relates("eve", Relation::Deleted, (&seq, "eve"))) && !room.has_row("hal"));
    assert!(passes(&room.subscribes("eve")) && passes(&room.sends("eve")));
    assert_eq!(room.present(), NAMES);
}

#[test]
fn a_viewer_deletes_an_own_comment_after_the_stream_has_ended() {
    let mut room = room(0);
    let [own, other] = ["eve", "fay"].map(|user| room.sends(user));
    room.sets("ann", Permissions { live: Some(false), ..Permissions::default() });
    assert_eq!([room.sends("eve"), room.relates("eve", Relation::Edit, (&own, "eve"))], ["NOT_A_PARTICIPANT"; 2]);
    assert_eq!(room.relates("eve", Relation::Deleted, (&other, "fay")), "NOT_A_PARTICIPANT");
    assert!(passes(&room.relates("eve", Relation::Deleted, (&own, "eve"))));
    room.sets("ann", Permissions { public: Some(false), ..Permissions::default() });
    assert_eq!(room.relates("fay", Relation::Deleted, (&other, "fay")), "NOT_A_PARTICIPANT");
}

#[test]
fn bans_mutes_slow_mode_and_the_send_permission_hold_for_viewers() {
    let mut room = room(0);
    let seq = room.sends("eve");
    room.restricts("ann", "eve", Restriction::Ban, Some(0));
    room.restricts("ann", "fay", Restriction::Mute, Some(0));
    assert_eq!([room.sends("eve"), room.relates("eve", Relation::Voted, (&seq, "eve"))], ["BANNED"; 2]);
    assert_eq!([room.sends("fay"), room.relates("fay", Relation::ReactionAdded, (&seq, "eve"))], ["MUTED"; 2]);
    room.subscribes("fay");
    assert_eq!(room.sends("fay"), "MUTED", "joining lifts no mute");
    room.restricts("ann", "eve", Restriction::Ban, None);
    room.sets("ann", Permissions { slow_mode_s: Some(10), ..Permissions::default() });
    assert!(passes(&room.sends("gus")) && room.sends("gus").starts_with("SLOW_MODE") && passes(&room.sends("eve")));
    room.sets("ann", Permissions { send: Some(Role::Writer as i32), ..Permissions::default() });
    assert_eq!([room.sends("hal"), room.sends("carol")], ["PERMISSION_DENIED"; 2]);
}

#[test]
fn a_busy_room_refuses_everything_but_moderation_and_deletions() {
    let mut room = room(3);
    room.gives("bob", Role::Admin);
    let seq = room.sends("eve");
    assert!(passes(&room.relates("eve", Relation::ReactionAdded, (&seq, "eve"))) && passes(&room.subscribes("fay")));
    assert_eq!([room.sends("eve"), room.sends("carol"), room.subscribes("gus")], ["ROOM_BUSY"; 3]);
    for relation in [Relation::Edit, Relation::Voted] {
        assert_eq!(room.relates("eve", relation, (&seq, "eve")), "ROOM_BUSY");
    }
    assert!(passes(&room.sends("bob")) && passes(&room.restricts("bob", "hal", Restriction::Ban, Some(0))));
    for relation in [Relation::ReactionRemoved, Relation::Deleted] {
        assert!(passes(&room.relates("eve", relation, (&seq, "eve"))));
    }
    room.now += 333;
    assert_eq!(room.sends("gus"), "ROOM_BUSY");
    room.now += 1;
    assert!(passes(&room.sends("gus")) && room.sends("eve") == "ROOM_BUSY");
}
