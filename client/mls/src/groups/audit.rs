//! Decides whether the leaves of the group belong there, and warns of those that do not. A leaf is in order if its user is a
//! participant and has signed it with the pinned user key. Nothing is encrypted while any leaf is not.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use openmls::prelude::{LeafNodeIndex, Member};
use stentor_proto::{
    method::encryption,
    v1::{self, EventKind, HiddenReason},
};

use super::{Audit, Env, Group, MAX_DEVICES, is_later_era, is_shut_out};
use crate::{
    Error, Result,
    context::Context,
    identity::{Credential, Identity, Verdict},
    ids::{self, Id},
    pb::{self, WarningKind},
    rows::GroupAbsence,
};

/// The most departed users that a roster remembers.
const DEPARTED: usize = 1000;
/// With more unknown user keys than this, one list of all keys is cheaper.
const LOOKUPS: usize = 4;
/// How long a check of all leaves stands. A pin can move in another conversation.
const AUDIT_MS: u64 = 1_000;

impl Group {
    /// Lists the devices in the tree. If none is flagged, it first makes a commit that is due.
    pub(crate) async fn members(&mut self, context: &Context, identity: &Identity) -> Result<pb::ListMembersResponse> {
        let env = Env { context, identity };
        self.catch_up(env, false).await?;
        let list = self.consult(env).await?;
        let mut members = self.flag(env, &list).await?;
        if !members.iter().any(is_flagged) {
            let epoch = self.state.epoch;
            self.ready(env).await?;
            if self.state.epoch != epoch {
                members = self.flag(env, &list).await?;
            }
        }
        let inside: HashSet<&str> = members.iter().filter(|member| !is_flagged(member)).map(|m| &m.user[..]).collect();
        let left_out = list.users.iter().filter(|keys| !inside.contains(&keys.user[..])).map(|keys| keys.user.clone());
        let left_out = left_out.collect();
        members.sort_by(|a, b| (&a.user, &a.device).cmp(&(&b.user, &b.device)));
        Ok(pb::ListMembersResponse { members, left_out, epoch: self.state.epoch })
    }

    pub(super) fn note_participant(&mut self, context: &Context, header: &v1::EventHeader) {
        let added = header.kind() == EventKind::ParticipantAdded;
        if !added && header.kind() != EventKind::ParticipantRemoved {
            return;
        }
        self.memory.needs_commit = true;
        let Some(user) = str::from_utf8(&header.subject).ok().filter(|user| !user.is_empty()) else {
            // The user is erased, and only the server can tell who is left.
            self.roster.participants.clear();
            return self.roster_changed();
        };
        let id = ids::user_id(&context.app, user);
        self.roster.participants.retain(|participant| participant != user);
        self.roster.departed.retain(|departed| departed[..] != id);
        self.roster.may_return.retain(|departed| departed[..] != id);
        if !added {
            if self.roster.departed.len() >= DEPARTED {
                self.roster.departed.remove(0);
            }
            self.roster.departed.push(Bytes::copy_from_slice(&id));
        } else if self.roster.participants.len() < 2 * MAX_DEVICES {
            // Only the server's list enters the own user, whose presence marks the roster as complete.
            if user != context.user {
                self.roster.participants.push(user.into());
            }
            if self.roster.added.len() < 2 * MAX_DEVICES {
                self.roster.added.push(Bytes::copy_from_slice(&id));
            }
        }
        self.roster_changed();
    }

    /// A new era, which begins with a restore, can undo the removals that were seen before.
    pub(super) fn note_era(&mut self, next_seq: u64) {
        if is_later_era(self.state.position, next_seq) && self.roster.may_return != self.roster.departed {
            self.roster.may_return = self.roster.departed.clone();
            self.roster_changed();
        }
    }

    /// Users can have come and gone in a range that this device was not shown.
    pub(super) fn note_hidden(&mut self, hidden: &v1::Hidden) {
        let outside = matches!(hidden.reason(), HiddenReason::NotParticipant | HiddenReason::BeforeJoin);
        let expired = hidden.reason() == HiddenReason::Retention
            && !is_later_era(hidden.from.saturating_sub(1), hidden.to.saturating_add(1));
        if outside {
            self.state.set_absence(GroupAbsence::NotAMember);
        }
        if outside || expired {
            self.roster.participants.clear();
            self.roster.departed.clear();
            self.roster_changed();
        }
    }

    pub(super) fn roster_changed(&mut self) {
        (self.memory.audited, self.memory.consulted) = (None, None);
        self.batch.put(self.key("r"), &self.roster);
    }

