//! Runs each workload on both sides alternately (A B A B), so that a temporarily slow disk affects both. Only figures
//! from the same run are compared.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::time::timeout;

use super::{
    Load, Peer, PeerError,
    baselines::{Bare, Raw},
    ejabberd::Ejabberd,
    mosquitto::Mosquitto,
    nats::{Durability, Nats},
    ours::{Door, Ours},
    parked::OneCore,
    rabbit::Rabbit,
    redis::Redis,
    table::{self, Row, Table},
    works::{self, Against, Side, Work},
};
use crate::{BenchError, Outcome, Timing};

/// What to run.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Our binary; the baselines' programs lie in `examples/` beside it.
    pub binary: PathBuf,
    /// How long, and how many repeats of both sides in turn.
    pub timing: Timing,
    /// Only these works; all when empty.
    pub only: Vec<String>,
    /// Only the first peer of each work.
    pub first_peer: bool,
    /// Only NATS with our durability.
    pub nats: bool,
    /// Only the works and peers that have limits.
    pub targets: bool,
    /// Our data shards, where a work has no number of its own.
    pub shards: u32,
}

/// Beside the time that is measured, a peer that takes longer has lost answers: preparing and counting take seconds.
const ENDS_WITHIN: Duration = Duration::from_secs(600);
/// The same of ours, which has a million conversations to make.
const OURS_ENDS_WITHIN: Duration = Duration::from_secs(3_600);

/// Ours and theirs of each repeat, or why there are none.
type Pairs = Result<Vec<(Outcome, Outcome)>, String>;

/// What a run tells while it goes on.
#[derive(Debug)]
pub enum News<'a> {
    /// What happens now.
    Doing(String),
    /// The rows of a work that has ended: whoever stops the run has these.
    Measured(&'a [Row]),
}

