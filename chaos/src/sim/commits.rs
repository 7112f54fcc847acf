//! The workload for the server's part of encryption. During the faults, devices race to commit and annotate in one encrypted
//! group while a user is added and removed, and a device replaces its key. The bodies are labels, since the server parses no MLS.

mod keys;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::{join_all, try_join_all};
use parking_lot::Mutex;
use stentor_client::{
    Client, ClientError, ConversationId, Create, Role,
    rpc::{AnnotateRequest, CommitRequest, EnableEncryptionRequest, GetGroupRequest, ListGroupKeysRequest, encryption},
};
use stentor_proto::{
    Message,
    record::Event,
    v1::{AppConfig, CommitEvent, EncryptionMode, EncryptionPolicy, EventKind, Relation, SetAppConfigRequest},
};
use tokio::time::{Instant, sleep, timeout};

use super::{
    Cluster,
    background::{self, call, connect, user},
};
use crate::{oracle::Outcome, workload::Dice};

const USERS: [&str; 3] = ["kim", "lou", "max"];
/// Comes and goes, and has no device.
const VISITOR: &str = "ned";
/// No device begins a request later than this.
const LASTS: Duration = Duration::from_secs(18);
const PAUSE_MS: u64 = 300;
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// One commit or annotation.
struct Attempt {
    /// The epoch that it expected.
    epoch: u64,
    /// It is a commit that follows a list of the participants.
    is_listed: bool,
    outcome: Outcome<u64>,
}

/// Sessions and the conversation of one run.
pub(super) struct Commits {
    clients: Vec<Client>,
    id: ConversationId,
    /// By label.
    attempts: Mutex<BTreeMap<Vec<u8>, Attempt>>,
    /// What the first device's key can be.
    keys: Mutex<BTreeSet<Option<u8>>>,
}

async fn allow_encryption(cluster: &Cluster) -> Option<()> {
    let encryption = Some(EncryptionPolicy { mode: EncryptionMode::Allow.into() });
    let config = Some(AppConfig { encryption, ..AppConfig::default() });
    let (mut admin, request) = cluster.admin(0, SetAppConfigRequest { config })?;
    admin.set_app_config(request).await.ok().map(drop)
}

impl Commits {
    /// Connects the devices and creates their conversation, before any fault.
    pub(super) async fn begin(cluster: &Cluster, seed: u64) -> Result<Self, ClientError> {
        let clients = try_join_all((0..USERS.len()).map(|n| connect(cluster, USERS[n], n))).await?;
        let id = ConversationId::new(format!("commits-{seed:x}")).map_err(|e| ClientError::Config(e.to_string()))?;
        let others = USERS[1..].iter().map(|name| user(name));
        clients[0].create_conversation(Create::group(others).id(id.clone())).await?;
        let mut request = EnableEncryptionRequest::default();
        request.conversation = id.to_string();
        let began = Instant::now();
        loop {
            allow_encryption(cluster).await;
            // The gateway learns the policy a moment later.
            match clients[0].call::<encryption::Enable>(request.clone()).await {
                Ok(_) => return Ok(Self { clients, id, attempts: Mutex::default(), keys: Mutex::default() }),
                Err(error) if began.elapsed() > READ_TIMEOUT => return Err(error),
                Err(_) => sleep(Duration::from_millis(PAUSE_MS)).await,
            }
        }
    }

    pub(super) async fn run(&self, seed: u64) {
        let mut dice = Dice::new(seed).fork("commits");
        let devices: Vec<_> = (0..USERS.len()).map(|n| Box::pin(self.device(n, dice.fork("device")))).collect();
        let (visits, keys) = (self.visits(dice.fork("visits")), keys::replace(&self.clients[0], dice.fork("keys")));
        let (.., possible) = tokio::join!(join_all(devices), Box::pin(visits), Box::pin(keys));
        *self.keys.lock() = possible;
    }

    async fn visits(&self, mut dice: Dice) {
        let (began, visitor, owner) = (Instant::now(), user(VISITOR), &self.clients[0]);
        while began.elapsed() < LASTS {
            call(&mut dice, 10 * PAUSE_MS, Box::pin(owner.add(&self.id, &visitor, Role::Writer))).await;
            call(&mut dice, 10 * PAUSE_MS, Box::pin(owner.remove(&self.id, &visitor))).await;
        }
    }

    async fn device(&self, n: usize, mut dice: Dice) {
        let began = Instant::now();
        for step in (0u32..).take_while(|_| began.elapsed() < LASTS) {
            let label = format!("{n}/{step}").into_bytes();
            if let Some(attempt) = self.attempt(&self.clients[n], &label, &mut dice).await {
                self.attempts.lock().insert(label, attempt);
            }
        }
    }