    pub(crate) fn has_departed(&self, context: &Context, user: &str) -> bool {
        let id = ids::user_id(&context.app, user);
        self.roster.departed.iter().any(|departed| departed[..] == id)
    }

    pub(super) fn leaves(&self) -> Vec<Member> {
        self.mls.iter().flat_map(|mls| mls.members()).collect()
    }

    /// Whether the leaf is an approved device of the sender that the server names. An erased sender has no name.
    pub(super) async fn is_sender(
        &mut self,
        env: Env<'_>,
        index: LeafNodeIndex,
        (user, device): (&str, &str),
        sent_ms: Option<u64>,
    ) -> Result<bool> {
        let Env { context, identity } = env;
        let Some(member) = self.mls.as_ref().and_then(|mls| mls.member_at(index)) else { return Ok(false) };
        let Some(credential) = Credential::parse(&member.credential) else { return Ok(false) };
        if !user.is_empty() && credential.member != ids::member_id(&context.app, user, device) {
            return Ok(false);
        }
        let judge = || identity.judge(context, &credential, &member.signature_key, sent_ms);
        let known =
            self.roster.participants.iter().any(|participant| participant == user) && judge() != Verdict::Unpinned;
        if !known && self.memory.consulted != Some(self.state.epoch) {
            match self.consult(env).await {
                Err(error) if is_shut_out(&error) => self.memory.consulted = Some(self.state.epoch),
                result => drop(result?),
            }
        }
        let gone = self.has_departed(context, user) && !self.roster.participants.iter().any(|listed| listed == user);
        // A restore can have brought the user back for a time that the server's list no longer shows.
        let has_returned = gone && self.roster.may_return.iter().any(|id| id[..] == ids::user_id(&context.app, user));
        if has_returned {
            identity.warn(context, WarningKind::MemberReturned, &self.conversation, user, "").await?;
        }
        if (gone && !has_returned) || self.memory.strangers.contains(&credential.user) {
            Ok(false)
        } else if user.is_empty() {
            Ok(matches!(judge(), Verdict::Valid | Verdict::Unpinned))
        } else if identity.check(context, user, &credential, &member.signature_key, sent_ms).await? {
            Ok(true)
        } else {
            // The user may have replaced the key before this device saw it. Then no leaf has the new one yet.
            let has_pinned = |leaf: &Member| {
                Credential::parse(&leaf.credential)
                    .is_some_and(|it| it.user == credential.user && identity.is_pinned(&it))
            };
            let may_be_earlier =
                credential.user == ids::user_id(&context.app, user) && !self.leaves().iter().any(has_pinned);
            let Some(sent_ms) = sent_ms.filter(|_| may_be_earlier) else { return Ok(false) };
            identity.accept_earlier_key(context, &credential, &member.signature_key, sent_ms).await
        }
    }

    /// Whether all other leaves are in order, by the roster and the pins. It fetches the keys of a few new users.
    pub(super) async fn is_clean(&mut self, env: Env<'_>) -> Result<bool> {
        let Env { context, identity } = env;
        let now_ms = context.host.now_ms();
        if self.memory.audited.as_ref().is_some_and(|audit| now_ms.abs_diff(audit.checked_ms) < AUDIT_MS) {
            return Ok(true);
        }
        let (names, own) = (self.names(context), self.mls.as_ref().map(|mls| mls.own_leaf_index()));
        let departed: HashSet<Bytes> = self.roster.departed.iter().cloned().collect();
        let (mut users, mut lookups) = (Vec::new(), 0);
        self.memory.audited = None;
        let mut others = self.leaves();
        others.retain(|member| Some(member.index) != own);
        for member in others {
            let Some(credential) = Credential::parse(&member.credential) else { return Ok(false) };
            let Some(user) = names.get(&credential.user).filter(|_| !departed.contains(&credential.user[..])) else {
                return Ok(false);
            };
            let judge = || identity.judge(context, &credential, &member.signature_key, None);
            let mut verdict = judge();
            if verdict == Verdict::Unpinned && lookups < LOOKUPS {
                lookups += 1;
                match context.call::<encryption::GetKeys>(v1::GetKeysRequest { user: user.clone() }).await {
                    Err(Error::Refused(refusal)) if !refusal.retryable => {}
                    response => identity.observe(context, response?.keys.as_slice()).await?,
                }
                verdict = judge();
            }
            if verdict != Verdict::Valid {
                return Ok(false);
            }
            users.push(credential.user);
        }
        self.memory.audited = Some(Audit { checked_ms: now_ms, users, left_out: self.left_out(context) });
        Ok(true)
    }

