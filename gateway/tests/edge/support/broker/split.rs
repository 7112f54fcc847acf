//! Splits of the scripted shards. A test decides when the parent refuses the upper half, and when the placement follows.

use stentor_engine::slots::{self, Slots};
use stentor_proto::{
    internal::{
        HeadsDone, InterestState, LookupDone, Proposed, ReadDone, ShardPlacement, broker_frame::Frame as Out,
        gateway_frame::Frame as In, interest_state, lookup_done, proposed, read_done,
    },
    reason::Reason,
};

use super::{State, World};

impl World {
    /// Applies a split. Gateways do not hear of it before [`Self::publish`].
    pub(crate) fn split(&self, parent: u32, slot: u16) {
        let mut shards = self.0.lock().unwrap().split_shards.clone();
        if shards.is_empty() {
            shards = self.placement().shards;
        }
        let placed = shards[parent as usize].clone();
        let upper = slot..placed.end_slot as u16;
        shards[parent as usize].end_slot = slot.into();
        shards.push(ShardPlacement { shard: shards.len() as u32, first_slot: slot.into(), parent, ..placed });
        let mut state = self.0.lock().unwrap();
        state.split_shards = shards;
        for stream in &mut state.streams {
            let slot = |topic: &str| slots::of_id("app", topic.trim_start_matches("user:")).start;
            stream.interest.retain(|topic| !upper.contains(&slot(topic)));
        }
    }

    /// Sends the placement with all splits so far.
    pub(crate) fn publish(&self) {
        let mut view = self.placement();
        let state = self.0.lock().unwrap();
        (view.shards, view.version) = (state.split_shards.clone(), state.split_shards.len() as u64);
        state.watchers.iter().for_each(|watcher| drop(watcher.send(view.clone())));
    }

    /// How many frames were refused with `WRONG_SHARD`.
    pub(crate) fn redirects(&self) -> usize {
        self.0.lock().unwrap().redirects
    }
}

impl State {
    /// The refusal of a frame whose shard lacks its slots.
    pub(super) fn redirect(&mut self, frame: &In) -> Option<Out> {
        let refusal = Reason::WrongShard.refusal();
        let (shard, needed, answer): (u32, Slots, Out) = match frame {
            In::Propose(it) => {
                let result = Some(proposed::Result::Refusal(refusal));
                (it.shard, slots::of_command(&it.command)?, Out::Proposed(Proposed { id: it.id, result }))
            }
            In::Interest(it) => {
                let id = if it.user.is_empty() { &it.conversation } else { &it.user };
                let result = Some(interest_state::Result::Refusal(refusal));
                (it.shard, slots::of_id(&it.app, id), Out::Interest(InterestState { id: it.id, result }))
            }
            In::Read(it) => {
                let result = Some(read_done::Result::Refusal(refusal));
                (it.shard, slots::of_read(frame)?, Out::Read(ReadDone { id: it.id, result }))
            }
            In::Heads(it) => {
                let done = HeadsDone { id: it.id, refusal: Some(refusal), ..Default::default() };
                (it.shard, slots::of_read(frame)?, Out::Heads(done))
            }
            In::Lookup(it) => {
                let result = Some(lookup_done::Result::Refusal(refusal));
                (it.shard, slots::of_read(frame)?, Out::Lookup(LookupDone { id: it.id, result }))
            }
            _ => return None,
        };
        let placed = self.split_shards.get(shard as usize)?;
        let is_wrong = !slots::covers(&(placed.first_slot as u16..placed.end_slot as u16), &needed);
        self.redirects += usize::from(is_wrong);
        is_wrong.then_some(answer)
    }
}
