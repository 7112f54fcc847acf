//! The reads by which handlers apply blocks, contacts and consent. They reveal who blocks whom, so no public method
//! returns their results as they are.

use stentor_engine::{
    access::screen::header,
    key::Entity,
    rows::Row,
    user::{blocked_key, contact},
};
use stentor_proto::{
    ids::{ConversationId, Seq, UserId},
    internal::{RelationsQuery, RequestSide, SendersQuery, SocialQuery, SocialResult, UserRelation, social_query},
    reason::Reason,
};

use crate::query::{
    Context, Query,
    access::{Access, Caller, Member},
    conversation::invitations,
    reader::{NotRead, bad_id, participant_of, user_row},
};

/// Pairs of users in one query.
const PAIRS: usize = 500;
/// Events in one query: the mentions of one conversation.
const EVENTS: usize = 100;

impl Query for SocialQuery {
    type Response = SocialResult;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, Caller(user): Caller) -> Result<SocialResult, NotRead> {
        let mut result = SocialResult::default();
        match self.query.as_ref().ok_or(Reason::Malformed)? {
            social_query::Query::Relations(query) => return relations(cx, query).await,
            social_query::Query::Invitations(page) => return invitations::index(cx, &user, page).await,
            social_query::Query::Invitation(entry) => result.invitation = invitations::received(cx, entry).await?,
            social_query::Query::Request(conversation) => result.request = has_requested(cx, conversation).await?,
            social_query::Query::Senders(query) => result.senders = senders(cx, query).await?,
        }
        Ok(result)
    }
}

async fn relations(
    cx: Context<'_>,
    RelationsQuery { users, others }: &RelationsQuery,
) -> Result<SocialResult, NotRead> {
    if users.len().saturating_mul(others.len().max(1)) > PAIRS {
        return Err(Reason::Malformed.into());
    }
    users.iter().chain(others).try_for_each(|user| UserId::check(user.as_bytes()).map(drop)).map_err(bad_id)?;
    let (mut result, mut keys) = (SocialResult::default(), Vec::new());
    for user in users {
        let user = Entity::user(&cx.lookup.app, user);
        result.blocks_anybody |= others.is_empty() && user_row(cx.hosted, &user).await?.blocks > 0;
        keys.extend(others.iter().flat_map(|other| [blocked_key(&user, other), contact::contact_key(&user, other)]));
    }
    for rows in cx.hosted.reader.rows(keys).await?.chunks(2) {
        let blocks = matches!(rows, [Some(Row::Blocked(row)), _] if !row.lifted);
        let contact = if let [_, Some(Row::Contact(row))] = rows { contact::state_of(row) as i32 } else { 0 };
        result.relations.push(UserRelation { blocks, contact });
    }
    Ok(result)
}

async fn has_requested(cx: Context<'_>, conversation: &str) -> Result<bool, NotRead> {
    ConversationId::check(conversation.as_bytes()).map_err(bad_id)?;
    let key = Entity::conversation(&cx.lookup.app, conversation).participant(&cx.lookup.user);
    Ok(participant_of(cx.hosted.reader.row(&key).await?)?.is_some_and(|row| row.request() == RequestSide::Sender))
}

async fn senders(cx: Context<'_>, query: &SendersQuery) -> Result<Vec<String>, NotRead> {
    let (caller, mut senders) = (Member::check(cx, &query.conversation).await?, Vec::new());
    for &seq in query.seqs.iter().take(EVENTS) {
        let records = match caller.view.sees(Seq(seq)) {
            true => cx.hosted.reader.events(&caller.entity, Seq(seq), Seq(seq), 1).await?,
            false => Vec::new(),
        };
        let event = records.first().map(|record| header(record).map_err(|_| Reason::Damaged)).transpose()?;
        senders.push(event.map(|event| String::from_utf8_lossy(&event.sender).into_owned()).unwrap_or_default());
    }
    Ok(senders)
}