    fn names(&self, context: &Context) -> HashMap<Id, String> {
        self.roster.participants.iter().map(|user| (ids::user_id(&context.app, user), user.clone())).collect()
    }

    /// Looks at the leaves after a commit. It asks the server only if the log does not explain them.
    pub(super) async fn review(&mut self, env: Env<'_>) -> Result<()> {
        if !std::mem::take(&mut self.memory.review) || self.mls.is_none() {
            return Ok(());
        }
        if !self.is_clean(env).await? {
            let list = match self.consult(env).await {
                Err(error) if is_shut_out(&error) => return Ok(()),
                list => list?,
            };
            self.flag(env, &list).await?;
            self.save(env.context).await?;
        }
        Ok(())
    }

    /// Asks the server for the participants and their keys, and pins these. The caller writes the batch.
    pub(super) async fn consult(&mut self, env: Env<'_>) -> Result<v1::ListGroupKeysResponse> {
        let context = env.context;
        let request = v1::ListGroupKeysRequest { conversation: self.conversation.clone() };
        let list = context.call::<encryption::ListGroupKeys>(request).await?;
        env.identity.observe(context, &list.users).await?;
        self.roster.participants = list.users.iter().map(|keys| keys.user.clone()).collect();
        let names = self.names(context);
        let mut strangers = Vec::from_iter(self.leaves().iter().filter_map(|member| claim(member, 0)));
        strangers.retain(|user| !names.contains_key(user));
        let mut returned = self.roster.participants.clone();
        returned.retain(|user| self.has_departed(context, user));
        if !strangers.is_empty() || !returned.is_empty() {
            // Only a list without changes since the last processed commit says who belongs in its tree.
            let info = self.describe(context, false).await?;
            if info.epoch == self.state.epoch && !info.needs_commit {
                self.memory.strangers = strangers;
                for user in returned {
                    env.identity.warn(context, WarningKind::MemberReturned, &self.conversation, &user, "").await?;
                    let id = ids::user_id(&context.app, &user);
                    self.roster.departed.retain(|departed| departed[..] != id);
                }
            }
        }
        self.roster_changed();
        self.memory.consulted = Some(self.state.epoch);
        Ok(list)
    }

    /// Describes the leaves, and warns of those that are not in order. A leaf that only awaits its removal causes no warning.
    pub(super) async fn flag(&mut self, env: Env<'_>, list: &v1::ListGroupKeysResponse) -> Result<Vec<pb::Member>> {
        let context = env.context;
        let names = self.names(context);
        let mut devices = HashMap::new();
        for keys in &list.users {
            devices.extend(keys.devices.iter().map(|key| (ids::member_id(&context.app, &keys.user, &key.device), key)));
        }
        let mut members = Vec::new();
        for member in self.leaves() {
            let id = claim(&member, 0).unwrap_or_default();
            let user = names.get(&id).cloned().unwrap_or_default();
            let listed = claim(&member, 1).and_then(|id| devices.get(&id));
            let device = listed.map(|key| key.device.clone()).unwrap_or_default();
            // A key that has just been replaced is no reason for a second warning.
            let verdict = Credential::parse(&member.credential).map_or(Verdict::Unsigned, |credential| {
                env.identity.judge(context, &credential, &member.signature_key, Some(context.host.now_ms()))
            });
            let warning = match verdict {
                _ if self.memory.strangers.contains(&id) => WarningKind::UnknownMember,
                Verdict::Unsigned if user.is_empty() => WarningKind::UnknownMember,
                _ if user.is_empty() => WarningKind::Unspecified,
                Verdict::Valid if env.identity.has_changed(&id) => WarningKind::KeyChanged,
                Verdict::Valid => WarningKind::Unspecified,
                _ => WarningKind::UnapprovedDevice,
            };
            let mut member = pb::Member { user, device, verified: false, warning: warning.into() };
            if is_flagged(&member) {
                env.identity.warn(context, warning, &self.conversation, &member.user, &member.device).await?;
            } else {
                member.verified = env.identity.is_verified(&id);
            }
            members.push(member);
        }
        Ok(members)
    }
}

fn is_flagged(member: &pb::Member) -> bool {
    matches!(member.warning(), WarningKind::UnapprovedDevice | WarningKind::UnknownMember)
}

/// The user id (0) or the member id (1) in a leaf's credential, signed or not.
fn claim(member: &Member, part: usize) -> Option<Id> {
    member.credential.serialized_content().get(16 * part..)?.first_chunk().copied()
}
