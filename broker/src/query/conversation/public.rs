//! Reads of public conversations by outsiders, and the list of one shard's public conversations.
//!
//! The head row is always read before the access and ban rows. An outsider therefore gets no event that was applied after
//! the conversation became private, or after a ban.

use stentor_engine::{conversation::public, key::Entity, rows::Row};
use stentor_proto::{
    ids::{ConversationId, StampMs},
    internal::{Audience, Heads},
    reason::Reason,
    v1::{ConversationState, ListPublicRequest, ListPublicResponse, PublicConversation},
};
use stentor_raft_store::indexes::directory::{Search, fold};

use crate::{
    query::{
        Context, Query,
        access::{Access, Caller, Member},
        paging,
        reader::{NotRead, Reader, bad_id, conversation_of},
    },
    replica::shard::HostedShard,
};

/// Titles that one query compares with a search.
const SCAN_TITLES: usize = 500;

/// Who reads, and when.
#[derive(Clone, Copy)]
pub(in crate::query) struct Visitor<'a> {
    pub(in crate::query) app: &'a str,
    pub(in crate::query) user: &'a str,
    pub(in crate::query) admin: bool,
    pub(in crate::query) audience: Audience,
    pub(in crate::query) now: StampMs,
}

impl<'a> Visitor<'a> {
    /// The id by which events are the reader's own. A guest has none.
    pub(in crate::query) fn name(self) -> &'a str {
        if self.audience == Audience::Guest { public::NOBODY } else { self.user }
    }

    /// As [`Reader::open`], with an outsider's view where the audience and the conversation allow it.
    pub(in crate::query) async fn open<'h>(
        self,
        hosted: &'h HostedShard,
        conversation: &str,
    ) -> Result<Reader<'h>, NotRead> {
        let is_guest = self.audience == Audience::Guest;
        // No participant has the empty id.
        let (user, admin) = if is_guest { ("", false) } else { (self.user, self.admin) };
        let mut reader = Reader::open(hosted, self.app, conversation, user, admin).await?;
        if self.audience == Audience::Unspecified || !reader.view.is_ruled() || reader.view.may_read().is_ok() {
            return Ok(reader);
        }
        let rows = hosted.reader.rows(vec![reader.entity.access(), reader.entity.ban(self.user)]).await?;
        let [access, ban] = &rows[..] else { return Err(Reason::Internal.into()) };
        let view = public::widen(reader.view, (access.as_ref(), ban.as_ref()), self.now);
        reader.view = view.map_err(|denied| denied.refusal())?;
        Ok(reader)
    }
}

/// A participant or an admin token; or an outsider of a public conversation, if the lookup's audience allows it.
pub(in crate::query) struct Viewer(pub(in crate::query) Member);

impl Access for Viewer {
    async fn check(Context { hosted, lookup, now, .. }: Context<'_>, target: &str) -> Result<Self, NotRead> {
        ConversationId::check(target.as_bytes()).map_err(bad_id)?;
        let (app, user) = (lookup.app.as_str(), lookup.user.as_str());
        let visitor = Visitor { app, user, admin: lookup.admin, audience: lookup.audience(), now };
        let Reader { entity, view, .. } = visitor.open(hosted, target).await?;
        view.may_read()?;
        Ok(Self(Member { entity, view }))
    }
}

/// Replaces the states that were refused for a non-participant, and all states of a guest, with those of an outsider.
pub(in crate::query) async fn admit_outsiders(
    hosted: &HostedShard,
    heads: &Heads,
    now: StampMs,
    states: &mut [ConversationState],
) -> Result<(), NotRead> {
    let visitor = Visitor { app: &heads.app, user: &heads.user, admin: false, audience: heads.audience(), now };
    for state in states {
        let is_outside = match &state.refusal {
            Some(refusal) => {
                visitor.audience != Audience::Unspecified && refusal.reason == Reason::NotAParticipant.code()
            }
            None => visitor.audience == Audience::Guest,
        };
        if !is_outside {
            continue;
        }
        if visitor.audience == Audience::Guest {
            let (conversation, refusal) = (state.conversation.clone(), Some(Reason::NotAParticipant.refusal()));
            *state = ConversationState { conversation, refusal, ..ConversationState::default() };
        }
        let opened = visitor.open(hosted, &state.conversation).await;
        match opened {
            Ok(Reader { view, .. }) if view.may_read().is_ok() => {
                (state.head, state.outsider) = (view.head().0, view.is_outsider());
                (state.refusal, state.told) = (None, None);
                (state.sight, state.first_seq) = (Some(view.sight().bits()), view.expired_before());
            }
            Ok(_) => {}
            Err(NotRead::Refused(refusal)) if !refusal.retryable => state.refusal = Some(refusal),
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// One shard's part of the list, ordered by id. Here `after` and `next` are conversation ids.
impl Query for ListPublicRequest {
    type Response = ListPublicResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<Self::Response, NotRead> {
        let (reader, app, limit) = (&cx.hosted.reader, &cx.lookup.app, paging::limit(self.limit));
        let after = (!self.after.is_empty()).then(|| ConversationId::from_field("after", &self.after)).transpose()?;
        let scan = if self.query.is_empty() { limit } else { SCAN_TITLES };
        let mut ids = reader.public_conversations(app, &self.prefix, after.as_ref(), scan).await?;
        let mut next = ids.get(scan - 1).map(ToString::to_string).unwrap_or_default();
        if !self.query.is_empty() {
            ids = matching(cx, ids, &self.query).await?;
            next = ids.get(limit - 1).map_or(next, ToString::to_string);
            ids.truncate(limit);
        }
        let mut conversations = Vec::with_capacity(ids.len());
        for id in ids {
            let entity = Entity::conversation(app, id.as_str());
            let keys = vec![entity.head(), entity.details(), entity.access(), entity.ban(&cx.lookup.user)];
            let [head, details, access, ban] =
                <[_; 4]>::try_from(reader.rows(keys).await?).map_err(|_| Reason::Internal)?;
            let is_banned = !cx.lookup.admin && public::check_ban(ban.as_ref(), cx.now).is_err();
            let is_listed = public::since(access.as_ref()).is_some() && !is_banned;
            let Some(head) = conversation_of(head)?.filter(|_| is_listed) else { continue };
            let details = if let Some(Row::Details(row)) = details { row.details } else { None };
            let details = details.unwrap_or_default();
            conversations.push(PublicConversation {
                conversation: id.to_string(),
                kind: head.kind,
                participants: head.participants,
                title: details.title.unwrap_or_default(),
                picture: details.picture.unwrap_or_default(),
                live: stentor_engine::conversation::live::is_live(access.as_ref()),
            });
        }
        Ok(ListPublicResponse { conversations, next, partial: false })
    }
}

/// The conversations whose title or id matches a query.
async fn matching(cx: Context<'_>, ids: Vec<ConversationId>, query: &str) -> Result<Vec<ConversationId>, NotRead> {
    let keys: Vec<_> = ids.iter().map(|id| Entity::conversation(&cx.lookup.app, id.as_str()).details()).collect();
    let (rows, search) = (cx.hosted.reader.rows(keys).await?, Search::new(query));
    let found = ids.into_iter().zip(rows).filter_map(|(id, row)| {
        let details = if let Some(Row::Details(row)) = row { row.details } else { None };
        search.rank(&fold(details.unwrap_or_default().title()), &fold(id.as_str())).map(|_| id)
    });
    Ok(found.collect())
}
