// The settings of notifications: those of the user and of this browser, and those of one conversation.

import { useSignal } from "@preact/signals";
import { PushLevel } from "@stentor/client";
import { Push, type PushDecision } from "@stentor/client/api";
import type { ComponentChildren, VNode } from "preact";
import { useEffect } from "preact/hooks";
import { notifications, sound } from "../model/account.js";
import type { Chat } from "../model/chat.js";
import { present } from "../model/notice.js";
import { obstacle, ofDevice } from "../model/preferences.js";
import { CAN_PUSH, type Preferences, type Pushes } from "../model/push.js";
import type { Room } from "../model/room.js";
import { canChime, playChime } from "../model/sound.js";
import { CAN_NOTIFY, installation, isNotifying, startWorker } from "../model/worker.js";
import "../styles/notifications.css";
import { moment } from "../text/time.js";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";
import { Problem, useAttempt } from "./parts.js";

const HOUR_MS = 3_600_000;
const DURATIONS: [number, string][] = [
  [HOUR_MS, t.notify.durations.hour],
  [8 * HOUR_MS, t.notify.durations.hours],
  [24 * HOUR_MS, t.notify.durations.day],
  [168 * HOUR_MS, t.notify.durations.week],
];
/** Values of a choice of durations that are not durations. */
const [OFF, PRESENT, FOR_GOOD] = [0, -1, -2];
const LEVELS: [number, string][] = [
  [PushLevel.ALL, t.notify.levels.all],
  [PushLevel.MENTIONS, t.notify.levels.mentions],
  [PushLevel.NONE, t.notify.levels.none],
];
const NIGHT = { startMinute: 22 * 60, endMinute: 7 * 60 };

/** A control's value: the user's choice while it is being saved, and then the stored one. */
function useChoice<T>(stored: T, save: (value: T) => unknown): [T, (value: T) => Promise<void>] {
  const pending = useSignal<{ value: T } | undefined>(undefined);
  const choose = async (value: T): Promise<void> => {
    const own = { value };
    pending.value = own;
    await save(value);
    if (pending.value === own) pending.value = undefined;
  };
  return [pending.value ? pending.value.value : stored, choose];
}

interface Control<T> {
  label: string;
  value: T;
  onChange: (value: T) => unknown;
}

function Check({ label, value, disabled, onChange }: Control<boolean> & { disabled?: boolean }): VNode {
  const [shown, choose] = useChoice(value, onChange);
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={shown}
        disabled={disabled}
        onChange={(event) => choose(event.currentTarget.checked)}
      />
      {label}
    </label>
  );
}

