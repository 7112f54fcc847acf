//! Sends events again to devices that cannot decrypt them (docs/internals/encryption.md, "Resends").
//!
//! Requests and copies wait on the server, so recipient and sender need not be online together. Whatever calls for work leaves
//! a [mark](due) in the store, and [`Device::resend`] works the marks off.
//!
//! The recipient calls `ReportMissing` before the application gets the events, whose receipt would pass them. It then
//! calls `AskResend`, the sender `ListResendRequests` and `PutCopies`, and the recipient `GetCopies`. A device that
//! awaits approval only reports. A new device finds what it lacks by reading the history, the latest page first.

mod ask;
mod budget;
pub(crate) mod copy;
pub(crate) mod due;
mod serve;
#[cfg(test)]
mod tests;
mod waiting;

use std::collections::BTreeSet;

use futures_util::lock::Mutex as AsyncMutex;
use parking_lot::Mutex;
use stentor_proto::{backoff::Backoff, method::encryption, reason::Reason, v1};

use self::due::{Marks, Work};
use crate::{
    Device, Error, Result,
    context::{Batch, Context},
    device::unless_final,
    groups::{Group, is_shut_out},
    pb::{self, notice::Notice},
    vault,
};

/// The `head` of the last listing of notices.
const CURSOR: &str = "s/notices";
/// More pages than a user's list of conversations has.
const PAGES: usize = 200;
/// How long one `Maintain` works. Its other duties then get their turn.
const TURN_MS: u64 = 5_000;
/// Notices come with a frame, but not on every connection. So the device also asks, four times as rarely each time.
const FIRST_POLL_MS: u64 = 4_000;
const LAST_POLL_MS: u64 = 15 * 60 * 1_000;
/// The pause after a conversation has failed.
const RETRY: Backoff = Backoff { first_ms: 5_000, max_ms: 80_000 };

#[derive(Default)]
pub(crate) struct Resends {
    /// Held while working. It has the conversation that was done last, so that failing ones keep no other from its turn.
    working: AsyncMutex<Option<String>>,
    schedule: Mutex<Schedule>,
    budget: Mutex<budget::Budget>,
}

#[derive(Default)]
struct Schedule {
    /// When to ask for notices.
    poll_ms: u64,
    /// The time from that poll to the next.
    interval_ms: u64,
    /// Since the last success.
    failures: u32,
}

impl Resends {
    /// Asks for notices with the next `Maintain`.
    pub(crate) fn poll_now(&self, context: &Context) {
        self.schedule.lock().poll_ms = 0;
        context.host.notify(Notice::MaintainMs(context.host.now_ms()));
    }

    fn expect_news(&self, context: &Context) {
        let mut schedule = self.schedule.lock();
        schedule.poll_ms = schedule.poll_ms.min(context.host.now_ms().saturating_add(FIRST_POLL_MS));
        schedule.interval_ms = FIRST_POLL_MS;
    }

    /// Whether a poll is due. It plans the next one, which a frame during this poll moves forward again.
    fn take_poll(&self, now_ms: u64) -> bool {
        let mut schedule = self.schedule.lock();
        let is_due = schedule.poll_ms <= now_ms;
        if is_due {
            schedule.interval_ms = (4 * schedule.interval_ms).clamp(FIRST_POLL_MS, LAST_POLL_MS);
            schedule.poll_ms = now_ms.saturating_add(schedule.interval_ms);
        }
        is_due
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    Done,
    /// The time of the turn is over.
    Unfinished,
}

/// The work on one conversation.
struct Turn<'a> {
    device: &'a Device,
    conversation: &'a str,
    began_ms: u64,
}

impl Device {
    /// Does the work that is due, and returns when to call it again.
    pub(crate) async fn resend(&self, connected: bool) -> Result<u64> {
        if connected {
            *self.resends.schedule.lock() = Schedule::default();
        }
        if !self.identity.is_approved() {
            return Ok(u64::MAX);
        }
        let result = self.work().await;
        let (now_ms, mut schedule) = (self.context.host.now_ms(), self.resends.schedule.lock());
        match result {
            Ok(Progress::Done) => {
                schedule.failures = 0;
                Ok(schedule.poll_ms)
            }
            Ok(Progress::Unfinished) => Ok(now_ms),
            Err(Error::Refused(_)) => {
                let wait_ms = RETRY.ceiling_ms(schedule.failures);
                schedule.failures = schedule.failures.saturating_add(1);
                Ok(now_ms.saturating_add(wait_ms))
            }
            Err(error) => Err(error),
        }
    }

    pub(crate) async fn sync_resends(&self, _: pb::SyncResendsRequest) -> Result<pb::Done> {
        self.identity.own(&self.context).await?;
        vault::sweep(&self.context).await?;
        self.check_conversations().await?;
        self.resends.schedule.lock().poll_ms = 0;
        match unless_final(self.work().await)? {
            Some(Progress::Unfinished) => Err(Reason::Unavailable.with("more messages are to be sent again").into()),
            _ => Ok(pb::Done {}),
        }
    }

