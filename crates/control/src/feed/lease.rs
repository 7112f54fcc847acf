//! Which holder may read and acknowledge for each consumer of a shard. Leases live in the leader's memory, since leases in
//! the log would keep shards from parking. They prevent double work; delivery at least once does not depend on them.

use std::collections::BTreeMap;

use stentor_engine::{
    dedup::send_no::hash_words,
    feed::{MAX_CONSUMERS, consumer},
};
use stentor_proto::{internal::FeedConsumersRow, reason::Reason};

/// The leases that one leader has granted in one term.
#[derive(Debug, Default)]
pub struct Leases {
    term: u64,
    claims: u64,
    /// By app and consumer.
    holders: BTreeMap<String, BTreeMap<String, u64>>,
}

impl Leases {
    /// Gives a consumer to a new holder, and returns its number. `row` lists the app's consumers.
    pub fn claim(&mut self, (term, now_ms): (u64, u64), app: &str, name: &str, row: &FeedConsumersRow) -> u64 {
        self.claims += 1;
        // The time tells the terms of a restored cluster from those of the lost one.
        let holder = hash_words([term, now_ms, self.claims]).max(1);
        let holders = self.of(term, app);
        holders.retain(|known, _| consumer(row, known).is_some());
        holders.insert(name.into(), holder);
        holder
    }

    /// Checks a holder; 0 needs no lease. Without a claim in this term, the first holder of an earlier term keeps the lease.
    ///
    /// # Errors
    /// [`Reason::FeedTaken`].
    pub fn check(&mut self, term: u64, app: &str, name: &str, holder: u64) -> Result<(), Reason> {
        if holder == 0 {
            return Ok(());
        }
        let holders = self.of(term, app);
        match holders.get(name) {
            Some(&current) if current != holder => return Err(Reason::FeedTaken),
            None if holders.len() < MAX_CONSUMERS => drop(holders.insert(name.into(), holder)),
            _ => {}
        }
        Ok(())
    }

    fn of(&mut self, term: u64, app: &str) -> &mut BTreeMap<String, u64> {
        if term > self.term {
            (self.term, self.holders) = (term, BTreeMap::new());
        }
        self.holders.entry(app.into()).or_default()
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::internal::FeedConsumerRow;

    use super::*;

    #[test]
    fn a_claim_ends_the_earlier_lease_and_a_new_leader_keeps_the_first_holder_that_comes() {
        let one = FeedConsumerRow { name: "one".into(), ..FeedConsumerRow::default() };
        let row = FeedConsumersRow { consumers: vec![one], ..FeedConsumersRow::default() };
        let mut leases = Leases::default();
        let [first, second] = [(); 2].map(|()| leases.claim((3, 9), "app", "one", &row));
        let check = |leases: &mut Leases, term, holder| leases.check(term, "app", "one", holder).is_ok();
        assert_eq!([first, second, 0].map(|holder| check(&mut leases, 3, holder)), [false, true, true]);
        assert_eq!(leases.check(3, "other", "one", first), Ok(()));
        assert_eq!([first, second].map(|holder| check(&mut leases, 4, holder)), [true, false]);
        assert_ne!(Leases::default().claim((4, 9), "app", "one", &row), first);
    }
}
