//! Tests of invitations and message requests in the conversation's shard.

use stentor_proto::{
    internal::{
        ClientKey, CreateSetup, ForgetParticipant, Position, Relate, RequestSide, Restrict, Send, forget::Step,
    },
    v1::{Relation, Restriction},
};

use super::*;
use crate::{
    apply::LEVEL,
    conversation::{read_state::receive::receive, relate::relate},
    rows::MemoryRows,
    samples::{app, user},
};

fn actor(name: &str) -> Actor {
    command::actor(&user(name), None, false)
}

struct Talk(MemoryRows, ConversationId);

impl Talk {
    /// Created by ann.
    fn new(id: &str, kind: ConversationKind, users: &[(&str, Admission)]) -> Self {
        let mut talk = Self(MemoryRows::default(), ConversationId::new(id).unwrap());
        let create = Create {
            actor: Some(actor("ann")),
            kind: kind.into(),
            participants: users.iter().map(|(name, _)| bytes(name)).collect(),
            admissions: users.iter().map(|(name, admission)| ((*name).to_owned(), *admission as i32)).collect(),
            ..Create::default()
        };
        assert!(talk.apply(|id| command::create(&app(), id, create)).is_ok());
        talk
    }

    /// A group in which the admin bob has invited cid.
    fn group() -> Self {
        let mut talk = Self::new("tea", ConversationKind::Group, &[("bob", Admission::Add)]);
        talk.apply(|id| command::change_role(&app(), id, actor("ann"), &user("bob"), Role::Admin)).unwrap();
        assert_eq!(talk.add("bob", "cid", Admission::Invite, ""), Ok(0));
        talk
    }

    /// The seq of the outcome; 0 if it has none.
    fn apply(&mut self, command: impl FnOnce(&ConversationId) -> Command) -> Result<u64, Reason> {
        match self.0.outcome(5, LEVEL, &command(&self.1)).into_result()? {
            Outcome::Accepted { seq, .. } => Ok(seq.0),
            _ => Ok(0),
        }
    }

    fn add(&mut self, by: &str, name: &str, admission: Admission, client_id: &str) -> Result<u64, Reason> {
        let change = ChangeParticipant {
            actor: Some(actor(by)),
            user: bytes(name),
            change: Change::Add.into(),
            admission: admission.into(),
            client_key: Some(ClientKey { client_id: bytes(client_id), first_try_ms: 0 }),
            ..ChangeParticipant::default()
        };
        self.apply(|id| command::change_participant(&app(), id, change))
    }

    fn change(&mut self, by: &str, name: &str, accept: bool) -> Result<u64, Reason> {
        self.apply(|id| change_invitation(&app(), id, actor(by), &user(name), accept))
    }

    fn ban(&mut self, name: &str, lift: bool) {
        let (actor, restriction) = (Some(actor("ann")), Restriction::Ban.into());
        let ban = Restrict { actor, user: bytes(name), restriction, lift, ..Restrict::default() };
        self.apply(|id| command::restrict(&app(), id, ban)).unwrap();
    }

    fn send(&mut self, by: &str) -> Result<u64, Reason> {
        let send = Send { actor: Some(actor(by)), body: "hi".into(), ..Send::default() };
        self.apply(|id| command::send(&app(), id, send))
    }

    fn participant(&mut self, name: &str) -> Option<&mut ParticipantRow> {
        state::change::<ParticipantRow>(&mut self.0, &Entity::conversation("app", self.1.as_str()).participant(name))
            .ok()
    }
}

#[test]
fn an_invited_user_takes_part_only_after_accepting() {
    let users =
        [("bob", Admission::Add), ("cid", Admission::Invite), ("dan", Admission::Discard), ("eve", Admission::Blocked)];
    let mut talk = Talk::new("tea", ConversationKind::Group, &users);
    assert_eq!(["bob", "cid", "dan", "eve"].map(|name| talk.participant(name).is_some()), [true, false, false, false]);
    assert_eq!((talk.0.events.len(), talk.participant("ann").unwrap().invitations), (2, 1));
    assert_eq!(["dan", "eve"].map(|name| talk.change(name, name, true)), [Err(Reason::UnknownInvitation); 2]);
    assert_eq!([talk.change("cid", "cid", true), talk.change("cid", "cid", true)], [Ok(3); 2]);
    assert_eq!(talk.participant("ann").unwrap().invitations, 0);
    talk.apply(|id| command::remove(&app(), id, actor("ann"), &user("cid"))).unwrap();
    assert_eq!(talk.change("cid", "cid", true), Err(Reason::UnknownInvitation), "it is used up");
}

#[test]
fn an_invitation_ends_with_what_it_rests_on() {
    fn erase(talk: &mut Talk, name: &str) {
        let leave = Step::Leave(ForgetParticipant::default());
        talk.apply(|id| command::forget(&app(), id, &user(name), leave)).unwrap();
    }
    let ends: [fn(&mut Talk); 7] = [
        |talk| assert_eq!(talk.change("cid", "cid", false), Ok(0)),
        |talk| assert_eq!(talk.change("ann", "cid", false), Ok(0)),
        |talk| [false, true].into_iter().for_each(|lift| talk.ban("cid", lift)),
        |talk| {
            [false, true].into_iter().for_each(|lift| talk.ban("bob", lift));
            talk.apply(|id| command::add(&app(), id, actor("ann"), &user("bob"), Role::Admin)).unwrap();
        },
        |talk| {
            assert!(talk.apply(|id| command::change_role(&app(), id, actor("ann"), &user("bob"), Role::Writer)).is_ok())
        },
        |talk| erase(talk, "bob"),
        |talk| erase(talk, "cid"),
    ];
    assert!(Talk::group().change("cid", "cid", true).is_ok());
    for (at, end) in ends.into_iter().enumerate() {
        let mut talk = Talk::group();
        end(&mut talk);
        assert_eq!(talk.change("cid", "cid", true), Err(Reason::UnknownInvitation), "case {at}");
    }
    assert_eq!(Talk::group().change("eve", "cid", false), Err(Reason::NotAParticipant));
}

