//! Every call, once. Callers have shown who they are; what they may do is decided in the shards.

mod conversations;
mod guard;
mod messages;
mod presence;
mod profiles;
mod relations;
mod schedule;
mod users;
mod views;
mod watch;

pub use watch::PresenceChanges;

use stentor_engine::{command, effect::Outcome};
use stentor_proto::{
    Bytes,
    ids::{AppId, ApplyLevel, BadId, ConversationId, ShardId, UserId},
    internal::{Actor, ClientKey, Command, Heads, Lookup, change_participant::Change, lookup, lookup_done},
    reason::Reason,
    v1::{ConversationState, Refusal, request, response},
};
use stentor_transport::{Host, token::Claims};

use crate::Cluster;

/// The calls over a cluster; cheap to clone.
#[derive(Debug, Clone)]
pub struct Handlers<C> {
    cluster: C,
}

impl<C: Cluster> Handlers<C> {
    /// The calls that a node serves.
    pub fn new(cluster: C) -> Self {
        Self { cluster }
    }

    /// The cluster.
    pub fn cluster(&self) -> &C {
        &self.cluster
    }

    /// A device's call on its connection, whose answer has at most so many bytes of events.
    pub async fn request(&self, claims: &Claims, call: Option<request::Call>, max_bytes: usize) -> response::Result {
        use request::Call as C;
        use response::Result as R;
        let answer = match call {
            Some(C::History(asked)) => self.history(claims, asked, max_bytes).await.map(R::History),
            Some(C::Create(asked)) => self.create(claims, asked).await.map(R::Create),
            Some(C::Add(asked)) => self.change(claims, asked, Change::Add).await.map(R::Participant),
            Some(C::Remove(asked)) => self.change(claims, asked, Change::Remove).await.map(R::Participant),
            Some(C::ChangeRole(asked)) => self.change(claims, asked, Change::Role).await.map(R::Participant),
            Some(C::Show(asked)) => self.show(claims, asked).await.map(R::Show),
            Some(C::List(asked)) => self.list(claims, asked, max_bytes).await.map(R::List),
            Some(C::SendState(asked)) => self.send_state(claims, asked).await.map(R::SendState),
            Some(C::GetPresence(asked)) => self.presence(claims, asked).await.map(R::Presence),
            Some(C::SetPresence(asked)) => self.set_presence(claims, asked).await.map(R::PresenceSet),
            Some(C::React(asked)) => self.react(claims, asked).await.map(R::Related),
            Some(C::Edit(asked)) => self.edit(claims, asked).await.map(R::Related),
            Some(C::Delete(asked)) => self.delete(claims, asked).await.map(R::Related),
            Some(C::Pin(asked)) => self.pin(claims, asked).await.map(R::Related),
            Some(C::Vote(asked)) => self.vote(claims, asked).await.map(R::Related),
            Some(C::EndPoll(asked)) => self.end_poll(claims, asked).await.map(R::Related),
            Some(C::Update(asked)) => self.update(claims, asked).await.map(R::Updated),
            Some(C::Schedule(asked)) => self.schedule(claims, asked).await.map(R::Scheduled),
            Some(C::Unschedule(asked)) => self.unschedule(claims, asked).await.map(R::Unscheduled),
            Some(C::Scheduled(asked)) => self.list_scheduled(claims, asked).await.map(R::ScheduledMessages),
            Some(C::Participants(asked)) => self.list_participants(claims, asked).await.map(R::Participants),
            Some(C::UpdateProfile(asked)) => self.update_profile(claims, asked).await.map(R::ProfileUpdated),
            Some(C::GetProfiles(asked)) => self.profiles(claims, asked, max_bytes).await.map(R::Profiles),
            Some(C::SetView(asked)) => self.set_view(claims, asked).await.map(R::ViewSet),
            Some(C::Block(asked)) => self.block(claims, asked).await.map(R::BlockSet),
            Some(C::ListBlocked(asked)) => self.list_blocked(claims, asked).await.map(R::Blocked),
            Some(C::SetPermissions(asked)) => self.set_permissions(claims, asked).await.map(R::Updated),
            Some(C::Restrict(asked)) => self.restrict(claims, asked).await.map(R::Updated),
            Some(C::ListBans(asked)) => self.list_bans(claims, asked).await.map(R::Bans),
            Some(C::CreateLink(asked)) => self.create_link(claims, asked).await.map(R::Link),
            Some(C::ListLinks(asked)) => self.list_links(claims, asked).await.map(R::Links),
            Some(C::RevokeLink(asked)) => self.revoke_link(claims, asked).await.map(R::Updated),
            Some(C::Join(asked)) => self.join(claims, asked).await.map(R::Joined),
            Some(C::ListApplicants(asked)) => self.list_applicants(claims, asked).await.map(R::Applicants),
            Some(C::AnswerApplicant(asked)) => self.answer_applicant(claims, asked).await.map(R::Updated),
            Some(C::Explain(asked)) => self.explain(claims, asked).await.map(R::Explained),
            Some(C::ReadThread(asked)) => self.read_thread(claims, asked).await.map(R::ThreadRead),
            Some(C::CountReceipts(asked)) => self.count_receipts(claims, asked).await.map(R::Receipts),
            // It lasts as long as the connection, which answers it.
            Some(C::WatchPresence(_) | C::Rpc(_)) | None => Err(Reason::Malformed.refusal()),
        };
        answer.unwrap_or_else(R::Refusal)
    }

