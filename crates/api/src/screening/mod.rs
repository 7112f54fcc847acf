//! Content checks before a message is proposed: the app's word filters, then its hook (docs/features/filters.md). They
//! apply to sends, edits and scheduled messages of users, and cost one lookup for an app that has neither.

mod automaton;
mod content;
mod fold;
#[doc(hidden)]
pub mod fuzz;
mod hook;
mod hook_queue;
mod requests;
mod signals;
#[cfg(test)]
mod tests;
mod words;

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use stentor_proto::{
    encryption::MESSAGE_TYPE,
    ids::AppId,
    internal::{Integrations, StoredSendHook},
    reason::Reason,
    v1::{HookFailure, Refusal},
};
use stentor_queue::{INLINE_BYTES, Owner, QueueLimits, WorkQueue};
use stentor_transport::{Host, outbound::Outbound};

use self::{
    content::Content,
    hook::Subject,
    hook_queue::{Cause, HookQueue},
    words::WordFilters,
};
pub use self::{
    hook::{DEFAULT_TIMEOUT_MS, MAX_TIMEOUT_MS},
    words::check_filter,
};

/// Threads that filter large texts.
const FILTER_THREADS: QueueLimits =
    QueueLimits { capacity: 2, per_app: 2, per_user: 1, waiting: ALL, waiting_per_user: ALL };
/// No check is shed, since its refusal would be final. The sends in flight bound how many wait.
const ALL: usize = usize::MAX;
/// From this many apps on, the checks of settings that were replaced or removed are dropped.
const CACHED_APPS: usize = 4_096;
/// A node logs the failures of an app's hook at most this often.
const LOG_EVERY_MS: u64 = 10_000;
/// The start of Stentor's own content types.
const OWN_TYPES: &str = "application/vnd.stentor.";
/// What follows it in the types of messages that clients know, before `+json`.
const OWN_NAMES: [&str; 10] =
    ["card", "contact", "event", "invitation", "invoice", "location", "poll", "press", "sticker", "tasks"];

/// The metrics of a node's checks.
#[derive(Clone, Default)]
pub struct Counters {
    /// Requests that a filter or the hook has refused.
    pub refused: Counter,
    /// Requests that a filter or the hook has changed.
    pub rewritten: Counter,
    /// Calls of the hook without a valid response in time.
    pub hook_failures: Counter,
}

/// A node's compiled checks, by app.
pub struct Screener {
    node: Node,
    apps: Mutex<BTreeMap<AppId, Arc<Checks>>>,
}

#[derive(Clone)]
struct Node {
    host: Host,
    outbound: Outbound,
    max_body_bytes: usize,
    counters: Counters,
    threads: WorkQueue,
}

/// The checks of one app.
pub struct Checks {
    node: Node,
    app: AppId,
    /// What they were compiled from.
    source: Arc<Integrations>,
    filters: Arc<WordFilters>,
    hook_calls: Arc<HookQueue>,
    logged_ms: Mutex<u64>,
}

impl Screener {
    /// A rewritten body may have up to `max_body_bytes`.
    pub fn new(host: Host, outbound: Outbound, max_body_bytes: usize, counters: Counters) -> Self {
        let threads = WorkQueue::new("texts", FILTER_THREADS);
        Self { node: Node { host, outbound, max_body_bytes, counters, threads }, apps: Mutex::default() }
    }

    /// The checks that an app's integrations ask for; `None` if there are none.
    pub fn checks(&self, app: &AppId, integrations: Arc<Integrations>) -> Option<Arc<Checks>> {
        if integrations.word_filters.is_empty() && integrations.send_hook.is_none() {
            return None;
        }
        let known = self.apps.lock().get(app).cloned();
        let same_hook = known.as_ref().filter(|known| known.source.send_hook == integrations.send_hook);
        let hook_calls = same_hook.map(|known| known.hook_calls.clone());
        let filters = match known {
            Some(known) if Arc::ptr_eq(&known.source, &integrations) => return Some(known),
            Some(known) if known.source.word_filters == integrations.word_filters => known.filters.clone(),
            _ => Arc::new(WordFilters::new(&integrations.word_filters)),
        };
        let hook_calls = hook_calls.unwrap_or_else(|| HookQueue::new(hook::timeout(integrations.send_hook.as_ref())));
        let (node, logged_ms) = (self.node.clone(), Mutex::new(0));
        let checks = Arc::new(Checks { node, app: app.clone(), source: integrations, filters, hook_calls, logged_ms });
        let mut apps = self.apps.lock();
        if apps.len() >= CACHED_APPS {
            apps.retain(|_, checks| Arc::strong_count(&checks.source) > 1);
        }
        apps.insert(app.clone(), checks.clone());
        Some(checks)
    }
}

/// Whether the SDKs choose this content type, so that a filter with a word such as "contact" must not refuse it.
fn is_built_in(content_type: &str) -> bool {
    let name = content_type.strip_prefix(OWN_TYPES).and_then(|rest| rest.strip_suffix("+json"));
    matches!(content_type, "" | "text/plain" | "text/plain; charset=utf-8" | "application/json" | MESSAGE_TYPE)
        || name.is_some_and(|name| OWN_NAMES.contains(&name))
}

