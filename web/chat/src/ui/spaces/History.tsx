// The settings of a conversation that remove messages: vanishing, clearing, hiding and deleting.

import { Role } from "@stentor/client";
import type { VNode } from "preact";
import type { Room } from "../../model/room.js";
import { t } from "../../texts/index.js";
import { Confirmed, tell } from "../controls/common.js";
import { VanishingFields, vanishingOf } from "../controls/Sending.js";
import { type Fields, Form } from "../parts.js";

export function VanishingSettings({ room }: { room: Room }): VNode | null {
  const shown = room.shown.value;
  if (!shown || !(room.partner || room.may("changeDetails"))) return null;
  const save = async (field: Fields): Promise<void> => {
    const details = vanishingOf(field);
    const { vanishAfterMs = 0n, vanishFromRead = false } = shown.details ?? {};
    if (details.vanishAfterMs !== vanishAfterMs || details.vanishFromRead !== vanishFromRead)
      await room.client.update({ conversation: room.id, details });
    tell(t.spaces.saved);
  };
  return (
    <details>
      <summary>{t.spaces.vanishing}</summary>
      <Form action={t.spaces.setTimer} onSubmit={save}>
        <VanishingFields key={shown.details?.vanishFromRead} value={shown.details} none={t.spaces.off} />
        <small class="quiet">{t.spaces.vanishingEffect}</small>
      </Form>
    </details>
  );
}

export function Clearing({ room }: { room: Room }): VNode {
  const [{ client, chat, id: conversation }, words] = [room, t.spaces.clearing];
  const hide = (): unknown =>
    client.setView({ conversation, hidden: true }).then(() => chat.closeRoom(conversation), chat.report);
  return (
    <details>
      <summary>{words.title}</summary>
      <div class="form">
        {room.partner && (
          <button type="button" onClick={hide}>
            {words.hide}
          </button>
        )}
        <Confirmed label={words.forMe} effect={words.forMeEffect} onConfirm={() => client.clear({ conversation })} />
        {room.role >= Role.ADMIN && room.may("deleteMessages") && (
          <Confirmed
            label={words.forEverybody}
            effect={words.forEverybodyEffect}
            onConfirm={() => client.clear({ conversation, forEverybody: true })}
          />
        )}
        {room.role === Role.OWNER && (
          <Confirmed
            label={words.delete}
            effect={words.deleteEffect(room.title)}
            onConfirm={() => client.deleteConversation({ conversation })}
          />
        )}
      </div>
    </details>
  );
}
