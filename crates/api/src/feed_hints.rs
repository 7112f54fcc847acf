//! Lets a node wait for a feed's next entry, or for a bot's next update, without polling the shard.
//!
//! A wait is registered with all replicas of the shard. Only the leader answers: once, when the head moves or when the
//! leadership changes. A new leader therefore has the waits already. Hints can be lost, so waits are registered again.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use stentor_proto::{
    ids::{AppId, ShardId},
    internal::{FeedMoved, FeedWait},
};
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

/// A registration is repeated after this time. That neither wakes the shard nor reads its disk.
const RENEW: Duration = Duration::from_secs(15);
/// The fewest new topics between two removals of unused ones.
const SPARE_TOPICS: usize = 256;

/// What the waiters of one feed or inbox share.
#[derive(Clone, Copy, Default)]
struct Topic {
    /// The head in the latest hint.
    head: Option<u64>,
    /// Counts the hints without a head, which end all waits.
    resets: u64,
    /// The position of the registration that no hint has answered yet, and when it must be repeated.
    registered: Option<(u64, Instant)>,
}

/// The shard, the app and the inbox.
type Key = (u32, String, String);

#[derive(Default)]
struct Topics {
    by_key: BTreeMap<Key, watch::Sender<Topic>>,
    /// The size at which the topics without waiters are removed. Until then, a repeated wait reuses its registration.
    prune_at: usize,
}

/// The waiting consumers of one node.
#[derive(Default)]
pub struct FeedHints(Mutex<Topics>);

impl FeedHints {
    /// Waits until the head may differ from `after`: that of the bot's inbox, or without a bot that of the feed. `register`
    /// sends a wait to all replicas of the shard.
    pub async fn wait<F>(
        &self,
        (app, inbox): (&AppId, &str),
        shard: ShardId,
        after: u64,
        register: impl Fn(FeedWait) -> F,
    ) where
        F: Future<Output = ()>,
    {
        let (topic, mut hints) = {
            let mut topics = self.0.lock();
            if topics.by_key.len() >= topics.prune_at {
                topics.by_key.retain(|_, topic| topic.receiver_count() > 0);
                topics.prune_at = topics.by_key.len() * 2 + SPARE_TOPICS;
            }
            let topic = topics.by_key.entry((shard.0, app.to_string(), inbox.to_owned())).or_default();
            (topic.clone(), topic.subscribe())
        };
        let resets = hints.borrow().resets;
        loop {
            let now = Instant::now();
            let shared = topic.borrow().registered.filter(|&(position, until)| position == after && until > now);
            let until = shared.map_or(now + RENEW, |(_, until)| until);
            if shared.is_none() {
                register(FeedWait { shard: shard.0, app: app.to_string(), after, inbox: inbox.to_owned() }).await;
                // A hint that came meanwhile may have used the registration up.
                topic.send_if_modified(|topic| {
                    topic.registered = hints.has_changed().is_ok_and(|it| !it).then_some((after, until));
                    false
                });
            }
            if timeout_at(until, hints.changed()).await.is_ok() {
                let hinted = *hints.borrow_and_update();
                if hinted.resets != resets || hinted.head.is_some_and(|head| head != after) {
                    return;
                }
            }
        }
    }

    /// Takes a leader's hint.
    pub fn moved(&self, FeedMoved { shard, app, head, inbox }: FeedMoved) {
        if let Some(topic) = self.0.lock().by_key.get(&(shard, app, inbox)) {
            topic.send_modify(|topic| {
                *topic = Topic { head, resets: topic.resets + u64::from(head.is_none()), registered: None };
            });
        }
    }

    /// Makes all waiters register again, after a change of a connection or of the placement.
    pub fn renew(&self) {
        self.0.lock().by_key.retain(|_, topic| {
            topic.send_modify(|topic| (topic.head, topic.registered) = (None, None));
            topic.receiver_count() > 0
        });
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, future::ready, pin::pin};

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn only_topics_with_waiters_are_kept() {
        let (hints, app) = (FeedHints::default(), AppId::new("a").unwrap());
        let wait = |shard| hints.wait((&app, ""), ShardId(shard), 0, |_| ready(()));
        let mut waiting = pin!(wait(0));
        assert_eq!(waiting.as_mut().now_or_never(), None);
        for shard in 1..2_000 {
            assert_eq!(wait(shard).now_or_never(), None);
        }
        assert!(hints.0.lock().by_key.len() <= SPARE_TOPICS + 2);
        hints.moved(FeedMoved { shard: 0, app: "a".into(), head: Some(1), inbox: String::new() });
        assert_eq!(waiting.now_or_never(), Some(()));
    }

    #[tokio::test]
    async fn waiters_share_a_registration_and_end_only_when_their_head_has_moved() {
        let (hints, app, registered) = (FeedHints::default(), AppId::new("a").unwrap(), Cell::new(0));
        let register = |_| {
            registered.set(registered.get() + 1);
            ready(())
        };
        let moved = |shard, head| hints.moved(FeedMoved { shard, app: "a".into(), head, inbox: String::new() });
        let wait = |after| hints.wait((&app, ""), ShardId(1), after, register);
        let (mut first, mut second, mut ahead) = (pin!(wait(5)), pin!(wait(5)), pin!(wait(7)));
        assert_eq!([first.as_mut().now_or_never(), second.as_mut().now_or_never()], [None; 2]);
        assert_eq!(registered.get(), 1);
        moved(2, Some(9));
        hints.moved(FeedMoved { shard: 1, app: "a".into(), head: None, inbox: "bot".into() });
        hints.renew();
        assert_eq!([first.as_mut().now_or_never(), ahead.as_mut().now_or_never()], [None; 2]);
        assert_eq!(registered.get(), 3);
        moved(1, Some(7));
        assert_eq!(
            [first.now_or_never(), ahead.as_mut().now_or_never(), second.now_or_never()],
            [Some(()), None, Some(())]
        );
        assert_eq!(registered.get(), 4, "the hint has used the registration up");
        moved(1, None);
        moved(1, Some(7));
        assert_eq!(ahead.now_or_never(), Some(()), "a later hint does not hide a new leader");
    }
}
