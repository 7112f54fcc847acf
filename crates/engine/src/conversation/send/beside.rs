//! The rows that a run of sends changes besides the head. Usually there are none, and that case must cost nothing.

use stentor_proto::{
    ids::Seq,
    internal::{Actor, ConversationRow, RunItem},
};

use crate::{
    apply::{ApplyError, Call},
    conversation::{
        mentions::Mentioned,
        relate::reply::Answered,
        vanish::{Vanishes, Vanishing},
    },
    key::Entity,
    rows::Rows,
};

pub(super) struct Beside {
    pub(super) answers: Answered,
    mentioned: Mentioned,
    vanishing: Vanishing,
}

impl Beside {
    pub(super) fn read<R: Rows>(
        call: &mut Call<'_, R>,
        entity: &Entity,
        (actor, head): (&Actor, Option<&ConversationRow>),
        items: &[RunItem],
    ) -> Result<Self, ApplyError> {
        Ok(Self {
            answers: Answered::read(call, entity, (actor, head), items)?,
            mentioned: Mentioned::read(call, entity, items)?,
            vanishing: Vanishing::read(call, entity, head, items)?,
        })
    }

    /// The item becomes event `seq`.
    pub(super) fn count(&mut self, item: &RunItem, actor: &Actor, seq: Seq) -> Vanishes {
        self.answers.count(item.reply_to, &actor.user, seq);
        self.mentioned.count(item, seq);
        self.vanishing.count(item, &actor.user, seq)
    }

    /// Writes them; the head says that they are there.
    pub(super) fn write<R: Rows>(self, call: &mut Call<'_, R>, entity: &Entity, head: &mut ConversationRow) {
        head.related |= self.answers.write(call, entity);
        head.mentions |= self.mentioned.write(call, entity);
        self.vanishing.write(call, entity, head);
    }
}
