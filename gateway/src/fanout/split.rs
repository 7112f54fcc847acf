//! Moves watched topics into the index of a split's child. A topic keeps its [`Place`], so its sessions notice nothing.

use stentor_engine::slots;
use stentor_proto::ids::AppId;

use super::{Fanout, Place, Slot, Watched, Watchers, hash_of};

impl Fanout {
    /// The place by which sessions know a topic.
    pub(crate) fn place(&self, slot: Slot) -> Place {
        self.first_places.get(&slot).copied().unwrap_or(Place::new(self.shard, slot))
    }

    /// Moves the topics from the hash slot `first` on into a new index. Returns their slots here and there. A slot here stays
    /// taken, like that of a refused topic, until [`Self::unwatch`] is called for it.
    pub(crate) fn split_off(&mut self, first: u16, child: &mut Self) -> Vec<(Slot, Slot)> {
        let is_upper = |watched: &Watched| {
            self.app_of(watched).is_some_and(|app| slots::of_id(app.as_str(), &watched.id).start >= first)
        };
        let upper: Vec<Slot> = self.slots().filter(|&slot| self.get(slot).is_some_and(is_upper)).collect();
        child.apps.clone_from(&self.apps);
        upper.into_iter().filter_map(|slot| Some((slot, self.hand_over(slot, child)?))).collect()
    }

    fn hand_over(&mut self, slot: Slot, child: &mut Self) -> Option<Slot> {
        let (place, new) = (self.place(slot), child.take_slot()?);
        self.unlink(slot);
        let old = self.watched.get_mut(slot as usize)?.as_mut()?;
        let (id, watchers): (Box<str>, Watchers) = (std::mem::take(&mut old.id), std::mem::take(&mut old.watchers));
        let (told, app, is_user) = (old.told, old.app, old.is_user);
        old.refused = true;
        let moved = Watched { id, watchers, told, app, asked: 0, is_user, registered: false, refused: false };
        let hash = child.hash(child.app_of(&moved).map_or("", AppId::as_str), moved.topic());
        *child.watched.get_mut(new as usize)? = Some(moved);
        child.first_places.insert(new, place);
        let Self { index, hasher, watched, apps, .. } = child;
        index.insert_unique(hash, new, |&slot| hash_of(hasher, watched, apps, slot));
        Some(new)
    }

    /// Whether a slot has a topic.
    pub(crate) fn is_taken(&self, slot: Slot) -> bool {
        self.get(slot).is_some()
    }
}
