// The user's name and status, and what this browser does.

import { useSignal } from "@preact/signals";
import { PresenceState, type UserPresence } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { relayCalls, theme } from "../model/account.js";
import type { Chat } from "../model/chat.js";
import { t } from "../texts/index.js";
import { AvatarEditor } from "./AvatarEditor.js";
import { DeviceSettings } from "./Devices.js";
import { NotificationSettings } from "./Notifications.js";
import { Dialog, Field, type Fields, Form, Icon } from "./parts.js";
import { LanguageChoice } from "./SignIn.js";
import { SignOut } from "./SignOut.js";
import { XmppSettings } from "./Xmpp.js";

const STATES = {
  [t.account.states.automatic]: PresenceState.ONLINE,
  [t.account.states.away]: PresenceState.AWAY,
  [t.account.states.busy]: PresenceState.BUSY,
  [t.account.states.offline]: PresenceState.OFFLINE,
};
const TRANSPORTS = { webtransport: "WebTransport", websocket: "WebSocket" };
const KEYS = {
  "Ctrl+K": t.account.keys.find,
  "Alt+↑ Alt+↓": t.account.keys.step,
  "Shift+Enter": t.account.keys.newLine,
  "↑": t.account.keys.edit,
  "↑ ↓ Enter": t.account.keys.messages,
  "Ctrl+Shift+A, S": t.calls.keys.answer,
  "Ctrl+Shift+D, H": t.calls.keys.decline,
  "Ctrl+Shift+M, O, E": t.calls.keys.toggle,
  "**a** _a_ ~~a~~ `a` ||a||": t.account.keys.formats,
  "> a  - a  1. a  :smile:": t.account.keys.blocks,
};

export function Settings({ chat, onClose }: { chat: Chat; onClose: () => void }): VNode {
  const status = chat.status.value;
  return (
    <Dialog title={t.account.settings} onClose={onClose}>
      <AvatarEditor chat={chat} />
      <Profile chat={chat} onSaved={onClose} />
      <div class="form">
        <label>
          {t.account.theme}
          <select value={theme.value} onChange={(event) => (theme.value = event.currentTarget.value)}>
            <option value="system">{t.account.themes.system}</option>
            <option value="light">{t.account.themes.light}</option>
            <option value="dark">{t.account.themes.dark}</option>
          </select>
        </label>
        <LanguageChoice />
        {chat.encryption.isUsed.value && (
          <button type="button" aria-haspopup="dialog" onClick={() => (chat.encryption.dialog.value = "device")}>
            <Icon name="lock" /> {t.encryption.title}
          </button>
        )}
        <NotificationSettings chat={chat} />
        <label class="check">
          <input
            type="checkbox"
            checked={relayCalls.value === "on"}
            onChange={(event) => (relayCalls.value = event.currentTarget.checked ? "on" : "off")}
          />
          {t.calls.relaySetting}
        </label>
        <DeviceSettings chat={chat} />
        <XmppSettings chat={chat} />
        <details>
          <summary>{t.account.keysAndFormatting}</summary>
          {Object.entries(KEYS).map(([keys, what]) => (
            <p key={keys}>
              <kbd>{keys}</kbd> {what}
            </p>
          ))}
        </details>
        <small class="quiet">
          {t.account.signedInAs(chat.user)}{" "}
          {status.state === "online"
            ? t.account.connected(status.gateway, TRANSPORTS[status.transport])
            : t.account.notConnected}
        </small>
        <SignOut chat={chat} label={t.account.signOut} />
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
    <Form action={t.account.save} onSubmit={save}>
      <Field label={t.account.name} name="name" value={people.name(user)} />
      <label>
        {t.account.presence}
        <select
          name="state"
          value={state.value ?? presence.value?.state ?? PresenceState.ONLINE}
          onChange={(event) => (state.value = Number(event.currentTarget.value))}
        >
          {Object.entries(STATES).map(([name, value]) => (
            <option key={name} value={value}>
              {name}
            </option>
          ))}
        </select>
      </label>
      <Field label={t.account.status} name="text" value={presence.value?.text} />
    </Form>
  );
}