function Select({ label, value, options, onChange }: Control<number> & { options: [number, string][] }): VNode {
  const [shown, choose] = useChoice(value, onChange);
  return (
    <label>
      {label}
      <select value={shown} onChange={(event) => choose(Number(event.currentTarget.value))}>
        {options.map(([option, text]) => (
          <option key={option} value={option}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}

/** A time of day, in minutes after midnight. It is not controlled, since a browser reports each typed digit. */
function Time({ label, value, onChange }: Control<number>): VNode {
  const change = ({ valueAsNumber: ms }: HTMLInputElement): unknown => Number.isNaN(ms) || onChange(ms / 60_000);
  return (
    <label>
      {label}
      <input
        type="time"
        required
        defaultValue={new Date(value * 60_000).toISOString().slice(11, 16)}
        onChange={(event) => change(event.currentTarget)}
      />
    </label>
  );
}

/** A section that loads its content when it is opened. */
function Folded({ title, children }: { title: string; children: ComponentChildren }): VNode {
  const isOpen = useSignal(false);
  return (
    <details class="notifying" onToggle={(event) => (isOpen.value = event.currentTarget.open)}>
      <summary>{title}</summary>
      {isOpen.value && <div class="form">{children}</div>}
    </details>
  );
}

export function NotificationSettings({ chat }: { chat: Chat }): VNode {
  const { pushes } = chat;
  const [attempt, problem] = useAttempt();
  const permission = useSignal(CAN_NOTIFY ? Notification.permission : "denied");
  const allow = async (isOn: boolean): Promise<void> => {
    notifications.value = isOn ? "on" : "off";
    if (isOn) permission.value = await Notification.requestPermission();
    if (CAN_PUSH && isNotifying() !== pushes.isOn.value) void attempt(() => pushes.turn(isNotifying()));
  };
  const switchSound = (isOn: boolean): void => {
    sound.value = isOn ? "on" : "off";
    if (isOn && canChime()) playChime();
  };
  const install = (): void => {
    void installation.value?.prompt();
    installation.value = undefined;
  };
  const isBlocked = permission.value === "denied";
  return (
    <>
      {CAN_NOTIFY && (
        <Check
          label={isBlocked ? t.account.notificationsBlocked : t.account.notify}
          value={isNotifying()}
          disabled={isBlocked}
          onChange={allow}
        />
      )}
      {CAN_PUSH && isNotifying() && (
        <Check label={t.notify.push} value={pushes.isOn.value} onChange={(isOn) => attempt(() => pushes.turn(isOn))} />
      )}
      {!CAN_PUSH && <small class="quiet">{t.notify.needsInstall}</small>}
      <Problem text={problem || (pushes.failure.value ? sentence(pushes.failure.value) : "")} />
      <Check label={t.notify.sound} value={sound.value === "on"} onChange={switchSound} />
      <Folded title={t.notify.more}>
        <Rules pushes={pushes} />
        {isNotifying() && <Test chat={chat} />}
      </Folded>
      {installation.value && (
        <button type="button" onClick={install}>
          {t.notify.install}
        </button>
      )}
    </>
  );
}

function Rules({ pushes }: { pushes: Pushes }): VNode {
  const [attempt, problem] = useAttempt();
  useEffect(() => void pushes.load(0), [pushes]);
  const set = (changes: Preferences): Promise<void> => attempt(() => pushes.change("user", changes));
  const { level, preview = true, quietHours: quiet, mutedUntilMs = 0n } = pushes.settings.value?.preferences ?? {};
  const paused: [number, string][] =
    mutedUntilMs > Date.now() ? [[PRESENT, t.notify.pausedUntil(moment(mutedUntilMs))]] : [];
  const { startMinute, endMinute } = quiet ?? NIGHT;
  return (
    <>
      <Select
        label={t.notify.level}
        value={level || PushLevel.ALL}
        options={LEVELS}
        onChange={(level) => set({ level })}
      />
      <Select
        label={t.notify.deviceLevel}
        value={ofDevice(pushes.settings.value, pushes.device)?.level ?? PushLevel.UNSPECIFIED}
        options={[[PushLevel.UNSPECIFIED, t.notify.likeAllDevices], ...LEVELS]}
        onChange={(level) => attempt(() => pushes.change("device", { level }))}
      />
      <Select
        label={t.notify.pause}
        value={paused.length ? PRESENT : OFF}
        options={[[OFF, t.notify.notPaused], ...paused, ...DURATIONS]}
        onChange={(ms) => ms === PRESENT || set({ mutedUntilMs: BigInt(ms && Date.now() + ms) })}
      />
      <Check label={t.notify.preview} value={preview} onChange={(preview) => set({ preview })} />
      <Check
        label={t.notify.quietHours}
        value={!!quiet}
        onChange={(isOn) => set({ quietHours: isOn ? NIGHT : undefined })}
      />
      {quiet && (
        <div class="hours">
          <Time
            label={t.notify.from}
            value={startMinute}
            onChange={(startMinute) => set({ quietHours: { startMinute, endMinute } })}
          />
          <Time
            label={t.notify.until}
            value={endMinute}
            onChange={(endMinute) => set({ quietHours: { startMinute, endMinute } })}
          />
        </div>
      )}
      <Problem text={problem} />
    </>
  );
}

/** Sends a test by push, or shows one directly, and says what came of it. */
async function sendTest({ client, pushes, user }: Chat): Promise<string> {
  if (!pushes.isOn.value) {
    const notice = { user, conversation: "", seq: 0, title: "Stentor", body: t.pushed.test, timeMs: Date.now() };
    await present(await startWorker(), { ...notice, isSilent: sound.value !== "on" });
    return t.notify.testShown;
  }
  await pushes.turn(true);
  const [attempt] = (await client.call(Push.method.test, { device: pushes.device })).attempts;
  const { result = "", message = "" } = attempt ?? {};
  if (result === "DEAD_TOKEN") await pushes.renew();
  return t.notify.results[result] ?? t.notify.refused(message);
}

function Test({ chat }: { chat: Chat }): VNode {
  const outcome = useSignal("");
  const test = async (): Promise<void> => {
    if (outcome.value === t.notify.testing) return;
    outcome.value = t.notify.testing;
    outcome.value = await sendTest(chat).catch(sentence);
  };
  const stopped = obstacle(chat.pushes.settings.value, chat.pushes.device, new Date());
  return (
    <>
      <button type="button" aria-disabled={outcome.value === t.notify.testing} onClick={test}>
        {t.notify.test}
      </button>
      <small role="status" class="quiet">
        {outcome.value} {stopped && t.notify.obstacles[stopped]}
      </small>
    </>
  );
}

export function ConversationNotifications({ room }: { room: Room }): VNode {
  return (
    <Folded title={t.notify.title}>
      <ConversationRules room={room} />
    </Folded>
  );
}

function ConversationRules({ room }: { room: Room }): VNode {
  const { client, id: conversation } = room;
  const [[attempt, problem], decisions] = [useAttempt(), useSignal<PushDecision[]>([])];
  const { pushLevel = PushLevel.UNSPECIFIED, muted = false, mutedUntilMs = 0n } = room.view.value ?? {};
  useEffect(() => {
    let isCurrent = true;
    const show = ({ devices = [] }: { devices?: PushDecision[] }): void => {
      if (isCurrent) decisions.value = devices.filter(({ provider }) => provider);
    };
    client.call(Push.method.explain, { conversation }).then(show, () => show({}));
    return () => (isCurrent = false);
  }, [client, conversation, decisions, pushLevel, muted]);
  const setLevel = (level: PushLevel): Promise<void> =>
    attempt(() => client.call(Push.method.setPreferences, { conversation, preferences: { level } }));
  const mute = (ms: number): unknown =>
    ms === PRESENT ||
    attempt(() => client.setView({ conversation, muted: ms !== OFF, muteForMs: BigInt(Math.max(ms, 0)) }));
  const until: [number, string][] = muted && mutedUntilMs ? [[PRESENT, t.notify.mutedUntil(moment(mutedUntilMs))]] : [];
  const levels: [number, string][] = [
    [PushLevel.UNSPECIFIED, t.notify.conversationLevels.inherited],
    [PushLevel.ALL, t.notify.levels.all],
    [PushLevel.MENTIONS, t.notify.conversationLevels.mentions],
    [PushLevel.NONE, t.notify.levels.none],
  ];
  return (
    <>
      <Select label={t.notify.level} value={pushLevel} options={levels} onChange={setLevel} />
      <Select
        label={t.notify.mute}
        value={until.length ? PRESENT : muted ? FOR_GOOD : OFF}
        options={[[OFF, t.notify.notMuted], ...until, ...DURATIONS, [FOR_GOOD, t.notify.forGood]]}
        onChange={mute}
      />
      <Problem text={problem} />
      {decisions.value.map(({ device, reason, message }) => (
        <p key={device} class="decision">
          <bdi>{device === room.chat.pushes.device ? t.notify.thisBrowser : device}</bdi>
          <small class="quiet">{t.notify.decisions[reason] ?? sentence({ message })}</small>
        </p>
      ))}
    </>
  );
}
