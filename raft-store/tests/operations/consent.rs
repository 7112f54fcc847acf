//! Invitations, message requests and contacts among the random operations of [`World`], on replicas whose rows leave the
//! memory. Nobody enters by an invitation that was not sent, and every counter equals a recount.

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::{
    access, command,
    effect::Outcome,
    key::Entity,
    rows::Row,
    user::contact::{contact_key, state_of},
};
use stentor_proto::{
    ids::{AppId, ConversationId, UserId},
    internal::{change_contact::Step, change_participant::Change, command::Op, *},
    v1::ContactState,
};

use super::{
    naive::bytes,
    seen::APP,
    world::{DIRECT, IDS, USERS, World, actor, create},
};
use crate::support::simulate;

struct Play {
    world: World,
    /// Invitations that were sent, and that their invitees have not answered.
    invited: BTreeSet<(&'static str, &'static str)>,
    reached: BTreeSet<&'static str>,
}

impl Play {
    async fn submit(&mut self, command: Command) {
        let target = str::from_utf8(&command.target).unwrap();
        assert_eq!(self.world.apply(target, command.op.clone().unwrap()).await, Outcome::Done);
    }

    /// The world sends invitations too. Its step begins at a new time, by which they are known.
    async fn step_of_world(&mut self) {
        self.world.step().await;
        for (id, user) in IDS.into_iter().flat_map(|id| USERS.map(|user| (id, user))) {
            let row = self.world.row(Entity::conversation(APP, id).invitation(user)).await;
            if matches!(row, Some(Row::Invitation(row)) if row.invited_ms == self.world.now_ms) {
                self.invited.insert((id, user));
            }
        }
    }

    async fn step(&mut self) {
        let (id, user, other) = (self.world.of(&IDS[..3]), self.world.of(&USERS), self.world.of(&USERS));
        match self.world.of(&[0, 0, 0, 1, 1, 2, 3, 3, 4, 5]) {
            0 => {
                let (by, change) = (self.world.of(&[USERS[0], user]), Change::Add.into());
                let admission = Admission::Invite.into();
                let add =
                    ChangeParticipant { actor: actor(by), user: bytes(other), change, admission, ..Default::default() };
                if self.world.apply(id, Op::ChangeParticipant(add)).await.refusal().is_none() {
                    self.invited.insert((id, other));
                }
            }
            1 => {
                let accept = ChangeInvitation { actor: actor(user), user: bytes(user), accept: true };
                if let Outcome::Accepted { repeat: false, .. } =
                    self.world.apply(id, Op::ChangeInvitation(accept)).await
                {
                    assert!(self.invited.remove(&(id, user)), "{user} was not invited to {id}");
                    self.reached.insert("accepted invitation");
                }
            }
            2 => {
                let end = ChangeInvitation { actor: actor(user), user: bytes(other), accept: false };
                if self.world.apply(id, Op::ChangeInvitation(end)).await == Outcome::Done {
                    self.invited.remove(&(id, other));
                }
            }
            3 => {
                let step = self.world.of(&[Step::Request, Step::Accept, Step::Decline, Step::Remove]).into();
                self.world.apply(user, Op::ChangeContact(ChangeContact { users: vec![bytes(other)], step })).await;
            }
            4 => {
                let Op::Create(mut direct) = create(DIRECT, self.world.of(&USERS[..2])) else { unreachable!() };
                direct.admissions = USERS.map(|user| (user.to_owned(), Admission::Invite as i32)).into();
                self.world.apply(DIRECT, Op::Create(direct)).await;
            }
            _ => {
                let accept = AcceptRequest { actor: actor(user) };
                self.world.apply(DIRECT, Op::AcceptRequest(accept)).await;
                self.deliver().await;
            }
        }
    }

