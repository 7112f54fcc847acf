//! The application's calls with a store. The server answers while the client is connected, and its responses are cached. The
//! store answers while the client is offline, and when the server does not.

use std::time::Duration;

use prost::Message;
use rusqlite::params;
use stentor_proto::{
    method::{self, Method, Retry, conversations, messages, users},
    reason::Reason,
    v1::{self, request::Call, response},
};

use super::{
    Store,
    db::{Sql, Tx, message},
    events::{Log, Scope, drop_conversation},
    folded::Ranges,
    inbox::{self, LOCAL_PAGE},
    keeper, refused,
};
use crate::{Client, ClientError, Connection, ConversationId, error::Result};

/// A read that the store cannot answer waits until the client has been offline this long.
const PATIENCE: Duration = Duration::from_secs(2);
/// The most profiles that are cached.
const PROFILES: u64 = 10_000;

/// A read that the store can answer.
#[derive(Debug, Clone)]
enum Read {
    History(v1::HistoryRequest),
    Inbox(v1::InboxRequest),
    List(v1::ListRequest),
    Show(v1::ShowRequest),
    Unread,
    Profiles(Vec<String>),
    /// The whole first page.
    Participants(String),
}

/// The request of a method, whether it travels in its own field or in `rpc`.
fn request_of<M: Method>(call: &Call) -> Option<M::Request> {
    match call {
        _ if method::path_of(call) != Some(M::PATH) => None,
        Call::Rpc(rpc) => M::Request::decode(rpc.request.clone()).ok(),
        call => M::from_call(call.clone()),
    }
}

fn response_of<M: Method>(result: &response::Result) -> Option<M::Response> {
    match result {
        response::Result::Rpc(bytes) => M::Response::decode(bytes.clone()).ok(),
        result => M::from_result(result.clone()),
    }
}

/// A response in the form in which a gateway would answer the call.
fn result_of<M: Method>(is_rpc: bool, response: Option<M::Response>) -> Option<response::Result> {
    response.map(|it| if is_rpc { response::Result::Rpc(it.encode_to_vec().into()) } else { M::into_result(it) })
}

impl Read {
    fn of(call: &Call) -> Option<Self> {
        let is_whole = |it: &v1::ListParticipantsRequest| it.after.is_empty() && it.limit == 0;
        let participants = || request_of::<conversations::ListParticipants>(call).filter(is_whole);
        (request_of::<messages::History>(call).map(Self::History))
            .or_else(|| request_of::<conversations::Inbox>(call).map(Self::Inbox))
            .or_else(|| request_of::<conversations::List>(call).map(Self::List))
            .or_else(|| request_of::<conversations::Show>(call).map(Self::Show))
            .or_else(|| request_of::<users::CountUnread>(call).map(|_| Self::Unread))
            .or_else(|| request_of::<users::GetProfiles>(call).map(|it| Self::Profiles(it.users)))
            .or_else(|| participants().map(|it| Self::Participants(it.conversation)))
    }

    fn may_be_stale(&self) -> bool {
        !matches!(
            self,
            Self::History(v1::HistoryRequest { linearizable: true, .. })
                | Self::Show(v1::ShowRequest { linearizable: true, .. })
        )
    }

    /// Whether it continues a listing that the store has begun.
    fn is_local(&self) -> bool {
        matches!(self, Self::Inbox(v1::InboxRequest { after, .. }) | Self::List(v1::ListRequest { after, .. })
            if after.starts_with(LOCAL_PAGE))
    }

    fn answer(&self, tx: &Tx, scope: &Scope, is_rpc: bool) -> Sql<Option<response::Result>> {
        keeper::expire(tx, scope)?;
        Ok(match self {
            Self::History(it) => {
                result_of::<messages::History>(is_rpc, Log::new(tx, scope, &it.conversation).history(it)?)
            }
            Self::Inbox(it) => result_of::<conversations::Inbox>(is_rpc, inbox::inbox(tx, scope, it)?),
            Self::List(it) => result_of::<conversations::List>(is_rpc, inbox::list(tx, scope, it)?),
            _ if !self.may_be_stale() => None,
            Self::Show(it) => result_of::<conversations::Show>(is_rpc, Log::new(tx, scope, &it.conversation).show()?),
            Self::Unread => result_of::<users::CountUnread>(is_rpc, inbox::count_unread(tx, scope)?),
            Self::Profiles(users) => result_of::<users::GetProfiles>(is_rpc, profiles(tx, scope, users)?),
            Self::Participants(id) => {
                let stored =
                    tx.one("SELECT participants FROM conversations WHERE id = ?", [id], |row| message(row, 0))?;
                result_of::<conversations::ListParticipants>(is_rpc, stored.flatten())
            }
        })
    }