    fn shard_of(&self, app: &AppId, id: &str) -> Result<ShardId, Refusal> {
        self.cluster.shard_of(app, id).map_err(Reason::refusal)
    }

    /// Refuses what the cluster's rules do not know yet.
    pub fn check_level(&self, since: ApplyLevel) -> Result<(), Refusal> {
        match since > self.cluster.level() {
            true => Err(Reason::NotBuilt.with("not before all brokers are upgraded")),
            false => Ok(()),
        }
    }

    /// Checks and proposes a conversation's command; refusals of `apply` are errors here.
    async fn propose(&self, app: &AppId, conversation: &ConversationId, made: &Command) -> Result<Outcome, Refusal> {
        let shard = self.shard_of(app, conversation.as_str())?;
        command::check(made).map_err(Reason::refusal)?;
        self.check_level(command::since(made))?;
        let outcomes = self.cluster.propose(shard, command::encode(made)).await?;
        let outcome = outcomes.into_iter().next().ok_or_else(|| Reason::OutcomeUnknown.refusal())?;
        match outcome.refusal() {
            Some(refusal) => Err(refusal),
            None => Ok(outcome),
        }
    }

    /// Where a conversation stands for the caller.
    async fn state(&self, claims: &Claims, conversation: &ConversationId) -> Result<ConversationState, Refusal> {
        let heads = Heads {
            id: 0,
            shard: self.shard_of(&claims.app, conversation.as_str())?.0,
            app: claims.app.to_string(),
            user: claims.user.to_string(),
            device: device(claims),
            conversations: vec![conversation.to_string()],
        };
        let state = self.cluster.heads(heads).await?.into_iter().next().ok_or_else(|| Reason::Internal.refusal())?;
        match state.refusal {
            Some(refusal) => Err(refusal),
            None => Ok(state),
        }
    }

    async fn lookup(&self, claims: &Claims, of: &str, what: lookup::What) -> Result<lookup_done::Result, Refusal> {
        self.cluster.lookup(self.question(claims, of, what)?).await
    }

    /// What is asked of the shard of a conversation or a user.
    fn question(&self, claims: &Claims, of: &str, what: lookup::What) -> Result<Lookup, Refusal> {
        Ok(Lookup {
            shard: self.shard_of(&claims.app, of)?.0,
            app: claims.app.to_string(),
            user: claims.user.to_string(),
            device: device(claims),
            what: Some(what),
            admin: claims.admin,
            ..Lookup::default()
        })
    }
}

fn device(claims: &Claims) -> String {
    claims.device.as_ref().map(ToString::to_string).unwrap_or_default()
}

fn actor(claims: &Claims) -> Actor {
    command::actor(&claims.user, claims.device.as_ref(), claims.admin)
}

fn conversation_id(text: &str) -> Result<ConversationId, Refusal> {
    ConversationId::new(text).map_err(bad_id)
}

fn user_id(text: &str) -> Result<UserId, Refusal> {
    UserId::new(text).map_err(bad_id)
}

fn bad_id(bad: BadId) -> Refusal {
    Reason::BadId.with(bad.to_string())
}

/// The caller's own key. A call without one gets one, so that an attempt whose answer was lost is not a second call.
fn client_key(host: &Host, client_id: &str, first_try_ms: u64) -> ClientKey {
    let client_id = if client_id.is_empty() { fresh_id(host) } else { client_id.to_owned() };
    ClientKey { client_id: Bytes::from(client_id), first_try_ms }
}

/// 128 random bits as text: nobody else's id.
fn fresh_id(host: &Host) -> String {
    format!("{:032x}", host.random::<u128>())
}
