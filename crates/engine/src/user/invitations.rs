//! The index of a user's invitations. It is bounded, and a new entry displaces the oldest one of the inviter who has the
//! most, so that no inviter crowds out another.

use std::{cmp::Reverse, collections::BTreeMap};

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, UserId},
    internal::{Command, InvitationEntry, InvitationsRow, NoteInvitation, command::Op},
    reason::Reason,
};
use twox_hash::XxHash3_64;

use super::social::{Social, social_key};
use crate::{
    apply::{ApplyError, Txn},
    command::{self, bytes},
    effect::Outcome,
    key::{Entity, Kind, RowKey},
    operation::{Operation, Scope, id},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Entries of one user. Frozen: another value needs a new apply level.
const ENTRIES: usize = 200;
/// Entries from one inviter. Frozen, too.
const PER_INVITER: usize = 20;

/// The index of a user's invitations.
pub fn invitations_key(user: &Entity) -> RowKey {
    user.key(Kind::Invitations, &[])
}

/// How an entry names its inviter.
pub fn inviter_hash(inviter: &[u8]) -> u64 {
    XxHash3_64::oneshot(inviter)
}

/// Adds an invitation to a user's index; without an inviter, removes the versions up to this one.
pub fn note_invitation(
    app: &AppId,
    user: &UserId,
    conversation: &ConversationId,
    inviter: Option<&UserId>,
    version: u64,
) -> Command {
    let inviter = bytes(inviter.map_or("", |inviter| inviter.as_str()));
    let note = NoteInvitation { conversation: bytes(conversation.as_str()), inviter, version };
    command::of(app, user.as_str(), Op::NoteInvitation(note))
}

/// The index while a command changes it.
pub(super) struct Index {
    entries: Vec<InvitationEntry>,
    is_changed: bool,
}

impl Index {
    pub(super) fn read<R: Rows>(txn: &mut Txn<'_, R>, social: &Social) -> Result<Self, ApplyError> {
        let row = state::read::<InvitationsRow>(txn.rows, &invitations_key(&social.entity))?;
        Ok(Self { entries: row.map(|row| row.entries.clone()).unwrap_or_default(), is_changed: false })
    }

    fn remove(&mut self, goes: impl Fn(&InvitationEntry) -> bool) {
        self.is_changed |= self.entries.iter().any(&goes);
        self.entries.retain(|entry| !goes(entry));
    }

    pub(super) fn remove_inviter(&mut self, inviter: &str) {
        let inviter = inviter_hash(inviter.as_bytes());
        self.remove(|entry| entry.inviter == inviter);
    }

    fn add(&mut self, new: InvitationEntry) {
        if self.entries.iter().any(|entry| entry.conversation == new.conversation && entry.version >= new.version) {
            return;
        }
        self.remove(|entry| entry.conversation == new.conversation);
        self.entries.push(new);
        self.is_changed = true;
        let mut counts = BTreeMap::<u64, usize>::new();
        self.entries.iter().for_each(|entry| *counts.entry(entry.inviter).or_default() += 1);
        let ranks = self.entries.iter().enumerate().map(|(at, entry)| (counts.get(&entry.inviter), Reverse(at)));
        if let Some((Some(&count), Reverse(at))) = ranks.max()
            && (count > PER_INVITER || self.entries.len() > ENTRIES)
        {
            self.entries.remove(at);
        }
    }

    pub(super) fn write<R: Rows>(self, txn: &mut Txn<'_, R>, social: &mut Social) {
        if !self.is_changed {
            return;
        }
        social.invitations_changed = true;
        match self.entries.is_empty() {
            true => txn.rows.remove(&invitations_key(&social.entity)),
            false => txn.rows.put(invitations_key(&social.entity), InvitationsRow { entries: self.entries }.into()),
        }
    }
}

impl Operation for NoteInvitation {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        id(ConversationId::check(&self.conversation))?;
        if self.inviter.is_empty() { Ok(()) } else { id(UserId::check(&self.inviter)).map(drop) }
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        [super::user_key(user), social_key(user), invitations_key(user)].into_iter().for_each(visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let mut social = Social::read(txn)?;
        let (mut index, conversation) = (Index::read(txn, &social)?, command::text(&self.conversation));
        if self.inviter.is_empty() {
            index.remove(|entry| entry.conversation == conversation && entry.version <= self.version);
        } else if !social.blocks(txn, command::text(&self.inviter))? {
            let inviter = inviter_hash(&self.inviter);
            index.add(InvitationEntry { conversation: conversation.to_owned(), inviter, version: self.version });
        }
        index.write(txn, &mut social);
        social.commit(txn)?;
        Ok(Outcome::Done)
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::{
        apply::LEVEL,
        rows::{MemoryRows, Row},
        samples::{ann_id, app},
    };

    #[derive(Default)]
    struct Ann(MemoryRows);

    impl Ann {
        fn apply(&mut self, command: &Command) {
            self.0.applied(5, LEVEL, command);
        }

        fn note(&mut self, conversation: &str, inviter: &str, version: u64) {
            let (app, ann, conversation) = (app(), ann_id(), ConversationId::new(conversation).unwrap());
            self.apply(&note_invitation(&app, &ann, &conversation, UserId::new(inviter).ok().as_ref(), version));
        }

        fn listed(&self) -> Vec<&str> {
            match self.0.rows.get(&invitations_key(&Entity::user("app", "ann"))) {
                Some(Row::Invitations(row)) => row.entries.iter().map(|entry| entry.conversation.as_str()).collect(),
                _ => Vec::new(),
            }
        }
    }

    #[test]
    fn a_flood_displaces_only_the_invitations_of_those_who_send_it() {
        let mut ann = Ann::default();
        ann.note("tea", "bob", 1);
        (0..100).for_each(|n| ann.note(&format!("spam-{n}"), "eve", 1));
        assert_eq!((ann.listed().len(), ann.listed()[1]), (1 + PER_INVITER, "spam-80"));
        (0..600).for_each(|n| ann.note(&format!("more-{n}"), &format!("eve-{}", n % 30), 1));
        ann.note("coffee", "cid", 1);
        let listed = ann.listed();
        assert_eq!((listed.len(), listed[0], listed[ENTRIES - 1]), (ENTRIES, "tea", "coffee"));
    }

    #[test]
    fn a_stale_removal_keeps_a_newer_invitation_and_a_block_drops_it() {
        let mut ann = Ann::default();
        ann.note("tea", "bob", 7);
        ann.note("tea", "", 6);
        assert_eq!(ann.listed(), ["tea"]);
        let (app, user) = (app(), ann_id());
        ann.apply(&command::block(&app, &user, &UserId::new("bob").unwrap(), false));
        ann.note("coffee", "bob", 8);
        ann.note("milk", "cid", 8);
        assert_eq!(ann.listed(), ["milk"]);
    }
}
