//! Queues reads at a shard's leader: admits them, runs them in fair order, and sheds those that have waited too long.

use std::time::Duration;

use stentor_api::overload::Permit;
use stentor_control::overload::{Owner, Shed};
use stentor_flow::limits;
use stentor_proto::{
    ids::ShardId,
    internal::{
        HeadsDone, LookupDone, ReadDone, broker_frame::Frame as Out, gateway_frame::Frame as In, lookup_done, read_done,
    },
    reason::Reason,
    v1::Refusal,
};
use stentor_telemetry::Span;
use stentor_transport::request_context::OpenSpan;
use tokio::time::timeout;

use super::{Node, local, router::refusal_of};
use crate::base::read_slots::ReadSlots;

/// No gateway or broker waits longer for a response.
const READ_TIMEOUT: Duration = Duration::from_millis(limits::ANSWER_WITHIN_MS);

/// A read at a shard's leader.
pub(crate) struct QueuedRead {
    frame: In,
    owner: Owner,
    permit: Permit,
    span: Option<Box<Span>>,
}

/// What becomes of a read that arrives.
pub(crate) enum Arrival {
    Queued(QueuedRead),
    Refused(Out),
    /// This broker does not lead the shard. [`local::call`] says so without waiting in a queue.
    NotLeader(In),
}

pub(crate) fn admit(node: &Node, frame: In) -> Arrival {
    let (id, shard, refuse) = header(&frame);
    let Some(hosted) = node.replicas.get(shard).filter(|hosted| hosted.ready()) else {
        return Arrival::NotLeader(frame);
    };
    let owner = Owner::of_frame(&frame);
    let span = begin_span(node, &frame, shard);
    match hosted.reads.admit(owner, frame.encoded_len()) {
        Ok(permit) => Arrival::Queued(QueuedRead { frame, owner, permit, span }),
        Err(reason) => Arrival::Refused(end_span(span, refuse(id, reason.refusal()))),
    }
}

/// Serves a read of this broker's own API or tasks.
pub(crate) async fn call(node: &Node, frame: In) -> Out {
    match admit(node, frame) {
        Arrival::Queued(read) => read.run(node, &node.read_slots, async {}).await,
        Arrival::Refused(response) => response,
        Arrival::NotLeader(frame) => Box::pin(local::call(node, frame)).await,
    }
}

impl QueuedRead {
    /// Waits for its slots and for `room` for the response, and reads.
    pub(crate) async fn run(self, node: &Node, slots: &ReadSlots, room: impl Future<Output = ()>) -> Out {
        let Self { frame, owner, mut permit, span } = self;
        let (id, shard, refuse) = header(&frame);
        let mut frame = Some(frame);
        let read = async {
            room.await;
            // Boxed here, so that a waiting read stays small.
            Some(Box::pin(local::call(node, frame.take_if(|_| !permit.is_stale())?)).await)
        };
        let (cause, reason) = match timeout(READ_TIMEOUT, slots.run(shard, owner, read)).await {
            Ok(Some(response)) => {
                permit.mark_served();
                return end_span(span, response);
            }
            Ok(None) => (Shed::Age, Reason::Overloaded),
            Err(_) => (Shed::Abandoned, Reason::Unavailable),
        };
        permit.count_shed(cause);
        end_span(span, refuse(id, reason.refusal()))
    }
}

/// The span of a read for a traced call.
fn begin_span(node: &Node, frame: &In, shard: ShardId) -> Option<Box<Span>> {
    let parent = match frame {
        In::Read(it) => it.trace.as_deref(),
        In::Heads(it) => it.trace.as_deref(),
        In::Lookup(it) => it.trace.as_deref(),
        _ => None,
    };
    node.hook.traces.as_ref()?.shard_span(*parent?, "read", shard.0)
}

fn end_span(span: Option<Box<Span>>, response: Out) -> Out {
    if let Some(span) = span
        && let Some(refusal) = refusal_of(&response)
    {
        span.refuse(refusal);
    }
    response
}

/// A read's id, its shard, and the constructor of its refusal.
fn header(frame: &In) -> (u64, ShardId, fn(u64, Refusal) -> Out) {
    let page = |id, refusal| Out::Read(ReadDone { id, result: Some(read_done::Result::Refusal(refusal)) });
    let heads = |id, refusal| Out::Heads(HeadsDone { id, refusal: Some(refusal), ..Default::default() });
    let lookup = |id, refusal| Out::Lookup(LookupDone { id, result: Some(lookup_done::Result::Refusal(refusal)) });
    match frame {
        In::Read(it) => (it.id, ShardId(it.shard), page),
        In::Heads(it) => (it.id, ShardId(it.shard), heads),
        In::Lookup(it) => (it.id, ShardId(it.shard), lookup),
        // Other frames are no reads, and never come here.
        _ => (0, ShardId(0), lookup),
    }
}
