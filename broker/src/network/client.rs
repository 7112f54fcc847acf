//! openraft's network client: pipelined appends per shard, with votes and heartbeats on a separate lane. A missing
//! response is an error.

use std::{collections::VecDeque, future::Future, sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt, stream};
use openraft::{
    EmptyNode, RPCTypes, RaftNetworkFactory, RaftNetworkV2,
    base::{BoxFuture, BoxStream},
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable},
    network::RPCOption,
    raft::{
        AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
        VoteRequest, VoteResponse,
    },
};
use stentor_flow::limits;
use stentor_proto::{
    ids::{ReplicaId, ShardId},
    internal::{self, peer_frame::Message},
};
use stentor_raft_store::{
    SnapshotRows,
    types::{RaftLogId, TypeConfig, Vote},
};
use tokio::{sync::mpsc, time::Instant};

use super::{
    Links,
    codec::{self, BadMessage},
    link::{Lane, Link, LinkError, PeerAnswer, Route},
    pre_votes, snapshot,
};

type Error = RPCError<TypeConfig>;
type AppendStream<'s> = BoxStream<'s, Result<AppendResult<TypeConfig>, Error>>;

/// How long an append may stay unanswered on a living line. A slow disk takes seconds for an fsync; a dead peer is
/// found by the line's own signs of life long before.
const APPEND_TIMEOUT: Duration = Duration::from_secs(10);

/// How long news of what is committed may wait for entries that carry it along: alone they would wake a follower, and
/// its answer the leader, once more for each entry. Whoever follows applies so much later at most; what waits for that there
/// (the picture of the cluster, parking, `verify`) does so for hundreds of milliseconds.
const COMMIT_NEWS: Duration = Duration::from_millis(5);
/// In a parked shard, such news waits for every so many rounds of the broker, where that of all shards shares one message.
const PARKED_NEWS_ROUNDS: u32 = 2;

/// Makes the ways to the peers of one shard's replica.
#[derive(Clone)]
pub(crate) struct Factory {
    pub(crate) shard: ShardId,
    pub(crate) own: ReplicaId,
    pub(crate) links: Arc<Links>,
}

impl Factory {
    fn way(&self, target: ReplicaId, lane: Lane) -> Way {
        let route = Route { shard: self.shard, from: self.own, to: target };
        Way { route, lane, links: self.links.clone() }
    }
}

impl RaftNetworkFactory<TypeConfig> for Factory {
    type Network = Way;

    async fn new_client(&mut self, target: ReplicaId, _node: &EmptyNode) -> Way {
        self.way(target, Lane::Append)
    }

    async fn new_heartbeat_client(&mut self, target: ReplicaId, _node: &EmptyNode) -> Way {
        self.way(target, Lane::Control)
    }
}

/// From one replica to another.
pub(crate) struct Way {
    route: Route,
    lane: Lane,
    links: Arc<Links>,
}

impl Way {
    fn link(&self, lane: Lane) -> Result<Arc<Link>, Error> {
        let peer = self.route.to.broker;
        if self.links.is_fenced(self.route.to) {
            return Err(RPCError::Unreachable(Unreachable::from_string(format!("broker {peer} is fenced"))));
        }
        self.links.link(peer, lane).ok_or_else(|| {
            RPCError::Unreachable(Unreachable::from_string(format!("broker {peer} is not known to this one")))
        })
    }

    /// Not while this process has promised a leader that it keeps the shard parked.
    async fn ask_for_vote(&self, message: Message, option: &RPCOption) -> Result<VoteResponse<TypeConfig>, Error> {
        if self.links.parking.refuses(self.route.shard) {
            return Err(RPCError::Unreachable(Unreachable::from_string("parked less than one lease ago")));
        }
        match self.ask(message, RPCTypes::Vote, option).await? {
            Message::VoteResponse(response) => codec::decode_vote_response(&response).map_err(|e| bad(&e)),
            _ => Err(bad(&BadMessage::Unexpected)),
        }
    }

