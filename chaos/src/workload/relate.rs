//! Reactions, edits, deletions, pins and votes, which the SDK retries. No edit or vote is requested twice, so a
//! duplicate is a faulty retry.

use std::sync::Arc;

use stentor_client::{Message, Seq};
use stentor_proto::v1::Relation;

use super::{Connect, Dice, actor::Actor, answers, said, send::OPTIONS};
use crate::oracle::{About, Call};

/// What is done; about which message is chosen then.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Relate(Relation);

impl Relate {
    pub(super) fn sample(dice: &mut Dice) -> Self {
        Self(match dice.below(16) {
            0..4 => Relation::ReactionAdded,
            4..6 => Relation::ReactionRemoved,
            6..10 => Relation::Edit,
            10 => Relation::Deleted,
            11..13 => Relation::Pinned,
            13 => Relation::Unpinned,
            _ => Relation::Voted,
        })
    }

    pub(super) async fn execute<C: Connect>(self, actor: &mut Actor<C>) {
        let Self(relation) = self;
        let (Some(place), Some(client)) = (actor.place(), actor.client()) else { return };
        let (stage, who) = (Arc::clone(&actor.stage), actor.who.clone());
        let may_delete = place.owner.user == who.user;
        // Now and then somebody tries who may not.
        let anything = actor.dice.chance(1, 16);
        let wanted = |message: &said::Message| match relation {
            Relation::Voted => message.is_poll,
            Relation::Edit => anything || message.by == who.user,
            Relation::Deleted => anything || may_delete || message.by == who.user,
            _ => true,
        };
        let Some(seq) = stage.said.pick(&place.name, &mut actor.dice, wanted) else { return };
        let (words, choices) = (actor.words(), actor.choices(OPTIONS));
        let reaction = if actor.dice.chance(1, 2) { "👍" } else { "🎉" };
        let what = match relation {
            Relation::ReactionAdded | Relation::ReactionRemoved => reaction.into(),
            Relation::Edit => words.clone().into(),
            Relation::Voted => About::choices(&choices),
            _ => "".into(),
        };
        let operation = stage.recorder.invoke(&who, &place.name, Call::Relate(About { relation, seq, what }));
        let (id, at) = (&place.id, Seq(seq));
        let told = match relation {
            Relation::ReactionAdded => client.react(id, at, reaction).await,
            Relation::ReactionRemoved => client.unreact(id, at, reaction).await,
            Relation::Edit => client.edit(id, at, Message::bytes("text/plain", words)).await,
            Relation::Deleted => client.delete(id, at).await,
            Relation::Pinned | Relation::Unpinned => client.pin(id, at, relation == Relation::Pinned).await,
            _ => client.vote(id, at, &choices).await,
        };
        stage.recorder.answer(operation, answers::related(&told));
    }
}
