//! Seeded lives of five people in one conversation. They sign in and out, lose devices and storage, replace keys, stay away,
//! come and go. Messages are deleted, vanish and expire, requests get lost, and the cluster is restored from backups.
//! `STENTOR_SEEDS=0..1000` runs more lives.
//!
//! - A copy goes only to a user who was a participant, under the key that its sender knew or has accepted.
//! - A message counts as delivered only after a device of its recipient could read it.
//! - A device keeps what it has read, while the server has the event.
//! - In the end, recipients and senders are online in turn. Then each message is read, or its sender has lost it and both sides
//!   see that it waits.

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::catch_unwind,
};

use bytes::Bytes;
use stentor_proto::{method::messages, v1};

use crate::{
    Cause, Device, Error,
    groups::tests::{CHAT, Peer, message},
    identity::DAY_MS,
    ids,
    planted::{Bug, PLANTED},
    testing::{APP, Conversation, Random, Server, User, block_on},
    vault,
};

const USERS: [&str; 5] = ["ann", "bob", "cat", "dan", "eve"];
const STEPS: usize = 90;
const FAULT_PERCENT: usize = 2;

struct Message {
    sender: &'static str,
    text: String,
    /// The participants when it was sent, with the user keys that its sender knew.
    readers: BTreeMap<String, Bytes>,
    /// Those of them who were back only through a restore, and whose removal its device had seen.
    excluded: BTreeSet<&'static str>,
    vanishes_ms: u64,
    /// Or expired. Devices erase it, so it stays lost if a restore brings its event back.
    is_deleted: bool,
    /// The users of whom a device could read it.
    read_by: BTreeSet<String>,
}

struct Phone {
    peer: Peer,
    /// The seqs that it could read.
    read: BTreeSet<u64>,
}

#[derive(Default)]
struct Figures {
    read: usize,
    copies: usize,
    waiting: usize,
}

struct Life {
    server: Server,
    random: Random,
    phones: Vec<Phone>,
    recovery_keys: BTreeMap<&'static str, crate::pb::RecoveryKey>,
    messages: BTreeMap<u64, Message>,
    /// Who has allowed which key of whom to get earlier messages.
    consents: BTreeSet<(String, String, Bytes)>,
    backup: Option<(BTreeMap<String, User>, Conversation)>,
    restores: usize,
    /// The removed users whom a restore has brought back. Senders who have seen the removal serve them only after an addition.
    returned: BTreeSet<&'static str>,
    step: usize,
    figures: Figures,
}

impl Phone {
    fn user(&self) -> &'static str {
        USERS.into_iter().find(|user| *user == self.peer.host.caller.user).unwrap()
    }

    fn is_approved(&self) -> bool {
        self.peer.device.identity.is_approved()
    }

    fn has(&self, seq: u64) -> bool {
        block_on(vault::entry(&self.peer.device.context, CHAT, seq)).unwrap().is_some_and(|it| it.payload.is_some())
    }

    fn has_seen_removal(&self, user: &str) -> bool {
        let device = &self.peer.device;
        let locked = block_on(device.lock(CHAT)).unwrap();
        let has_departed = locked.group.has_departed(&device.context, user);
        locked.release(Ok(has_departed)).unwrap()
    }

    fn known_key(&self, user: &str) -> Bytes {
        self.peer.device.identity.pinned_key(&ids::user_id(APP, user))
    }
}

impl Life {
    fn new(seed: u64) -> Self {
        let server = Server::new();
        server.state().create(CHAT, &USERS[..4], true);
        server.state().random.0 = seed;
        server.state().is_dishonest = true;
        let (phones, recovery_keys, messages, consents, returned, figures) = Default::default();
        let random = Random(seed);
        Self {
            server,
            random,
            phones,
            recovery_keys,
            messages,
            consents,
            backup: None,
            restores: 0,
            returned,
            step: 0,
            figures,
        }
    }

    fn pick(&mut self, user: &str, is_wanted: impl Fn(&Phone) -> bool) -> Option<usize> {
        let own = self.phones.iter().enumerate().filter(|(_, phone)| phone.user() == user && is_wanted(phone));
        let own = Vec::from_iter(own.map(|(at, _)| at));
        own.get(self.random.below(own.len().max(1))).copied()
    }

