//! Handles frames from the gateway. They are not trusted: a frame that breaks the protocol is a [`Violation`], which
//! loses nothing that was received before it.

use std::collections::BTreeSet;

use stentor_flow::limits;
use stentor_proto::{
    Bytes,
    frame::{self, ServerFrame},
    ids::{ConversationId, SendNo, Seq, StampMs, key_crc},
    v1::{self, response},
};

use super::{
    Conversation, DeviceSession, Limits, Output, Phase, Question, SendAnswer, Violation, credit_cost, retry_after_ms,
    stream::Stream, subscription,
};

impl<S, R> DeviceSession<S, R> {
    /// Takes one frame of the gateway: its kind byte and its message.
    pub fn handle(&mut self, now: u64, kind: u8, message: Bytes) -> Result<(), Violation> {
        if self.times.pinged.is_some_and(|at| now >= at + super::SLOW_PONG_MS) {
            self.long_silence_at = Some(now);
        }
        self.times.heard = now;
        (self.times.pinged, self.times.requested) = (None, None);
        let Some(frame) = ServerFrame::decode(kind, message)? else { return Ok(()) };
        match (self.phase, frame) {
            (Phase::Greeting, ServerFrame::Welcome(welcome)) => self.welcome(now, welcome)?,
            (Phase::Greeting | Phase::Open, ServerFrame::Fatal(fatal)) => return self.fatal(fatal),
            (Phase::Greeting | Phase::Open, ServerFrame::GoAway(away)) => self.go_away(now, away),
            (Phase::Greeting | Phase::Open, ServerFrame::Pong(_)) => {}
            (Phase::Open, ServerFrame::Events(events)) => self.events(events)?,
            (Phase::Open, ServerFrame::ConversationState(state)) => self.state(now, state),
            (Phase::Open, ServerFrame::UpToDate(_)) => self.outputs.push_back(Output::UpToDate),
            (Phase::Open, ServerFrame::StreamsDelayed(delayed)) => self.outputs.push_back(Output::Delayed(delayed)),
            (Phase::Open, ServerFrame::Viewers(viewers)) => self.viewers(viewers),
            (Phase::Open, ServerFrame::Skipped(skipped)) => self.skipped(&skipped),
            (Phase::Open, ServerFrame::Sent(sent)) => self.sent(now, &sent),
            (Phase::Open, ServerFrame::SendRefused(refused)) => self.send_refused(now, refused),
            (Phase::Open, ServerFrame::Response(response)) => self.response(now, response),
            (Phase::Open, ServerFrame::CursorsMoved(moved)) => self.cursors_moved(moved),
            (Phase::Open, ServerFrame::Signaled(signaled)) => {
                let conversation = ConversationId::new(&signaled.conversation);
                self.outputs.extend(conversation.map(|conversation| Output::Signaled { conversation, signaled }));
            }
            (Phase::Open, ServerFrame::SignalRefused(refused)) => {
                self.signal_refused(&refused.conversation, refused.id, refused.refusal.unwrap_or_default());
            }
            (Phase::Open, ServerFrame::Received(v1::Received { conversation, positions })) => {
                let conversation = ConversationId::new(&conversation);
                self.outputs.extend(conversation.map(|conversation| Output::Received { conversation, positions }));
            }
            (Phase::Open, ServerFrame::ViewChanged(v1::ViewChanged { conversation, view })) => {
                self.view_changed(&conversation, view.unwrap_or_default());
            }
            (Phase::Open, ServerFrame::Expired(v1::Expired { conversation, first_seq })) => {
                let (conversation, first) = (ConversationId::new(&conversation), Seq(first_seq));
                self.outputs.extend(conversation.map(|conversation| Output::Expired { conversation, first }));
            }
            (Phase::Open, ServerFrame::PresenceChanged(told)) => self.outputs.push_back(Output::Presence(told.users)),
            (Phase::Open, ServerFrame::ProfilesChanged(told)) => self.outputs.push_back(Output::Profiles(told.users)),
            (Phase::Open, ServerFrame::ContactsChanged(told)) if self.config.with_contacts => {
                self.outputs.push_back(Output::Contacts(told));
            }
            _ => return Err(Violation::UnexpectedFrame(kind)),
        }
        Ok(())
    }

    fn view_changed(&mut self, conversation: &str, view: v1::ConversationView) {
        let Ok(conversation) = ConversationId::new(conversation) else { return };
        if view.unread {
            self.read_again(&conversation);
        }
        self.outputs.push_back(Output::ViewChanged { conversation, view });
    }

