//! A task that sends through the SDK, in a closed loop or at its share of a rate. It spawns no task per message, and
//! waiting for one response must not delay the recording of another.

use std::{
    collections::VecDeque,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use futures_util::FutureExt;
use stentor_client::{Client, ClientError, Message, SendHandle, Sent};
use tokio::{
    sync::Notify,
    time::{sleep_until, timeout},
};

use super::{Stop, spread::SENDS_PER_SESSION, talk::Talk};
use crate::{
    body::Bodies,
    meter::Meters,
    pace::{Pace, Schedule},
    workers::Turns,
};

/// A shard that refuses is not asked again at once.
const AFTER_FAILURE: Duration = Duration::from_millis(20);
/// Messages handed to the SDK before answers are looked at again.
const BURST: usize = 64;

/// What a lane needs; lanes of one load share most of it.
#[derive(Debug, Clone)]
pub(crate) struct Lane {
    /// Its number, and how many there are.
    pub(crate) number: usize,
    pub(crate) lanes: usize,
    pub(crate) client: Client,
    pub(crate) talks: Vec<Arc<Talk>>,
    pub(crate) window: usize,
    pub(crate) bodies: Arc<Bodies>,
    /// Bodies carry the moment when they were due.
    pub(crate) stamped: bool,
    /// Where answers are noted; units unless there is such a meter.
    pub(crate) answers: &'static str,
    /// What a closed loop waits for besides answers.
    pub(crate) gate: Option<Arc<Gate>>,
}

/// Lets a closed loop of messages go on only when those before have been delivered.
#[derive(Debug)]
pub(crate) struct Gate {
    /// Devices that get each message.
    devices: u64,
    /// Messages that not all devices have, at most.
    window: u64,
    sent: AtomicU64,
    delivered: AtomicU64,
    room: Notify,
}

impl Gate {
    pub(crate) fn new(devices: usize, window: usize) -> Self {
        let (sent, delivered) = (AtomicU64::new(0), AtomicU64::new(0));
        Self { devices: devices as u64, window: window as u64, sent, delivered, room: Notify::new() }
    }

    /// Devices have got so many more.
    pub(crate) fn deliver(&self, count: u64) {
        self.delivered.fetch_add(count, Ordering::AcqRel);
        if self.has_room() {
            self.room.notify_one();
        }
    }

    fn has_room(&self) -> bool {
        let (sent, delivered) = (self.sent.load(Ordering::Acquire), self.delivered.load(Ordering::Acquire));
        (sent + 1) * self.devices <= delivered + self.window * self.devices
    }

    fn send(&self) {
        self.sent.fetch_add(1, Ordering::AcqRel);
    }
}

/// A send without an answer.
struct Waiting {
    due: Instant,
    talk: usize,
    handle: SendHandle,
}

/// A lane that runs.
struct Running<'a> {
    lane: &'a Lane,
    meters: &'a Meters,
    waiting: VecDeque<Waiting>,
    noted: Vec<Duration>,
    late: Vec<Duration>,
    sent: usize,
    failed: bool,
    schedule: Option<Schedule>,
    stop: &'a Stop,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.stop.abandon(self.waiting.iter().map(|waiting| waiting.due), self.schedule);
    }
}

impl Lane {
    /// The `n`-th lane of a load whose units are deliveries.
    pub(crate) fn of_deliveries(
        n: usize,
        turns: &Turns,
        client: &Client,
        talks: Vec<Arc<Talk>>,
        bodies: &Arc<Bodies>,
    ) -> Self {
        Self {
            number: turns.number(n),
            lanes: turns.of(),
            client: client.clone(),
            talks,
            window: SENDS_PER_SESSION,
            bodies: Arc::clone(bodies),
            stamped: true,
            answers: SENT,
            gate: None,
        }
    }

    /// Sends until it is told to stop, and until every answer is there.
    pub(crate) async fn run(self, pace: Pace, began: Instant, meters: Arc<Meters>, stop: Stop) {
        let mut running = Running {
            lane: &self,
            meters: &meters,
            waiting: VecDeque::with_capacity(self.window),
            noted: Vec::new(),
            late: Vec::new(),
            // Lanes begin at different bodies.
            sent: self.number * 31,
            failed: false,
            schedule: pace.schedule(began, self.number, self.lanes),
            stop: &stop,
        };
        match pace {
            Pace::Closed => running.closed(&stop).await,
            Pace::Open { .. } => running.open(began, &stop).await,
        }
        while !running.waiting.is_empty() {
            running.oldest().await;
            running.hand_on();
        }
    }
}

