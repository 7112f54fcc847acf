//! The coordinator: starts and ends phases on all workers, samples the servers at the same moments, and merges the
//! results. The run fails if any worker fails, exits or times out.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{sleep, timeout, timeout_at},
};

use super::{
    link::{AHEAD, Ear, Order, Said, Turns, Word},
    merge::{self, Part},
    repeat::Repeat,
    stage::{Load, Stage},
};
use crate::{
    BenchError, Interval, Observer, Outcome, Pace, Target, Timing,
    measure::{Cost, Snapshot},
    meter::Tally,
    scenario::{idle, resume},
};

/// Intervals last about 1 s, or longer if a repeat would have more than these.
const MAX_INTERVALS: f64 = 600.0;
/// A worker that does not hand over what it noted by then does not work any more.
const CUT_WITHIN: Duration = Duration::from_secs(30);
/// How long an interrupted run waits for the counts of unanswered units.
const TAIL_TIMEOUT: Duration = Duration::from_secs(8);
/// What the process of a single generator is called.
const ALONE: &str = "bench";

/// How a run's repeats are made.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Rhythm {
    /// A load that runs through warm-up and all repeats, and is cut.
    Steady,
    /// The same with random arrivals.
    Random,
    /// Each repeat adds devices, which then rest.
    Adding,
    /// In each repeat all go away, miss so many messages each, and come back.
    Returning {
        /// Messages that each device misses.
        missed: usize,
    },
}

/// One worker.
#[derive(Debug)]
pub(super) struct Member {
    /// Its process, in reports.
    pub(super) process: String,
    /// Where it listens; `None` in this process.
    pub(super) address: Option<String>,
    pub(super) orders: mpsc::Sender<Order>,
}

/// All workers of a run, as the coordinator has them.
#[derive(Debug)]
pub struct Crew<'a> {
    pub(crate) target: &'a Target,
    members: Vec<Member>,
    words: mpsc::Receiver<Said>,
    rhythm: Rhythm,
    pub(crate) observer: Observer,
    /// The repeat that runs, and when the load began.
    now: (u32, Instant),
    /// What each said last of the part that runs.
    live: Vec<Tally>,
    /// By worker, what came after the order to stop.
    tails: Option<BTreeMap<usize, Part>>,
    /// What each told of its machine, until they are taken.
    machines: Vec<Vec<u8>>,
    /// What carries words from elsewhere; ended with the crew.
    _carriers: JoinSet<()>,
}

/// Puts one load under a coordinator, both in this process, for one run.
pub async fn alone(
    target: &Target,
    load: &mut impl Load,
    (rhythm, pace, timing): (Rhythm, Pace, Timing),
    observer: &Observer,
) -> Result<Vec<Outcome>, BenchError> {
    with(target, load, rhythm, observer, async |crew| crew.run(pace, timing).await).await
}

