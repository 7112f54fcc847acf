//! Moves the user's read cursor, at most to the last event that this device has received.

use stentor_client::Seq;

use super::{Connect, actor::Actor};

/// Marks a random conversation as read.
pub(super) fn execute<C: Connect>(actor: &mut Actor<C>) {
    let (Some(place), Some(client)) = (actor.place(), actor.client()) else { return };
    let Some(open) = actor.streams.get(&place.id).filter(|open| open.last > 0) else { return };
    actor.stage.recorder.cursor_moves(&actor.who, &place.name, 0, open.last);
    client.read(&place.id, Seq(open.last));
}
