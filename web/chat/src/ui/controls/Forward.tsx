// Forwarding a message to some conversations.

import { useSignal } from "@preact/signals";
import { type Event, forwarded, Role } from "@stentor/client";
import type { VNode } from "preact";
import type { Room } from "../../model/room.js";
import { sentence, summary } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { Dialog, Form } from "../parts.js";
import { tell } from "./common.js";
import { RoomPicker } from "./RoomPicker.js";

export function Forward({ room, event, onClose }: { room: Room; event: Event; onClose: () => void }): VNode {
  const { chat, client } = room;
  const chosen = useSignal<Room[]>([]);
  const send = async (): Promise<void> => {
    const all = chosen.value;
    if (!all.length) throw new Error(t.controls.chooseConversation);
    const failures: string[] = [];
    for (const to of all) {
      try {
        // A send that is refused later stays in its conversation, with the reason.
        to.send(await forwarded(client, event, room.id, to.id));
        chosen.value = chosen.value.filter((other) => other !== to);
      } catch (error) {
        failures.push(t.controls.notForwarded(to.title, sentence(error)));
      }
    }
    if (failures.length) throw new Error(failures.join(" "));
    onClose();
    tell(t.controls.forwarding(all.length));
  };
  const writable = chat.rooms.value.filter((to) => (to.shown.value ? to.may("send") : to.role >= Role.WRITER));
  return (
    <Dialog title={t.controls.forwardTo} onClose={onClose}>
      <Form action={t.controls.forward} onSubmit={send}>
        <p class="excerpt quiet" dir="auto">
          {summary(event, chat.people.label)}
        </p>
        <RoomPicker chat={chat} rooms={writable} chosen={chosen} />
      </Form>
    </Dialog>
  );
}