/// The same for several runs, one after the other.
pub async fn with<T>(
    target: &Target,
    load: &mut impl Load,
    rhythm: Rhythm,
    observer: &Observer,
    lead: impl AsyncFnOnce(&mut Crew<'_>) -> Result<T, BenchError>,
) -> Result<T, BenchError> {
    let (orders, heard) = mpsc::channel(AHEAD);
    let (words, said) = mpsc::channel(AHEAD);
    let mut stage = Stage::new(Ear { orders: heard, words: words.clone(), place: 0 }, observer.is_watching());
    let member = Member { process: ALONE.into(), address: None, orders };
    let mut crew = Crew::new(target, vec![member], said, JoinSet::new(), (rhythm, observer.clone()));
    let attend = async {
        if let Err(error) = stage.attend(load).await {
            let _ = words.send((0, Err(error))).await;
        }
        std::future::pending().await
    };
    tokio::select! {
        led = Box::pin(lead(&mut crew)) => led,
        never = Box::pin(attend) => never,
    }
}

impl<'a> Crew<'a> {
    pub(super) fn new(
        target: &'a Target,
        members: Vec<Member>,
        words: mpsc::Receiver<Said>,
        carriers: JoinSet<()>,
        (rhythm, observer): (Rhythm, Observer),
    ) -> Self {
        let (live, machines) = (vec![Tally::default(); members.len()], vec![Vec::new(); members.len()]);
        Self {
            target,
            members,
            words,
            rhythm,
            observer,
            now: (0, Instant::now()),
            live,
            tails: None,
            machines,
            _carriers: carriers,
        }
    }

    /// One run: the outcome of each repeat. What was counted afterwards was right.
    pub async fn run(&mut self, pace: Pace, timing: Timing) -> Result<Vec<Outcome>, BenchError> {
        self.observer.begin(pace);
        match self.rhythm {
            Rhythm::Steady | Rhythm::Random => Box::pin(self.steady(pace, timing)).await?,
            Rhythm::Adding => Box::pin(idle::lead(self, timing)).await?,
            Rhythm::Returning { missed } => Box::pin(resume::lead(self, missed, timing)).await?,
        }
        Ok(self.observer.repeats())
    }

    async fn steady(&mut self, pace: Pace, timing: Timing) -> Result<(), BenchError> {
        let target = self.target;
        self.ready(pace).await?.go(self).await?;
        let interruption = self.observer.interruption();
        let mut repeat = self.intervals(0, timing.warm_up_s, pace).await?;
        let mut before = None::<Snapshot>;
        for number in 0..=timing.repeats {
            // A node that hangs delays the snapshot, so the next repeat or the stop runs beside it.
            let observer = self.observer.clone();
            let snapshot = async {
                let now = Snapshot::take(target).await;
                let cost = before.replace(now.clone()).map(|before| now.since(&before)).unwrap_or_default();
                observer.keep(number, repeat.outcome(pace, cost.clone()));
                cost
            };
            let is_interrupted = *interruption.borrow();
            if number < timing.repeats && !is_interrupted {
                let (_, next) = tokio::join!(snapshot, self.intervals(number + 1, timing.seconds, pace));
                repeat = if number == 0 { next?.after_warm_up(&repeat) } else { next? };
            } else {
                self.tails = Some(BTreeMap::new());
                let (cost, stopped) = tokio::join!(snapshot, self.stop());
                self.tails.take().into_iter().flatten().for_each(|(_, tail)| repeat.add_tail(tail));
                self.observer.keep(number, repeat.outcome(pace, cost));
                return stopped;
            }
        }
        Ok(())
    }

    /// Lets the load run, and cuts after each interval.
    async fn intervals(&mut self, number: u32, seconds: f64, pace: Pace) -> Result<Repeat, BenchError> {
        let mut repeat = Repeat::new(self.rhythm == Rhythm::Random);
        let (began, count) = (Instant::now(), seconds.round().clamp(1.0, MAX_INTERVALS));
        for n in 1..=count as u32 {
            let mut interruption = self.observer.interruption();
            let interrupted = async {
                // A shorter interval would have no meaningful rate.
                sleep(Duration::from_secs(1)).await;
                drop(interruption.wait_for(|is_set| *is_set).await);
            };
            tokio::select! {
                waited = self.wait(seconds * f64::from(n) / count - began.elapsed().as_secs_f64()) => waited?,
                () = interrupted => {}
            }
            let interval = repeat.add(self.now.1.elapsed().as_secs_f64(), self.cut().await?);
            self.observer.show(number, &interval);
            self.observer.keep(number, repeat.unfinished(pace));
            if *interruption.borrow() {
                break;
            }
        }
        Ok(repeat)
    }

    /// Lets the load run for a while after `before`, and cuts.
    pub(crate) async fn repeat(&mut self, seconds: f64, before: &Snapshot) -> Result<Outcome, BenchError> {
        self.wait(seconds).await?;
        let now = Snapshot::take(self.target).await;
        Ok(merge::joined(self.cut().await?, now.since(before)))
    }

    /// Everybody gets ready; nobody has begun.
    pub(crate) async fn ready(&mut self, pace: Pace) -> Result<Readiness, BenchError> {
        self.order_all(&Order::Begin(pace)).await?;
        let tasks = self.answers("get ready", None, |word| match word {
            Word::Ready(tasks) => Ok(tasks),
            other => Err(other),
        });
        Ok(Readiness(tasks.await?))
    }

    /// Takes what all have noted since the last cut.
    pub(crate) async fn cut(&mut self) -> Result<Vec<(String, Part)>, BenchError> {
        self.order_all(&Order::Cut).await?;
        self.parts(Some(CUT_WITHIN)).await
    }

    /// All begin a step of a repeat that each ends when it has done its share: what came out, and how long the slowest
    /// worker took.
    pub(crate) async fn step(
        &mut self,
        ready: Readiness,
        repeat: u32,
        before: &Snapshot,
    ) -> Result<(Outcome, Duration), BenchError> {
        ready.go(self).await?;
        self.now.0 = repeat;
        let parts = self.parts(None).await?;
        let cost: Cost = Snapshot::take(self.target).await.since(before);
        let slowest = parts.iter().map(|(_, part)| part.elapsed).max().unwrap_or_default();
        Ok((merge::done(parts, cost), slowest))
    }

    async fn parts(&mut self, within: Option<Duration>) -> Result<Vec<(String, Part)>, BenchError> {
        let parts = self.answers("hand over what was noted", within, |word| match word {
            Word::Part(part) => Ok(*part),
            other => Err(other),
        });
        let parts = parts.await?;
        self.live.iter_mut().for_each(|live| *live = Tally::default());
        Ok(self.members.iter().map(|member| member.process.clone()).zip(parts).collect())
    }

    /// Ends the load; everybody counts.
    pub(crate) async fn stop(&mut self) -> Result<(), BenchError> {
        self.order_all(&Order::Stop).await?;
        let (mut running, mut interruption) = ((0..self.members.len()).collect(), self.observer.interruption());
        tokio::select! {
            biased;
            () = async { drop(interruption.wait_for(|is_set| *is_set).await) } => {}
            counted = self.until_counted(&mut running) => return counted,
        }
        for member in &self.members {
            let _ = member.orders.send(Order::End).await;
        }
        let _ = timeout(TAIL_TIMEOUT, self.until_counted(&mut running)).await;
        Err(BenchError::Interrupted)
    }

    /// Returns the first failure. The other workers can still report their unanswered units.
    async fn until_counted(&mut self, running: &mut BTreeSet<usize>) -> Result<(), BenchError> {
        let mut result = Ok(());
        while !running.is_empty() {
            let said = match result {
                Ok(()) => self.words.recv().await,
                Err(_) => timeout(CUT_WITHIN, self.words.recv()).await.unwrap_or_default(),
            };
            let Some((place, word)) = said else { return result.and(Err(lost())) };
            if matches!(word, Ok(Word::Counted)) {
                running.remove(&place);
            } else if let Err(error) = self.aside(Some((place, word))) {
                running.remove(&place);
                result = result.and(Err(error));
            }
        }
        result
    }

    /// Everybody closes his sessions. Afterwards there is nobody any more.
    pub async fn dismiss(mut self) -> Result<(), BenchError> {
        self.order_all(&Order::End).await?;
        self.confirmed("close", |word| matches!(word, Word::Closed)).await
    }

    /// What all have prepared, by worker: their machines, as they told them.
    pub(super) async fn prepared(&mut self) -> Result<Vec<Vec<u8>>, BenchError> {
        self.confirmed("prepare", |word| matches!(word, Word::Prepared)).await?;
        Ok(std::mem::take(&mut self.machines))
    }

    /// Waits while the load runs.
    pub(crate) async fn wait(&mut self, seconds: f64) -> Result<(), BenchError> {
        let end = Instant::now() + Duration::from_secs_f64(seconds.max(0.0));
        while let Ok(said) = timeout_at(end.into(), self.words.recv()).await {
            self.aside(said)?;
        }
        Ok(())
    }

    /// Shows the progress of a step.
    fn look(&self) {
        let (mut units, at_s) = (Tally::default(), self.now.1.elapsed().as_secs_f64());
        self.live.iter().for_each(|live| units.add(live));
        self.observer.show(self.now.0, &Interval::new(at_s, units.count as f64 / at_s.max(1e-3), &units));
    }

    async fn order(&mut self, place: usize, order: Order) -> Result<(), BenchError> {
        let Some(member) = self.members.get(place) else { return Ok(()) };
        if member.orders.send(order).await.is_ok() {
            return Ok(());
        }
        // It has gone, and why comes behind whatever it said before.
        loop {
            let said = self.words.recv().await;
            self.aside(said)?;
        }
    }

    async fn order_all(&mut self, order: &Order) -> Result<(), BenchError> {
        for place in 0..self.members.len() {
            self.order(place, order.clone()).await?;
        }
        Ok(())
    }

    /// Waits until every worker has sent a confirmation that carries no data.
    async fn confirmed(&mut self, what: &str, confirms: fn(&Word) -> bool) -> Result<(), BenchError> {
        self.answers(what, None, |word| if confirms(&word) { Ok(()) } else { Err(word) }).await.map(drop)
    }

    /// The word of each that answers an order, in the order of the workers.
    async fn answers<T>(
        &mut self,
        what: &str,
        within: Option<Duration>,
        take: impl Fn(Word) -> Result<T, Word>,
    ) -> Result<Vec<T>, BenchError> {
        let deadline = within.map(|within| Instant::now() + within);
        let mut all: BTreeMap<usize, T> = BTreeMap::new();
        while all.len() < self.members.len() {
            let said = match deadline {
                None => self.words.recv().await,
                Some(deadline) => match timeout_at(deadline.into(), self.words.recv()).await {
                    Ok(said) => said,
                    Err(_) => {
                        let silent = (0..self.members.len()).find(|place| !all.contains_key(place)).unwrap_or(0);
                        return Err(self.failed(silent, BenchError::Late(format!("its answer to `{what}`"))));
                    }
                },
            };
            let Some((place, Ok(word))) = said else { return self.aside(said).and(Err(lost())) };
            match take(word) {
                Ok(answer) if !all.contains_key(&place) => drop(all.insert(place, answer)),
                Ok(_) => return Err(self.failed(place, BenchError::Protocol("it answered twice".into()))),
                Err(other) => self.aside(Some((place, Ok(other))))?,
            }
        }
        Ok(all.into_values().collect())
    }

    /// A word that is no answer: what goes on, or the end of the run.
    fn aside(&mut self, said: Option<Said>) -> Result<(), BenchError> {
        match said {
            Some((place, Ok(Word::Live(tally)))) => {
                if let Some(live) = self.live.get_mut(place) {
                    *live = *tally;
                }
                self.look();
                Ok(())
            }
            Some((place, Ok(Word::Part(tail)))) if self.tails.as_ref().is_some_and(|it| !it.contains_key(&place)) => {
                self.tails.get_or_insert_default().insert(place, *tail);
                Ok(())
            }
            // One that has little to prepare has done so before another one was dialled.
            Some((place, Ok(Word::Welcome(machine)))) if self.machines.get(place).is_some_and(Vec::is_empty) => {
                self.machines[place] = machine;
                Ok(())
            }
            Some((place, Ok(_))) => Err(self.failed(place, BenchError::Protocol("it spoke out of turn".into()))),
            Some((place, Err(error))) => Err(self.failed(place, error)),
            None => Err(lost()),
        }
    }

    /// A failure with the name of who failed, if it is another process.
    fn failed(&self, place: usize, error: BenchError) -> BenchError {
        match self.members.get(place).and_then(|member| member.address.clone()) {
            Some(worker) => BenchError::Worker { worker, what: error.to_string() },
            None => error,
        }
    }
}

fn lost() -> BenchError {
    BenchError::Protocol("all workers are gone".into())
}

/// Everybody is ready: how many tasks each has.
#[derive(Debug)]
#[must_use]
pub(crate) struct Readiness(Vec<u32>);

impl Readiness {
    /// All begin.
    pub(crate) async fn go(self, crew: &mut Crew<'_>) -> Result<(), BenchError> {
        crew.now = (0, Instant::now());
        for place in 0..self.0.len() {
            if let Some(turns) = Turns::new(self.0.clone(), place) {
                crew.order(place, Order::Go(turns)).await?;
            }
        }
        Ok(())
    }
}
