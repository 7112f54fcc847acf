// The dialogs of a call: its people, and the choice of devices.

import { Role } from "@stentor/client";
import type { DeviceKind } from "@stentor/client/calls";
import type { VNode } from "preact";
import { useStore } from "../../model/mirror.js";
import { t } from "../../texts/index.js";
import { Avatar, Dialog, Form, Icon, IconButton } from "../parts.js";
import { Bars } from "./parts.js";
import type { CallProps } from "./Stage.js";

type Props = CallProps & { onClose: () => void };

const KINDS: DeviceKind[] = ["microphone", "camera", "speaker"];

export function PeopleDialog({ calls, call, room, snapshot: { local, remote }, onClose }: Props): VNode {
  const [{ people, user }, moderates] = [room.chat, room.role >= Role.ADMIN];
  return (
    <Dialog title={t.calls.people} onClose={onClose}>
      <ul class="paged">
        {[local, ...remote].map((one) => (
          <li key={one.id} class="row">
            <Avatar id={one.user} name={people.label(one.user)} />
            <span class="lines">
              <bdi>{one === local ? t.core.you : people.label(one.user)}</bdi>
              {one !== local && one.connection !== "connected" && (
                <small class="quiet">{t.calls.phases[one.connection]}</small>
              )}
            </span>
            {one.muted && <Icon name="microphoneOff" label={t.calls.muted} />}
            <Bars of={one} />
            {moderates && one.user !== user && (
              <IconButton
                icon="minus"
                label={t.calls.remove(people.label(one.user))}
                onClick={() => call.remove(one.user).catch((error) => [onClose(), calls.report(error)])}
              />
            )}
          </li>
        ))}
      </ul>
      {moderates && (
        <div class="severe">
          <Form action={t.calls.endForAll} onSubmit={() => call.end()} />
        </div>
      )}
    </Dialog>
  );
}

export function DevicesDialog({ calls, snapshot, onClose }: Props): VNode {
  const lists = useStore(calls.manager.devices);
  return (
    <Dialog title={t.calls.devices} onClose={onClose}>
      <div class="form">
        {KINDS.filter((kind) => kind !== "speaker" || lists.speaker.length).map((kind) => {
          const [found, name] = [lists[kind].filter(({ id }) => id), t.calls.deviceKinds[kind]];
          const chosen = found.find(({ id }) => id === snapshot.devices[kind])?.id ?? "";
          return (
            <label key={kind}>
              {name}
              <select
                value={chosen}
                disabled={!found.length}
                onChange={(event) => calls.choose(kind, event.currentTarget.value)}
              >
                {!chosen && <option value="">{lists[kind].length ? t.calls.defaultDevice : t.calls.noDevice}</option>}
                {found.map(({ id, label }, at) => (
                  <option key={id} value={id}>
                    {label || `${name} ${at + 1}`}
                  </option>
                ))}
              </select>
            </label>
          );
        })}
        {snapshot.state?.relayOnly && <small class="quiet">{t.calls.relayed}</small>}
      </div>
    </Dialog>
  );
}