type Tell<'a> = &'a (dyn Fn(News<'_>) + Send + Sync);

/// Runs them. An error only for a work that does not exist: all else is in the table.
pub async fn run(settings: &Settings, tell: Tell<'_>) -> Result<Table, BenchError> {
    let works = chosen(settings)?;
    let mut rows = Vec::new();
    let mut pool = Pool { binary: settings.binary.clone(), ..Pool::default() };
    for work in &works {
        let pairs = pool.measure(work, settings.timing, tell).await;
        let begun = rows.len();
        for (side, pairs) in work.sides.iter().zip(&pairs) {
            rows.extend(table::rows(work, side, pairs));
        }
        tell(News::Measured(rows.get(begun..).unwrap_or_default()));
    }
    Ok(Table { rows })
}

fn chosen(settings: &Settings) -> Result<Vec<Work>, BenchError> {
    let mut works = works::all(settings.shards);
    let known = |name: &str| works.iter().any(|work| work.is_named(name));
    if let Some(unknown) = settings.only.iter().find(|name| !known(name)) {
        return Err(BenchError::Settings(format!("there is no work {unknown} (see --list)")));
    }
    if !settings.only.is_empty() {
        works.retain(|work| settings.only.iter().any(|name| work.is_named(name)));
    }
    for work in &mut works {
        work.sides.retain(|side| !settings.nats || side.against == Against::NatsAlways);
        work.sides.retain(|side| !settings.targets || !side.limits.is_empty());
    }
    if let Some(work) = works.iter().find(|work| work.sides.is_empty() && !settings.only.is_empty()) {
        let lacks = if settings.targets { "limit" } else { "NATS" };
        return Err(BenchError::Settings(format!("the work {} has no {lacks}", work.name)));
    }
    works.retain(|work| !work.sides.is_empty());
    if settings.first_peer {
        works.iter_mut().for_each(|work| work.sides.truncate(1));
    }
    Ok(works)
}

/// Servers that run, kept from one work to the next while it needs them.
#[derive(Default)]
struct Pool {
    binary: PathBuf,
    ours: Option<Ours>,
    peers: BTreeMap<&'static str, Result<Box<dyn Peer>, String>>,
    /// They hold idle connections.
    idle: bool,
}

impl Pool {
    /// The pairs of each side.
    async fn measure(&mut self, work: &Work, timing: Timing, tell: Tell<'_>) -> Vec<Pairs> {
        tell(News::Doing(format!("{}: starting the servers", work.name)));
        // What failed in an earlier work begins anew; in this one it is not asked again. Servers that hold idle connections
        // are started for that.
        let was_idle = std::mem::replace(&mut self.idle, matches!(work.load, Load::Idle { .. }));
        self.peers.retain(|_, peer| peer.is_ok() && !was_idle && !self.idle);
        // Each work gets a new cluster, since an earlier load may have split shards.
        self.ours = None;
        self.start(work).await;
        let mut pairs: Vec<Pairs> = work
            .sides
            .iter()
            .map(|side| match self.peers.get(servers(side.against).name()) {
                Some(Err(why)) => Err(why.clone()),
                _ => Ok(Vec::new()),
            })
            .collect();
        for repeat in 1..=timing.repeats {
            if pairs.iter().all(Result::is_err) {
                break;
            }
            // A process that had connections before has their memory still, and ejabberd goes on for long to clear away
            // what those who have left had in its archive.
            if self.idle {
                self.ours = None;
            }
            if repeat > 1 && (self.idle || matches!(work.load, Load::Chat { .. })) {
                self.peers.retain(|_, peer| peer.is_err());
                self.start(work).await;
            }
            tell(News::Doing(format!("{}: repeat {repeat} of {}, ours", work.name, timing.repeats)));
            let ours = match self.ours(work, timing).await {
                Ok(ours) => ours,
                Err(error) => {
                    let failed = format!("not measured: ours failed: {}", why(&error));
                    pairs.iter_mut().filter(|pairs| pairs.is_ok()).for_each(|pairs| *pairs = Err(failed.clone()));
                    // A cluster that failed once is not asked again.
                    self.ours = None;
                    break;
                }
            };
            for (side, pairs) in work.sides.iter().zip(&mut pairs) {
                let Ok(measured) = pairs else { continue };
                let beside = side.against.name();
                tell(News::Doing(format!("{}: repeat {repeat} of {}, {beside}", work.name, timing.repeats)));
                match self.theirs(side, timing).await {
                    Ok(theirs) => measured.push((ours.clone(), theirs)),
                    Err(why) => *pairs = Err(why),
                }
            }
        }
        pairs
    }

    /// Starts what a work needs and ends what it does not.
    async fn start(&mut self, work: &Work) {
        let needed: Vec<_> = work.sides.iter().map(|side| servers(side.against)).collect();
        self.peers.retain(|name, _| needed.iter().any(|needed| needed.name() == *name));
        for against in needed {
            if !self.peers.contains_key(against.name()) {
                let started = start(against, work, &self.binary).await.map_err(|error| why(&error));
                self.peers.insert(against.name(), started);
            }
        }
    }

    async fn ours(&mut self, work: &Work, timing: Timing) -> Result<Outcome, PeerError> {
        if self.ours.is_none() {
            self.ours = Some(Ours::start(&self.binary, work.shards, work.door).await?);
        }
        written_out().await;
        match &mut self.ours {
            Some(ours) => match timeout(OURS_ENDS_WITHIN, ours.run(&work.load, timing)).await {
                Ok(outcome) => outcome,
                Err(_) => Err(PeerError::failed("measure our cluster", "it had not ended in time")),
            },
            None => Err(PeerError::failed("start our cluster", "it is not there")),
        }
    }

    async fn theirs(&mut self, side: &Side, timing: Timing) -> Result<Outcome, String> {
        let name = servers(side.against).name();
        let within = ENDS_WITHIN + Duration::from_secs_f64(timing.warm_up_s + timing.seconds);
        written_out().await;
        let outcome = match self.peers.get_mut(name) {
            Some(Ok(peer)) => match timeout(within, peer.run(&side.load, timing)).await {
                Ok(outcome) => outcome.map_err(|error| why(&error)),
                Err(_) => Err(format!("not measured: {name} had not ended after {} s", within.as_secs())),
            },
            Some(Err(why)) => return Err(why.clone()),
            None => return Err(format!("not measured: {name} was not started")),
        };
        if let Err(why) = &outcome {
            // Whatever state it is in now is not the one that it should be measured in.
            self.peers.insert(name, Err(why.clone()));
        }
        outcome
    }
}

/// What servers have left to the kernel, which writes it when it likes, is on the disk before the next one is measured.
async fn written_out() {
    // It says nothing of what went wrong.
    let _ = tokio::task::spawn_blocking(rustix::fs::sync).await;
}

fn why(error: &PeerError) -> String {
    match error {
        PeerError::Missing(what) => format!("missing: {what}"),
        other => format!("not measured: {other}"),
    }
}

/// Who starts the servers: NATS is the same with and without a log.
fn servers(against: Against) -> Against {
    if against == Against::NatsCore { Against::NatsAlways } else { against }
}

async fn start(against: Against, work: &Work, binary: &Path) -> Result<Box<dyn Peer>, PeerError> {
    Ok(match against {
        Against::NatsAlways | Against::NatsCore => Box::new(Nats::start(Durability::Always).await?),
        Against::NatsDefault => Box::new(Nats::start(Durability::Default).await?),
        Against::Rabbit => Box::new(Rabbit::start().await?),
        Against::Redis => Box::new(Redis::start().await?),
        Against::Mosquitto => Box::new(Mosquitto::start().await?),
        Against::EjabberdArchive => Box::new(Ejabberd::start(true).await?),
        Against::Ejabberd => Box::new(Ejabberd::start(false).await?),
        Against::BareQuic => Box::new(Bare::start(binary, matches!(work.load, Load::Idle { .. })).await?),
        Against::RawRocks => Box::new(Raw::start(binary)?),
        Against::OursSmall => Box::new(Ours::start(binary, work.shards, Door::Sessions).await?),
        Against::OneCore => Box::new(OneCore),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(only: &[&str], first_peer: bool) -> Settings {
        let timing = Timing { warm_up_s: 0.0, seconds: 0.1, repeats: 3 };
        let only = only.iter().map(|name| (*name).to_owned()).collect();
        Settings {
            binary: "/nowhere/stentor".into(),
            timing,
            only,
            first_peer,
            nats: false,
            targets: false,
            shards: 16,
        }
    }

    #[test]
    fn works_are_chosen_by_name_and_unknown_ones_are_refused() {
        let works = chosen(&settings(&["one-64", "parked"], false)).unwrap();
        assert_eq!((works.len(), works[0].name, works[0].sides.len()), (2, "one-64", 3));
        let works = chosen(&settings(&["one-64"], true)).unwrap();
        assert_eq!(works[0].sides.len(), 1);
        assert!(matches!(chosen(&settings(&["one"], false)), Err(BenchError::Settings(_))));
    }

    #[test]
    fn targets_and_nats_select_works_and_peers() {
        let works = chosen(&Settings { targets: true, shards: 4, ..settings(&[], false) }).unwrap();
        let names: Vec<_> = works.iter().map(|work| work.name).collect();
        let beside_nats = ["one-64", "one-1", "many-1000", "steady-100", "steady-1000", "fanout-100", "fanout-1000"];
        assert_eq!(names, [&beside_nats[..], &["xmpp-chat", "xmpp-idle"]].concat());
        assert!(works.iter().all(|work| work.shards == 4 && work.sides.len() == 1));
        let nats = |only| chosen(&Settings { nats: true, ..settings(only, false) });
        let sides: Vec<_> = nats(&["steady", "one-64"]).unwrap().iter().map(|work| work.sides.len()).collect();
        assert_eq!(sides, [1, 1, 1]);
        assert_eq!(nats(&["parked"]).unwrap_err().to_string(), "the work parked has no NATS");
    }

    #[tokio::test]
    async fn what_is_not_there_is_in_the_table_all_the_same() {
        let told = std::sync::Mutex::new(Vec::new());
        let tell = |news: News<'_>| told.lock().unwrap().push(format!("{news:?}"));
        let table = run(&settings(&["handshake"], true), &tell).await.unwrap();
        let notes: Vec<_> = table.rows.iter().map(|row| row.note.clone().unwrap()).collect();
        assert_eq!(table.lacking(), 2);
        assert!(notes[0].starts_with("missing: bare_quic is not built"), "{notes:?}");
        let told = told.lock().unwrap();
        assert!(told[0].starts_with("Doing(\"handshake: "), "{told:?}");
        assert!(told.last().unwrap().starts_with("Measured([Row {"), "{told:?}");
    }

    #[tokio::test]
    async fn a_cluster_of_ours_that_does_not_start_is_told() {
        let work = Work { sides: vec![], ..works::all(16).remove(0) };
        let mut pool = Pool { binary: "/nowhere/stentor".into(), ..Pool::default() };
        let error = pool.ours(&work, settings(&[], false).timing).await.unwrap_err();
        assert!(why(&error).contains("/nowhere/stentor"), "{error}");
    }
}
