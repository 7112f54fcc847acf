// Around the composer: sending later or with a timer, what holds for the next message, and why the user cannot write.

import { useSignal } from "@preact/signals";
import { isMessage, type Message, Role } from "@stentor/client";
import type { VNode } from "preact";
import type { Room } from "../../model/room.js";
import { clock, moment } from "../../text/time.js";
import { roleName } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { type Pane, useTimeline, type Vanishing } from "../pane.js";
import { Check, Dialog, type Fields, Form, Icon, IconButton, moveFocus, PopupButton } from "../parts.js";
import { DAY, DurationField, duration, HOUR, MINUTE, SECOND, tell, useIsAhead, WEEK } from "./common.js";

const VANISH_AFTER = [5 * SECOND, 30 * SECOND, 5 * MINUTE, HOUR, DAY, WEEK, 4 * WEEK];

/** Why the user cannot write here; empty if they can. */
export function useWriteBar(room: Room): string {
  const shown = room.shown.value;
  const untilMs = Number(shown?.mutedUntilMs ?? 0);
  const isAhead = useIsAhead(untilMs);
  if (room.isEncrypted && room.chat.encryption.awaitsApproval.value) return t.encryption.cannotWrite;
  if (shown?.muted && !untilMs) return t.controls.muted;
  if (shown?.muted && isAhead) return t.controls.mutedUntil(moment(untilMs));
  if (room.may("send")) return "";
  return t.controls.needsRole(roleName(shown?.permissions?.send ?? Role.WRITER), roleName(room.role));
}

interface OptionsProps {
  pane: Pane;
  /** The message in the composer; throws if it cannot be scheduled. */
  message: () => Exclude<Message, string>;
  onScheduled: () => void;
}

export function SendOptions({ pane, message, onScheduled }: OptionsProps): VNode {
  const [anchor, dialog] = [useSignal<Element | undefined>(undefined), useSignal<"schedule" | "vanish" | "">("")];
  const canSchedule = !pane.room.isEncrypted;
  const label = canSchedule ? t.controls.sendOptions : t.controls.makeVanish;
  const open = (which: typeof dialog.value): void => {
    [anchor.value, dialog.value] = [undefined, which];
  };
  const schedule = async (field: Fields): Promise<void> => {
    const atMs = new Date(field("at")).getTime();
    if (!(atMs > Date.now())) throw new Error(t.controls.timeHasPassed);
    await pane.scheduled.add(pane.prepare(message()), atMs);
    open("");
    pane.sent();
    onScheduled();
    tell(t.controls.scheduledFor(moment(atMs)));
  };
  const setTimer = (field: Fields): void => {
    const chosen = vanishingOf(field);
    pane.vanishing.value = chosen.vanishAfterMs ? chosen : undefined;
    open("");
  };
  return (
    <>
      <PopupButton
        icon={canSchedule ? "clock" : "timer"}
        label={label}
        class="round send-options"
        onOpen={canSchedule ? (button) => (anchor.value = button) : () => open("vanish")}
      />
      {anchor.value && (
        <Dialog title={t.controls.sendOptions} anchor={anchor.value} onClose={() => (anchor.value = undefined)}>
          <div role="toolbar" aria-orientation="vertical" onKeyDown={(key) => moveFocus(key, "button")}>
            <button type="button" class="plain" onClick={() => open("schedule")}>
              {t.controls.sendLater}
            </button>
            <button type="button" class="plain" onClick={() => open("vanish")}>
              {t.controls.makeVanish}
            </button>
          </div>
        </Dialog>
      )}
      {dialog.value === "schedule" && (
        <Dialog title={t.controls.sendLater} onClose={() => open("")}>
          <Form action={t.controls.schedule} onSubmit={schedule}>
            <When />
          </Form>
        </Dialog>
      )}
      {dialog.value === "vanish" && (
        <Dialog title={t.controls.makeVanish} onClose={() => open("")}>
          <Form action={t.controls.apply} onSubmit={setTimer}>
            <VanishingFields value={pane.vanishing.value} none={t.controls.asConversation} />
          </Form>
        </Dialog>
      )}
    </>
  );
}

/** As the value of a `datetime-local` input. */
function localTime(time: Date): string {
  return new Date(time.getTime() - time.getTimezoneOffset() * MINUTE).toISOString().slice(0, 16);
}

