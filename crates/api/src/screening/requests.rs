//! Applies the checks to the commands of sends, edits and scheduled messages. A refused command is still proposed, without
//! its content: it consumes its send number, and the retry of an accepted request gets its first result.

use futures_util::{StreamExt, stream};
use serde_json::{Value, json};
use stentor_engine::dedup::screened;
use stentor_proto::{
    internal::{Actor, DueRow, Relate, RunItem, Schedule, SendRun},
    reason::Reason,
    v1::Refusal,
};

use super::{Checks, content::Content, hook::Subject};

/// Sends of one run that are checked at a time. A full run must end within a client's 30 s, also if the hook is silent.
const AT_ONCE: usize = 16;
const SEND: &str = "message.before_send";

fn subject<'a>(kind: &'static str, conversation: &'a str, actor: Option<&'a Actor>, more: Value) -> Subject<'a> {
    let text = |bytes: &'a [u8]| str::from_utf8(bytes).unwrap_or_default();
    let (user, device) = actor.map(|actor| (text(&actor.user), text(&actor.device))).unwrap_or_default();
    Subject { kind, conversation, user, device, more }
}

fn content_of(item: &RunItem) -> Content {
    let RunItem { content_type, body, entities, fields, .. } = item.clone();
    Content { content_type, body, entities, fields }
}

fn rewritten(item: &RunItem, Content { body, entities, fields, .. }: Content) -> RunItem {
    let mut item = RunItem { entities, fields, ..item.clone() };
    screened::set_body(&mut item, body);
    item
}

/// Numbers are strings, as in the API's JSON.
fn details(item: &RunItem) -> Value {
    let client_id = item.client_key.as_ref().map(|key| String::from_utf8_lossy(&key.client_id)).unwrap_or_default();
    json!({ "clientId": client_id, "replyTo": item.reply_to.to_string(), "files": item.files })
}

impl Checks {
    /// Checks the valid sends of a run, and returns the refusals with their places in it.
    pub async fn screen_run(&self, conversation: &str, run: &mut SendRun) -> Vec<(usize, Refusal)> {
        let (actor, send_no, session_no) = (run.actor.as_ref(), run.send_no, run.session_no);
        let mut checks = Vec::with_capacity(run.items.len());
        for (place, item) in run.items.iter_mut().enumerate().filter(|(_, item)| item.refused == 0) {
            let mut more = details(item);
            more["sendNo"] = if send_no == 0 { 0 } else { send_no.saturating_add(place as u64) }.to_string().into();
            checks.push(self.screen_item(subject(SEND, conversation, actor, more), (place, item), session_no));
        }
        let refusals: Vec<_> = stream::iter(checks).buffer_unordered(AT_ONCE).collect().await;
        refusals.into_iter().flatten().collect()
    }

    async fn screen_item(
        &self,
        subject: Subject<'_>,
        (place, item): (usize, &mut RunItem),
        session_no: u64,
    ) -> Option<(usize, Refusal)> {
        let verdict = self.run(&subject, &content_of(item)).await.transpose()?;
        let original = screened::of_item(item, session_no);
        match verdict {
            Ok(content) => {
                *item = RunItem { screened: Some(original), ..rewritten(item, content) };
                None
            }
            Err(refusal) => {
                *item = screened::refused_item(std::mem::take(item), original, Reason::from(refusal.clone()));
                Some((place, refusal))
            }
        }
    }

    /// Checks a valid edit.
    pub(crate) async fn screen_edit(&self, conversation: &str, edit: &mut Relate) -> Option<Refusal> {
        let Relate { content_type, body, entities, fields, .. } = edit.clone();
        let more = json!({ "seq": edit.seq.to_string() });
        let subject = subject("message.before_edit", conversation, edit.actor.as_ref(), more);
        let verdict = self.run(&subject, &Content { content_type, body, entities, fields }).await.transpose()?;
        let mut original = screened::of_relate(edit);
        original.refused = verdict.as_ref().err().map_or(0, |refusal| Reason::from(refusal.clone()) as u32);
        let Content { body, entities, fields, .. } = verdict.clone().unwrap_or_default();
        (edit.body, edit.entities, edit.fields, edit.screened) = (body, entities, fields, Some(original));
        verdict.err()
    }

    /// Checks a valid message when it is scheduled.
    pub(crate) async fn screen_schedule(&self, conversation: &str, schedule: &mut Schedule) -> Option<Refusal> {
        let item = schedule.item.as_ref()?;
        let mut more = details(item);
        more["atMs"] = schedule.at_ms.to_string().into();
        let subject = subject("message.before_schedule", conversation, schedule.actor.as_ref(), more);
        let verdict = self.run(&subject, &content_of(item)).await.transpose()?;
        let mut original = screened::of_schedule(schedule);
        original.refused = verdict.as_ref().err().map_or(0, |refusal| Reason::from(refusal.clone()) as u32);
        let item = verdict.clone().map(|content| rewritten(item, content)).unwrap_or_default();
        (schedule.item, schedule.screened) = (Some(item), Some(original));
        verdict.err()
    }

    /// Checks a scheduled message again when it is due, and returns what is sent in its place, if anything.
    pub async fn screen_due(&self, conversation: &str, due: &DueRow) -> Result<Option<RunItem>, Reason> {
        let is_of_user = due.actor.as_ref().is_some_and(|actor| !actor.admin);
        let Some(item) = due.item.as_ref().filter(|_| is_of_user) else { return Ok(None) };
        let mut more = details(item);
        more["scheduled"] = true.into();
        let verdict = self.run(&subject(SEND, conversation, due.actor.as_ref(), more), &content_of(item)).await;
        Ok(verdict.map_err(Reason::from)?.map(|content| rewritten(item, content)))
    }
}