    /// Gives each marked conversation one turn. After a refusal it goes on with the others, and returns it at the end.
    async fn work(&self) -> Result<Progress> {
        let (context, mut last) = (&self.context, self.resends.working.lock().await);
        let (began_ms, mut visited, mut refusal) = (context.host.now_ms(), BTreeSet::new(), None);
        if self.resends.take_poll(began_ms) {
            self.poll().await.inspect_err(|_| self.resends.schedule.lock().poll_ms = 0)?;
        }
        if let Some(marks) = Marks::of_requests(context).await? {
            let mut batch = Batch::default();
            for conversation in serve::with_requests(context).await? {
                due::mark(context, &mut batch, &conversation, Work::Notice)?;
            }
            marks.clear(context, batch).await?;
        }
        loop {
            let next = match due::next(context, last.as_deref()).await? {
                None => due::next(context, None).await?,
                next => next,
            };
            let Some(conversation) = next.filter(|it| visited.insert(it.clone())) else { break };
            let turn = Turn { device: self, conversation: last.insert(conversation), began_ms };
            match Box::pin(turn.run()).await {
                Err(error @ Error::Refused(_)) => refusal = Some(error),
                result => drop(result?),
            }
            if turn.is_over() {
                return Ok(Progress::Unfinished);
            }
        }
        refusal.map_or(Ok(Progress::Done), Err)
    }

    /// Marks the conversations with new notices.
    async fn poll(&self) -> Result<()> {
        let (context, mut batch) = (&self.context, Batch::default());
        let cursor = context.get::<u64>(CURSOR).await?.unwrap_or(0);
        let (mut request, mut head) = (v1::ListResendNoticesRequest { after_seq: cursor, after: String::new() }, None);
        for _ in 0..PAGES {
            let page = context.call::<encryption::ListResendNotices>(request.clone()).await?;
            if page.head < request.after_seq {
                // Another cluster answers at the same address.
                request = v1::ListResendNoticesRequest::default();
                continue;
            }
            head.get_or_insert(page.head);
            for conversation in &page.conversations {
                due::mark(context, &mut batch, conversation, Work::Notice)?;
            }
            if page.next.is_empty() {
                break;
            }
            request.after = page.next;
        }
        if let Some(head) = head.filter(|&head| head != cursor) {
            batch.put(CURSOR.into(), &head);
        }
        batch.write(context).await
    }

    /// Marks a listed conversation if the device may lack events of it, or has a request that the server or a sender can have
    /// dropped.
    pub(crate) async fn check_resends(&self, batch: &mut Batch, conversation: &str, head: u64) -> Result<()> {
        let context = &self.context;
        if context.host.get(ask::key(conversation)).await?.is_some() {
            due::mark(context, batch, conversation, Work::Renew)?;
        } else if !Group::is_current(context, conversation, head).await? {
            due::mark(context, batch, conversation, Work::Ask)?;
        }
        Ok(())
    }
}

/// The archive has brought events of a conversation, which open requests may be waiting for.
pub(crate) async fn note_import(context: &Context, batch: &mut Batch, conversation: &str) -> Result<()> {
    match context.host.get(serve::key(conversation)).await? {
        Some(_) => due::mark(context, batch, conversation, Work::Notice),
        None => Ok(()),
    }
}

impl Turn<'_> {
    fn is_over(&self) -> bool {
        self.device.context.host.now_ms().abs_diff(self.began_ms) >= TURN_MS
    }

    /// The marks stay while a retry can help. Other failures are left to the daily check.
    async fn run(&self) -> Result<Progress> {
        let (context, conversation) = (&self.device.context, self.conversation);
        let mut marks = Marks::of(context, conversation).await?;
        let progress = match self.attempt(&mut marks).await {
            Err(error) if !self.device.identity.is_approved() => return Err(error),
            result => unless_final(result)?.unwrap_or(Progress::Done),
        };
        if progress == Progress::Done {
            if marks.has(Work::Notice) {
                context.host.notify(Notice::Waiting(conversation.into()));
            }
            marks.clear(context, Batch::default()).await?;
        }
        Ok(progress)
    }

    async fn attempt(&self, marks: &mut Marks) -> Result<Progress> {
        self.device.required(self.conversation).await?;
        let is_participant = match self.device.sync(self.conversation).await {
            Err(error) if is_shut_out(&error) => false,
            result => result.map(|()| true)?,
        };
        if is_participant && Box::pin(self.ask(marks)).await? == Progress::Unfinished {
            return Ok(Progress::Unfinished);
        }
        if marks.has(Work::Notice) { Box::pin(self.serve(is_participant)).await } else { Ok(Progress::Done) }
    }
}
