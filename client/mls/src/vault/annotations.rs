//! Counts the reactions and votes of a message from its annotations, by the rules that the server has for plain ones.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use stentor_proto::{
    reason::Reason,
    v1::{self, Relation},
};

use super::{entry_key, relation_key};
use crate::{
    Result,
    context::{Batch, Context, decode},
    pb::Payload,
    rows::VaultEntry,
};

const POLL_TYPE: &str = "application/vnd.stentor.poll+json";
/// Different reactions to one message.
const REACTION_KINDS: usize = 50;
/// Annotations of one user to one message. Each new one is counted by reading all earlier ones.
const PER_USER: usize = 100;

/// The rules of a poll.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Poll {
    pub(crate) question: String,
    pub(crate) options: Vec<String>,
    pub(crate) choices: Option<u32>,
    #[serde(default)]
    pub(crate) ends_ms: u64,
    #[serde(default)]
    anonymous: serde_json::Value,
    #[serde(default, rename = "final")]
    is_final: serde_json::Value,
}

impl Poll {
    pub(crate) fn of(payload: &Payload) -> Option<Self> {
        payload.content_type.eq_ignore_ascii_case(POLL_TYPE).then(|| serde_json::from_slice(&payload.body).ok())?
    }

    /// Refuses a poll with rules that only the server can enforce. Here each device counts the votes.
    pub(crate) fn check(payload: &Payload) -> Result<()> {
        match Self::of(payload).is_some_and(|poll| poll.anonymous == true || poll.is_final == true) {
            true => Err(Reason::EncryptionRequired.with("an encrypted poll cannot be anonymous or final").into()),
            false => Ok(()),
        }
    }

    pub(crate) fn allows(&self, choices: &[u32]) -> bool {
        choices.len() <= self.choices.unwrap_or(1) as usize
            && choices.iter().all(|&choice| (choice as usize) < self.options.len())
    }

    pub(crate) fn is_over_at(&self, time_ms: u64) -> bool {
        (1..=time_ms).contains(&self.ends_ms)
    }
}

/// The reactions and votes of one message.
#[derive(Debug, Clone, Default)]
pub(crate) struct Annotations {
    pub(crate) author: String,
    pub(crate) poll: Option<Poll>,
    /// Votes before this edit were for another poll.
    pub(crate) edited_seq: u64,
    /// In the order of their first use.
    pub(crate) reactions: Vec<(String, BTreeSet<String>)>,
    pub(crate) reactions_seq: u64,
    pub(crate) votes: BTreeMap<String, Vec<u32>>,
    pub(crate) has_ended: bool,
    /// How many annotations each user has sent.
    sent: BTreeMap<String, usize>,
}

impl Annotations {
    pub(crate) async fn read(context: &Context, batch: &Batch, conversation: &str, target: u64) -> Result<Self> {
        let mut annotations = Self::default();
        if let Some(message) = batch.get::<VaultEntry>(context, &entry_key(conversation, target)).await? {
            let edit = match message.edited_seq {
                0 => None,
                seq => batch.get::<VaultEntry>(context, &entry_key(conversation, seq)).await?,
            };
            annotations.poll = edit.as_ref().unwrap_or(&message).payload.as_ref().and_then(Poll::of);
            (annotations.author, annotations.edited_seq) = (message.sender, message.edited_seq);
        }
        let (from, to) = (relation_key(conversation, target, 0), relation_key(conversation, target, u64::MAX));
        for (key, value) in batch.range(context, from, to).await? {
            annotations.apply(&decode(&key, value)?);
        }
        Ok(annotations)
    }

