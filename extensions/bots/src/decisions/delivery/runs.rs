//! Delivers several conversations at a time. Each update joins its conversation's queue when it is read, so that it stays in
//! the inbox until its own request has succeeded.

use std::collections::BTreeMap;

use stentor_proto::v1::BotUpdate;
use stentor_worker::decisions::Failure;

use super::{Delivery, retries::OVERTAKEN};

/// Updates of one conversation. They are sent in order, until one fails or their round is over.
#[derive(Debug)]
pub struct Run {
    /// Never empty.
    pub updates: Vec<BotUpdate>,
    queue: String,
}

impl Delivery {
    /// Divides a round among the free connections. The other updates wait, and are read again.
    pub fn start_runs(&mut self, now_ms: u64, updates: Vec<BotUpdate>, connections: usize) -> Vec<Run> {
        let mut runs: BTreeMap<String, Vec<BotUpdate>> = BTreeMap::new();
        for update in updates {
            if !self.retries.contains(update.number) {
                self.hold(&update);
            }
            if let Some(run) = runs.get_mut(&update.conversation) {
                run.push(update);
                continue;
            }
            let queue = if self.retries.is_next_overtaken(&update) { OVERTAKEN } else { &update.conversation };
            let is_due = self.retrying == Some(update.number) || self.retries.is_due(now_ms, &update);
            if is_due && self.retries.running.len() < connections && self.retries.running.insert(queue.to_owned()) {
                runs.insert(queue.to_owned(), vec![update]);
            }
        }
        if self.retrying.is_some() {
            *self.handled() = runs.values().map(Vec::len).sum::<usize>() as u32;
        }
        runs.into_iter().map(|(queue, updates)| Run { updates, queue }).collect()
    }

    /// The first `delivered` updates of a run were accepted. `failure` is that of the next one, with the times of its attempt.
    /// Returns whether all conversations must wait.
    pub fn end_run(&mut self, run: &Run, delivered: usize, failure: Option<&((u64, u64), Failure)>) -> bool {
        self.retries.running.remove(&run.queue);
        for update in run.updates.iter().take(delivered) {
            if self.retries.is_untried(update) {
                self.retries.health.record(Ok(()));
            }
            if self.retries.contains(update.number) {
                self.delivered(update);
            }
        }
        // What is left of a queue comes with a retry's read, which is short for a slow receiver.
        let earlier = if delivered < run.updates.len() { 0 } else { self.handled[1] };
        self.handled[1] = earlier.max(delivered as u32);
        let failed = run.updates.get(delivered).filter(|update| self.retries.contains(update.number));
        let Some((update, (times, failure))) = failed.zip(failure) else { return false };
        if self.retries.is_untried(update) {
            self.retries.health.record(Err(failure.cause));
        }
        self.failed(*times, update, failure)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use stentor_worker::decisions::Cause;
    use twox_hash::XxHash3_64;

    use super::*;
    use crate::decisions::delivery::Read;

    /// Runs a delivery on a virtual clock. `inbox` maps numbers to conversations, and `respond` returns a request's status and
    /// duration. Returns when each update was accepted, and the most requests in flight.
    fn deliver(
        inbox: &mut BTreeMap<u64, u64>,
        connections: usize,
        mut respond: impl FnMut(u64) -> (u16, u64),
    ) -> (Vec<(u64, u64)>, usize) {
        let (mut delivery, mut accepted, mut peak, mut now_ms) = (Delivery::default(), Vec::new(), 0, 0);
        let mut flying: Vec<(u64, Run, usize, Option<u16>)> = Vec::new();
        while !inbox.is_empty() && now_ms < 100_000 {
            now_ms += 1;
            for (_, run, delivered, status) in flying.extract_if(.., |it| it.0 <= now_ms).collect::<Vec<_>>() {
                accepted.extend(run.updates[..delivered].iter().map(|update| (update.number, now_ms)));
                let failure = status.map(|it| Failure { cause: Cause::of_status(it), ..Failure::default() });
                delivery.end_run(&run, delivered, failure.map(|it| ((now_ms, now_ms), it)).as_ref());
            }
            let Read { after, limit, retry_in_ms } = delivery.next_read(now_ms);
            for (from, upto) in if retry_in_ms.is_some() { delivery.unconfirmed() } else { vec![(0, after)] } {
                inbox.retain(|&number, _| number <= from || upto < number);
            }
            let page = inbox.range(after + 1..).take(limit as usize);
            let updates: Vec<_> = page
                .map(|(&number, id)| BotUpdate { number, conversation: id.to_string(), ..Default::default() })
                .collect();
            delivery.begin_round(&updates);
            for run in delivery.start_runs(now_ms, updates, connections) {
                let (mut end_ms, mut delivered, mut failure) = (now_ms, 0, None);
                while delivered < run.updates.len() && failure.is_none() && end_ms < now_ms + 100 {
                    let (status, ms) = respond(run.updates[delivered].number);
                    end_ms += ms;
                    if status == 200 { delivered += 1 } else { failure = Some(status) }
                }
                flying.push((end_ms, run, delivered, failure));
            }
            let conversations: BTreeSet<_> = flying.iter().map(|it| &it.1.queue).collect();
            assert_eq!(conversations.len(), flying.len(), "one request per conversation");
            peak = peak.max(flying.len());
        }
        (accepted, peak)
    }

    #[test]
    fn a_slow_or_failing_conversation_holds_up_no_other() {
        let mut inbox: BTreeMap<u64, u64> = (1..=400).map(|number| (number, number % 20)).collect();
        let respond = |number: u64| [(500, 10), (200, 60_000)].get(number as usize % 20).copied().unwrap_or((200, 200));
        let (accepted, peak) = deliver(&mut inbox, 10, respond);
        let others: Vec<_> = accepted.iter().filter(|(number, _)| number % 20 > 1).collect();
        assert_eq!((others.len(), peak, inbox.len()), (360, 10, 39));
        // One at a time, they would take 72 s.
        assert!(others.iter().all(|(_, at_ms)| *at_ms < 12_000), "{:?}", others.last());
    }

    #[test]
    fn random_errors_lose_nothing_and_reorder_no_conversation() {
        for seed in 0..30_u64 {
            let mut draws = 0_u64;
            let mut below = |limit: u64| {
                draws += 1;
                XxHash3_64::oneshot_with_seed(seed, &draws.to_le_bytes()) % limit
            };
            let all: BTreeMap<u64, u64> = (1..=200).map(|number| (number, below(7))).collect();
            let (mut inbox, connections) = (all.clone(), 2 + below(8) as usize);
            let respond = |_| ([500, 503].get(below(20) as usize).copied().unwrap_or(200), below(150));
            let (accepted, peak) = deliver(&mut inbox, connections, respond);
            assert!(inbox.is_empty() && accepted.len() == 200 && peak <= connections, "seed {seed}");
            for conversation in 0..7 {
                let numbers = accepted.iter().map(|it| it.0).filter(|number| all[number] == conversation);
                assert!(numbers.is_sorted(), "seed {seed}");
            }
        }
    }
}
