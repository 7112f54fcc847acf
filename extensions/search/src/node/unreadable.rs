//! Reads around the damaged events of a conversation, and lists the ranges that an indexer has skipped. Callers supply the I/O.

use std::collections::BTreeMap;

use stentor_proto::{
    internal::{SearchRange, SearchShard},
    reason::Reason,
    v1::Refusal,
};

use crate::Scope;

/// Conversations per app and shard that are listed. Further ones are found by a new scan.
pub(super) const MAX_CONVERSATIONS: usize = 64;
/// If this many events in a row cannot be read, the conversation itself is damaged.
const MAX_GAP: u64 = 1 << 32;
/// Conversations that the status names.
const MAX_NAMED: usize = 3;

/// `None` if the failure of a read concerns only its conversation, and would repeat.
pub(super) fn readable<T>(read: Result<T, Refusal>) -> Result<Option<T>, Refusal> {
    match read {
        Err(refusal) if [Reason::Damaged, Reason::BadId].iter().any(|it| it.code() == refusal.reason) => Ok(None),
        read => read.map(Some),
    }
}

/// What a range begins with.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next<T> {
    Page(T),
    /// Damaged events, up to this seq.
    Gap(u64),
}

/// Reads at most `limit` events, and stops before damage. `read` takes a seq and the number of events after it.
///
/// The end of a gap is found by exponential search. Two gaps can count as one if fewer events lie between them than in the first.
pub(super) async fn read_next<T, F: Future<Output = Result<T, Refusal>>>(
    (after, last): (u64, u64),
    limit: u32,
    read: impl Fn(u64, u32) -> F,
) -> Result<Next<T>, Refusal> {
    let mut limit = last.saturating_sub(after).min(limit.into()).max(1) as u32;
    while limit > 0 {
        if let Some(page) = readable(read(after, limit).await)? {
            return Ok(Next::Page(page));
        }
        limit /= 2;
    }
    // The gap ends between these two.
    let (mut low, mut high) = (after.saturating_add(1), last);
    while low < high && low - after < MAX_GAP {
        let probe = low + (low - after - 1).min((high - low) / 2);
        match readable(read(probe, 1).await)? {
            Some(_) => high = probe,
            None => low = probe + 1,
        }
    }
    Ok(Next::Gap(high))
}

/// Reads events by their seqs. Returns the pages, and the seqs that are damaged.
pub(super) async fn read_seqs<T, F: Future<Output = Result<T, Refusal>>>(
    seqs: Vec<u64>,
    read: impl Fn(Vec<u64>) -> F,
) -> Result<(Vec<T>, Vec<u64>), Refusal> {
    let (mut pending, mut pages, mut damaged) = (vec![seqs], Vec::new(), Vec::new());
    while let Some(mut seqs) = pending.pop() {
        match readable(read(seqs.clone()).await)? {
            Some(page) => pages.push(page),
            None if seqs.len() > 1 => pending.extend([seqs.split_off(seqs.len() / 2), seqs]),
            None => damaged.extend(seqs),
        }
    }
    Ok((pages, damaged))
}

/// Lists a range, or widens that of its conversation.
pub(super) fn remember(state: &mut SearchShard, range: SearchRange) {
    if let Some(known) = state.unreadable.iter_mut().find(|known| known.conversation == range.conversation) {
        known.after_seq = known.after_seq.min(range.after_seq);
        known.last_seq = known.last_seq.max(range.last_seq);
    } else if state.unreadable.len() < MAX_CONVERSATIONS {
        state.unreadable.push(range);
    } else {
        state.more_unreadable = true;
    }
}

/// What the index lacks of some shards of an app.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Damage {
    /// The last skipped seq by conversation.
    last_seqs: BTreeMap<String, u64>,
    /// A list has overflowed, so any conversation can be affected.
    has_more: bool,
}

impl Damage {
    pub(super) fn add(&mut self, state: &SearchShard) {
        self.last_seqs.extend(state.unreadable.iter().map(|range| (range.conversation.clone(), range.last_seq)));
        self.has_more |= state.more_unreadable;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.last_seqs.is_empty() && !self.has_more
    }

