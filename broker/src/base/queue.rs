//! A bounded frame queue that a connection drains in batches. Only responses to bounded requests may exceed its budget.

use std::{
    collections::VecDeque,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use futures_util::Stream;
use parking_lot::Mutex;
use stentor_proto::Message;
use stentor_transport::line::{LineError, LineReader};
use tokio::sync::Notify;

/// A batch is closed when it has about so many bytes…
const BATCH_BYTES: usize = 64 * 1024;
/// …or so many frames, so that one poll stays short.
const BATCH_FRAMES: usize = 512;

/// Why a frame was not queued.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refused {
    /// Over the budget: later perhaps.
    Full,
    /// The line is gone: never again.
    Closed,
}

/// Frames on their way into one line.
pub(crate) struct FrameQueue<T> {
    state: Mutex<QueueState<T>>,
    space: Notify,
    budget_bytes: usize,
}

struct QueueState<T> {
    frames: VecDeque<(T, usize)>,
    bytes: usize,
    waker: Option<Waker>,
    closed: bool,
}

impl<T> QueueState<T> {
    fn takes(&self, bytes: usize, budget: usize) -> bool {
        self.bytes == 0 || self.bytes.saturating_add(bytes) <= budget
    }
}

impl<T> FrameQueue<T> {
    /// An open queue; [`Self::try_push`] keeps within `budget_bytes`.
    pub(crate) fn new(budget_bytes: usize) -> Arc<Self> {
        let state = QueueState { frames: VecDeque::new(), bytes: 0, waker: None, closed: false };
        Arc::new(Self { state: Mutex::new(state), space: Notify::new(), budget_bytes })
    }

    /// Queues an answer whose request was bounded already. False when the line is gone.
    pub(crate) fn push(&self, frame: T, bytes: usize) -> bool {
        self.put(frame, bytes, usize::MAX).is_ok()
    }

    /// Queues within the budget. A frame larger than the budget passes an empty queue.
    pub(crate) fn try_push(&self, frame: T, bytes: usize) -> Result<(), Refused> {
        self.put(frame, bytes, self.budget_bytes)
    }

    fn put(&self, frame: T, bytes: usize, budget: usize) -> Result<(), Refused> {
        let mut state = self.state.lock();
        if state.closed {
            return Err(Refused::Closed);
        }
        if !state.takes(bytes, budget) {
            return Err(Refused::Full);
        }
        state.bytes += bytes;
        state.frames.push_back((frame, bytes));
        let waker = state.waker.take();
        drop(state);
        if let Some(waker) = waker {
            waker.wake();
        }
        Ok(())
    }

    /// Ends the line; what is queued is forgotten.
    pub(crate) fn close(&self) {
        let mut state = self.state.lock();
        state.closed = true;
        state.frames = VecDeque::new();
        state.bytes = 0;
        let waker = state.waker.take();
        drop(state);
        if let Some(waker) = waker {
            waker.wake();
        }
        self.space.notify_waiters();
    }

    /// Returns at once while what waits is within twice the budget, else when it is again: whoever takes requests in
    /// whose answers go into this queue must wait here, or a caller that never reads could fill the memory.
    pub(crate) async fn room(&self) {
        self.until(|state| state.bytes <= 2 * self.budget_bytes).await;
    }

    /// Returns when [`Self::try_push`] takes so many bytes, as far as nobody is faster, or the line is gone.
    pub(crate) async fn room_for(&self, bytes: usize) {
        self.until(|state| state.takes(bytes, self.budget_bytes)).await;
    }

    async fn until(&self, has_room: impl Fn(&QueueState<T>) -> bool) {
        loop {
            let room = self.space.notified();
            {
                let state = self.state.lock();
                if state.closed || has_room(&state) {
                    return;
                }
            }
            room.await;
        }
    }

    /// What waits, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.state.lock().bytes
    }

    /// Whether the line is gone.
    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().closed
    }

    fn poll_batch(&self, context: &Context<'_>) -> Poll<Option<Vec<T>>> {
        let mut state = self.state.lock();
        if state.frames.is_empty() {
            if state.closed {
                return Poll::Ready(None);
            }
            state.waker = Some(context.waker().clone());
            return Poll::Pending;
        }
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES && batch.len() < BATCH_FRAMES {
            let Some((frame, frame_bytes)) = state.frames.pop_front() else { break };
            batch.push(frame);
            bytes += frame_bytes;
        }
        state.bytes -= bytes;
        drop(state);
        self.space.notify_waiters();
        Poll::Ready(Some(batch))
    }
}

/// Reads the next batch of requests once `answers` has space. Cancel-safe: nothing is read before then.
pub(crate) async fn next_batch<M: Message + Default, T>(
    inbound: &mut LineReader<M>,
    answers: &FrameQueue<T>,
) -> Result<Option<M>, LineError> {
    answers.room().await;
    inbound.next().await
}

/// The reading end. Dropping it closes the queue, so that writers learn that the line is gone.
pub(crate) struct Batches<T>(Arc<FrameQueue<T>>);

impl<T> Batches<T> {
    /// There must be one reader only.
    pub(crate) fn of(queue: Arc<FrameQueue<T>>) -> Self {
        Self(queue)
    }
}

impl<T> Stream for Batches<T> {
    type Item = Vec<T>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Vec<T>>> {
        self.0.poll_batch(context)
    }
}

impl<T> Drop for Batches<T> {
    fn drop(&mut self) {
        self.0.close();
    }
}

#[cfg(test)]
mod tests {
    use futures_util::StreamExt;

    use super::*;

    #[tokio::test]
    async fn frames_come_out_in_order_and_in_batches() {
        let queue = FrameQueue::new(10);
        let mut batches = Batches::of(queue.clone());
        assert!(queue.push(1, 6));
        assert_eq!(queue.try_push(2, 6), Err(Refused::Full));
        assert!(queue.push(3, 6));
        assert_eq!(batches.next().await, Some(vec![1, 3]));
        assert_eq!(queue.try_push(4, 60), Ok(()));
        assert_eq!(batches.next().await, Some(vec![4]));
    }

    #[tokio::test]
    async fn requests_wait_while_their_answers_fill_the_queue() {
        let queue = FrameQueue::new(10);
        let mut batches = Batches::of(queue.clone());
        queue.push(1, 20);
        assert!(futures_util::poll!(std::pin::pin!(queue.room())).is_ready());
        queue.push(2, 1);
        let mut room = std::pin::pin!(queue.room());
        assert!(futures_util::poll!(room.as_mut()).is_pending());
        assert_eq!(batches.next().await, Some(vec![1, 2]));
        room.await;
    }

    #[tokio::test]
    async fn a_waiting_writer_goes_on_when_there_is_room_and_ends_when_the_stream_does() {
        let queue = FrameQueue::new(10);
        let mut batches = Batches::of(queue.clone());
        assert!(queue.push(1, 10));
        let mut room = std::pin::pin!(queue.room_for(1));
        assert!(futures_util::poll!(room.as_mut()).is_pending());
        assert_eq!(batches.next().await, Some(vec![1]));
        room.await;
        assert_eq!(queue.try_push(2, 10), Ok(()));
        let mut room = std::pin::pin!(queue.room_for(1));
        assert!(futures_util::poll!(room.as_mut()).is_pending());
        drop(batches);
        room.await;
        assert!(queue.is_closed());
        assert!(!queue.push(5, 1));
    }
}
