//! Sets of seqs as lists of ranges, which are ascending and do not overlap.

use crate::v1::SeqRange;

/// The set of one range, which can be empty.
pub fn of(from: u64, to: u64) -> Vec<SeqRange> {
    if from <= to { vec![SeqRange { from, to }] } else { Vec::new() }
}

/// Whether a list is ascending, without overlaps and without empty ranges.
pub fn is_valid(ranges: &[SeqRange]) -> bool {
    ranges.iter().all(|it| it.from <= it.to) && ranges.is_sorted_by(|a, b| a.to < b.from)
}

/// Whether the set has this seq.
pub fn contains(ranges: &[SeqRange], seq: u64) -> bool {
    first_from(ranges, seq) == Some(seq)
}

/// The lowest seq of the set that is not below `seq`.
pub fn first_from(ranges: &[SeqRange], seq: u64) -> Option<u64> {
    ranges.get(ranges.partition_point(|it| it.to < seq)).map(|it| it.from.max(seq))
}

/// The set of these ranges, which can be in any order.
pub fn union(ranges: impl IntoIterator<Item = SeqRange>) -> Vec<SeqRange> {
    let mut ranges = Vec::from_iter(ranges.into_iter().filter(|it| it.from <= it.to));
    ranges.sort_unstable_by_key(|it| it.from);
    ranges.dedup_by(|next, last| {
        let touches = next.from <= last.to.saturating_add(1);
        if touches {
            last.to = last.to.max(next.to);
        }
        touches
    });
    ranges
}

/// The seqs that both sets have.
pub fn intersection(a: &[SeqRange], b: &[SeqRange]) -> Vec<SeqRange> {
    let overlaps = |a: SeqRange| {
        let later = b.iter().skip(b.partition_point(|b| b.to < a.from));
        later
            .take_while(move |b| b.from <= a.to)
            .map(move |b| SeqRange { from: a.from.max(b.from), to: a.to.min(b.to) })
    };
    a.iter().copied().flat_map(overlaps).collect()
}

/// A superset with at most `limit` ranges. It fills the smallest gaps, and of equal ones the earliest.
pub fn coarsen(ranges: Vec<SeqRange>, limit: usize) -> Vec<SeqRange> {
    let mut gaps = Vec::from_iter(ranges.windows(2).map(|pair| SeqRange { from: pair[0].to, to: pair[1].from }));
    gaps.sort_by_key(|gap| gap.to.saturating_sub(gap.from));
    gaps.truncate(ranges.len().saturating_sub(limit));
    union(ranges.into_iter().chain(gaps))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pairs() -> impl Strategy<Value = Vec<SeqRange>> {
        prop::collection::vec((0..60u64, 0..5u64).prop_map(|(from, more)| SeqRange { from, to: from + more }), 0..12)
    }

    proptest! {
        #[test]
        fn the_operations_agree_with_those_on_single_seqs(a in pairs(), b in pairs(), limit in 1..6usize) {
            let has = |ranges: &[SeqRange], seq| ranges.iter().any(|it| (it.from..=it.to).contains(&seq));
            let (set_a, set_b) = (union(a.clone()), union(b.clone()));
            let (both, coarse) = (intersection(&set_a, &set_b), coarsen(set_a.clone(), limit));
            prop_assert!(is_valid(&set_a) && is_valid(&both) && is_valid(&coarse));
            prop_assert_eq!(coarse.len(), set_a.len().min(limit));
            for seq in 0..70 {
                prop_assert_eq!(contains(&set_a, seq), has(&a, seq));
                prop_assert_eq!(contains(&both, seq), has(&a, seq) && has(&b, seq));
                prop_assert_eq!(first_from(&set_a, seq), (seq..70).find(|&later| has(&a, later)));
                prop_assert!(contains(&coarse, seq) || !has(&a, seq));
            }
        }
    }
}