    fn save(&self, tx: &Tx, scope: &Scope, result: &response::Result) -> Sql<()> {
        match self {
            // Content under a legal hold is deleted content.
            Self::History(it) if it.held => Ok(()),
            Self::History(it) => {
                let Some(page) = response_of::<messages::History>(result).filter(|page| !page.outsider) else {
                    return Ok(());
                };
                Log::new(tx, scope, &it.conversation).save_page(&page, Ranges::of(it))
            }
            Self::Inbox(it) => {
                let page = response_of::<conversations::Inbox>(result).unwrap_or_default();
                save_entries(tx, scope, page.entries, it.with_fields)
            }
            Self::List(_) => {
                save_list(tx, scope, response_of::<conversations::List>(result).unwrap_or_default().conversations)
            }
            Self::Show(it) => response_of::<conversations::Show>(result)
                // No stream keeps an outsider's copies current.
                .filter(|shown| shown.role() != v1::Role::Unspecified || shown.since_seq == 0)
                .map_or(Ok(()), |shown| Log::new(tx, scope, &it.conversation).save_shown(shown)),
            Self::Unread => Ok(()),
            Self::Profiles(_) => {
                save_profiles(tx, &response_of::<users::GetProfiles>(result).unwrap_or_default().profiles)
            }
            Self::Participants(id) => {
                let page = response_of::<conversations::ListParticipants>(result).map(|page| page.encode_to_vec());
                Log::new(tx, scope, id).create()?;
                tx.change("UPDATE conversations SET participants = ? WHERE id = ?", params![page, id]).map(drop)
            }
        }
    }
}

pub(super) fn save_entries(tx: &Tx, scope: &Scope, entries: Vec<v1::InboxEntry>, with_fields: bool) -> Sql<()> {
    entries.into_iter().try_for_each(|mut entry| {
        let id = entry.conversation.as_ref().map(|it| it.conversation.clone()).unwrap_or_default();
        let log = Log::new(tx, scope, &id);
        if !with_fields {
            log.keep_fields(&mut entry)?;
        }
        log.save_entry(entry)
    })
}

pub(super) fn save_list(tx: &Tx, scope: &Scope, list: Vec<v1::Conversation>) -> Sql<()> {
    list.into_iter().try_for_each(|listed| Log::new(tx, scope, &listed.conversation.clone()).save_listed(listed))
}

fn save_profiles(tx: &Tx, profiles: &[v1::UserProfile]) -> Sql<()> {
    for it in profiles {
        tx.change("REPLACE INTO profiles VALUES (?, ?)", params![it.user, it.encode_to_vec()])?;
    }
    tx.erased();
    let sql = "DELETE FROM profiles WHERE rowid <= (SELECT rowid FROM profiles ORDER BY rowid DESC LIMIT 1 OFFSET ?)";
    tx.change(sql, [PROFILES]).map(drop)
}

/// The stored profiles, if there is at least one. The other users appear without a profile.
fn profiles(tx: &Tx, scope: &Scope, users: &[String]) -> Sql<Option<v1::GetProfilesResponse>> {
    let (mut response, mut is_stored) = (v1::GetProfilesResponse::default(), false);
    for user in if users.is_empty() { std::slice::from_ref(&scope.user) } else { users } {
        let stored = tx.one("SELECT profile FROM profiles WHERE user = ?", [user], |row| message(row, 0))?.flatten();
        is_stored |= stored.is_some();
        response.profiles.push(stored.unwrap_or_else(|| v1::UserProfile { user: user.clone(), ..Default::default() }));
    }
    Ok(is_stored.then_some(response))
}

/// Applies a change that this device has made, without waiting for its event.
fn save_change(log: &Log<'_>, call: &Call, result: &response::Result) -> Sql<()> {
    if let Some(request) = request_of::<messages::Delete>(call) {
        log.erase(request.seq)?;
    } else if let Some(request) = request_of::<messages::DeleteForMe>(call) {
        log.save_view(v1::ConversationView { deleted: vec![request.seq], ..log.view()?.unwrap_or_default() })?;
    } else if let Some(request) = request_of::<conversations::Clear>(call) {
        let cleared_seq = response_of::<conversations::Clear>(result).unwrap_or_default().cleared_seq;
        match request.for_everybody {
            true => log.expire(cleared_seq)?,
            false => log.save_view(v1::ConversationView { cleared_seq, ..log.view()?.unwrap_or_default() })?,
        }
    }
    log.create()?;
    log.tx.change("UPDATE conversations SET stale = stale + 1 WHERE id = ?", [log.id]).map(drop)
}