impl Checks {
    pub(crate) fn has_word(&self, text: &str) -> bool {
        !self.filters.find(text).is_empty()
    }

    /// Refuses a name, title or reaction with a word of any filter. These are never masked.
    pub(crate) fn check_label(&self, field: &str, text: &str) -> Result<(), Refusal> {
        if !self.has_word(text) {
            return Ok(());
        }
        self.node.counters.refused.inc();
        Err(words::blocked(field))
    }

    /// Like [`Self::check_label`], for the strings of a JSON value.
    pub(crate) fn check_json(&self, field: &str, json: &str) -> Result<(), Refusal> {
        let (content_type, body) = ("application/json".into(), json.to_owned().into());
        self.check_content(field, &Content { content_type, body, ..Content::default() })
    }

    /// Refuses a content that a filter would refuse or mask.
    fn check_content(&self, field: &str, content: &Content) -> Result<(), Refusal> {
        if matches!(content.filtered(&self.filters, usize::MAX), Ok(None)) {
            return Ok(());
        }
        self.node.counters.refused.inc();
        Err(words::blocked(field))
    }

    /// Like [`Self::check_label`], for a text that can be long.
    pub(crate) async fn check_text(
        self: Arc<Self>,
        owner: &Owner,
        field: &'static str,
        text: String,
    ) -> Result<(), Refusal> {
        let threads = self.node.threads.clone();
        threads.run_sized(owner, text.len(), move || self.check_label(field, &text)).await?
    }

    /// Checks a text that continues. Returns the bytes of its last word if only that word matches, since it may be the start
    /// of a harmless one.
    pub(crate) async fn check_unfinished(self: Arc<Self>, owner: &Owner, text: String) -> Result<usize, Refusal> {
        let (threads, bytes) = (self.node.threads.clone(), text.len());
        let check = move || {
            if !self.has_word(&text) {
                return Ok(0);
            }
            let finished = text.trim_end_matches(char::is_alphanumeric);
            self.check_label("text", finished).map(|()| text.len() - finished.len())
        };
        threads.run_sized(owner, bytes, check).await?
    }

    /// Applies the word filters, to a large content on another thread.
    async fn filter(&self, user: &str, content: &Content) -> Result<Option<Content>, Refusal> {
        // Clients show the type of a message that they cannot display.
        let content_type = String::from_utf8_lossy(&content.content_type);
        if !is_built_in(&content_type) && self.has_word(&content_type) {
            return Err(words::blocked("contentType"));
        }
        let values = content.fields.values().chain(content.entities.iter().map(|entity| &entity.value));
        let (bytes, max_bytes) =
            (content.body.len() + values.map(String::len).sum::<usize>(), self.node.max_body_bytes);
        if bytes * self.filters.passes() <= INLINE_BYTES || self.node.host.is_simulated() {
            return content.filtered(&self.filters, max_bytes);
        }
        let (owner, filters, content) = (Owner::new(self.app.as_str(), user), self.filters.clone(), content.clone());
        let filtered = Box::pin(self.node.threads.run(&owner, move |_| content.filtered(&filters, max_bytes))).await;
        // `apply` takes only a final reason.
        filtered.map_err(|_| Reason::HookFailed.with("the word filters could not check the message"))?
    }

    /// The content that takes the place of `original`; `None` if it passes as it is.
    async fn run(&self, subject: &Subject<'_>, original: &Content) -> Result<Option<Content>, Refusal> {
        let verdict = async {
            let masked = self.filter(subject.user, original).await?;
            let Some(hook) = &self.source.send_hook else { return Ok(masked) };
            Ok(self.ask(hook, subject, masked.as_ref().unwrap_or(original)).await?.or(masked))
        };
        let verdict: Result<Option<Content>, Refusal> = verdict.await;
        match &verdict {
            Ok(None) => {}
            Ok(Some(_)) => drop(self.node.counters.rewritten.inc()),
            Err(_) => drop(self.node.counters.refused.inc()),
        }
        verdict
    }

    /// The hook's decision, or the configured result if there is none. Overload always refuses.
    async fn ask(
        &self,
        stored: &StoredSendHook,
        subject: &Subject<'_>,
        content: &Content,
    ) -> Result<Option<Content>, Refusal> {
        let (cause, problem) = match hook::call(self, stored, subject, content).await {
            Ok(decision) => return decision,
            Err(failure) => failure,
        };
        self.node.counters.hook_failures.inc();
        let (now_ms, mut logged_ms) = (self.node.host.wall_ms(), self.logged_ms.lock());
        if now_ms.abs_diff(*logged_ms) >= LOG_EVERY_MS {
            *logged_ms = now_ms;
            tracing::warn!(event = "send_hook_failed", app = %self.app, problem, "the hook before a send has failed");
        }
        match stored.hook.as_ref().map(|hook| hook.on_failure()) {
            Some(HookFailure::Allow) if cause != Cause::Overloaded => Ok(None),
            _ => Err(Reason::HookFailed.refusal()),
        }
    }
}
