//! Wakes sessions together for news that can wait: receipts, typing indicators and confirmations of cursors. Such frames then
//! share wake-ups and datagrams. Any other wake-up of a session takes them along.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use stentor_proto::frame::ServerFrame;
use stentor_session::signals::TYPING;
use tokio::{sync::Notify, task::yield_now, time::sleep};

use crate::inbox::Inbox;

const TICK: Duration = Duration::from_millis(50);
/// Sessions that are woken before sends and deliveries get their turn.
const SESSIONS_PER_TURN: usize = 16;

/// When news must reach its session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Urgency {
    Now,
    /// With the next tick, since a person sees it.
    Soon,
    /// Within 10 ticks.
    Background,
}

impl Urgency {
    pub(crate) fn of(hint: &ServerFrame) -> Self {
        match hint {
            ServerFrame::Received(_) | ServerFrame::CursorsMoved(_) => Self::Soon,
            ServerFrame::Signaled(signal) if signal.content_type == TYPING => Self::Soon,
            _ => Self::Now,
        }
    }

    pub(crate) fn ticks(self) -> Option<u8> {
        match self {
            Self::Now => None,
            Self::Soon => Some(1),
            Self::Background => Some(10),
        }
    }
}

/// The inboxes with news that waits, each at most once.
#[derive(Default)]
pub(crate) struct Wakeups {
    scheduled: Mutex<Vec<Arc<Inbox>>>,
    has_work: Notify,
}

impl Wakeups {
    pub(crate) fn schedule(&self, inbox: Arc<Inbox>) {
        let mut scheduled = self.scheduled.lock();
        scheduled.push(inbox);
        if scheduled.len() == 1 {
            self.has_work.notify_one();
        }
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(&self) {
        loop {
            self.has_work.notified().await;
            sleep(TICK).await;
            let (scheduled, mut due) = (std::mem::take(&mut *self.scheduled.lock()), Vec::new());
            for inbox in scheduled {
                match inbox.count_tick() {
                    Some(0) => due.push(inbox),
                    Some(_) => self.schedule(inbox),
                    None => {}
                }
            }
            for turn in due.chunks(SESSIONS_PER_TURN) {
                turn.iter().for_each(|inbox| inbox.wake());
                yield_now().await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::{Bytes, ids::Seq};
    use stentor_session::delivery::HeadNews;
    use tokio::time::{Instant, timeout};

    use super::{Urgency::*, *};
    use crate::fanout::Place;

    const PLACE: Place = Place::new(0, 1);

    fn start() -> (Arc<Wakeups>, Arc<Inbox>) {
        let wakeups = Arc::new(Wakeups::default());
        let running = wakeups.clone();
        tokio::spawn(async move { running.run().await });
        (wakeups, Arc::default())
    }

    #[tokio::test(start_paused = true)]
    async fn the_most_urgent_news_or_a_burst_decides_when_a_session_wakes() {
        let (wakeups, inbox) = start();
        let cases: [(&[Urgency], u32); 4] =
            [(&[Background], 10), (&[Background, Soon], 1), (&[Soon, Now], 0), (&[Soon; 8], 0)];
        for (urgencies, ticks) in cases {
            let began = Instant::now();
            assert!(urgencies.iter().all(|urgency| inbox.hint(PLACE, &Bytes::new(), *urgency, &wakeups)));
            inbox.changed().await;
            assert_eq!((began.elapsed(), inbox.take().hints.len()), (TICK * ticks, urgencies.len()));
            assert!(timeout(TICK * 20, inbox.changed()).await.is_err(), "news that was taken wakes nobody");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_session_is_scheduled_once_and_its_hints_keep_their_order() {
        let (wakeups, inbox) = start();
        for _ in 0..3 {
            inbox.hint(PLACE, &Bytes::new(), Soon, &wakeups);
            inbox.head(PLACE, HeadNews::new(Seq(2), Seq(1), false));
            inbox.hint(PLACE, &Bytes::new(), Soon, &wakeups);
            assert!(inbox.take().hints.iter().map(|hint| hint.is_early).eq([true, false]));
        }
        assert_eq!(wakeups.scheduled.lock().len(), 1);
    }
}