    /// Whether a search in this scope can miss a message.
    pub(super) fn affects(&self, scope: &Scope) -> bool {
        let Scope::Conversations(visible) = scope else { return !self.is_empty() };
        visible.iter().any(|it| {
            self.has_more || self.last_seqs.get(it.conversation.as_str()).is_some_and(|&last| last >= it.first_seq)
        })
    }

    /// For `SearchStatus.problem`; empty without damage.
    pub(super) fn problem(&self) -> String {
        let mut names: Vec<String> = self.last_seqs.keys().take(MAX_NAMED).map(|id| format!("`{id}`")).collect();
        if self.has_more || self.last_seqs.len() > MAX_NAMED {
            names.push("further conversations".to_owned());
        }
        if names.is_empty() { String::new() } else { format!("damaged events are not indexed in {}", names.join(", ")) }
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, future::ready};

    use futures_util::FutureExt;
    use stentor_proto::backoff::Draws;

    use super::*;
    use crate::{Visible, tests::room};

    #[test]
    fn exactly_the_damaged_events_are_skipped() {
        for seed in 0..300 {
            let mut draws = Draws::new(seed);
            let (head, first, length) = (1 + draws.below(600), 1 + draws.below(200), 1 + draws.below(100));
            let single = first + 2 * length + draws.below(50);
            let is_damaged = |seq: &u64| (first..first + length).contains(seq) || *seq == single;
            let expected: (Vec<u64>, Vec<u64>) = (1..=head).partition(|seq| !is_damaged(seq));
            let read = |seqs: Vec<u64>| {
                ready(if seqs.iter().any(is_damaged) { Err(Reason::Damaged.refusal()) } else { Ok(seqs) })
            };
            let (pages, damaged) = read_seqs((1..=head).collect(), read).now_or_never().unwrap().unwrap();
            assert_eq!((pages.concat(), damaged), expected, "seed {seed}");

            let page = |after: u64, limit: u32| read((after + 1..=head).take(limit as usize).collect());
            for last in [head, u64::MAX] {
                let (mut found, mut skipped, mut after) = (Vec::<u64>::new(), Vec::<u64>::new(), 0);
                while after < head {
                    match read_next((after, last), 100, page).now_or_never().unwrap().unwrap() {
                        Next::Page(seqs) => found.extend(seqs),
                        Next::Gap(end) => skipped.extend(after + 1..=end.min(head + 1)),
                    }
                    after = (found.len() + skipped.len()) as u64;
                }
                assert_eq!((found, skipped), expected, "seed {seed}, up to {last}");
            }
        }
    }

    #[test]
    fn an_unreadable_conversation_takes_few_reads_and_an_outage_skips_nothing() {
        let reads = Cell::new(0);
        let next = |reason: Reason| {
            let read = |_: u64, _: u32| {
                reads.set(reads.get() + 1);
                ready(Err::<(), Refusal>(reason.refusal()))
            };
            read_next((0, u64::MAX), 1_000, read).now_or_never().unwrap()
        };
        assert_eq!((next(Reason::Damaged), reads.get()), (Ok(Next::Gap(u64::MAX)), 42));
        assert_eq!(next(Reason::Unavailable), Err(Reason::Unavailable.refusal()));
    }

    #[test]
    fn damage_affects_those_who_see_it_and_everybody_once_the_list_overflows() {
        let range = |id: usize, after_seq, last_seq| SearchRange { conversation: id.to_string(), after_seq, last_seq };
        let scope = |id: &str, first_seq| Scope::Conversations(vec![Visible { conversation: room(id), first_seq }]);
        let scopes = [Scope::App, scope("0", 9), scope("0", 10), scope("other", 0)];
        let (mut state, mut damage) = (SearchShard::default(), Damage::default());
        assert!(!damage.affects(&Scope::App) && damage.problem().is_empty());
        remember(&mut state, range(0, 8, 9));
        remember(&mut state, range(0, 1, 2));
        damage.add(&state);
        assert_eq!(state.unreadable, [range(0, 1, 9)]);
        assert_eq!(scopes.each_ref().map(|scope| damage.affects(scope)), [true, true, false, false]);
        assert_eq!(damage.problem(), "damaged events are not indexed in `0`");
        (0..100).for_each(|id| remember(&mut state, range(id, 5, 6)));
        damage.add(&state);
        assert_eq!(state.unreadable.len(), MAX_CONVERSATIONS);
        assert!(scopes.iter().all(|scope| damage.affects(scope)));
    }
}
