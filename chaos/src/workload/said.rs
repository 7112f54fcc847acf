//! A bounded list of recently acknowledged messages, as targets for reactions, edits and the like.

use std::collections::{BTreeMap, VecDeque};

use parking_lot::Mutex;

use super::Dice;
use crate::oracle::Name;

/// Of each conversation: few, so that much is done about the same ones.
const KEPT: usize = 12;

/// A message that is there.
#[derive(Debug, Clone)]
pub(super) struct Message {
    pub(super) seq: u64,
    pub(super) by: Name,
    pub(super) is_poll: bool,
}

/// By conversation.
#[derive(Debug, Default)]
pub(crate) struct Said(Mutex<BTreeMap<Name, VecDeque<Message>>>);

impl Said {
    pub(super) fn add(&self, conversation: &Name, message: Message) {
        let mut said = self.0.lock();
        let last = said.entry(conversation.clone()).or_default();
        last.push_back(message);
        if last.len() > KEPT {
            last.pop_front();
        }
    }

    /// One of those that are wanted.
    pub(super) fn pick(&self, conversation: &Name, dice: &mut Dice, wanted: impl Fn(&Message) -> bool) -> Option<u64> {
        let said = self.0.lock();
        let seqs: Vec<u64> = said.get(conversation)?.iter().filter(|one| wanted(one)).map(|one| one.seq).collect();
        dice.pick(&seqs).copied()
    }
}
