//! Schedules messages and cancels them.

use stentor_engine::{command, effect::Outcome, rows::MOST};
use stentor_proto::{
    Message,
    internal::{FoundScheduled, Schedule},
    method::messages::ListScheduled,
    reason::Reason,
    v1::{
        ListScheduledRequest, ListScheduledResponse, Refusal, ScheduleRequest, ScheduleResponse, UnscheduleRequest,
        UnscheduleResponse,
    },
};
use stentor_transport::token::Claims;
use twox_hash::XxHash3_64;

use crate::handlers::{Handlers, actor, client_key, conversation_id, explained};

/// Pages that the search for one scheduled message reads at most.
const MAX_PAGES: usize = 64;

impl Handlers {
    /// Sends a message later.
    pub async fn schedule(&self, claims: &Claims, request: ScheduleRequest) -> Result<ScheduleResponse, Refusal> {
        let send = request.message.unwrap_or_default();
        let is_free = send.expect_version.is_none() && send.expect_epoch.is_none() && send.client_id.is_empty();
        if send.send_no > 0 || !is_free {
            return Err(Reason::Malformed.with("`message` cannot have `sendNo`, `expectVersion`, `expectEpoch` or `clientId`; `clientId` goes beside it"));
        }
        let conversation = send.conversation.clone();
        let (item, invalid) = self.item(claims, send, None);
        invalid.map_or(Ok(()), Err)?;
        let client_key = Some(client_key(self.cluster.host(), &request.client_id, 0));
        let mut schedule = Schedule { item: Some(item), at_ms: request.at_ms, client_key, ..Schedule::default() };
        // A repeat must propose the same command, so the id is a hash. It stays below 2^53, which JSON numbers hold exactly.
        let user = XxHash3_64::oneshot(claims.user.as_str().as_bytes());
        let no = XxHash3_64::oneshot_with_seed(user, &schedule.encode_to_vec()) % (MOST - 1) + 1;
        // Not part of the id: the policy can change before a repeat.
        schedule.item.iter_mut().for_each(|item| item.needs_role = self.needed_role(claims, &item.entities));
        let (mut schedule, mut refused) = (Schedule { no, actor: Some(actor(claims)), ..schedule }, None);
        if let Some(checks) = self.checks(claims) {
            refused = Box::pin(checks.screen_schedule(conversation_id(&conversation)?.as_str(), &mut schedule)).await;
        }
        let result = self.change_schedule(claims, &conversation, schedule).await;
        let result = result.map_err(|refusal| explained(refusal, refused));
        let expected = format!("a time after now ({}) and at most 366 days ahead", self.cluster.host().wall_ms());
        result.map_err(|refusal| explained(refusal, Some(Reason::BadTime.invalid("atMs", request.at_ms, expected))))?;
        Ok(ScheduleResponse { id: no })
    }

    /// Takes back that a message would be sent.
    pub async fn unschedule(&self, claims: &Claims, request: UnscheduleRequest) -> Result<UnscheduleResponse, Refusal> {
        // What could not be sent has no time.
        let at_ms = if request.at_ms == 0 { MOST } else { request.at_ms };
        let client_key = Some(client_key(self.cluster.host(), &request.client_id, 0));
        let (conversation, user) = (&request.conversation, request.user.clone().into());
        let schedule = Schedule { at_ms, no: request.id, cancel: true, client_key, user, ..Schedule::default() };
        match self.change_schedule(claims, conversation, schedule.clone()).await {
            // `apply` finds a message by its id only in the queue of a known author, and level 4 kept no queues.
            Err(refusal) if refusal.reason == Reason::UnknownEvent.code() => {
                let found = Some(self.find_scheduled(claims, conversation, request.id).await?.ok_or(refusal)?);
                self.change_schedule(claims, conversation, Schedule { found, ..schedule }).await?;
            }
            result => result?,
        }
        Ok(UnscheduleResponse {})
    }

    /// Lists scheduled messages.
    pub async fn list_scheduled(
        &self,
        claims: &Claims,
        request: ListScheduledRequest,
    ) -> Result<ListScheduledResponse, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        self.query::<ListScheduled>(claims, conversation.as_str(), &request).await
    }

    /// The author and time of a message that the caller may list.
    async fn find_scheduled(
        &self,
        claims: &Claims,
        conversation: &str,
        id: u64,
    ) -> Result<Option<FoundScheduled>, Refusal> {
        let mut request =
            ListScheduledRequest { conversation: conversation.into(), id, all: true, ..Default::default() };
        for _ in 0..MAX_PAGES {
            let mut page = match self.list_scheduled(claims, request.clone()).await {
                Ok(page) => page,
                Err(refusal) if refusal.retryable => return Err(refusal),
                Err(_) if request.all => {
                    request.all = false;
                    continue;
                }
                Err(_) => break,
            };
            if let Some(message) = page.messages.pop() {
                let user = if request.all { message.user } else { claims.user.to_string() };
                let at_ms = if message.at_ms == 0 { MOST } else { message.at_ms };
                return Ok(Some(FoundScheduled { user: user.into(), at_ms }));
            }
            if page.next.is_empty() {
                break;
            }
            request.after = page.next;
        }
        Ok(None)
    }

    async fn change_schedule(&self, claims: &Claims, conversation: &str, schedule: Schedule) -> Result<(), Refusal> {
        let conversation = conversation_id(conversation)?;
        let schedule = Schedule { actor: Some(actor(claims)), ..schedule };
        let command = command::schedule(&claims.app, &conversation, schedule);
        match self.propose(&claims.app, &conversation, &command).await? {
            Outcome::Done => Ok(()),
            _ => Err(Reason::Internal.refusal()),
        }
    }
}