    async fn ask(&self, message: Message, action: RPCTypes, option: &RPCOption) -> Result<Message, Error> {
        let link = self.link(Lane::Control)?;
        let timeout = option.hard_ttl();
        match tokio::time::timeout(timeout, link.ask(self.route, message)).await {
            Ok(answer) => answer.map_err(rpc_error),
            Err(_) => Err(self.timed_out(action, timeout)),
        }
    }

    /// Wakes the shard after a failed append: news of a commit may be lost, and heartbeats repeat it. A peer that is away wakes
    /// the shard when it returns.
    fn failed(&self) {
        if self.lane == Lane::Append && self.links.reaches(self.route.to.broker) {
            self.links.parking.must_wake.lock().push(self.route.shard);
        }
    }

    fn timed_out(&self, action: RPCTypes, timeout: Duration) -> Error {
        RPCError::Timeout(Timeout { action, id: self.route.from, target: self.route.to, timeout })
    }
}

fn rpc_error(error: LinkError) -> Error {
    match error {
        LinkError::Broken(_) => RPCError::Network(NetworkError::new(&error)),
        // A peer that is away or refuses will do so again: back off.
        LinkError::NotConnected(_) | LinkError::Refused(..) => RPCError::Unreachable(Unreachable::new(&error)),
    }
}

fn bad(message: &BadMessage) -> Error {
    RPCError::Unreachable(Unreachable::new(message))
}

impl RaftNetworkV2<TypeConfig> for Way {
    type SnapshotData = SnapshotRows;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, Error> {
        let mut answers = self.stream_append(stream::iter([rpc]), option).await?;
        answers.next().await.unwrap_or_else(|| Err(RPCError::Network(NetworkError::from_string("no answer"))))
    }

