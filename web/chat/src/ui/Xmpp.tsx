// The settings of XMPP clients: creates a device password, shows it once, and removes the devices that have one.

import { useSignal } from "@preact/signals";
import { type CreateDevicePasswordResponse, type Device, Users } from "@stentor/client/api";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { jid, type XmppService, xmppService } from "../model/xmpp.js";
import { moment } from "../text/time.js";
import { t } from "../texts/index.js";
import { Secret } from "./encryption/Device.js";
import { Field, type Fields, Form } from "./parts.js";

const words = t.account.xmpp;

/** Shows nothing unless the gateway serves XMPP for the user's app. */
export function XmppSettings({ chat }: { chat: Chat }): VNode | null {
  const [service, isOpen, status] = [
    useSignal<XmppService | undefined>(undefined),
    useSignal(false),
    chat.status.value,
  ];
  const app = status.state === "online" ? status.identity?.app : undefined;
  useEffect(() => {
    if (!app) return;
    xmppService(app).then(
      (found) => (service.value = found),
      () => {},
    );
  }, [app, service]);
  if (!service.value) return null;
  return (
    <details onToggle={(event) => (isOpen.value = event.currentTarget.open)}>
      <summary>{words.title}</summary>
      {isOpen.value && <Passwords chat={chat} service={service.value} />}
    </details>
  );
}

function Passwords({ chat, service }: { chat: Chat; service: XmppService }): VNode {
  const [devices, changes] = [useSignal<Device[]>([]), useSignal(0)];
  const made = useSignal<(CreateDevicePasswordResponse & { device: string }) | undefined>(undefined);
  useEffect(() => {
    chat.client.call(Users.method.listDevices, {}).then(
      (listed) => (devices.value = listed.devices.filter((it) => it.passwordExpiresMs)),
      (error) => chat.reportUnlessPassing(error),
    );
  }, [chat, devices, changes.value]);
  const create = async (field: Fields, form: HTMLFormElement): Promise<void> => {
    const device = field("device");
    made.value = { ...(await chat.client.createDevicePassword({ device })), device };
    form.reset();
    changes.value++;
  };
  const remove = async (device: string): Promise<void> => {
    await chat.client.call(Users.method.removeDevice, { device, allowMissing: true });
    if (made.value?.device === device) made.value = undefined;
    changes.value++;
  };
  const shown = made.value && [
    [words.address, jid(chat.user, service.domain)],
    [words.password, made.value.password],
    [words.starttls, service.starttls],
    [words.tls, service.tls],
    ["WebSocket", service.websocket],
  ];
  return (
    <div class="form">
      <p class="quiet">{words.about}</p>
      {devices.value.map(({ device, passwordExpiresMs }) => (
        <p key={device}>
          <bdi>{device}</bdi>{" "}
          <small class="quiet">
            {passwordExpiresMs > Date.now() ? words.expires(moment(passwordExpiresMs)) : words.expired}
          </small>{" "}
          <button
            type="button"
            aria-label={words.removeDevice(device)}
            onClick={() => remove(device).catch(chat.report)}
          >
            {words.remove}
          </button>
        </p>
      ))}
      <Form action={words.create} onSubmit={create}>
        <Field label={words.device} name="device" placeholder="gajim-laptop" required spellcheck={false} />
      </Form>
      {shown && <p role="status">{words.shownOnce}</p>}
      {shown?.map(
        ([label = "", text]) =>
          text && (
            <div key={text}>
              <small>{label}</small>
              <Secret label={label} text={text} />
            </div>
          ),
      )}
    </div>
  );
}