#[test]
fn a_retry_has_the_first_outcome_although_the_admission_has_changed() {
    let mut talk = Talk::group();
    assert_eq!([Admission::Invite, Admission::Add].map(|now| talk.add("ann", "dan", now, "k1")), [Ok(0); 2]);
    assert_eq!([Admission::Add, Admission::Blocked].map(|now| talk.add("ann", "eve", now, "k2")), [Ok(4); 2]);
    assert_eq!(
        talk.add("zoe", "fay", Admission::Blocked, ""),
        Err(Reason::NotAParticipant),
        "a stranger learns nothing"
    );
    assert_eq!(talk.add("ann", "fay", Admission::NotAContact, ""), Err(Reason::NotAContact));
}

#[test]
fn one_inviter_does_not_use_up_the_invitations_of_another() {
    let mut talk = Talk::group();
    talk.participant("bob").unwrap().invitations = PER_INVITER;
    assert_eq!(talk.add("bob", "dan", Admission::Invite, ""), Err(Reason::TooManyInvitations));
    assert_eq!(talk.add("ann", "cid", Admission::Invite, ""), Ok(0), "it replaces bob's");
    assert_eq!(talk.add("bob", "dan", Admission::Invite, ""), Ok(0));
}

#[test]
fn a_message_request_allows_three_messages_and_shows_no_receipt_until_it_is_accepted() {
    type Accept = fn(&mut Talk) -> Result<u64, Reason>;
    let accepts: [Accept; 2] =
        [|talk| talk.send("bob"), |talk| talk.apply(|id| command::accept_request(&app(), id, actor("bob")))];
    for accept in accepts {
        let mut talk = Talk::new("direct/ann/bob", ConversationKind::Direct, &[("bob", Admission::Invite)]);
        let pending = Err(Reason::MessageRequestPending);
        assert_eq!([(); 4].map(|()| talk.send("ann")), [Ok(3), Ok(4), Ok(5), pending]);
        let (by, relation) = (Some(actor("ann")), Relation::ReactionAdded.into());
        let reaction = Relate { actor: by, seq: 3, relation, reaction: "x".into(), ..Relate::default() };
        assert_eq!(talk.apply(|id| relate(&app(), id, reaction)), pending);
        let read = |talk: &mut Talk| {
            talk.apply(|id| receive(&app(), id, vec![Position { user: "bob".into(), delivered: 5, read: 5 }])).unwrap();
            talk.participant("bob").unwrap().read
        };
        assert_eq!(read(&mut talk), 0);
        for name in ["ann", "eve"] {
            assert_eq!(talk.apply(|id| command::accept_request(&app(), id, actor(name))), Err(Reason::UnknownRequest));
        }
        accept(&mut talk).unwrap();
        assert_eq!(["ann", "bob"].map(|name| talk.participant(name).unwrap().request()), [RequestSide::None; 2]);
        assert_eq!((talk.send("ann"), read(&mut talk)), (Ok(7), 5));
    }
}

#[test]
fn the_sender_of_a_message_request_edits_only_after_its_acceptance() {
    let mut talk = Talk::new("direct/ann/bob", ConversationKind::Direct, &[("bob", Admission::Invite)]);
    assert_eq!(talk.send("ann"), Ok(3));
    let edit = |talk: &mut Talk| {
        let (by, relation) = (Some(actor("ann")), Relation::Edit.into());
        let edit = Relate { actor: by, seq: 3, relation, author: bytes("ann"), body: "ho".into(), ..Relate::default() };
        talk.apply(|id| relate(&app(), id, edit))
    };
    assert_eq!(edit(&mut talk), Err(Reason::MessageRequestPending));
    assert_eq!(talk.send("bob"), Ok(4));
    assert_eq!(edit(&mut talk), Ok(5));
}

#[test]
fn an_admin_who_restores_a_direct_conversation_ends_the_request_to_its_erased_user() {
    let mut talk = Talk::new("direct/ann/bob", ConversationKind::Direct, &[("bob", Admission::Invite)]);
    talk.apply(|id| command::forget(&app(), id, &user("bob"), Step::Leave(ForgetParticipant::default()))).unwrap();
    let create = Create {
        actor: Some(command::actor(&user("backend"), None, true)),
        kind: ConversationKind::Direct.into(),
        participants: vec![bytes("ann"), bytes("bob")],
        setup: Some(Box::new(CreateSetup { without_actor: true, ..CreateSetup::default() })),
        ..Create::default()
    };
    talk.apply(|id| command::create(&app(), id, create)).unwrap();
    assert_eq!(["ann", "bob"].map(|name| talk.participant(name).unwrap().request()), [RequestSide::None; 2]);
}
