// A card's state for a component.

import type { CardState } from "@stentor/client";
import { useEffect } from "preact/hooks";
import { cardsOf } from "../../model/cards.js";
import type { Room } from "../../model/room.js";

/** Nothing until it is read, and for a message that is still on its way. */
export function useCardState(room: Room, seq: bigint): CardState | undefined {
  useEffect(() => (seq ? cardsOf(room).watch(seq) : undefined), [room, seq]);
  return cardsOf(room).all.value.get(seq);
}