    fn stream_append<'s, S>(&'s mut self, input: S, option: RPCOption) -> BoxFuture<'s, Result<AppendStream<'s>, Error>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        let patience = match self.lane {
            // openraft sends no further heartbeat until this one has ended.
            Lane::Control => option.hard_ttl(),
            Lane::Append => APPEND_TIMEOUT,
        };
        Box::pin(async move {
            let replication = Replication::new(self, self.link(self.lane)?, input, patience);
            Ok(Box::pin(stream::unfold(replication, Replication::next)) as AppendStream<'s>)
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Error> {
        self.ask_for_vote(Message::Vote(codec::encode_vote(&rpc)), &option).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Error> {
        let (shard, peer) = (self.route.shard, self.route.to.broker);
        self.links.pre_votes.sent(shard, peer, pre_votes::rank(&rpc));
        let response = self.ask_for_vote(Message::PreVote(codec::encode_vote(&rpc)), &option).await;
        self.links.pre_votes.ended(shard, peer);
        response
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: openraft::alias::SnapshotOf<TypeConfig, SnapshotRows>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = snapshot::send(&self.links, self.route, vote, snapshot.snapshot) => sent,
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, Error> {
        let message = Message::Transfer(codec::encode_transfer(&req));
        match self.ask(message, RPCTypes::TransferLeader, &option).await? {
            Message::TransferResponse(response) => codec::decode_transfer_response(&response).map_err(|e| bad(&e)),
            _ => Err(bad(&BadMessage::Unexpected)),
        }
    }
}

/// One request under way.
struct InFlight {
    id: u64,
    prev: Option<RaftLogId>,
    last: Option<RaftLogId>,
    cut: bool,
    /// News of a commit that goes with the request behind it, whose answer is its own.
    rides: bool,
    bytes: usize,
    sent: Instant,
    answer: Option<PeerAnswer>,
}

/// A request for which the line has no room yet.
struct Unsent {
    request: AppendEntriesRequest<TypeConfig>,
    bytes: usize,
}

/// One run of openraft's replication to one peer: requests go out as they come, answers are handed over in order.
struct Replication<'s, S> {
    way: &'s Way,
    link: Arc<Link>,
    input: S,
    input_ended: bool,
    in_flight: VecDeque<InFlight>,
    /// News of commits without entries, and when they were made.
    held: VecDeque<(AppendEntriesRequest<TypeConfig>, Instant)>,
    /// When they are sent alone at the latest.
    held_until: Instant,
    in_flight_bytes: usize,
    /// Nothing else goes out before it.
    unsent: Option<Unsent>,
    sender: mpsc::UnboundedSender<(u64, PeerAnswer)>,
    receiver: mpsc::UnboundedReceiver<(u64, PeerAnswer)>,
    patience: Duration,
    ended: bool,
}

impl<'s, S> Replication<'s, S>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
{
    fn new(way: &'s Way, link: Arc<Link>, input: S, patience: Duration) -> Self {
        // Unbounded, yet bounded by what is in flight: one answer per request.
        let (sender, receiver) = mpsc::unbounded_channel();
        Self {
            way,
            link,
            input,
            input_ended: false,
            in_flight: VecDeque::new(),
            held: VecDeque::new(),
            held_until: Instant::now(),
            in_flight_bytes: 0,
            unsent: None,
            sender,
            receiver,
            patience,
            ended: false,
        }
    }

    async fn next(mut self) -> Option<(Result<AppendResult<TypeConfig>, Error>, Self)> {
        if self.ended {
            return None;
        }
        let step = self.step().await?;
        if step.is_err() {
            self.way.failed();
        }
        self.ended = match &step {
            Ok((Ok(_), cut)) => *cut,
            _ => true,
        };
        Some((step.map(|(answer, _)| answer), self))
    }

    /// The next answer, and whether the stream must end after it.
    async fn step(&mut self) -> Option<Result<(AppendResult<TypeConfig>, bool), Error>> {
        loop {
            if let Some(place) = self.due() {
                return self.take_through(place);
            }
            if self.input_ended
                && self.unsent.is_none()
                && let Err(error) = self.tell()
            {
                return Some(Err(rpc_error(error)));
            }
            if self.input_ended && self.in_flight.is_empty() && self.unsent.is_none() {
                return None;
            }
            let unsent = self.unsent.as_ref().map(|unsent| unsent.bytes);
            let room = unsent.is_none()
                && self.in_flight.len() + self.held.len() < limits::APPENDS_IN_FLIGHT
                && self.in_flight_bytes < limits::APPEND_BYTES_IN_FLIGHT
                && !self.input_ended
                // What follows a cut request would not fit behind it.
                && !self.in_flight.back().is_some_and(|back| back.cut);
            let waiting = self.in_flight.iter().find(|request| request.answer.is_none()).map(|request| request.sent);
            let deadline = waiting.map(|sent| sent + self.patience);
            let held_until = self.news_due().filter(|_| unsent.is_none());
            let mut sent = Ok(());
            tokio::select! {
                biased;
                Some((id, answer)) = self.receiver.recv() => self.store(id, answer),
                request = self.input.next(), if room => match request {
                    Some(request) => sent = self.take(request),
                    None => self.input_ended = true,
                },
                () = self.link.room_for(unsent.unwrap_or_default()), if unsent.is_some() => {
                    if let Some(Unsent { request, .. }) = self.unsent.take() {
                        sent = self.send(request);
                    }
                }
                () = sleep_until(held_until), if held_until.is_some() => sent = self.tell(),
                () = sleep_until(deadline), if deadline.is_some() => {
                    return Some(Err(self.way.timed_out(RPCTypes::AppendEntries, self.patience)));
                }
            }
            if let Err(error) = sent {
                return Some(Err(rpc_error(error)));
            }
        }
    }

    /// Sends a request, or lets it wait for one that says more.
    fn take(&mut self, request: AppendEntriesRequest<TypeConfig>) -> Result<(), LinkError> {
        let news_only = request.entries.is_empty() && self.way.lane == Lane::Append;
        if !news_only {
            return self.send(request);
        }
        let (made, parking) = (Instant::now(), &self.way.links.parking);
        let is_awake = parking.is_awake(self.way.route.shard);
        let until = if is_awake { made + COMMIT_NEWS } else { parking.next_round(made, PARKED_NEWS_ROUNDS) };
        self.held_until = if self.held.is_empty() { until } else { until.min(self.held_until) };
        self.held.push_back((request, made));
        Ok(())
    }

    /// When the held news must be sent. It waits no longer than in an awake shard if it takes the room of entries.
    fn news_due(&self) -> Option<Instant> {
        let (_, made) = self.held.front()?;
        let is_in_the_way = self.held.len() >= limits::APPENDS_IN_FLIGHT / 2;
        Some(if is_in_the_way { self.held_until.min(*made + COMMIT_NEWS) } else { self.held_until })
    }

    /// Sends the newest of what was held, if there is any, for all of it.
    fn tell(&mut self) -> Result<(), LinkError> {
        match self.held.pop_back() {
            Some((newest, _)) => self.send(newest),
            None => Ok(()),
        }
    }

    /// Sends it, with what was held, or keeps it until there is room.
    fn send(&mut self, request: AppendEntriesRequest<TypeConfig>) -> Result<(), LinkError> {
        let encoded = codec::encode_append(self.way.route.shard, &request);
        let (prev, last, cut, bytes) = (encoded.prev, encoded.last, encoded.cut, encoded.bytes);
        let message = Message::Append(encoded.message);
        let Some(id) = self.link.send(self.way.route, message, bytes, &self.sender)? else {
            self.unsent = Some(Unsent { request, bytes });
            return Ok(());
        };
        self.in_flight_bytes += bytes;
        let sent = Instant::now();
        for (held, _) in self.held.drain(..) {
            let prev = held.prev_log_id;
            let rider = InFlight { id, prev, last: prev, cut: false, rides: true, bytes: 0, sent, answer: None };
            self.in_flight.push_back(rider);
        }
        let request = InFlight { id, prev, last, cut, rides: false, bytes, sent, answer: None };
        self.in_flight.push_back(request);
        Ok(())
    }

    fn store(&mut self, id: u64, answer: PeerAnswer) {
        let mut answer = Some(answer);
        // Riders stand before the request that carries them.
        for request in self.in_flight.iter_mut().filter(|request| request.id == id) {
            self.in_flight_bytes -= std::mem::take(&mut request.bytes);
            request.answer = if request.rides { answer.as_ref().map(rode) } else { answer.take() };
        }
    }

    /// Which answer to hand on next; those before it say nothing that it does not say.
    fn due(&self) -> Option<usize> {
        let whole = self.in_flight.iter().take_while(|request| request.answer.as_ref().is_some_and(is_whole)).count();
        whole.checked_sub(1).or_else(|| self.in_flight.get(whole)?.answer.as_ref().map(|_| whole))
    }

    /// Takes the requests through the one at `place` away, and hands its answer on.
    fn take_through(&mut self, place: usize) -> Option<Result<(AppendResult<TypeConfig>, bool), Error>> {
        let front = self.in_flight.drain(..=place).next_back()?;
        let answer = match front.answer? {
            Ok(Message::AppendResponse(response)) => {
                codec::decode_append_response(&response, front.prev, front.last).map_err(|e| bad(&e))
            }
            Ok(_) => Err(bad(&BadMessage::Unexpected)),
            Err(error) => Err(rpc_error(error)),
        };
        Some(answer.map(|answer| {
            let partial = answer.as_ref().is_ok_and(|matching| *matching != front.last);
            (answer, front.cut || partial)
        }))
    }
}

impl<S> Drop for Replication<'_, S> {
    fn drop(&mut self) {
        let ids: Vec<u64> = self.in_flight.iter().map(|request| request.id).collect();
        self.link.forget(&ids);
    }
}

/// The follower has everything that the request carried.
fn is_whole(answer: &PeerAnswer) -> bool {
    use internal::append_response::Result as R;
    matches!(answer, Ok(Message::AppendResponse(response)) if matches!(response.result, Some(R::Success(_))))
}

/// What the answer to a request says of the news that went with it: whoever has a part of its entries has had everything
/// before them.
fn rode(answer: &PeerAnswer) -> PeerAnswer {
    use internal::append_response::Result as R;
    match answer {
        Ok(Message::AppendResponse(response)) if matches!(response.result, Some(R::Partial(_))) => {
            Ok(Message::AppendResponse(internal::AppendResponse {
                result: Some(R::Success(true)),
                partial_none: false,
            }))
        }
        answer => answer.clone(),
    }
}

async fn sleep_until(deadline: Option<Instant>) {
    if let Some(deadline) = deadline {
        tokio::time::sleep_until(deadline).await;
    }
}

#[cfg(test)]
#[path = "client_tests.rs"]
mod tests;
