// Chooses the view of a task list, a calendar event or an invoice.

import type { Card, Event } from "@stentor/client";
import type { VNode } from "preact";
import type { Room } from "../model/room.js";
import { t } from "../texts/index.js";
import { InvoiceCard } from "./bots/Invoice.js";
import { CalendarCard } from "./cards/Calendar.js";
import { TasksCard } from "./cards/Tasks.js";

/** `event.seq` is 0 while the message is on its way. */
export interface CardProps<Shown extends Card> {
  room: Room;
  event: Event;
  card: Shown;
}

export function CardBody({ room, event, card }: CardProps<Card>): VNode {
  // The server can neither check an encrypted card nor keep its state.
  if (room.isEncrypted) return <p class="text quiet aside">{t.bots.notWhenEncrypted}</p>;
  switch (card.type) {
    case "tasks":
      return <TasksCard room={room} event={event} card={card} />;
    case "event":
      return <CalendarCard room={room} event={event} card={card} />;
    case "invoice":
      return <InvoiceCard room={room} event={event} card={card} />;
  }
}
