//! A scenario with its settings, as it is named in reports, sent to workers and prepared for a run.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    api::ApiLoad,
    connect::{ConnectLoad, ConnectSettings},
    day::{DayLoad, DaySettings},
    fanout::{FanoutLoad, FanoutSettings},
    history::{HistoryLoad, HistorySettings},
    idle::{IdleLoad, IdleSettings},
    live::{LiveLoad, LiveSettings},
    mixed::{MixedLoad, MixedSettings},
    presence::{PresenceLoad, PresenceSettings},
    resume::{ResumeLoad, ResumeSettings},
    send::{SendLoad, SendSettings},
    steady::{SteadyLoad, SteadySettings},
    unary::{Encoding, UnaryLoad},
};
use crate::{
    BenchError, Pace, Target,
    body::{Bodies, BodySize},
    workers::{Load, Rhythm, Stage},
};

/// A scenario with its settings.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    /// Through gateways or the API.
    Send {
        /// Conversations, window…
        load: SendSettings,
        /// Open or closed.
        pace: Pace,
        /// A search, instead of `pace`.
        find_p99_ms: Option<f64>,
        /// Through the brokers' API.
        via_api: bool,
        /// By a backend's unary calls.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        unary: Option<Encoding>,
    },
    /// With or without cursors.
    Fanout {
        /// Devices, window…
        load: FanoutSettings,
        /// Open or closed.
        pace: Pace,
        /// A search, instead of `pace`.
        find_p99_ms: Option<f64>,
    },
    /// Handshakes.
    Connect {
        /// Concurrency…
        load: ConnectSettings,
        /// Open or closed.
        pace: Pace,
    },
    /// Connections that rest.
    Idle(IdleSettings),
    /// Everybody comes back.
    Resume(ResumeSettings),
    /// Pages.
    History {
        /// Conversations, page…
        load: HistorySettings,
        /// Open or closed.
        pace: Pace,
    },
    /// A messenger's ordinary traffic.
    Day(DaySettings),
    /// Conversations of very different sizes.
    Mixed(MixedSettings),
    /// Who is here.
    Presence {
        /// Who changes.
        load: PresenceSettings,
        /// Open or closed.
        pace: Pace,
    },
    /// One room with many viewers.
    Live {
        /// Viewers and commenters.
        load: LiveSettings,
        /// Always open.
        pace: Pace,
    },
    /// A trickle over many conversations.
    Steady {
        /// Conversations and readers.
        load: SteadySettings,
        /// Always open.
        pace: Pace,
    },
}

/// Its users and conversations, ready.
#[derive(Debug)]
pub enum Prepared {
    /// Devices at gateways.
    Send(SendLoad),
    /// Streams of the API.
    Api(ApiLoad),
    /// A backend's connections.
    Unary(UnaryLoad),
    /// Users with two devices each.
    Day(Box<DayLoad>),
    /// Readers and senders.
    Fanout(Box<FanoutLoad>),
    /// Tokens.
    Connect(ConnectLoad),
    /// Nobody yet.
    Idle(IdleLoad),
    /// Those who were away.
    Resume(ResumeLoad),
    /// Full conversations.
    History(HistoryLoad),
    /// The day's people.
    Mixed(Box<MixedLoad>),
    /// Those who change, and those who watch them.
    Presence(PresenceLoad),
    /// A room's viewers, commenters and moderator.
    Live(Box<LiveLoad>),
    /// Writers, and readers with cursors.
    Steady(SteadyLoad),
}