    fn welcome(&mut self, now: u64, welcome: v1::Welcome) -> Result<(), Violation> {
        if !(frame::MIN_VERSION..=frame::VERSION).contains(&welcome.version) {
            return Err(Violation::Version(welcome.version));
        }
        self.phase = Phase::Open;
        self.app.clone_from(&welcome.app);
        self.user.clone_from(&welcome.user);
        self.times.server_offset = welcome.server_ms.wrapping_sub(now);
        self.limits = Limits {
            body_bytes: welcome.max_body_bytes as usize,
            frame_bytes: welcome.max_frame_bytes as usize,
            in_flight: (welcome.max_in_flight as usize).max(1),
            run_sends: welcome.max_run_sends as usize,
        };
        self.outputs.push_back(Output::Welcome(welcome));
        self.resume(now);
        Ok(())
    }

    /// The one resume frame of a connection, and behind it what waited for one.
    fn resume(&mut self, now: u64) {
        let super::Config { only_listed, with_contacts, skip_history, max_backlog, .. } = self.config;
        let mut resume = v1::Resume { only_listed, with_contacts, skip_history, max_backlog, ..Default::default() };
        let mut from_head = Vec::new();
        for conversation in self.conversations.values_mut() {
            let Some(stream) = &mut conversation.stream else { continue };
            (conversation.streamed, stream.is_resuming) = (true, true);
            match stream.cursor() {
                Some(seq) => {
                    let id = conversation.id.as_str().into();
                    resume.delivered.push(v1::Cursor { conversation: id, seq: seq.0 });
                }
                None => from_head.push(subscription(&conversation.id, None)),
            }
        }
        // In an order that does not depend on a hash, so that other SDKs can repeat recorded sessions.
        resume.delivered.sort_unstable_by(|a, b| a.conversation.cmp(&b.conversation));
        from_head.sort_unstable_by(|a, b| a.conversation.cmp(&b.conversation));
        // What still waits for the application is not room; 0 would mean the gateway's default.
        resume.credit_bytes = self.credit.window(&self.config).saturating_sub(self.credit.held).max(1);
        self.credit.owed = 0;
        self.control.push_back(resume.into());
        self.control.extend(from_head.into_iter().map(Into::into));
        self.resume_rooms();
        self.resume_presence();
        let waiting: BTreeSet<_> =
            self.conversations.values().filter(|c| c.outbox.is_some()).map(|c| c.id.clone()).collect();
        waiting.iter().for_each(|id| self.settle(now, id.as_str()));
    }

    fn fatal(&mut self, fatal: v1::Fatal) -> Result<(), Violation> {
        let refusal = fatal.refusal.unwrap_or_default();
        if refusal.retryable || refusal.reason.is_empty() {
            return Err(Violation::Ended(format!("{} ({})", refusal.message, refusal.reason)));
        }
        self.outputs.push_back(Output::Final(refusal));
        Ok(())
    }

    fn go_away(&mut self, now: u64, away: v1::GoAway) {
        self.outputs.push_back(Output::Gateways(away.gateways));
        // Everybody was told the same: a random moment keeps them from coming to the next gateway at once.
        let within = self.draws.below(u64::from(away.within_ms) + 1);
        self.times.away.get_or_insert(now + within);
    }

    fn events(&mut self, events: v1::Events) -> Result<(), Violation> {
        let found = self.conversations.get_mut(events.conversation.as_str());
        let Some((id, stream)) = found.and_then(|c| Some((&c.id, c.stream.as_mut()?))) else {
            // Nobody takes what was on its way when its stream was unsubscribed.
            self.credit.owed += events.items.iter().map(credit_cost).sum::<u64>();
            return Ok(());
        };
        let key_crc = key_crc(self.app.as_bytes(), events.conversation.as_bytes());
        for item in events.items {
            let credit_bytes = credit_cost(&item);
            let conversation = id.clone();
            match stream.take(item, key_crc) {
                Ok(Some(step)) => {
                    self.credit.held += credit_bytes;
                    let is_viewed = self.rooms.get_mut(id).is_some_and(|room| room.views(&step, &self.user));
                    self.outputs.push_back(match is_viewed {
                        true => Output::Viewed { conversation, step, credit_bytes },
                        false => Output::Step { conversation, step, credit_bytes },
                    });
                }
                Ok(None) => self.credit.owed += credit_bytes,
                Err(source) => return Err(Violation::Stream { conversation, source }),
            }
        }
        Ok(())
    }