    fn act(&mut self) {
        self.step += 1;
        self.server.state().now_ms += 1_000;
        let user = USERS[self.random.below(USERS.len())];
        let Some(at) = self.pick(user, |_| true) else {
            // Some people take long to sign in.
            if self.random.below(3) == 0 {
                self.sign_in(user, format!("d{}", self.step));
            }
            return;
        };
        match self.random.below(100) {
            0..30 => self.send(at),
            30..55 => drop(self.phones[at].peer.try_visit()),
            55..60 => self.sign_in(user, format!("d{}", self.step)),
            60..63 => self.approve(at),
            63..68 => self.recovery_keys.extend(self.phones[at].peer.recovery_key().map(|key| (user, key))),
            68..72 => drop(self.phones[at].peer.sign_out().map(|()| self.phones.remove(at))),
            72..74 => drop(self.phones.remove(at)),
            74..77 => {
                let cleared = self.phones.remove(at).peer.host.caller.device.clone();
                self.sign_in(user, cleared);
            }
            77..78 => drop(self.phones[at].peer.replace_user_key()),
            78..81 => self.consent(at),
            81..84 => drop(self.phones[at].peer.ask_for_everything(&USERS)),
            84..86 => self.phones[at].peer.restart(),
            _ => self.change_world(),
        }
    }

    fn change_world(&mut self) {
        let (server, random) = (self.server.clone(), &mut self.random);
        let mut state = server.state();
        let seqs = Vec::from_iter(state.conversation(CHAT).events.keys().copied());
        let seq = seqs[random.below(seqs.len())];
        match random.below(14) {
            0..4 => {
                let (user, conversation) = (USERS[1 + random.below(4)], state.conversation(CHAT));
                self.returned.remove(user);
                if conversation.has(user) { conversation.remove(user) } else { conversation.add(user) }
            }
            4..7 => state.now_ms += [DAY_MS / 2, 10 * DAY_MS, 200 * DAY_MS][random.below(3)],
            7..9 => {
                let conversation = state.conversation(CHAT);
                conversation.expire(seq.min(seqs[seqs.len() / 2]));
                let is_expired = |seq: &u64| seqs.contains(seq) && !conversation.events.contains_key(seq);
                self.messages.iter_mut().for_each(|(seq, message)| message.is_deleted |= is_expired(seq));
            }
            9..11 => {
                let Some(message) = self.messages.get_mut(&seq) else { return };
                let caller = crate::testing::Caller { user: "ann".into(), device: "moderator".into() };
                state.delete(&caller, v1::DeleteRequest { conversation: CHAT.into(), seq, ..<_>::default() }).unwrap();
                message.is_deleted = true;
            }
            11..13 => self.backup = Some((state.users.clone(), state.conversation(CHAT).clone())),
            _ => {
                drop(state);
                self.restore();
            }
        }
    }

    /// The cluster is lost. Somebody looks at the empty new one before the backup is restored.
    fn restore(&mut self) {
        let Some((mut users, mut conversation)) = self.backup.take() else { return };
        let is_removed = |user: &&str| !self.server.state().conversation(CHAT).has(user);
        self.returned.extend(USERS.into_iter().filter(|user| conversation.has(user)).filter(is_removed));
        self.server.state().conversations.clear();
        self.server.state().users.clear();
        let early = &self.phones[self.random.below(self.phones.len())].peer;
        let _ = early.call::<messages::History>(v1::HistoryRequest { conversation: CHAT.into(), ..<_>::default() });
        self.restores += 1;
        while conversation.head < (self.restores as u64) << 32 {
            conversation.jump();
        }
        users.values_mut().flat_map(|user| &mut user.devices).for_each(|device| device.packages.clear());
        self.server.state().users = users;
        self.server.state().conversations.insert(CHAT.into(), conversation);
    }

    fn sign_in(&mut self, user: &'static str, name: String) {
        self.phones.push(Phone { peer: Peer::open(&self.server, user, &name), read: BTreeSet::new() });
        let at = self.phones.len() - 1;
        let _ = self.phones[at].peer.try_visit();
        if self.random.below(4) > 0 {
            self.approve(at);
        }
    }

    /// By the recovery key, by another device, or by a new user key.
    fn approve(&mut self, at: usize) {
        let status =
            |phone: &Phone| block_on(phone.peer.device.identity.get_status(&phone.peer.device.context, <_>::default()));
        let user = self.phones[at].user();
        let Ok(own) = status(&self.phones[at]) else { return };
        if own.approved || self.recovery_keys.get(user).is_some_and(|key| self.phones[at].peer.recover(key).is_ok()) {
            return;
        }
        match self.pick(user, |phone| status(phone).is_ok_and(|status| status.approved)) {
            Some(other) => {
                let Device { identity, context, .. } = &self.phones[other].peer.device;
                let _ = block_on(identity.approve(context, crate::pb::ApproveRequest { code: own.approval_code }));
                let _ = status(&self.phones[at]);
            }
            None => drop(self.phones[at].peer.replace_user_key()),
        }
    }

