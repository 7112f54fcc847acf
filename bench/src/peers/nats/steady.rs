//! The work `steady` on NATS, in its cheapest mapping with durable positions: a subject per conversation, and one
//! consumer per reader instead of one per conversation. Each consumer is a Raft group with heartbeats of its own.

use std::time::Instant;

use async_nats::{
    Subject,
    jetstream::consumer::{self, Consumer, push},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::time::sleep;

use super::{
    LOOK_EVERY, Led, Nats, READY_WITHIN, SERVERS,
    spread::{CONNECTING, Device, Publish, acknowledging, failed},
};
use crate::{
    BenchError, Outcome, Timing,
    peers::{PeerError, spread::Spread},
};

impl Nats {
    /// Publishes to the conversations in turn, and checks that every message was delivered and acknowledged.
    pub(super) async fn steady(
        &self,
        run: &str,
        (conversations, readers): (usize, usize),
        rate_per_s: f64,
        timing: Timing,
    ) -> Result<Outcome, PeerError> {
        // More streams cost NATS more CPU, since they share no fsync.
        let stream = self.one_stream(run).await?;
        let spread = Spread::at(Some(rate_per_s), 1);
        let connecting = stream::iter(0..readers).map(|n| self.reader(&stream, n, spread.clone()));
        let connected: Vec<_> = connecting.buffer_unordered(CONNECTING).try_collect().await?;
        let subjects: Vec<Subject> =
            (0..conversations).map(|n| format!("{}.{}.{n}", stream.name, n % readers).into()).collect();
        let (context, mut sent) = (self.context(stream.server), 0);
        let publish: Publish = Box::new(move |body| {
            let (context, subject) = (context.clone(), subjects[sent % subjects.len()].clone());
            sent += 1;
            Box::pin(async move { context.publish(subject, body).await.map(drop).map_err(|error| error.to_string()) })
        });
        let outcome = self.deliver(&spread, publish, Some(rate_per_s), timing).await?;
        let (deadline, stored) = (Instant::now() + READY_WITHIN, self.messages(&stream.name).await?);
        // The last acknowledgements count only when they are replicated.
        while let acknowledged = acknowledged(&connected).await?
            && acknowledged != stored
        {
            if Instant::now() > deadline {
                let wrong =
                    format!("{} has {stored} messages, and its readers acknowledged {acknowledged}", stream.name);
                return Err(BenchError::Wrong(wrong).into());
            }
            sleep(LOOK_EVERY).await;
        }
        drop(connected);
        self.remove(run, 1).await?;
        Ok(outcome)
    }

    /// A durable consumer of one reader's conversations, and its device. A single wildcard is the cheapest filter.
    async fn reader(
        &self,
        stream: &Led,
        n: usize,
        spread: Spread,
    ) -> Result<(Consumer<push::Config>, Device), PeerError> {
        let config = push::Config {
            durable_name: Some(format!("reader-{n}")),
            deliver_subject: format!("to.{}.{n}", stream.name),
            filter_subject: format!("{}.{n}.*", stream.name),
            ack_policy: consumer::AckPolicy::Explicit,
            num_replicas: SERVERS,
            ..Default::default()
        };
        let consumer = self.consumer(stream, config, "make a durable consumer").await?;
        let messages = consumer.messages().await.map_err(|e| failed("subscribe")(&e))?;
        Ok((consumer, Device::from_iter([acknowledging(n, messages, spread)])))
    }
}

/// The number of deliveries that all consumers have acknowledged.
async fn acknowledged(readers: &[(Consumer<push::Config>, Device)]) -> Result<u64, PeerError> {
    let mut sum = 0;
    for (consumer, _) in readers {
        sum += consumer.get_info().await.map_err(|e| failed("look at a consumer")(&e))?.ack_floor.consumer_sequence;
    }
    Ok(sum)
}