    fn state(&mut self, now: u64, state: v1::ConversationState) {
        let Ok(id) = ConversationId::new(&state.conversation) else { return };
        self.stream_retries.record(now, state.refusal.as_ref(), 0);
        if let Some(refusal) = state.refusal {
            return self.stream_refused(now, &id, refusal);
        }
        let (delivered, read) = (Seq(state.delivered), Seq(state.read));
        let follows_all = !self.config.only_listed;
        let may_skip = self.config.skip_history || self.config.max_backlog.is_some();
        if !self.conversations.contains_key(id.as_str()) && !follows_all {
            return;
        }
        let Some(conversation) = self.conversation(&id) else { return };
        // An outsider's state without a stream is the late response to a subscription that has ended.
        let is_late = conversation.stream.is_none() && state.outsider;
        if conversation.stream.is_none() && follows_all && !is_late {
            let after = delivered.max(conversation.passed);
            conversation.stream.insert(Stream::new(super::Start::After(after), false)).is_resuming = true;
            conversation.streamed = true;
        }
        conversation.cursors.confirmed(delivered, read);
        let (upto, mut has_skipped) = (Seq(state.after_seq.min(state.head)), false);
        if let Some(stream) = &mut conversation.stream {
            has_skipped = may_skip && stream.resume_after(upto);
            stream.state(Seq(state.head));
        }
        let lags = state.told.is_some_and(|told| conversation.cursors.told(Seq(told.delivered), Seq(told.read)));
        if lags && !std::mem::replace(&mut conversation.is_moved, true) {
            self.moved.push(id.clone());
            self.times.moves_due.get_or_insert(now + self.config.cursor_interval_ms);
        }
        self.adopt(now, &id, SendNo(state.last_send_no), true);
        if !state.outsider {
            self.stop_viewing(&id);
        }
        if has_skipped {
            let conversation = id.clone();
            self.outputs.push_back(match self.is_viewer(id.as_str()) {
                true => Output::Skipped { conversation, upto },
                false => Output::HistorySkipped { conversation, upto },
            });
        }
        if !self.is_viewer(id.as_str()) && !is_late {
            self.outputs.push_back(Output::State { conversation: id, head: Seq(state.head), delivered, read });
        }
    }

    /// The retry time of a refusal, on the caller's clock.
    fn earliest_retry(&self, now: u64, refusal: &v1::Refusal) -> u64 {
        now + retry_after_ms(refusal, now.wrapping_add(self.times.server_offset))
    }

    fn stream_refused(&mut self, now: u64, id: &ConversationId, refusal: v1::Refusal) {
        let earliest = self.earliest_retry(now, &refusal);
        let has_stream = self.conversations.get(id.as_str()).is_some_and(|it| it.stream.is_some());
        let is_crowded_out = refusal.reason == stentor_proto::reason::Reason::TooManySubscriptions.code();
        if is_crowded_out && !has_stream && !self.config.only_listed {
            return self.outputs.push_back(Output::Ended { conversation: id.clone(), refusal });
        }
        let Some(conversation) = self.conversations.get_mut(id.as_str()) else { return };
        let Some(stream) = &mut conversation.stream else { return };
        if refusal.retryable {
            let wait = self.config.retry.wait_ms(stream.attempt, &mut self.draws).max(1);
            stream.attempt = stream.attempt.saturating_add(1);
            stream.retry_at = Some(earliest + wait);
            self.wakes.insert((earliest + wait, id.clone()));
            return;
        }
        conversation.passed = stream.cursor().unwrap_or_default();
        conversation.stream = None;
        self.stop_viewing(id);
        self.outputs.push_back(Output::Ended { conversation: id.clone(), refusal });
    }

    /// The server's count of this device's sends. A conversation's state may be older than the last answer; the
    /// answer to a question is not.
    fn adopt(&mut self, now: u64, id: &ConversationId, last: SendNo, is_state: bool) {
        let Some(conversation) = self.conversations.get_mut(id.as_str()) else { return };
        // Only for a device that sends here: a reader of many conversations needs no counts.
        let Some(outbox) = &mut conversation.outbox else { return };
        if is_state && !outbox.adopts_any_state() {
            return;
        }
        let mut unknown = Vec::new();
        outbox.adopt(last, &mut unknown);
        // Its answer is older than what is sent from now on: it must not say anything about that.
        if let Question::Asked(number) = std::mem::take(&mut conversation.question) {
            self.asks.remove(&number);
        }
        self.push_unknown(unknown);
        self.settle(now, id.as_str());
    }

    pub(super) fn push_unknown(&mut self, unknown: Vec<S>) {
        let refusal = stentor_proto::reason::Reason::DedupWindowPassed.refusal();
        let answers = unknown.into_iter().map(|ticket| (ticket, SendAnswer::Unknown(refusal.clone())));
        self.outputs.extend(answers.map(|(ticket, answer)| Output::Answered { ticket, answer }));
    }