    /// Returns whether the entry has changed anything.
    pub(crate) fn apply(&mut self, entry: &VaultEntry) -> bool {
        let Some(payload) = entry.payload.as_ref().filter(|it| it.relation() != Relation::Edit) else { return false };
        *self.sent.entry(entry.sender.clone()).or_default() += 1;
        let removes = payload.relation() == Relation::ReactionRemoved
            || payload.relation() == Relation::Voted && payload.choices.is_empty();
        let user = match payload.subject.as_str() {
            "" => entry.sender.as_str(),
            subject if entry.is_moderator && removes => subject,
            _ => return false,
        };
        match payload.relation() {
            Relation::ReactionAdded | Relation::ReactionRemoved => {
                let has_changed = self.react(user, &payload.reaction, removes);
                self.reactions_seq = if has_changed { entry.seq } else { self.reactions_seq };
                has_changed
            }
            Relation::Voted if entry.seq > self.edited_seq && self.accepts(&payload.choices, entry.time_ms) => {
                let choices = (!removes).then(|| payload.choices.clone());
                let before = self.votes.remove(user);
                self.votes.extend(choices.clone().map(|choices| (user.to_owned(), choices)));
                before != choices
            }
            Relation::PollEnded if self.poll.is_some() && (entry.is_moderator || user == self.author) => {
                !std::mem::replace(&mut self.has_ended, true)
            }
            _ => false,
        }
    }

    fn accepts(&self, choices: &[u32], time_ms: u64) -> bool {
        !self.has_ended && self.poll.as_ref().is_some_and(|poll| poll.allows(choices) && !poll.is_over_at(time_ms))
    }

    pub(crate) fn has_room_for(&self, user: &str) -> bool {
        self.sent.get(user).is_none_or(|&count| count < PER_USER)
    }

    /// Whether a reaction of this kind would be one too many.
    pub(crate) fn is_full_for(&self, reaction: &str) -> bool {
        self.reactions.len() >= REACTION_KINDS && self.reactions.iter().all(|(known, _)| known != reaction)
    }

    fn react(&mut self, user: &str, reaction: &str, removes: bool) -> bool {
        let is_full = self.is_full_for(reaction);
        let has_changed = match self.reactions.iter_mut().find(|(known, _)| known == reaction) {
            Some((_, users)) if removes => users.remove(user),
            Some((_, users)) => users.insert(user.into()),
            None if removes || is_full => false,
            None => {
                self.reactions.push((reaction.into(), BTreeSet::from([user.to_owned()])));
                true
            }
        };
        self.reactions.retain(|(_, users)| !users.is_empty());
        has_changed
    }

    /// Adds the counts to those of the server, which has counted what came before the encryption.
    pub(crate) fn add_to(&self, reactions: &mut Vec<v1::Reaction>, poll: &mut Option<v1::PollResult>, reader: &str) {
        for (reaction, users) in &self.reactions {
            let (count, own) = (users.len() as u32, users.contains(reader));
            match reactions.iter_mut().find(|known| known.reaction == *reaction) {
                Some(known) => (known.count, known.own) = (known.count.saturating_add(count), known.own || own),
                None => reactions.push(v1::Reaction { reaction: reaction.clone(), count, own }),
            }
        }
        if self.votes.is_empty() && !self.has_ended {
            return;
        }
        let options = self.votes.values().flatten().max().map_or(0, |last| last + 1);
        let count = |option| self.votes.values().filter(|choices| choices.contains(&option)).count() as u32;
        *poll = Some(v1::PollResult {
            votes: (0..options).map(count).collect(),
            own: self.votes.get(reader).cloned().unwrap_or_default(),
            voters: self.votes.len() as u32,
            ended: self.has_ended,
        });
    }

    /// In the order of `Messages/ListReactions`.
    pub(crate) fn list(&self) -> Vec<v1::UserReaction> {
        let mut all = Vec::new();
        for (reaction, users) in &self.reactions {
            all.extend(users.iter().map(|user| v1::UserReaction {
                user: user.clone(),
                reaction: reaction.clone(),
                choice: None,
            }));
        }
        for (user, choices) in &self.votes {
            all.extend(choices.iter().map(|&choice| v1::UserReaction {
                user: user.clone(),
                reaction: String::new(),
                choice: Some(choice),
            }));
        }
        all.sort_by(|a, b| (a.choice, &a.reaction, &a.user).cmp(&(b.choice, &b.reaction, &b.user)));
        all
    }
}