function When(): VNode {
  const morning = (days: number): Date => {
    const now = new Date();
    return new Date(now.getFullYear(), now.getMonth(), now.getDate() + days, 9);
  };
  const choices: [string, Date][] = [
    [t.controls.inAnHour, new Date(Date.now() + HOUR)],
    [t.controls.tomorrowMorning, morning(1)],
    [t.controls.mondayMorning, morning((8 - new Date().getDay()) % 7 || 7)],
  ];
  const at = useSignal(localTime(new Date(Date.now() + HOUR)));
  return (
    <>
      <div class="chips">
        {choices.map(([label, time]) => (
          <button key={label} type="button" onClick={() => (at.value = localTime(time))}>
            {label}
          </button>
        ))}
      </div>
      <label>
        {t.controls.sendAt}
        <input
          type="datetime-local"
          name="at"
          required
          step="any"
          value={at.value}
          onInput={({ currentTarget }) => (at.value = currentTarget.value)}
        />
      </label>
    </>
  );
}

export function VanishingFields({ value, none }: { value: Partial<Vanishing> | undefined; none: string }): VNode {
  const afterMs = Number(value?.vanishAfterMs ?? 0);
  return (
    <>
      <DurationField label={t.controls.vanishAfter} name="after" choices={VANISH_AFTER} none={none} value={afterMs} />
      <Check label={t.controls.countFromRead} name="fromRead" defaultChecked={value?.vanishFromRead} />
    </>
  );
}

export function vanishingOf(field: Fields): Vanishing {
  const vanishAfterMs = BigInt(field("after"));
  return { vanishAfterMs, vanishFromRead: vanishAfterMs > 0n && !!field("fromRead") };
}

/** Stands above the composer. */
export function SendingNotes({ pane }: { pane: Pane }): VNode {
  const { room, vanishing, isBroadcast } = pane;
  const [usual, own, canWrite] = [room.shown.value?.details, vanishing.value, !useWriteBar(room)];
  const scheduled = pane.scheduled.all.value.filter(({ replyTo }) => !pane.thread || replyTo === pane.thread);
  const failed = scheduled.filter(({ refusal }) => refusal).length;
  return (
    <div class="sending">
      {scheduled.length > 0 && (
        <button
          type="button"
          class={`plain ${failed ? "problem" : "accent"}`}
          onClick={() => (pane.side.value = "scheduled")}
        >
          <Icon name="clock" /> {failed ? t.controls.scheduledFailed(failed) : t.controls.scheduled(scheduled.length)}
        </button>
      )}
      {own && (
        <span class="accent">
          <Icon name="timer" /> {t.controls.nextVanishes(duration(own.vanishAfterMs), own.vanishFromRead)}
          <IconButton icon="close" label={t.controls.removeTimer} onClick={() => (vanishing.value = undefined)} />
        </span>
      )}
      {!own && !!usual?.vanishAfterMs && (
        <span>
          <Icon name="timer" /> {t.controls.messagesVanish(duration(usual.vanishAfterMs), !!usual.vanishFromRead)}
        </span>
      )}
      {canWrite && room.role < Role.ADMIN && !!room.shown.value?.permissions?.slowModeS && <SlowMode room={room} />}
      {canWrite && !!pane.thread && (
        <label>
          <input
            type="checkbox"
            checked={isBroadcast.value}
            onChange={() => (isBroadcast.value = !isBroadcast.value)}
          />
          {t.controls.alsoSend}
        </label>
      )}
    </div>
  );
}

function SlowMode({ room }: { room: Room }): VNode {
  const { timeline, chat } = room;
  useTimeline(timeline);
  const intervalMs = (room.shown.value?.permissions?.slowModeS ?? 0) * SECOND;
  const own = [timeline.events, ...timeline.hiddenReplies.values()]
    .flat()
    .filter((event) => isMessage(event) && event.sender === chat.user);
  const nextMs = Math.max(0, ...own.map(({ timeMs }) => Number(timeMs))) + intervalMs;
  const mustWait = useIsAhead(nextMs);
  return (
    <span>
      {t.controls.slowMode(duration(intervalMs))} {mustWait && <strong>{t.controls.nextAt(clock(nextMs))}</strong>}
    </span>
  );
}