impl Running<'_> {
    async fn closed(&mut self, stop: &Stop) {
        while !stop.is_set() {
            while self.waiting.len() < self.lane.window && self.may_go() {
                if !self.send(Instant::now()).await {
                    break;
                }
            }
            match &self.lane.gate {
                Some(gate) if self.waiting.is_empty() => {
                    // Bounded: somebody may have told the lane to stop.
                    let _ = timeout(AFTER_FAILURE, gate.room.notified()).await;
                }
                _ => self.oldest().await,
            }
            self.ready();
            self.hand_on();
            self.pause().await;
        }
    }

    async fn open(&mut self, began: Instant, stop: &Stop) {
        let (mut timer, mut stopped) = (pin!(sleep_until(began.into())), pin!(stop.wait().fuse()));
        let is_running = |schedule: &&mut Schedule| !stop.cancels(schedule.due());
        loop {
            for _ in 0..BURST.min(self.lane.window - self.waiting.len()) {
                let now = Instant::now();
                let Some(due) = self.schedule.as_mut().filter(is_running).and_then(|it| it.take(now)) else { break };
                self.late.push(now - due);
                self.send(due).await;
            }
            let Some(schedule) = self.schedule.as_mut().filter(is_running) else { return };
            timer.as_mut().reset(schedule.due().into());
            let full = self.waiting.len() >= self.lane.window;
            tokio::select! {
                biased;
                () = self.oldest(), if !self.waiting.is_empty() => {}
                () = &mut timer, if !full => {}
                () = &mut stopped => {}
            }
            self.ready();
            self.hand_on();
        }
    }

    fn may_go(&self) -> bool {
        self.lane.gate.as_ref().is_none_or(|gate| gate.has_room())
    }

    /// Hands one to the SDK; false when it does not take it.
    async fn send(&mut self, due: Instant) -> bool {
        let (n, lane) = (self.sent, self.lane);
        self.sent += 1;
        let body = match lane.stamped {
            true => lane.bodies.stamped(n, &self.meters.units, due),
            false => lane.bodies.get(n),
        };
        let talk = n % lane.talks.len();
        match lane.client.send_pipelined(&lane.talks[talk].id, Message::bytes(String::new(), body)).await {
            Ok(handle) => {
                self.waiting.push_back(Waiting { due, talk, handle });
                if let Some(gate) = &lane.gate {
                    gate.send();
                }
                true
            }
            Err(error) => {
                self.error(talk, &error);
                false
            }
        }
    }

    /// Waits for the oldest answer. Cancel-safe.
    async fn oldest(&mut self) {
        let Some(oldest) = self.waiting.front_mut() else { return };
        let answer = (&mut oldest.handle).await;
        let (due, talk) = (oldest.due, oldest.talk);
        self.waiting.pop_front();
        self.answered(due, talk, answer);
    }

    /// Notes what has come besides.
    fn ready(&mut self) {
        while !self.waiting.is_empty() && self.oldest().now_or_never().is_some() {}
    }

    fn answered(&mut self, due: Instant, talk: usize, answer: Result<Sent, ClientError>) {
        match answer {
            Ok(_) => {
                self.noted.push(due.elapsed());
                self.lane.talks[talk].acknowledged.fetch_add(1, Ordering::Relaxed);
            }
            Err(error) => self.error(talk, &error),
        }
    }

    fn error(&mut self, talk: usize, error: &ClientError) {
        if matches!(error, ClientError::Unknown(_)) {
            self.lane.talks[talk].unknown.fetch_add(1, Ordering::Relaxed);
        }
        self.failed = true;
        self.meters.units.fail(self.lane.number, error);
    }

    fn hand_on(&mut self) {
        self.meters.other(self.lane.answers).note(self.lane.number, &mut self.noted);
        if let Some((_, late)) = self.meters.others.iter().find(|(name, _)| *name == LATE) {
            late.note(self.lane.number, &mut self.late);
        }
    }

    async fn pause(&mut self) {
        if std::mem::take(&mut self.failed) {
            tokio::time::sleep(AFTER_FAILURE).await;
        }
    }
}

/// Answers to sends, where the units are something else.
pub(crate) const SENT: &str = "sent";
/// How much later than due the generator itself handed a message on.
pub(crate) const LATE: &str = "late";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gate_waits_for_all_devices() {
        let gate = Gate::new(10, 2);
        gate.send();
        assert!(gate.has_room());
        gate.send();
        assert!(!gate.has_room());
        gate.deliver(9);
        assert!(!gate.has_room());
        gate.deliver(1);
        assert!(gate.has_room(), "ten deliveries make room, of whichever message they are");
        gate.send();
        assert!(!gate.has_room());
    }
}
