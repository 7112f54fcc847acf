//! Transfers a snapshot in chunks on its own stream, and resumes it after an interruption. The receiver installs it only
//! when it is complete and verified.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::{Stream, StreamExt, stream};
use openraft::{
    Snapshot,
    async_runtime::WatchReceiver,
    errors::{NetworkError, StreamingError, Unreachable},
    raft::SnapshotResponse,
};
use stentor_flow::limits;
use stentor_proto::{
    ids::{ReplicaId, ShardId},
    internal::{
        AppliedRow, PeerError, ResumeSnapshotResponse, SnapshotAnswer, SnapshotChunk, SnapshotHead,
        peer_client::PeerClient,
    },
};
use stentor_raft_store::{
    RESUME_WITHIN, ReadError, ResumePoint, RowChunk, RowStream, SnapshotReceiver, SnapshotRows, Store, StoreError,
    Transfer,
    log::wire,
    types::{SnapshotMeta, TypeConfig, Vote},
};
use stentor_transport::grpc::Channel;
use tokio::{sync::oneshot, time::Instant};
use tokio_util::sync::CancellationToken;
use tonic::{Status, Streaming};

use super::{Links, link::Route, replaced::REPLACED, traffic};
use crate::base::{metrics::Metrics, raft::Raft};

type Error = StreamingError<TypeConfig>;

const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Sends one snapshot; returns when the peer has installed or refused it. Interruptions are retried here: openraft would
/// retry with a newer snapshot, and credit the peer with that one's position.
pub(crate) async fn send(
    links: &Arc<Links>,
    route: Route,
    vote: Vote,
    rows: SnapshotRows,
) -> Result<SnapshotResponse<TypeConfig>, Error> {
    let head = SnapshotHead {
        shard: route.shard.0,
        from: route.from.to_u64(),
        to: route.to.to_u64(),
        vote: Some(wire::vote_to_proto(&vote)),
        applied: Some(rows.applied().clone()),
        transfer: links.transfers.fetch_add(1, Relaxed),
        bytes: rows.bytes(),
        skipped_rows: 0,
    };
    let mut sender = Sender { links: links.clone(), head, rows, sent_rows: Arc::default() };
    let mut deadline = Instant::now();
    let answer = loop {
        let unknown = || StreamingError::Unreachable(Unreachable::from_string("the peer is not known to this broker"));
        let channel = links.channel(route.to.broker).ok_or_else(unknown)?;
        let before = sender.sent_rows.load(Relaxed);
        let status = match sender.attempt(channel).await {
            Ok(answer) => break answer,
            Err(Failure::Read(error)) => return Err(StreamingError::Unreachable(Unreachable::new(&error))),
            Err(Failure::Connection(status)) => status,
        };
        if sender.sent_rows.load(Relaxed) > before {
            deadline = Instant::now() + RESUME_WITHIN;
        }
        if Instant::now() >= deadline {
            return Err(StreamingError::Network(NetworkError::new(&status)));
        }
        tokio::time::sleep(RETRY_DELAY).await;
    };
    match (answer.vote, answer.error) {
        (Some(vote), None) => {
            links.note_snapshot_progress(route.shard);
            Ok(SnapshotResponse::new(wire::vote_from_proto(&vote)))
        }
        (_, error) => {
            // A snapshot that is refused again and again must not keep the log for ever.
            links.snapshot_progress.lock().remove(&route.shard);
            let error = error.unwrap_or_default();
            if error.reason == REPLACED {
                links.replaced.note(route.shard);
            }
            let text = format!("{}: {}", error.reason, error.message);
            Err(StreamingError::Unreachable(Unreachable::from_string(text)))
        }
    }
}

impl Links {
    fn note_snapshot_progress(&self, shard: ShardId) {
        self.snapshot_progress.lock().insert(shard, Instant::now());
    }
}

struct Sender {
    links: Arc<Links>,
    head: SnapshotHead,
    rows: SnapshotRows,
    /// The furthest that any attempt has come.
    sent_rows: Arc<AtomicU64>,
}

enum Failure {
    Read(ReadError),
    Connection(Status),
}