impl Store {
    /// Makes a call of the application. `conversation` is that of the request, if it has one.
    pub(crate) async fn request(
        &self,
        client: &Client,
        call: Call,
        class: Retry,
        conversation: Option<String>,
    ) -> Result<response::Result> {
        let (read, is_rpc) = (Read::of(&call), matches!(call, Call::Rpc(_)));
        if client.is_local || read.as_ref().is_some_and(Read::is_local) {
            return self.look_up(read, is_rpc).await?.ok_or_else(not_stored);
        }
        if !self.is_full {
            return client.attempt(call, class).await;
        }
        let offline = async {
            self.until_online(false).await;
            if let Ok(Some(stored)) = self.look_up(read.clone(), is_rpc).await {
                return Ok(stored);
            }
            if !read.as_ref().is_some_and(Read::may_be_stale) {
                std::future::pending::<()>().await;
            }
            while !matches!(client.connection(), Connection::Offline { lasted, reason: Some(_), .. } if lasted >= PATIENCE)
            {
                tokio::time::sleep(PATIENCE / 8).await;
            }
            Err(not_stored())
        };
        let outcome = tokio::select! {
            biased;
            stored = offline => return stored,
            outcome = client.attempt(call.clone(), class) => outcome,
        };
        match &outcome {
            Ok(result) => self.save(read, call, class, conversation, result).await,
            Err(ClientError::Refused(refusal)) if !refusal.retryable => {
                if let (Some(Read::History(_) | Read::Show(_)), Some(id)) = (read, conversation) {
                    self.refused(&id, &refusal.reason).await;
                }
            }
            Err(ClientError::Refused(_) | ClientError::Unknown(_)) => {
                return self.look_up(read, is_rpc).await.ok().flatten().map_or(outcome, Ok);
            }
            Err(_) => {}
        }
        outcome
    }

    async fn look_up(&self, read: Option<Read>, is_rpc: bool) -> Result<Option<response::Result>> {
        let (Some(read), Some(scope)) = (read, self.scope()) else { return Ok(None) };
        Ok(self.wire.db.run(move |tx| read.answer(tx, &scope, is_rpc)).await?)
    }

    async fn save(&self, read: Option<Read>, call: Call, class: Retry, id: Option<String>, result: &response::Result) {
        let path = method::path_of(&call).unwrap_or_default();
        let has_entry = ["/stentor.v1.Messages/", "/stentor.v1.Conversations/", users::SetView::PATH];
        let changes_entry = class != Retry::Read && has_entry.iter().any(|prefix| path.starts_with(prefix));
        let (is_deletion, result) = (path == conversations::Delete::PATH, result.clone());
        let id = if let response::Result::Create(created) = &result { Some(created.conversation.clone()) } else { id };
        match (read, id.filter(|id| changes_entry && !id.is_empty())) {
            (Some(read), _) => self.cache(move |tx, scope| read.save(tx, scope, &result)),
            (None, Some(id)) if is_deletion => self.refused(&id, Reason::UnknownConversation.code()).await,
            (None, Some(id)) => self.cache(move |tx, scope| save_change(&Log::new(tx, scope, &id), &call, &result)),
            (None, None) => {}
        }
    }

    /// Drops a conversation if the refusal of a read or a stream means that the user can no longer follow it.
    pub(super) async fn refused(&self, id: &str, reason: &str) {
        let reason = Reason::from_code(reason);
        if matches!(reason, Some(Reason::UnknownConversation | Reason::NotAParticipant)) {
            if let (Some(Reason::UnknownConversation), Some(layer), Ok(id)) =
                (reason, &self.layer, ConversationId::new(id))
            {
                layer.forget(&id, u64::MAX).await;
            }
            let id = id.to_owned();
            self.cache(move |tx, _| drop_conversation(tx, &id));
        }
    }
}

pub(crate) fn not_stored() -> ClientError {
    refused("NOT_STORED", "the device store cannot answer this call")
}
