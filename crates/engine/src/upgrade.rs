//! Decides when to raise the apply level: once every broker supports it, unless an operator holds it. An unreachable
//! broker blocks the upgrade, since it might be unable to apply the new entries.

use std::fmt;

use stentor_proto::ids::{ApplyLevel, BrokerId};

use crate::apply::RELEASED;

/// What a broker says of itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Support {
    /// The newest level that it knows.
    pub level: ApplyLevel,
    /// An operator has told it to hold the level.
    pub held: bool,
}

/// What to do about the active level.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Nobody knows anything newer.
    Newest,
    /// All know this one.
    Raise(ApplyLevel),
    /// Not yet.
    Wait(Waiting),
}

/// Why the level stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Waiting {
    /// This broker does not answer.
    Silent(BrokerId),
    /// This broker knows nothing newer.
    Older(BrokerId),
    /// An operator holds it back.
    Held,
}

impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent(broker) => write!(f, "broker {broker} does not answer"),
            Self::Older(broker) => write!(f, "broker {broker} runs an older release"),
            Self::Held => f.write_str("it is held back until it is finalized"),
        }
    }
}

/// The level that a number in a message or a row means: those of the first release have none.
pub fn level(number: u32) -> ApplyLevel {
    ApplyLevel(number).max(RELEASED)
}

/// Decides about the active level from what all brokers of the cluster say; `None`: this one does not answer.
pub fn next(active: ApplyLevel, brokers: &[(BrokerId, Option<Support>)]) -> Step {
    let known = || brokers.iter().filter_map(|(_, support)| support.as_ref());
    if known().all(|support| support.level <= active) {
        return Step::Newest;
    }
    for (broker, support) in brokers {
        match support {
            None => return Step::Wait(Waiting::Silent(*broker)),
            Some(support) if support.level <= active => return Step::Wait(Waiting::Older(*broker)),
            Some(_) => {}
        }
    }
    match known().map(|support| support.level).min() {
        Some(level) if !known().any(|support| support.held) => Step::Raise(level),
        _ => Step::Wait(Waiting::Held),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decide(brokers: [Option<(u32, bool)>; 3]) -> Step {
        let support = |(level, held)| Support { level: ApplyLevel(level), held };
        let told: Vec<_> = (1..).map(BrokerId).zip(brokers.map(|told| told.map(support))).collect();
        next(ApplyLevel(3), &told)
    }

    #[test]
    fn it_rises_only_when_every_broker_is_there_and_knows_it() {
        assert_eq!(decide([Some((4, false)); 3]), Step::Raise(ApplyLevel(4)));
        assert_eq!(decide([Some((5, false)), Some((4, false)), Some((6, false))]), Step::Raise(ApplyLevel(4)));
        assert_eq!(decide([Some((4, false)), None, Some((4, false))]), Step::Wait(Waiting::Silent(BrokerId(2))));
        assert_eq!(
            decide([Some((4, false)), Some((4, false)), Some((3, false))]),
            Step::Wait(Waiting::Older(BrokerId(3)))
        );
        assert_eq!(decide([Some((3, false)), None, Some((3, true))]), Step::Newest);
    }

    #[test]
    fn one_broker_that_holds_it_back_is_enough() {
        assert_eq!(decide([Some((4, false)), Some((4, true)), Some((4, false))]), Step::Wait(Waiting::Held));
    }

    #[test]
    fn who_says_nothing_is_of_the_first_release() {
        assert_eq!((level(0), level(3), level(4)), (ApplyLevel(3), ApplyLevel(3), ApplyLevel(4)));
    }
}
