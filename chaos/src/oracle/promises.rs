//! The oracle for background work: what acknowledged calls promise about the final state, compared with what readers
//! find there. A call with an unknown outcome allows both results, but never a duplicate.

use std::ops::RangeInclusive;

use super::Outcome;

/// Something that can be observed in the final state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fact {
    /// History has a message with this text.
    Readable(String),
    /// History has an event whose sender or subject is this user.
    Named(String),
    /// A scheduled message is still waiting.
    Waiting,
    /// This user's message to the blocking user is refused.
    Blocked(String),
}

/// How often each fact must be observed once all background work is done.
#[derive(Debug, Default)]
pub struct Promises(Vec<(&'static str, Fact, RangeInclusive<usize>)>);

impl Promises {
    /// The fact holds once if the call was acknowledged, and never if it was refused.
    pub fn made<T>(&mut self, rule: &'static str, fact: Fact, call: &Outcome<T>) {
        let times = match call {
            Outcome::Acknowledged(_) => 1..=1,
            Outcome::Refused(_) => 0..=0,
            Outcome::Unknown => 0..=1,
        };
        self.0.push((rule, fact, times));
    }

    /// A later call takes the fact back. If that call was refused, the earlier promise stands.
    pub fn undone<T>(&mut self, fact: &Fact, call: &Outcome<T>) {
        for (.., times) in self.0.iter_mut().filter(|(_, promised, _)| promised == fact) {
            match call {
                Outcome::Acknowledged(_) => *times = 0..=0,
                Outcome::Refused(_) => {}
                Outcome::Unknown => *times = 0..=*times.end(),
            }
        }
    }

    /// The fact must not hold in the end.
    pub fn never(&mut self, rule: &'static str, fact: Fact) {
        self.0.push((rule, fact, 0..=0));
    }

    /// The broken promises, each as a sentence that begins with its rule.
    pub fn broken(&self, observed: &[Fact]) -> Vec<String> {
        let broken = self.0.iter().filter_map(|(rule, fact, times)| {
            let found = observed.iter().filter(|it| *it == fact).count();
            (!times.contains(&found)).then(|| format!("{rule}: {fact:?} was found {found} times, not {times:?}"))
        });
        broken.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_counts_that_the_answers_allow_pass() {
        let (ok, refused, unknown) = (Outcome::Acknowledged(()), Outcome::Refused("NO".into()), Outcome::Unknown);
        for (made, undone, allowed) in [
            (&ok, None, &[1][..]),
            (&refused, None, &[0]),
            (&unknown, None, &[0, 1]),
            (&ok, Some(&ok), &[0]),
            (&ok, Some(&refused), &[1]),
            (&ok, Some(&unknown), &[0, 1]),
            (&refused, Some(&unknown), &[0]),
        ] {
            let (mut promises, fact) = (Promises::default(), Fact::Readable("hi".into()));
            promises.made("schedule", fact.clone(), made);
            undone.inspect(|call| promises.undone(&fact, call));
            let passing: Vec<usize> = (0..3).filter(|&n| promises.broken(&vec![fact.clone(); n]).is_empty()).collect();
            assert_eq!(passing, allowed, "{made:?}, then {undone:?}");
        }
    }
}