    /// `None` if nothing was sent.
    async fn attempt(&self, client: &Client, label: &[u8], dice: &mut Dice) -> Option<Attempt> {
        let mut request = GetGroupRequest::default();
        request.conversation = self.id.to_string();
        let read = Box::pin(client.call::<encryption::GetGroup>(request));
        let Outcome::Acknowledged(group) = call(dice, PAUSE_MS, read).await else { return None };
        if group.group_epoch > 0 && dice.chance(1, 2) {
            let mut request = AnnotateRequest::default();
            (request.conversation, request.seq) = (self.id.to_string(), group.encrypted_seq);
            (request.body, request.expect_epoch) = (label.to_vec().into(), group.epoch);
            let annotate = async { client.call::<encryption::Annotate>(request).await.map(|it| it.seq) };
            let outcome = call(dice, PAUSE_MS, Box::pin(annotate)).await;
            return Some(Attempt { epoch: group.epoch, is_listed: false, outcome });
        }
        let mut request = CommitRequest::default();
        (request.conversation, request.expect_epoch) = (self.id.to_string(), group.epoch);
        // The others are external commits.
        if group.group_epoch == 0 || dice.chance(3, 4) {
            let mut list = ListGroupKeysRequest::default();
            list.conversation = self.id.to_string();
            let list = Box::pin(client.call::<encryption::ListGroupKeys>(list));
            let Outcome::Acknowledged(keys) = call(dice, 0, list).await else { return None };
            request.expect_changes = Some(keys.changes);
        }
        let is_listed = request.expect_changes.is_some();
        let commit = request.commit.get_or_insert_default();
        (commit.message, commit.reset) = (label.to_vec().into(), group.group_epoch == 0);
        request.group_info = label.to_vec().into();
        let commit = async { client.call::<encryption::Commit>(request).await.map(|it| it.seq) };
        Some(Attempt { epoch: group.epoch, is_listed, outcome: call(dice, PAUSE_MS, Box::pin(commit)).await })
    }

    /// After healing: the rules that the log breaks.
    pub(super) async fn settle(&self) -> Vec<String> {
        let possible = self.keys.lock().clone();
        let of_keys = match timeout(READ_TIMEOUT, Box::pin(keys::settle(&self.clients[0], &self.id, &possible))).await {
            Ok(Ok(broken)) => broken,
            Ok(Err(error)) => Some(format!("L: the keys of {} cannot be changed: {error}", self.id)),
            Err(_) => Some(format!("L: a change of keys does not reach {}", self.id)),
        };
        match timeout(READ_TIMEOUT, Box::pin(background::events(&self.clients[0], &self.id, 1_000))).await {
            Ok(Ok(events)) => broken(&events, &self.attempts.lock()).into_iter().chain(of_keys).collect(),
            Ok(Err(error)) => vec![format!("L: {} cannot be read: {error}", self.id)],
            Err(_) => vec![format!("L: reading {} times out", self.id)],
        }
    }

    /// What has become of the attempts.
    pub(super) fn reached(&self) -> Vec<String> {
        let name = |attempt: &Attempt| match &attempt.outcome {
            Outcome::Acknowledged(_) if attempt.is_listed => "committed".to_owned(),
            Outcome::Refused(reason) => reason.to_string(),
            _ => String::new(),
        };
        self.attempts.lock().values().map(name).collect()
    }
}

/// Epochs follow each other, each attempt is in the log as its device was told, and no ciphertext stands between a change of
/// the participants and the commit that reflects it.
fn broken(events: &[Event], attempts: &BTreeMap<Vec<u8>, Attempt>) -> Vec<String> {
    let (mut broken, mut seqs) = (Vec::new(), BTreeMap::new());
    let (mut epoch, mut needs_commit) = (0, true);
    for Event { header, body } in events {
        needs_commit |= matches!(header.kind(), EventKind::ParticipantAdded | EventKind::ParticipantRemoved);
        let (label, is_commit) = match header.relation() {
            Relation::Commit => (CommitEvent::decode(body.clone()).unwrap_or_default().message.to_vec(), true),
            Relation::Encrypted => (body.to_vec(), false),
            _ => continue,
        };
        let attempt = attempts.get(&label);
        if attempt.is_none_or(|it| it.epoch != epoch) || header.epoch != epoch + u64::from(is_commit) {
            broken.push(format!("S: event {} was not made for epoch {epoch}", header.seq));
        }
        if needs_commit && !is_commit {
            broken.push(format!("S: event {} was accepted while a commit was needed", header.seq));
        }
        if seqs.insert(label, header.seq).is_some() {
            broken.push(format!("S: event {} is a duplicate", header.seq));
        }
        epoch = header.epoch;
        needs_commit &= attempt.is_none_or(|it| !it.is_listed);
    }
    for (label, attempt) in attempts {
        let is_as_told = match attempt.outcome {
            Outcome::Acknowledged(seq) => seqs.get(label) == Some(&seq),
            Outcome::Refused(_) => !seqs.contains_key(label),
            Outcome::Unknown => true,
        };
        if !is_as_told {
            broken.push(format!("S: attempt {} was told {:?}", label.escape_ascii(), attempt.outcome));
        }
    }
    broken
}