impl Sender {
    /// Asks what the receiver has, and sends the rest.
    async fn attempt(&mut self, channel: Channel) -> Result<SnapshotAnswer, Failure> {
        let mut client = PeerClient::new(channel).max_encoding_message_size(limits::PEER_MESSAGE_BYTES);
        let resume = client.resume_snapshot(self.head.clone()).await.map_err(Failure::Connection)?;
        let ResumeSnapshotResponse { row_count, last_key, applied, error } = resume.into_inner();
        if error.is_some() {
            return Ok(SnapshotAnswer { vote: None, error });
        }
        let point = (!applied).then(|| ResumePoint { row_count, last_key: last_key.into() });
        let rows = point.map(|point| self.rows.rows_after(point)).transpose().map_err(Failure::Read)?;
        let (failed, mut read_failure) = oneshot::channel();
        let head = SnapshotHead { skipped_rows: row_count, ..self.head.clone() };
        let sent = client.snapshot(chunks(head, rows, failed, self.links.clone(), self.sent_rows.clone())).await;
        match read_failure.try_recv() {
            Ok(error) => Err(Failure::Read(error)),
            Err(_) => sent.map(tonic::Response::into_inner).map_err(Failure::Connection),
        }
    }
}

/// The head, and then the rows at the pace that all snapshots share.
fn chunks(
    head: SnapshotHead,
    rows: Option<RowStream>,
    failed: oneshot::Sender<ReadError>,
    links: Arc<Links>,
    sent_rows: Arc<AtomicU64>,
) -> impl Stream<Item = SnapshotChunk> + Send + 'static {
    let start = (rows, failed, links, sent_rows, (ShardId(head.shard), ReplicaId::from_u64(head.to).broker));
    let rest = stream::unfold(start, async |(mut rows, failed, links, sent_rows, (shard, to))| {
        match rows.as_mut()?.recv().await? {
            Ok(RowChunk { rows: bytes, crc, last, row_count }) => {
                let remote = links.peer(to).and_then(|peer| peer.remote.load_full());
                let shrunk = remote.as_ref().and_then(|traffic| traffic.compress(&bytes));
                let (compressed, bytes) = (shrunk.is_some(), shrunk.unwrap_or(bytes));
                if let Some(traffic) = remote {
                    traffic.snapshots.inc_by(bytes.len() as u64);
                }
                // The log is also kept while the first chunk waits for its turn.
                links.note_snapshot_progress(shard);
                links.snapshots.take(bytes.len()).await;
                sent_rows.fetch_max(row_count, Relaxed);
                links.note_snapshot_progress(shard);
                let chunk = SnapshotChunk { head: None, rows: bytes, crc, last, row_count, compressed };
                Some((chunk, (rows, failed, links, sent_rows, (shard, to))))
            }
            Err(error) => {
                // The stream just ends: the receiver misses the last chunk and installs nothing.
                let _ = failed.send(error);
                None
            }
        }
    });
    stream::iter([SnapshotChunk { head: Some(head), ..Default::default() }]).chain(rest)
}

/// What the head of a snapshot says.
pub(crate) struct Announced {
    pub(crate) shard: ShardId,
    pub(crate) from: ReplicaId,
    pub(crate) to: ReplicaId,
    vote: Vote,
    applied: AppliedRow,
    transfer: Transfer,
    skipped_rows: u64,
}

impl Announced {
    pub(crate) fn new(head: Option<SnapshotHead>) -> Result<Self, Status> {
        let missing = || Status::invalid_argument("a snapshot without its head");
        let head = head.ok_or_else(missing)?;
        Ok(Self {
            shard: ShardId(head.shard),
            from: ReplicaId::from_u64(head.from),
            to: ReplicaId::from_u64(head.to),
            vote: head.vote.as_ref().map(wire::vote_from_proto).ok_or_else(missing)?,
            applied: head.applied.ok_or_else(missing)?,
            transfer: Transfer { sender: head.from, id: head.transfer, bytes: head.bytes },
            skipped_rows: head.skipped_rows,
        })
    }

    fn meta(&self) -> Result<SnapshotMeta, PeerError> {
        wire::snapshot_meta(&self.applied).map_err(|error| refusal("META", &error))
    }
}

/// What receives snapshots for one replica.
pub(crate) struct Receiver<'a> {
    pub(crate) store: &'a Store,
    pub(crate) raft: &'a Raft,
    pub(crate) metrics: &'a Metrics,
    pub(crate) stop: &'a CancellationToken,
}

