//! Schedules messages and cancels them.

use stentor_engine::{command, effect::Outcome, rows::MOST};
use stentor_proto::{
    Message,
    internal::Schedule,
    reason::Reason,
    v1::{Refusal, ScheduleRequest, ScheduleResponse, UnscheduleRequest, UnscheduleResponse},
};
use stentor_transport::token::Claims;
use twox_hash::XxHash3_64;

use super::{Handlers, actor, client_key, conversation_id, explained};

impl Handlers {
    /// Sends a message later.
    pub async fn schedule(&self, claims: &Claims, request: ScheduleRequest) -> Result<ScheduleResponse, Refusal> {
        let send = request.message.unwrap_or_default();
        let is_free = send.expect_version.is_none() && send.expect_epoch.is_none() && send.client_id.is_empty();
        if send.send_no > 0 || !is_free {
            return Err(Reason::Malformed.with("`message` cannot have `sendNo`, `expectVersion`, `expectEpoch` or `clientId`; `clientId` goes beside it"));
        }
        let conversation = send.conversation.clone();
        let (item, invalid) = self.item(send, None);
        invalid.map_or(Ok(()), Err)?;
        let client_key = Some(client_key(self.cluster.host(), &request.client_id, 0));
        let mut schedule = Schedule { item: Some(item), at_ms: request.at_ms, client_key, ..Schedule::default() };
        // A repeat must propose the same command, so the id is a hash. It stays below 2^53, which JSON numbers hold exactly.
        let user = XxHash3_64::oneshot(claims.user.as_str().as_bytes());
        let no = XxHash3_64::oneshot_with_seed(user, &schedule.encode_to_vec()) % (MOST - 1) + 1;
        // Not part of the id: the policy can change before a repeat.
        schedule.item.iter_mut().for_each(|item| item.needs_role = self.needed_role(claims, &item.entities));
        let result = self.change_schedule(claims, &conversation, Schedule { no, ..schedule }).await;
        let expected = format!("a time after now ({}) and at most 366 days ahead", self.cluster.host().wall_ms());
        result.map_err(|refusal| explained(refusal, Some(Reason::BadTime.invalid("atMs", request.at_ms, expected))))?;
        Ok(ScheduleResponse { id: no })
    }

    /// Takes back that a message would be sent.
    pub async fn unschedule(&self, claims: &Claims, request: UnscheduleRequest) -> Result<UnscheduleResponse, Refusal> {
        // What could not be sent has no time.
        let at_ms = if request.at_ms == 0 { MOST } else { request.at_ms };
        let client_key = Some(client_key(self.cluster.host(), &request.client_id, 0));
        let schedule = Schedule { at_ms, no: request.id, cancel: true, client_key, ..Schedule::default() };
        self.change_schedule(claims, &request.conversation, schedule).await.map(|()| UnscheduleResponse {})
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