impl Work {
    /// As it is called in the command line and in reports.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Send { .. } => "send",
            Self::Fanout { load, .. } if load.cursors => "cursors",
            Self::Fanout { .. } => "fanout",
            Self::Connect { .. } => "connect",
            Self::Idle(_) => "idle",
            Self::Resume(_) => "resume",
            Self::History { .. } => "history",
            Self::Day(_) => "day",
            Self::Mixed(_) => "mixed",
            Self::Presence { .. } => "presence",
            Self::Live { .. } => "live",
            Self::Steady { .. } => "steady",
        }
    }

    /// The settings alone, as they stand in a report.
    pub fn settings(&self) -> Value {
        match serde_json::to_value(self) {
            Ok(Value::Object(named)) => named.into_values().next().unwrap_or_default(),
            _ => Value::Null,
        }
    }

    /// How its repeats are made.
    pub fn rhythm(&self) -> Rhythm {
        match self {
            Self::Day(_) => Rhythm::Random,
            Self::Idle(_) => Rhythm::Adding,
            Self::Resume(load) => Rhythm::Returning { missed: load.missed.saturating_mul(load.conversations) },
            _ => Rhythm::Steady,
        }
    }

    /// How its units follow each other.
    pub fn pace(&self) -> Pace {
        match self {
            Self::Send { pace, .. }
            | Self::Fanout { pace, .. }
            | Self::Connect { pace, .. }
            | Self::History { pace, .. }
            | Self::Presence { pace, .. }
            | Self::Live { pace, .. }
            | Self::Steady { pace, .. } => *pace,
            Self::Day(load) => Pace::Open { rate_per_s: load.rate_per_s },
            Self::Mixed(load) => Pace::Open { rate_per_s: load.rate_per_s },
            Self::Idle(_) | Self::Resume(_) => Pace::Closed,
        }
    }

    /// The p99 in ms that the highest rate is looked for with, and how many units a message is.
    pub fn search(&self) -> Option<(f64, f64)> {
        match self {
            Self::Send { find_p99_ms, .. } => find_p99_ms.map(|ms| (ms, 1.0)),
            Self::Fanout { load, find_p99_ms, .. } => find_p99_ms.map(|ms| (ms, load.devices as f64)),
            _ => None,
        }
    }

    /// Makes its users and conversations; `bodies` makes what is sent.
    pub async fn prepare(&self, target: &Target, bodies: fn(BodySize) -> Bodies) -> Result<Prepared, BenchError> {
        Ok(match self {
            Self::Send { load, via_api: true, .. } => {
                Prepared::Api(ApiLoad::prepare(target, load, bodies(load.body)).await?)
            }
            Self::Send { load, unary: Some(encoding), .. } => {
                Prepared::Unary(Box::pin(UnaryLoad::prepare(target, load, *encoding, bodies(load.body))).await?)
            }
            Self::Day(load) => {
                Prepared::Day(Box::new(Box::pin(DayLoad::prepare(target, load, bodies(BodySize::Real))).await?))
            }
            Self::Send { load, .. } => Prepared::Send(SendLoad::prepare(target, load, bodies(load.body)).await?),
            Self::Fanout { load, .. } => {
                Prepared::Fanout(Box::new(FanoutLoad::prepare(target, load, bodies(load.body)).await?))
            }
            Self::Connect { load, .. } => Prepared::Connect(ConnectLoad::prepare(target, load)?),
            Self::Idle(load) => Prepared::Idle(IdleLoad::prepare(target, load)?),
            Self::Resume(load) => Prepared::Resume(ResumeLoad::prepare(target, load, bodies(load.body)).await?),
            Self::History { load, .. } => {
                Prepared::History(HistoryLoad::prepare(target, load, bodies(load.body)).await?)
            }
            Self::Mixed(load) => Prepared::Mixed(Box::new(MixedLoad::prepare(target, load, bodies(load.body)).await?)),
            Self::Presence { load, .. } => Prepared::Presence(PresenceLoad::prepare(target, load).await?),
            Self::Live { load, .. } => {
                Prepared::Live(Box::new(Box::pin(LiveLoad::prepare(target, load, bodies(load.body))).await?))
            }
            Self::Steady { load, .. } => Prepared::Steady(SteadyLoad::prepare(target, load, bodies(load.body)).await?),
        })
    }
}

impl Load for Prepared {
    async fn run(&mut self, pace: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        match self {
            Self::Send(load) => Box::pin(load.run(pace, stage)).await,
            Self::Unary(load) => Box::pin(load.run(pace, stage)).await,
            Self::Day(load) => Box::pin(load.run(pace, stage)).await,
            Self::Api(load) => Box::pin(load.run(pace, stage)).await,
            Self::Fanout(load) => Box::pin(load.run(pace, stage)).await,
            Self::Connect(load) => Box::pin(load.run(pace, stage)).await,
            Self::Idle(load) => Box::pin(load.run(pace, stage)).await,
            Self::Resume(load) => Box::pin(load.run(pace, stage)).await,
            Self::History(load) => Box::pin(load.run(pace, stage)).await,
            Self::Mixed(load) => Box::pin(load.run(pace, stage)).await,
            Self::Live(load) => Box::pin(load.run(pace, stage)).await,
            Self::Steady(load) => Box::pin(load.run(pace, stage)).await,
            Self::Presence(load) => Box::pin(load.run(pace, stage)).await,
        }
    }
}

impl Prepared {
    /// Ends all sessions.
    pub async fn close(self) {
        match self {
            Self::Send(load) => load.close().await,
            Self::Fanout(load) => load.close().await,
            Self::Idle(load) => load.close().await,
            Self::Resume(load) => load.close().await,
            Self::History(load) => load.close().await,
            Self::Mixed(load) => load.close().await,
            Self::Presence(load) => load.close().await,
            Self::Live(load) => load.close().await,
            Self::Steady(load) => load.close().await,
            Self::Day(load) => load.close().await,
            // Streams end with their run, and nobody stays connected.
            Self::Api(_) | Self::Unary(_) | Self::Connect(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn works_travel_and_reports_have_their_settings_alone() {
        let load = SendSettings { conversations: 64, window: 1_024, sessions: 1, body: BodySize::Bytes(256) };
        let send = Work::Send {
            load,
            pace: Pace::Open { rate_per_s: 0.1 },
            find_p99_ms: Some(1.5),
            via_api: false,
            unary: None,
        };
        let mixed = MixedSettings {
            users: 1_000,
            conversations: 2_000,
            largest: 1_000,
            zipf: 1.0,
            rate_per_s: 200.0,
            churn: 5.0,
            body: BodySize::Bytes(120),
            seed: 1,
        };
        for work in [send, Work::Idle(IdleSettings { devices: 1_000, conversations: 0 }), Work::Mixed(mixed)] {
            let text = serde_json::to_vec(&work).unwrap();
            assert_eq!(serde_json::from_slice::<Work>(&text).unwrap(), work);
        }
        assert_eq!(send.settings()["load"]["window"], 1_024);
        assert_eq!(Work::Idle(IdleSettings { devices: 3, conversations: 0 }).settings()["devices"], 3);
    }
}