    fn consent(&mut self, at: usize) {
        let phone = &self.phones[at];
        for user in phone.peer.questions() {
            if phone.peer.trust(&user, true).is_ok() {
                self.consents.insert((phone.user().into(), user.clone(), phone.known_key(&user)));
            }
        }
    }

    /// Repeats a send until it has a final result.
    fn send(&mut self, at: usize) {
        let (phone, text) = (&self.phones[at], format!("m{}", self.step));
        let vanish_after_ms = if self.random.below(8) == 0 { DAY_MS } else { 0 };
        let attempts =
            (0..20).map(|_| block_on(phone.peer.device.send(v1::Send { vanish_after_ms, ..message(&text) })));
        let mut results = attempts.filter(|result| match result {
            Err(Error::Refused(refusal)) => !refusal.retryable,
            result => result.is_ok(),
        });
        let Some(Ok(sent)) = results.next() else { return };
        let excluded = self.returned.iter().copied().filter(|user| phone.has_seen_removal(user)).collect();
        let mut state = self.server.state();
        let conversation = state.conversation(CHAT);
        let readers = conversation.participants().into_iter().map(|user| (phone.known_key(&user), user));
        let (readers, sender) = (readers.map(|(key, user)| (user, key)).collect(), phone.user());
        let vanishes_ms = conversation.events[&sent.seq].header.vanishes_ms;
        let read_by = BTreeSet::new();
        let message = Message { sender, text, readers, excluded, vanishes_ms, is_deleted: false, read_by };
        self.messages.insert(sent.seq, message);
    }

    /// The messages that the server shows to a user, without deleted and vanished ones.
    fn visible(&self, user: &str) -> Vec<u64> {
        let mut state = self.server.state();
        let (now_ms, conversation) = (state.now_ms, state.conversation(CHAT));
        let is_visible = |(seq, message): &(&u64, &Message)| {
            let is_gone = message.is_deleted || (1..=now_ms).contains(&message.vanishes_ms);
            conversation.has(user)
                && conversation.was_participant_at(user, **seq)
                && conversation.events.contains_key(seq)
                && !is_gone
        };
        self.messages.iter().filter(is_visible).map(|(seq, _)| *seq).collect()
    }

    /// What must hold after every step.
    fn check(&mut self) {
        let served = std::mem::take(&mut self.server.state().served);
        self.figures.copies += served.len();
        for copy in served {
            let mut state = self.server.state();
            let (message, user) = (&self.messages[&copy.seq], &copy.to.user);
            let (key, is_participant) =
                (state.users[user].user_key.clone(), state.conversation(CHAT).has(message.sender));
            let is_erased = state.conversation(CHAT).events.get(&copy.seq).is_some_and(|event| event.header.erased);
            assert!(!(is_erased && is_participant), "a deleted message was served: {copy:?}");
            assert!(!(1..=state.now_ms).contains(&message.vanishes_ms), "a vanished message was served: {copy:?}");
            let known = message.readers.get(user).unwrap_or_else(|| panic!("served to an outsider: {copy:?}"));
            let has_consent = self.consents.contains(&(message.sender.into(), user.clone(), key.clone()));
            assert!(
                user == message.sender || known.is_empty() || *known == key || has_consent,
                "served to another key: {copy:?}"
            );
        }
        for phone in &mut self.phones {
            for (&seq, message) in &mut self.messages {
                if !phone.read.contains(&seq) && phone.has(seq) {
                    phone.read.insert(seq);
                    message.read_by.insert(phone.user().into());
                }
            }
        }
        for user in USERS {
            for seq in self.visible(user) {
                let (message, mut state) = (&self.messages[&seq], self.server.state());
                let is_delivered = message.sender != user && state.conversation(CHAT).is_delivered(user, seq);
                assert!(!is_delivered || message.read_by.contains(user), "{seq} counts as delivered to {user}");
            }
        }
    }

    /// Each device is online once, while no other one is.
    fn visit_all(&mut self, consents: bool) {
        for at in 0..self.phones.len() {
            self.phones[at].peer.visit();
            if consents {
                self.consent(at);
                self.phones[at].peer.visit();
            }
            self.check();
        }
    }

