//! The worker's side of a run. Only the coordinator's orders start, cut and end a phase, never the worker's own clock.

use std::{
    future::Future,
    sync::Arc,
    time::{Duration, Instant},
};

use super::{
    link::{Ear, Order, Turns, Word},
    merge::{BUSY, Part, UNANSWERED},
};
use crate::{
    BenchError, Pace, Usage,
    meter::{Meters, Tally},
    scenario::Stop,
};

/// Users and conversations that are ready, and what they do.
pub trait Load {
    /// Gets ready, gathers on the stage, makes load until the stage is told to stop, and counts. May be called again.
    fn run(&mut self, pace: Pace, stage: &mut Stage) -> impl Future<Output = Result<(), BenchError>>;
}

/// Where a load hears its coordinator.
#[derive(Debug)]
pub struct Stage {
    ear: Ear,
    watched: bool,
    /// What this process had used at the last cut, and when that was.
    cut: Option<(Instant, Usage)>,
    /// The result of [`busy`] at the last cut.
    busy: Duration,
    /// A stopped load whose last units are still to be handed over.
    tail: Option<(Arc<Meters>, Stop)>,
}

impl Stage {
    pub(super) fn new(ear: Ear, watched: bool) -> Self {
        Self { ear, watched, cut: None, busy: busy(), tail: None }
    }

    pub(super) async fn say(&self, word: Word) -> Result<(), BenchError> {
        self.ear.say(word).await
    }

    /// Makes load whenever the coordinator wants it, until he wants nothing more.
    pub(super) async fn attend(&mut self, load: &mut impl Load) -> Result<(), BenchError> {
        loop {
            match self.ear.hear().await? {
                Order::Begin(pace) => {
                    let result = Box::pin(load.run(pace, self)).await;
                    result.and(self.hand_over_tail().await)?;
                }
                Order::End => return Ok(()),
                order => return Err(unexpected(&order)),
            }
            self.ear.say(Word::Counted).await?;
        }
    }

    /// Waits until all workers are ready. `tasks` take turns in an open loop.
    pub(crate) async fn gather(&mut self, tasks: usize) -> Result<Turns, BenchError> {
        self.ear.say(Word::Ready(u32::try_from(tasks).unwrap_or(u32::MAX))).await?;
        match self.ear.hear().await? {
            Order::Go(turns) => {
                self.cut = Some((Instant::now(), own()?));
                Ok(turns)
            }
            order => Err(unexpected(&order)),
        }
    }

    /// Hands over what was noted since the last cut.
    pub(crate) async fn hand_over(&mut self, meters: &Meters) -> Result<(), BenchError> {
        let mut part = self.part(meters)?;
        let before = std::mem::replace(&mut self.busy, busy());
        let mut share = Tally { count: 1, ..Tally::default() };
        share.latencies.record(self.busy.saturating_sub(before).div_f64(part.elapsed.as_secs_f64().max(1e-3)));
        part.others.push((BUSY.into(), share));
        self.ear.say(Word::Part(Box::new(part))).await
    }

    pub(crate) fn expect_tail(&mut self, meters: &Arc<Meters>, stop: &Stop) {
        self.tail = Some((Arc::clone(meters), stop.clone()));
    }

    /// Hands over what became of the units that were waiting at the stop. This happens at the latest when the load returns.
    pub(crate) async fn hand_over_tail(&mut self) -> Result<(), BenchError> {
        let Some((meters, stop)) = self.tail.take() else { return Ok(()) };
        let mut part = self.part(&meters)?;
        part.others.push((UNANSWERED.into(), stop.unanswered()));
        self.ear.say(Word::Part(Box::new(part))).await
    }

    fn part(&mut self, meters: &Meters) -> Result<Part, BenchError> {
        let (now, used) = (Instant::now(), own()?);
        let (then, before) = self.cut.replace((now, used)).unwrap_or((now, used));
        Ok(Part::taken(meters, now - then, used.since(&before)))
    }

    /// Lets a load run, and hands over at each cut, until it must stop.
    pub(crate) async fn measure(&mut self, meters: &Meters) -> Result<(), BenchError> {
        loop {
            match self.ear.hear().await? {
                Order::Cut => self.hand_over(meters).await?,
                Order::Stop => return Ok(()),
                order => return Err(unexpected(&order)),
            }
        }
    }

    /// Ends when the coordinator no longer waits for a stopped load.
    pub(crate) async fn interrupted(&mut self) -> BenchError {
        match self.ear.hear().await {
            Ok(Order::End) => BenchError::Interrupted,
            Ok(order) => unexpected(&order),
            Err(error) => error,
        }
    }

    /// Tells somebody who watches what was noted so far, if the line is free.
    pub(crate) fn tell(&self, meters: &Meters) {
        if self.watched {
            let word = Word::Live(Box::new(meters.units.peek()));
            let _ = self.ear.words.try_send((self.ear.place, Ok(word)));
        }
    }
}

/// The mean time that the runtime's threads have been busy. Unlike CPU time, it includes waiting for a core.
fn busy() -> Duration {
    let metrics = tokio::runtime::Handle::current().metrics();
    let threads = metrics.num_workers();
    (0..threads).map(|thread| metrics.worker_total_busy_duration(thread)).sum::<Duration>() / threads as u32
}

fn own() -> Result<Usage, BenchError> {
    Usage::own().map_err(BenchError::io("read /proc/self"))
}

fn unexpected(order: &Order) -> BenchError {
    let name = match order {
        Order::Begin(_) => "begin",
        Order::Go(_) => "go",
        Order::Cut => "cut",
        Order::Stop => "stop",
        Order::End => "end",
    };
    BenchError::Protocol(format!("the coordinator said `{name}` out of turn"))
}