impl Receiver<'_> {
    /// Where the transfer must begin or continue.
    pub(crate) async fn resume_point(&self, announced: &Announced) -> ResumeSnapshotResponse {
        match self.begin(announced).await {
            Ok(Some(staging)) => {
                let ResumePoint { row_count, last_key } = staging.resume_point().clone();
                ResumeSnapshotResponse { row_count, last_key: last_key.into(), ..Default::default() }
            }
            Ok(None) => ResumeSnapshotResponse { applied: true, ..Default::default() },
            Err(error) => ResumeSnapshotResponse { error: Some(error), ..Default::default() },
        }
    }

    /// Stages the rest of the stream, then lets openraft install it.
    pub(crate) async fn receive(
        &self,
        announced: Announced,
        inbound: Streaming<SnapshotChunk>,
    ) -> Result<SnapshotAnswer, Status> {
        let staged = match self.begin(&announced).await {
            Ok(Some(staging)) => self.stage(staging, announced.skipped_rows, inbound).await?,
            Ok(None) => Ok(SnapshotRows::already_applied(announced.applied.clone())),
            Err(error) => Err(error),
        };
        let installed = async {
            let snapshot = Snapshot { meta: announced.meta()?, snapshot: staged? };
            self.raft.install_full_snapshot(announced.vote, snapshot).await.map_err(|error| refusal("RAFT", &error))
        };
        Ok(match installed.await {
            Ok(response) => SnapshotAnswer { vote: Some(wire::vote_to_proto(&response.vote)), error: None },
            Err(error) => SnapshotAnswer { vote: None, error: Some(error) },
        })
    }

    /// `None` if the replica needs no rows: it has installed the snapshot, and the sender has missed the response.
    async fn begin(&self, announced: &Announced) -> Result<Option<SnapshotReceiver>, PeerError> {
        let Announced { shard, applied, transfer, .. } = announced;
        let position = announced.meta()?.last_log_id;
        if self.raft.metrics().borrow_watched().last_applied >= position {
            return Ok(None);
        }
        let staging = self.store.receive_transfer(*shard, applied, *transfer).await;
        staging.map(Some).map_err(|error| self.refused("STORE", &error))
    }

    /// The outer error is an interruption, after which the sender may resume.
    async fn stage(
        &self,
        mut staging: SnapshotReceiver,
        skipped_rows: u64,
        mut inbound: Streaming<SnapshotChunk>,
    ) -> Result<Result<SnapshotRows, PeerError>, Status> {
        if staging.resume_point().row_count != skipped_rows {
            return Err(Status::aborted("the staged rows have changed"));
        }
        self.metrics.snapshots_resumed.inc_by(u64::from(skipped_rows > 0));
        while let Some(Ok(Some(chunk))) = self.stop.run_until_cancelled(inbound.message()).await {
            let SnapshotChunk { rows, crc, last, row_count, compressed, .. } = chunk;
            let Some(rows) = (if compressed { traffic::decompress(&rows) } else { Some(rows) }) else {
                return Ok(Err(PeerError { reason: "CHUNK".into(), message: "cannot decompress a chunk".into() }));
            };
            if let Err(error) = staging.push(RowChunk { rows, crc, last, row_count }).await {
                return Ok(Err(self.refused("CHUNK", &error)));
            }
            if last {
                // Unread, the end of the stream would be answered with a reset.
                let _ = self.stop.run_until_cancelled(inbound.message()).await;
                return Ok(staging.finish().await.map_err(|error| self.refused("STORE", &error)));
            }
        }
        // After an error, the store has stopped the broker.
        let _ = staging.suspend().await;
        Err(Status::aborted("the snapshot ended before its last chunk"))
    }

    fn refused(&self, reason: &str, error: &StoreError) -> PeerError {
        if let StoreError::NoSpace { .. } = error {
            self.metrics.snapshots_refused.inc();
            return refusal("DISK_FULL", error);
        }
        refusal(reason, error)
    }
}

fn refusal(reason: &str, error: &dyn std::error::Error) -> PeerError {
    PeerError { reason: reason.into(), message: error.to_string() }
}