    fn end(&mut self) {
        self.server.state().fault_percent = 0;
        self.server.state().now_ms += DAY_MS;
        for user in USERS {
            if self.pick(user, |_| true).is_none() {
                self.sign_in(user, "last".into());
            }
        }
        // After a restore, a device can find out only now that another key has replaced its own.
        for _ in 0..2 {
            (0..self.phones.len()).for_each(|at| self.approve(at));
            self.check();
        }
        assert!(self.phones.iter().all(Phone::is_approved));
        // Recipients ask, and senders serve. A sender's device may first need the message from another one.
        self.visit_all(false);
        let served: BTreeSet<u64> = self.phones.iter().flat_map(|phone| self.held_by(phone)).collect();
        self.visit_all(true);
        for at in 0..self.phones.len() {
            let shown = self.phones[at].peer.visit();
            self.check();
            self.judge(at, &shown, &served);
        }
    }

    /// The own messages that a device can send again.
    fn held_by(&self, phone: &Phone) -> Vec<u64> {
        let is_participant = self.server.state().conversation(CHAT).has(phone.user());
        let own = self.messages.iter().filter(|(seq, message)| message.sender == phone.user() && phone.has(**seq));
        own.filter(|_| is_participant).map(|(seq, _)| *seq).collect()
    }

    fn judge(&mut self, at: usize, shown: &[String], served: &BTreeSet<u64>) {
        let (phone, mut waiting) = (&self.phones[at], 0);
        let who = &phone.peer.host.caller;
        for seq in self.visible(phone.user()) {
            let message = &self.messages[&seq];
            if shown.contains(&message.text) {
                self.figures.read += 1;
                continue;
            }
            assert!(!phone.read.contains(&seq), "{who:?} has lost {seq}");
            let mut holders = self.phones.iter().filter(|it| it.user() == message.sender && it.has(seq));
            let is_refused = message.excluded.contains(phone.user())
                || (self.returned.contains(phone.user()) && holders.all(|it| it.has_seen_removal(phone.user())));
            assert!(
                is_refused || !served.contains(&seq),
                "{who:?} cannot read {seq}, although its sender has it: {shown:?}"
            );
            waiting += 1;
            let is_sender = |it: &&Phone| it.user() == message.sender && !self.visible(it.user()).is_empty();
            if message.sender != phone.user() && !message.read_by.contains(phone.user()) {
                for sender in self.phones.iter().filter(is_sender) {
                    assert!(
                        sender.peer.waiting(seq).iter().any(|(user, _)| user == phone.user()),
                        "{seq} waits unseen"
                    );
                }
            }
        }
        let causes = shown.iter().filter_map(|text| Cause::from_code(text.strip_prefix('!')?.as_bytes()));
        assert!(
            causes.filter(|cause| cause.is_waiting()).count() >= waiting,
            "{who:?} does not see them wait: {shown:?}"
        );
        self.figures.waiting += waiting;
    }
}

fn live(seed: u64) -> Figures {
    let mut life = Life::new(seed);
    life.server.state().fault_percent = FAULT_PERCENT;
    for _ in 0..STEPS {
        life.act();
        life.server.deliver_delayed();
        life.check();
    }
    life.end();
    life.figures
}

#[test]
fn every_entitled_message_is_read_or_waits_visibly() {
    let seeds = std::env::var("STENTOR_SEEDS").unwrap_or_else(|_| "0..12".into());
    let (from, to) = seeds.split_once("..").expect("STENTOR_SEEDS is a range such as 0..1000");
    let (mut all, mut failed) = (Figures::default(), Vec::new());
    for seed in from.parse().unwrap()..to.parse::<u64>().unwrap() {
        match catch_unwind(|| live(seed)) {
            Ok(it) => {
                all = Figures {
                    read: all.read + it.read,
                    copies: all.copies + it.copies,
                    waiting: all.waiting + it.waiting,
                }
            }
            Err(_) => {
                eprintln!("that was seed {seed}");
                failed.push(seed);
            }
        }
    }
    println!("{} messages read, {} copies sent, {} wait for a sender without them", all.read, all.copies, all.waiting);
    assert_eq!(failed, [0; 0]);
    assert!(all.copies > 0 && all.read > all.waiting);
}

#[test]
fn planted_bugs_are_found() {
    let symptoms = [
        (Bug::ServesLateJoiner, "served to an outsider"),
        (Bug::ServesChangedKey, "served to another key"),
        (Bug::ForgetsNewcomer, "although its sender has it"),
        (Bug::ReportsNothing, "counts as delivered"),
        (Bug::ErasesUnknown, "has lost"),
    ];
    for (bug, symptom) in symptoms {
        PLANTED.set(Some(bug));
        let shows = |seed: &u64| {
            catch_unwind(|| live(*seed))
                .is_err_and(|it| it.downcast_ref::<String>().is_some_and(|it| it.contains(symptom)))
        };
        let seed = (0..200).find(shows);
        println!("{bug:?}: found by seed {seed:?}");
        assert!(seed.is_some(), "{bug:?} was not found");
    }
}