    fn sent(&mut self, now: u64, sent: &v1::Sent) {
        self.times.answered = now;
        self.send_retries.record(now, None, 0);
        let Self { conversations, outputs, .. } = self;
        let found = conversations.get_mut(sent.conversation.as_str());
        let Some(outbox) = found.and_then(|c: &mut Conversation<S>| c.outbox.as_deref_mut()) else { return };
        let before = outbox.in_flight();
        let (stamp, repeat) = (StampMs(sent.stamp_ms), sent.repeat);
        // More than can be open are answered by nobody.
        for further in 0..=u64::from(sent.more).min(limits::MAX_OPEN_SENDS) {
            let (send_no, seq) = (sent.send_no.saturating_add(further), sent.seq.saturating_add(further));
            if let Some(ticket) = outbox.sent(send_no) {
                let answer = SendAnswer::Sent { send_no: SendNo(send_no), seq: Seq(seq), stamp, repeat };
                outputs.push_back(Output::Answered { ticket, answer });
            }
        }
        self.retry_reason = None;
        self.landed(now, &sent.conversation, before);
        self.settle(now, &sent.conversation);
    }

    fn send_refused(&mut self, now: u64, refused: v1::SendRefused) {
        self.times.answered = now;
        let refusal = refused.refusal.unwrap_or_default();
        self.send_retries.record(now, Some(&refusal), 0);
        let earliest = self.earliest_retry(now, &refusal);
        let Self { conversations, config, draws, .. } = self;
        let found = conversations.get_mut(refused.conversation.as_str());
        let Some(outbox) = found.and_then(|c: &mut Conversation<S>| c.outbox.as_deref_mut()) else { return };
        let before = outbox.in_flight();
        // `OUT_OF_ORDER` only follows from the refusal of an earlier send.
        let is_cause = refusal.retryable && refusal.reason != stentor_proto::reason::Reason::OutOfOrder.code();
        let cause = is_cause.then(|| Box::new(refusal.clone()));
        let answer = outbox.refused(refusal, refused.send_no, earliest, &config.retry, draws);
        self.landed(now, &refused.conversation, before);
        if let Some((ticket, answer)) = answer {
            self.retry_reason = None;
            self.outputs.push_back(Output::Answered { ticket, answer });
        } else if cause.is_some() {
            self.retry_reason = cause;
        }
        self.settle(now, &refused.conversation);
    }

    /// Sends of a conversation, of which so many were in flight, were answered: it is not stuck.
    fn landed(&mut self, now: u64, id: &str, before: usize) {
        let Some(conversation) = self.conversations.get_mut(id) else { return };
        let left = conversation.outbox.as_ref().map_or(0, |outbox| outbox.in_flight());
        self.in_flight -= before - left;
        conversation.answered_ms = now;
        if std::mem::take(&mut conversation.stuck) {
            self.stuck -= before;
        }
    }

    fn response(&mut self, now: u64, response: v1::Response) {
        let result = match response.result {
            Some(response::Result::Refusal(refusal)) => Err(refusal),
            Some(result) => Ok(result),
            None => Err(stentor_proto::reason::Reason::NotBuilt.refusal()),
        };
        self.calls_out = self.calls_out.saturating_sub(1);
        if self.presence_response(now, response.id, &result) {
            return;
        }
        if let Some(id) = self.asks.remove(&response.id) {
            self.send_state(now, &id, result);
        } else if let Some(pending) = self.requests.remove(&response.id) {
            self.outputs.push_back(Output::Response { ticket: pending.ticket, result });
        }
    }

    fn send_state(&mut self, now: u64, id: &ConversationId, result: Result<response::Result, v1::Refusal>) {
        self.send_retries.record(now, result.as_ref().err(), 0);
        let earliest = result.as_ref().err().map_or(now, |refusal| self.earliest_retry(now, refusal));
        let Some(conversation) = self.conversations.get_mut(id.as_str()) else { return };
        conversation.question = Question::None;
        let Some(outbox) = &mut conversation.outbox else { return };
        match result {
            Ok(response::Result::SendState(state)) => return self.adopt(now, id, SendNo(state.last), false),
            Err(refusal) if !refusal.retryable => {
                let mut answers = Vec::new();
                outbox.no_count(&refusal, &mut answers);
                let answers = answers.into_iter().map(|(ticket, answer)| Output::Answered { ticket, answer });
                self.outputs.extend(answers);
            }
            // A success of another kind is the gateway's mistake; asking again is all that can be done.
            _ => outbox.ask_later(earliest, &self.config.retry, &mut self.draws),
        }
        self.settle(now, id.as_str());
    }

    fn cursors_moved(&mut self, moved: v1::CursorsMoved) {
        for (cursors, is_read) in [(&moved.delivered, false), (&moved.read, true)] {
            for cursor in cursors {
                let Some(conversation) = self.conversations.get_mut(cursor.conversation.as_str()) else { continue };
                let (delivered, read) = if is_read { (0, cursor.seq) } else { (cursor.seq, 0) };
                conversation.cursors.confirmed(Seq(delivered), Seq(read));
            }
        }
        self.outputs.push_back(Output::CursorsMoved(moved));
    }
}
