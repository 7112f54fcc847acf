//! The bound resources of each device at this gateway. The first one has the device's own address, and each further one a
//! random suffix. A login that requests the same resource as an earlier one replaces it.

use std::{
    collections::HashMap,
    sync::Arc,
    task::{Context, Poll},
};

use futures_util::FutureExt;
use parking_lot::Mutex;
use stentor_proto::ids::{AppId, DeviceId, UserId};
use tokio::sync::oneshot;

use super::server::Server;
use crate::{
    error::{Condition, StanzaError},
    jid,
};

const MAX_RESOURCES: usize = 32;
/// How long a login waits for the session that it replaces to store its last stanzas and cursors.
const REPLACE_TIMEOUT_MS: u64 = 2_000;
/// At the limit, a login waits for a session that is ending, at most until its own timeout.
const RETRY_DELAY_MS: u64 = 50;

pub(super) type Device = (AppId, UserId, DeviceId);
/// The oldest first.
pub(super) type Resources = HashMap<Device, Vec<Entry>>;
/// Held by a replaced session until it has ended.
type Handover = oneshot::Sender<()>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Connected,
    /// It waits for a resumption.
    Detached,
    Ending,
}

pub(super) struct Entry {
    /// Empty if the client has requested none.
    requested: String,
    suffix: String,
    phase: Arc<Mutex<Phase>>,
    replace: oneshot::Sender<Handover>,
}

/// A session's entry, which is removed when this is dropped.
pub(super) struct Resource {
    server: Arc<Server>,
    device: Device,
    pub(super) requested: String,
    pub(super) suffix: String,
    phase: Arc<Mutex<Phase>>,
    replaced: Option<oneshot::Receiver<Handover>>,
    _handover: Option<Handover>,
}

impl Resource {
    pub(super) async fn bind(server: &Arc<Server>, device: &Device, requested: &str) -> Result<Self, StanzaError> {
        let (resource, replaced) = loop {
            match Self::insert(server, device, requested)? {
                Some(inserted) => break inserted,
                None => server.environment.sleep(RETRY_DELAY_MS).await,
            }
        };
        if let Some(replaced) = replaced {
            let (handover, ended) = oneshot::channel();
            drop(replaced.replace.send(handover));
            server.timeout(REPLACE_TIMEOUT_MS, ended).await;
        }
        Ok(resource)
    }

    /// Also returns the entry that gives way. `None`: there will be room soon.
    fn insert(
        server: &Arc<Server>,
        device: &Device,
        requested: &str,
    ) -> Result<Option<(Self, Option<Entry>)>, StanzaError> {
        let mut resources = server.resources.lock();
        let entries = resources.entry(device.clone()).or_insert_with(|| Vec::with_capacity(1));
        let find = |phase| entries.iter().position(|entry| *entry.phase.lock() == phase);
        let same = entries.iter().position(|entry| !requested.is_empty() && entry.requested == requested);
        let replaced = match same {
            None if entries.len() < MAX_RESOURCES => None,
            None if find(Phase::Ending).is_some() => return Ok(None),
            None => Some(find(Phase::Detached).ok_or_else(|| {
                let text = format!("a device can have {MAX_RESOURCES} connections at once");
                StanzaError::new(Condition::ResourceConstraint, text)
            })?),
            same => same,
        };
        let replaced = replaced.map(|at| entries.remove(at));
        let is_taken = entries.iter().any(|entry| entry.suffix.is_empty() && *entry.phase.lock() != Phase::Ending);
        let suffix = if is_taken { jid::suffix(server.environment.random() as u32) } else { String::new() };
        let ((replace, receiver), phase) = (oneshot::channel(), Arc::new(Mutex::new(Phase::Connected)));
        entries.push(Entry { requested: requested.to_owned(), suffix: suffix.clone(), phase: phase.clone(), replace });
        let (server, device, requested) = (server.clone(), device.clone(), requested.to_owned());
        Ok(Some((
            Self { server, device, requested, suffix, phase, replaced: Some(receiver), _handover: None },
            replaced,
        )))
    }

    pub(super) fn set_phase(&self, phase: Phase) {
        *self.phase.lock() = phase;
    }

    /// True once, when another login has taken the resource.
    pub(super) fn poll_replaced(&mut self, context: &mut Context<'_>) -> bool {
        let Some(Poll::Ready(handover)) = self.replaced.as_mut().map(|it| it.poll_unpin(context)) else { return false };
        (self.replaced, self._handover) = (None, handover.ok());
        true
    }
}

impl Drop for Resource {
    fn drop(&mut self) {
        let mut resources = self.server.resources.lock();
        let Some(entries) = resources.get_mut(&self.device) else { return };
        entries.retain(|entry| !Arc::ptr_eq(&entry.phase, &self.phase));
        if entries.is_empty() {
            resources.remove(&self.device);
        }
    }
}
