//! The bots whose deliveries have met a suspension. They need no task: one loop checks them against the node's access cache.

use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use stentor_api::Handlers;
use stentor_proto::{ids::AppId, reason::Reason, v1::Refusal};
use tokio::time::sleep;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default)]
struct State {
    /// The loop runs while this is not empty.
    bots: BTreeSet<(AppId, String)>,
    resumed: BTreeSet<AppId>,
}

#[derive(Clone, Default)]
pub(super) struct SuspendedBots(Arc<Mutex<State>>);

impl SuspendedBots {
    /// Lists a bot until it is no longer suspended, or is removed.
    pub(super) fn insert(&self, handlers: &Handlers, app: &AppId, bot: &str) {
        let mut state = self.0.lock();
        if state.bots.is_empty() {
            tokio::spawn(check_until_empty(Arc::downgrade(&self.0), handlers.clone()));
        }
        state.bots.insert((app.clone(), bot.to_owned()));
    }

    pub(super) fn contains(&self, app: &AppId, bot: &str) -> bool {
        self.0.lock().bots.contains(&(app.clone(), bot.to_owned()))
    }

    /// The apps of the bots that have left the list since the last call.
    pub(super) fn take_resumed(&self) -> Vec<AppId> {
        std::mem::take(&mut self.0.lock().resumed).into_iter().collect()
    }
}

pub(super) fn is_suspension(refusal: &Refusal) -> bool {
    refusal.reason == Reason::UserSuspended.code()
}

async fn check_until_empty(state: Weak<Mutex<State>>, handlers: Handlers) {
    loop {
        sleep(CHECK_INTERVAL).await;
        let Some(state) = state.upgrade() else { return };
        let bots = state.lock().bots.clone();
        for bot in bots {
            let caller = Box::pin(handlers.bot_caller(&bot.0, &bot.1)).await;
            if caller.is_err_and(|refusal| refusal.retryable || is_suspension(&refusal)) {
                continue;
            }
            let mut state = state.lock();
            state.bots.remove(&bot);
            state.resumed.insert(bot.0);
            if state.bots.is_empty() {
                return;
            }
        }
    }
}
