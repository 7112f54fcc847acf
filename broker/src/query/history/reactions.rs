//! Lists who reacted to an event or voted in a poll.
//!
//! A page costs one row, which holds at most 1,000 reactions and 20,000 votes. The page token is the last entry itself
//! and not an offset, so entries that come or go between two pages do not shift the others.

use stentor_engine::rows::Row;
use stentor_proto::{
    ids::{Seq, UserId},
    internal::RelatedRow,
    reason::Reason,
    record,
    v1::{ListReactionsRequest, ListReactionsResponse, Refusal, UserReaction},
};

use crate::{
    base::text,
    query::{Context, Query, access::Member, paging, reader::NotRead},
};

impl Query for ListReactionsRequest {
    type Response = ListReactionsResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, caller: Member) -> Result<Self::Response, NotRead> {
        crate::query::screen::check_listing(caller.view.conceals(cx.list_subscribers))?;
        let seq = Seq(self.seq);
        let unknown =
            || NotRead::Refused(Reason::UnknownEvent.with(format!("`seq` {seq} is hidden, deleted or missing")));
        if !caller.view.sees(seq) {
            return Err(unknown());
        }
        let row = cx.hosted.reader.row(&caller.entity.related(seq)).await?;
        if caller.view.has_erased() {
            let event = cx.hosted.reader.events(&caller.entity, seq, seq, 1).await?.pop().ok_or_else(unknown)?;
            if record::is_erased(&event).map_err(|_| Reason::Damaged)? {
                return Err(unknown());
            }
        }
        let mut row = if let Some(Row::Related(row)) = row { row } else { Default::default() };
        if row.anonymous {
            // The votes of erased users count under a name with a slash.
            row.votes
                .iter_mut()
                .for_each(|votes| votes.users.retain(|user| cx.lookup.admin && !user.starts_with(b"/")));
        }
        page(&row, self).map_err(NotRead::Refused)
    }
}

/// A reaction or a vote. The order of the fields is the order of the list.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Entry<'a> {
    choice: Option<u32>,
    reaction: &'a [u8],
    user: &'a [u8],
}

impl<'a> Entry<'a> {
    /// A user id has no `/`, but a reaction may, so it comes last.
    fn token(self) -> String {
        match self.choice {
            Some(choice) => format!("vote/{}/{choice}", text(self.user)),
            None => format!("reaction/{}/{}", text(self.user), text(self.reaction)),
        }
    }

    fn from_token(token: &'a str) -> Option<Self> {
        let (kind, rest) = token.split_once('/')?;
        let (user, value) = rest.split_once('/')?;
        let user = UserId::check(user.as_bytes()).ok()?.as_bytes();
        match kind {
            "vote" => Some(Self { choice: Some(value.parse().ok()?), reaction: b"", user }),
            "reaction" if !value.is_empty() => Some(Self { choice: None, reaction: value.as_bytes(), user }),
            _ => None,
        }
    }
}

fn page(row: &RelatedRow, request: &ListReactionsRequest) -> Result<ListReactionsResponse, Refusal> {
    let ListReactionsRequest { reaction, choice, after, limit, .. } = request;
    if !reaction.is_empty() && choice.is_some() {
        return Err(Reason::Malformed.with("`reaction` and `choice` cannot be combined"));
    }
    let bad_token = || Reason::Malformed.with(format!("`after` is \"{after:.80}\", which is not the `next` of a page"));
    let after = (!after.is_empty()).then(|| Entry::from_token(after).ok_or_else(bad_token)).transpose()?;

    let reactions = row.reactions.iter().map(|row| (None, &row.reaction[..], &row.users));
    let votes = (0..).zip(&row.votes).map(|(choice, row)| (Some(choice), &b""[..], &row.users));
    let is_unfiltered = reaction.is_empty() && choice.is_none();
    let groups =
        reactions.chain(votes).filter(|group| is_unfiltered || (group.0, group.1) == (*choice, reaction.as_bytes()));
    let mut entries: Vec<_> = groups
        .flat_map(|(choice, reaction, users)| users.iter().map(move |user| Entry { choice, reaction, user }))
        .collect();
    let (total, limit) = (entries.len() as u32, paging::limit(*limit));
    entries.retain(|entry| Some(*entry) > after);
    let has_more = entries.len() > limit;
    if has_more {
        entries.select_nth_unstable(limit);
        entries.truncate(limit);
    }
    entries.sort_unstable();

    let next = entries.last().filter(|_| has_more).map(|last| last.token()).unwrap_or_default();
    let listed = |Entry { choice, reaction, user }: Entry<'_>| UserReaction {
        user: text(user),
        reaction: text(reaction),
        choice,
    };
    Ok(ListReactionsResponse { reactions: entries.into_iter().map(listed).collect(), next, total })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use stentor_proto::{
        Bytes, Message,
        internal::{ReactionRow, VoteRow},
    };

    use super::*;

    /// Not in the order of the list.
    fn users(count: usize) -> Vec<Bytes> {
        (0..count).rev().map(|n| format!("user {n}").into()).collect()
    }

    fn reaction(reaction: &str, users: Vec<Bytes>) -> ReactionRow {
        ReactionRow { reaction: reaction.to_owned().into(), users }
    }

    fn after(row: &RelatedRow, after: &str, limit: u32) -> ListReactionsResponse {
        page(row, &ListReactionsRequest { after: after.into(), limit, ..Default::default() }).unwrap()
    }

    #[test]
    fn the_pages_of_a_full_row_have_each_entry_once() {
        let reactions = vec![reaction("a/b", users(750)), reaction("👍", users(250))];
        let votes = [10_000, 0, 10_000].map(|count| VoteRow { users: users(count) }).into();
        let row = RelatedRow { reactions, votes, ..Default::default() };
        let (mut seen, mut next) = (BTreeSet::new(), String::new());
        for left in (0..210).rev() {
            let page = after(&row, &next, u32::MAX);
            assert_eq!((page.reactions.len(), page.total, page.next.is_empty()), (100, 21_000, left == 0));
            for entry in page.reactions {
                let entry = (entry.choice, entry.reaction, entry.user);
                assert!(seen.last() < Some(&entry), "{entry:?}");
                seen.insert(entry);
            }
            next = page.next;
        }
    }

    #[test]
    fn changes_between_pages_neither_skip_nor_repeat_the_other_entries() {
        let mut row = RelatedRow { reactions: vec![reaction("b", users(4))], ..Default::default() };
        let first = after(&row, "", 2);
        row.reactions[0].users.retain(|user| user != "user 0" && user != "user 1");
        row.reactions.push(reaction("a", users(3)));
        let second: Vec<_> = after(&row, &first.next, 2).reactions.into_iter().map(|entry| entry.user).collect();
        assert_eq!(second, ["user 2", "user 3"]);
    }

    #[test]
    fn the_largest_page_fits_the_smallest_frame() {
        let users = (0..200).map(|n| format!("{n:0128}").into()).collect();
        let row = RelatedRow { reactions: vec![reaction(&"x".repeat(64), users)], ..Default::default() };
        assert!(after(&row, "", 0).encoded_len() < stentor_proto::frame::DEFAULT_MAX_BYTES / 2);
    }
}
