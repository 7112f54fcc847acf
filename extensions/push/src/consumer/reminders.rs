//! Notifies those who have accepted a calendar event of its reminder. It writes nothing.

use stentor_engine::push::{decide::Pass, schedule::Batch};
use stentor_proto::{
    internal::PushAudienceRequest,
    push_queries::USERS,
    v1::{Attendance, Event, PushPayload},
};

use super::{
    app::App,
    decide::{CONVERSATION_TIMEOUT, Notice, Sink, Subject},
};

/// The name under which a reminder waits in a `Schedule`, which would merge those of one conversation; `None` for any other
/// event.
pub(super) fn name(conversation: &str, event: &Event) -> Option<String> {
    event.card.as_ref().filter(|change| change.reminder).map(|_| format!("{}/{conversation}", event.about_seq))
}

impl App {
    /// Queues the notifications of a batch that has such a name.
    pub(super) async fn remind(&self, batch: &Batch, sink: &Sink) -> Option<()> {
        let (seq, conversation) = batch.conversation.split_once('/')?;
        let seq = seq.parse().ok()?;
        let (accepted, now_ms) = (self.accepted(conversation, seq).await?, self.now_ms());
        for users in accepted.chunks(USERS) {
            let mut subject = self.reminder((conversation, seq), now_ms, users.to_vec()).await?;
            let readers = self.all_readers(&mut subject).await;
            self.fan_out(&subject, readers, Pass::All, sink).await;
        }
        Some(())
    }

    /// Decides a reminder's notice again, since the event may have been deleted or declined.
    pub(super) async fn decide_reminder_again(&self, old: &Notice) -> Option<Notice> {
        let PushPayload { conversation, seq, user, time_ms, .. } = &old.payload;
        self.accepted(conversation, *seq).await.filter(|accepted| accepted.contains(user))?;
        let mut subject = self.reminder((conversation, *seq), *time_ms, vec![user.clone()]).await?;
        let readers = self.all_readers(&mut subject).await;
        self.notices(&subject, readers, Pass::All).await.into_iter().find(|new| new.to.device == old.to.device)
    }

    async fn accepted(&self, conversation: &str, seq: u64) -> Option<Vec<String>> {
        let attendees =
            self.read(CONVERSATION_TIMEOUT, || self.handlers.push_attendees(&self.id, conversation, seq)).await?;
        Some(attendees.into_iter().filter(|it| it.attendance() == Attendance::Accepted).map(|it| it.user).collect())
    }

    /// `None` if the calendar event is gone.
    async fn reminder(&self, (conversation, seq): (&str, u64), time_ms: u64, only: Vec<String>) -> Option<Subject> {
        let seqs = (seq.saturating_sub(1), seq);
        let read = self.read(CONVERSATION_TIMEOUT, || self.handlers.push_messages(&self.id, conversation, seqs));
        let message = read.await?.pop()?.into_reminder(time_ms, &only)?;
        let (conversation, after_seq) = (conversation.to_owned(), seqs.0);
        let query = PushAudienceRequest { conversation, after_seq, upto_seq: seq, only, ..Default::default() };
        self.subject_of(query, vec![message], None).await
    }
}
