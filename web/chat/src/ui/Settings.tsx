// The user's name and status, and what this browser does.

import { useSignal } from "@preact/signals";
import { PresenceState, type UserPresence } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { notifications, theme } from "../model/account.js";
import type { Chat } from "../model/chat.js";
import { CAN_NOTIFY, isNotifying } from "../model/notifications.js";
import { counted } from "../text/words.js";
import { Dialog, Field, type Fields, Form } from "./parts.js";

const STATES = {
  Automatic: PresenceState.ONLINE,
  Away: PresenceState.AWAY,
  Busy: PresenceState.BUSY,
  "Appear offline": PresenceState.OFFLINE,
};
const TRANSPORTS = { webtransport: "WebTransport", websocket: "WebSocket" };
const KEYS = {
  "Ctrl+K": "find a conversation",
  "Alt+↑ Alt+↓": "previous and next conversation",
  "Shift+Enter": "new line",
  "↑": "edit your last message",
  "↑ ↓ Enter": "among messages: move, and open the actions",
  "**a** _a_ ~~a~~ `a` ||a||": "bold, italic, struck, code, spoiler",
};

export function Settings({ chat, onClose }: { chat: Chat; onClose: () => void }): VNode {
  const [status, unsent] = [chat.status.value, chat.pending.value.length];
  return (
    <Dialog title="Settings" onClose={onClose}>
      <Profile chat={chat} onSaved={onClose} />
      <div class="form">
        <label>
          Theme
          <select value={theme.value} onChange={(event) => (theme.value = event.currentTarget.value)}>
            <option value="system">As the system</option>
            <option value="light">Light</option>
            <option value="dark">Dark</option>
          </select>
        </label>
        {CAN_NOTIFY && <Notifying />}
        <details>
          <summary>Keys and formatting</summary>
          {Object.entries(KEYS).map(([keys, what]) => (
            <p key={keys}>
              <kbd>{keys}</kbd> {what}
            </p>
          ))}
        </details>
        <small class="quiet">
          Signed in as <bdi>{chat.user}</bdi>.{" "}
          {status.state === "online"
            ? `Connected to ${status.gateway} by ${TRANSPORTS[status.transport]}.`
            : "Not connected."}
        </small>
        <button type="button" class="danger" onClick={() => chat.signOut()}>
          {unsent ? `Sign out and discard ${counted(unsent, "unsent message")}` : "Sign out"}
        </button>
      </div>
    </Dialog>
  );
}

function Profile({ chat, onSaved }: { chat: Chat; onSaved: () => void }): VNode {
  const { client, people, user } = chat;
  const [presence, state] = [useSignal<UserPresence | undefined>(undefined), useSignal<number | undefined>(undefined)];
  useEffect(() => {
    chat.client.getPresence({ users: [chat.user] }).then(
      ({ users }) => (presence.value = users[0]),
      (error) => chat.reportUnlessPassing(error),
    );
  }, [chat, presence]);
  const save = async (field: Fields): Promise<void> => {
    await client.updateProfile({ profile: { name: field("name") } });
    people.refresh(user);
    const isChanged = state.value !== undefined || field("text") !== (presence.value?.text ?? "");
    if (isChanged) await client.setPresence({ state: Number(field("state")), text: field("text") });
    onSaved();
  };
  return (
    <Form action="Save" onSubmit={save}>
      <Field label="Name" name="name" value={people.name(user)} />
      <label>
        Presence
        <select
          name="state"
          value={state.value ?? presence.value?.state ?? STATES.Automatic}
          onChange={(event) => (state.value = Number(event.currentTarget.value))}
        >
          {Object.entries(STATES).map(([name, value]) => (
            <option key={name} value={value}>
              {name}
            </option>
          ))}
        </select>
      </label>
      <Field label="Status" name="text" value={presence.value?.text} />
    </Form>
  );
}

function Notifying(): VNode {
  const permission = useSignal(Notification.permission);
  const change = async (box: HTMLInputElement): Promise<void> => {
    notifications.value = box.checked ? "on" : "off";
    if (notifications.value === "on") permission.value = await Notification.requestPermission();
    box.checked = isNotifying();
  };
  const isBlocked = permission.value === "denied";
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={isNotifying()}
        disabled={isBlocked}
        onChange={(event) => change(event.currentTarget)}
      />
      {isBlocked ? "Notifications are blocked in this browser" : "Notify me of new messages"}
    </label>
  );
}