    /// Runs each pending task once, as leaders do. Returns whether there was one.
    async fn deliver(&mut self) -> bool {
        let (app, mut commands) = (AppId::new(APP).unwrap(), Vec::new());
        for user in USERS.map(|user| UserId::new(user).unwrap()) {
            for id in IDS.map(|id| ConversationId::new(id).unwrap()) {
                let key = Entity::conversation(APP, id.as_str()).invitation(user.as_str());
                if let Some(Row::Invitation(row @ InvitationRow { pending: true, .. })) = self.world.row(key).await {
                    let inviter = UserId::new(&row.by).ok().filter(|_| !row.ended);
                    commands.push(command::note_invitation(&app, &user, &id, inviter.as_ref(), row.version));
                    commands.push(command::invitation_delivered(&app, &id, &user, row.version));
                }
            }
            for other in USERS.map(|user| UserId::new(user).unwrap()) {
                let row = self.contact(user.as_str(), other.as_str()).await;
                if row.pending {
                    commands.push(command::sync_contact(&app, &user, &other, &row));
                    commands.push(command::contact_synced(&app, &user, &other, row.version));
                }
            }
        }
        let any = !commands.is_empty();
        for command in commands {
            self.submit(command).await;
        }
        any
    }

    async fn contact(&self, user: &str, other: &str) -> ContactRow {
        let row = self.world.row(contact_key(&Entity::user(APP, user), other)).await;
        if let Some(Row::Contact(row)) = row { row } else { ContactRow::default() }
    }

    async fn erase(&mut self) {
        let user = self.world.of(&USERS[1..]);
        let users = USERS.into_iter().filter(|other| *other != user).map(bytes).collect();
        self.world.apply(user, Op::ChangeContact(ChangeContact { users, step: Step::Remove.into() })).await;
        while self.deliver().await {}
        self.world.erase(user).await;
        self.invited.retain(|(_, invitee)| *invitee != user);
        for other in USERS {
            assert_eq!(self.contact(other, user).await, ContactRow::default(), "{other} still has {user}");
        }
    }

    async fn check_conversation(&mut self, id: &str) {
        let (mut counters, mut recount, mut sides) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
        for (key, row) in self.world.rows(&Entity::conversation(APP, id)).await {
            match row {
                Row::Invitation(row) if !row.ended => *recount.entry(row.by).or_insert(0) += 1,
                Row::Participant(row) => {
                    counters.extend((row.invitations > 0).then(|| (key.name().sub, row.invitations)));
                    sides.extend(access::role(&row).map(|_| row.request()));
                }
                _ => {}
            }
        }
        assert_eq!(counters, recount, "invitations in {id}");
        if let [one, other] = sides[..]
            && [one, other] != [RequestSide::None; 2]
        {
            assert_eq!([one.min(other), one.max(other)], [RequestSide::Sender, RequestSide::Recipient]);
            self.reached.insert("message request");
        }
    }

    async fn check_contacts(&mut self) {
        while self.deliver().await {}
        for user in USERS {
            for other in USERS {
                let (ours, theirs) = (self.contact(user, other).await, self.contact(other, user).await);
                assert_eq!((ours.own, ours.peer), (theirs.peer, theirs.own), "{user} and {other}");
                self.reached.extend((state_of(&ours) == ContactState::Contact).then_some("contact"));
            }
        }
    }
}

async fn play(seed: u64) -> BTreeSet<&'static str> {
    let mut play = Play { world: World::new(seed).await, invited: BTreeSet::new(), reached: BTreeSet::new() };
    for round in 1..=100 {
        play.step_of_world().await;
        for _ in 0..2 {
            play.step().await;
        }
        if round % 25 == 0 {
            play.check_contacts().await;
            play.erase().await;
        }
        for id in IDS {
            play.check_conversation(id).await;
        }
    }
    super::erasure::replicas_agree(&play.world).await.unwrap();
    play.reached
}

#[test]
fn invitations_requests_and_contacts_stay_consistent() {
    let reached: BTreeSet<_> = (0..4).flat_map(|seed| simulate(seed, play(seed))).collect();
    assert_eq!(reached, BTreeSet::from(["accepted invitation", "contact", "message request"]));
}
