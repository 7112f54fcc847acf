//! Shows a run's progress, and keeps its results in case it ends early.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::{Interval, Outcome, Pace};

type Watch = dyn Fn(u32, &Interval) + Send + Sync;
/// A load's pace and repeats. A search has several loads.
type Run = (Pace, Vec<Outcome>);

/// Clones share their results.
#[derive(Clone, Default)]
pub struct Observer {
    watch: Option<Arc<Watch>>,
    runs: Arc<Mutex<Vec<Run>>>,
    interrupted: watch::Sender<bool>,
}

impl std::fmt::Debug for Observer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Observer").finish_non_exhaustive()
    }
}

impl Observer {
    /// `watch` gets each interval with the number of its repeat. The warm-up is 0.
    #[must_use]
    pub fn with_watch(self, watch: impl Fn(u32, &Interval) + Send + Sync + 'static) -> Self {
        Self { watch: Some(Arc::new(watch)), ..self }
    }

    /// Makes the load end its repeat, count the waiting units and fail. False if no load is being measured.
    pub fn interrupt(&self) -> bool {
        self.interrupted.send(true).is_ok()
    }

    pub(crate) fn interruption(&self) -> watch::Receiver<bool> {
        self.interrupted.subscribe()
    }

    /// What was measured so far. The last repeat may be unfinished.
    pub fn runs(&self) -> Vec<Run> {
        self.runs.lock().iter().filter(|(_, repeats)| !repeats.is_empty()).cloned().collect()
    }

    pub(crate) fn is_watching(&self) -> bool {
        self.watch.is_some()
    }

    pub(crate) fn show(&self, repeat: u32, interval: &Interval) {
        if let Some(watch) = &self.watch {
            watch(repeat, interval);
        }
    }

    pub(crate) fn begin(&self, pace: Pace) {
        self.runs.lock().push((pace, Vec::new()));
    }

    /// Sets the result of a repeat, unless that is the warm-up.
    pub(crate) fn keep(&self, repeat: u32, outcome: Outcome) {
        if let Some(((_, repeats), before)) = self.runs.lock().last_mut().zip(repeat.checked_sub(1)) {
            match repeats.get_mut(before as usize) {
                Some(kept) => *kept = outcome,
                None => repeats.push(outcome),
            }
        }
    }

    /// The repeats of the current load.
    pub(crate) fn repeats(&self) -> Vec<Outcome> {
        self.runs.lock().last().map(|(_, repeats)| repeats.clone()).unwrap_or_default()
    }
}
