//! Votes in a poll, and ends it. The proposer reads the poll's rules from its message and passes them in the command. A
//! user counts at most once per option.

use bytes::Bytes;
use stentor_proto::{
    ids::ApplyLevel,
    internal::{PollRules, Relate, RelatedRow, VoteRow},
    reason::Reason,
    v1::{EventHeader, Permission, Refusal, Relation, Role},
};

use super::{Also, By, Kind};
use crate::{
    rights::Denied,
    rules::{LEVEL_5, Rules},
};

/// Options of a poll. This and the next are frozen: another value needs a new apply level.
pub const OPTIONS: u32 = stentor_content::entities::POLL_OPTIONS;
/// Votes in one poll, of all users together: each stands with its user's name in one row.
const VOTES: usize = 20_000;

pub(super) struct Vote;
pub(super) struct End;

/// Keeps the meaning of votes, from level 5 on: a poll with votes cannot change, and a vote counts only for the version that
/// its voter and its proposer have read.
pub(super) fn check_version(relate: &Relate, row: &RelatedRow, level: ApplyLevel) -> Result<(), Reason> {
    #[cfg(feature = "planted")]
    if crate::planted::is_planted(crate::planted::Bug::EditIgnoresVotes) && relate.relation() == Relation::Edit {
        return Ok(());
    }
    let keeps_poll = relate.keeps_poll && relate.edited_seq == Some(row.edited_seq);
    let is_outdated =
        [relate.edited_seq, relate.expect_edited_seq].into_iter().flatten().any(|seq| seq != row.edited_seq);
    match relate.relation() {
        _ if level < LEVEL_5 => Ok(()),
        Relation::Edit if !row.votes.is_empty() && !keeps_poll => Err(Reason::PollHasVotes),
        Relation::Voted if is_outdated && !relate.choices.is_empty() => Err(Reason::PollChanged),
        _ => Ok(()),
    }
}

/// The rules for a vote that was accepted before, under the poll's own.
pub fn rules_of(vote: &EventHeader) -> PollRules {
    PollRules { options: OPTIONS, choices: OPTIONS, anonymous: vote.confidential, ..PollRules::default() }
}

/// Keeps an erased user's votes under a name that no user can have. The change of the totals would otherwise show them.
pub(in crate::conversation) fn unname(row: &mut RelatedRow, user: &[u8]) {
    let unnamed = row.votes.iter().flat_map(|votes| &votes.users).filter(|voter| voter.starts_with(b"/")).count();
    let own = row.votes.iter_mut().flat_map(|votes| &mut votes.users).filter(|voter| *voter == user);
    own.for_each(|voter| *voter = format!("/{unnamed}").into());
}

impl Kind for Vote {
    fn check(&self, relate: &Relate, _: &Rules) -> Result<(), Refusal> {
        let twice = relate.choices.windows(2).find(|pair| pair[0] >= pair[1]).map(|pair| &pair[1]);
        let wrong = twice.or(relate.choices.last().filter(|&&choice| choice >= OPTIONS));
        let invalid = |choice| format!("`choices` has {choice}; expected each option once, and below {OPTIONS}");
        wrong.map_or(Ok(()), |choice| Err(Reason::BadVote.with(invalid(choice))))
    }

    fn needs(&self) -> Option<Permission> {
        None
    }

    fn may(&self, relate: &Relate, by: &By) -> Result<(), Denied> {
        let PollRules { ends_ms, anonymous, .. } = relate.poll.unwrap_or_default();
        // The totals before and after would show the vote.
        if anonymous && !by.admin && super::moderate::other_user(relate).is_some() {
            return Err(Reason::PermissionDenied.into());
        }
        if ends_ms == 0 || by.now.0 < ends_ms { Ok(()) } else { Err(Reason::PollEnded.into()) }
    }

    /// What the poll allows counts here and not in `check`: a repeat has its first answer, though nobody can read it any more.
    fn count(&self, row: &mut RelatedRow, relate: &Relate, seq: u64) -> Result<Option<Also>, Reason> {
        let PollRules { options, choices, anonymous, is_final, .. } = relate.poll.ok_or(Reason::BadKind)?;
        let is_there = relate.choices.last().is_none_or(|&choice| choice < options);
        if !is_there || relate.choices.len() > choices.max(1) as usize {
            return Err(Reason::BadVote);
        }
        if row.poll_ended_seq > 0 {
            return Err(Reason::PollEnded);
        }
        let user = super::moderate::user(relate);
        let is_as_before = |(place, votes): (usize, &VoteRow)| {
            votes.users.iter().any(|voter| voter == user) == relate.choices.contains(&(place as u32))
        };
        let is_new = relate.choices.last().is_some_and(|&last| last as usize >= row.votes.len());
        if !is_new && row.votes.iter().enumerate().all(is_as_before) {
            return Ok(None);
        }
        let has_voted = || row.votes.iter().flat_map(|votes| &votes.users).any(|voter| voter == user);
        if is_final && super::moderate::other_user(relate).is_none() && has_voted() {
            return Err(Reason::BadVote);
        }
        // A node of an earlier release does not know the rule.
        row.anonymous |= anonymous;
        row.votes.iter_mut().for_each(|votes| votes.users.retain(|voter| voter != user));
        for &choice in &relate.choices {
            let place = choice as usize;
            if row.votes.len() <= place {
                row.votes.resize_with(place + 1, VoteRow::default);
            }
            row.votes[place].users.push(Bytes::copy_from_slice(user));
        }
        while row.votes.pop_if(|votes| votes.users.is_empty()).is_some() {}
        row.voted_seq = seq;
        let all: usize = row.votes.iter().map(|votes| votes.users.len()).sum();
        if all > VOTES { Err(Reason::TooManyReactions) } else { Ok(Some(Also::default())) }
    }
}

impl Kind for End {
    fn needs(&self) -> Option<Permission> {
        None
    }

    fn may(&self, relate: &Relate, by: &By) -> Result<(), Denied> {
        if by.user == relate.author { by.rights.check_voice(by.now) } else { by.rights.may_rule(Role::Reader, by.now) }
    }

    fn count(&self, row: &mut RelatedRow, relate: &Relate, seq: u64) -> Result<Option<Also>, Reason> {
        relate.poll.ok_or(Reason::BadKind)?;
        if row.poll_ended_seq > 0 {
            return Ok(None);
        }
        row.poll_ended_seq = seq;
        Ok(Some(Also::default()))
    }
}
