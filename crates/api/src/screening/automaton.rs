//! An Aho-Corasick automaton that yields sets of match lengths instead of single matches. Words that contain each other
//! can have hundreds of matches at one position, and a set handles them all in constant time.

use std::{collections::VecDeque, ops::Range};

/// The longest word, in characters.
pub(super) const MAX_CHARS: usize = 256;

/// A bit set of lengths from 1 to [`MAX_CHARS`].
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Lengths([u128; 2]);

impl Lengths {
    fn insert(&mut self, length: usize) {
        self.0[(length - 1) / 128] |= 1 << ((length - 1) % 128);
    }

    /// Adds 1 to every length, and then inserts the length 1 if `has_one`.
    pub(super) fn advance(&mut self, has_one: bool) {
        let [low, high] = self.0;
        self.0 = [low << 1 | u128::from(has_one), high << 1 | low >> 127];
    }

    pub(super) fn longest_common(&self, other: &Self) -> Option<usize> {
        let highest = |half: usize| Some((self.0[half] & other.0[half]).checked_ilog2()? as usize + 128 * half + 1);
        highest(1).or_else(|| highest(0))
    }
}

/// A prefix of some words. State 0 is the empty one.
#[derive(Default)]
struct State {
    last: char,
    /// Sorted by `last`.
    children: Range<u32>,
    /// The longest proper suffix that is a state.
    failure: u32,
    /// An index into [`Automaton::matches`].
    matches: u32,
}

/// Each word has one of a few rules `R`.
pub(super) struct Automaton<R> {
    states: Vec<State>,
    matches: Vec<Vec<(R, Lengths)>>,
}

impl<R: Copy + Ord> Automaton<R> {
    /// Words have 1 to [`MAX_CHARS`] characters.
    pub(super) fn new(mut words: Vec<(Vec<char>, R)>) -> Self {
        words.sort_unstable();
        let mut automaton = Self { states: vec![State::default()], matches: vec![Vec::new()] };
        // Breadth first, so that all shorter states are complete.
        let mut pending = VecDeque::from([(0, 0, &words[..])]);
        while let Some((parent, depth, longer)) = pending.pop_front() {
            let first_child = automaton.states.len() as u32;
            for group in longer.chunk_by(|a, b| a.0[depth] == b.0[depth]) {
                let last = group[0].0[depth];
                let failure = if parent == 0 { 0 } else { automaton.next(automaton.states[parent].failure, last) };
                let (ending, longer) = group.split_at(group.partition_point(|(word, _)| word.len() == depth + 1));
                let matches = automaton.add_matches(failure, ending);
                pending.push_back((automaton.states.len(), depth + 1, longer));
                automaton.states.push(State { last, children: 0..0, failure, matches });
            }
            automaton.states[parent].children = first_child..automaton.states.len() as u32;
        }
        automaton.states.shrink_to_fit();
        automaton
    }

    /// Stores the matches of a state: those of its suffix, and its own words.
    fn add_matches(&mut self, suffix: u32, words: &[(Vec<char>, R)]) -> u32 {
        if words.is_empty() {
            return self.states[suffix as usize].matches;
        }
        let mut matches = self.matches(suffix).to_vec();
        for (word, rule) in words {
            let at = matches.iter().position(|(known, _)| known == rule).unwrap_or(matches.len());
            matches.resize(matches.len().max(at + 1), (*rule, Lengths::default()));
            matches[at].1.insert(word.len());
        }
        matches.shrink_to_fit();
        self.matches.push(matches);
        self.matches.len() as u32 - 1
    }

    /// The state after one more character. A text starts in state 0.
    pub(super) fn next(&self, mut state: u32, c: char) -> u32 {
        loop {
            let State { children, failure, .. } = &self.states[state as usize];
            match self.states[children.start as usize..children.end as usize].binary_search_by_key(&c, |it| it.last) {
                Ok(child) => return children.start + child as u32,
                Err(_) if state == 0 => return 0,
                Err(_) => state = *failure,
            }
        }
    }

    /// The lengths of the words that end in this state, by rule.
    pub(super) fn matches(&self, state: u32) -> &[(R, Lengths)] {
        &self.matches[self.states[state as usize].matches as usize]
    }
}
