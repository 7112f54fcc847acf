// Calls in a conversation: the buttons of its header, the banner of a running call, and calls in history and in the list.

import { useSignal } from "@preact/signals";
import type { Event } from "@stentor/client";
import type { VNode } from "preact";
import { useStore } from "../../model/mirror.js";
import type { Room } from "../../model/room.js";
import { type CallRecord, callRecord } from "../../text/calls.js";
import { clock } from "../../text/time.js";
import { t } from "../../texts/index.js";
import { useWriteBar } from "../controls/Sending.js";
import { Avatar, Dialog, Icon, IconButton, moveFocus } from "../parts.js";

const FACES = 3;

/** What is offered. The server decides. */
function useMayCall(room: Room): boolean {
  const [isBarred, info] = [!!useWriteBar(room), room.info.value];
  return !isBarred && room.partner !== room.chat.user && !info?.requestPending && !room.view.value?.request;
}

const isInCall = (room: Room): boolean => room.chat.calls.current.value?.conversation === room.id;

/** A phone has room for one button, which opens a menu. */
export function CallButtons({ room }: { room: Room }): VNode | null {
  const anchor = useSignal<Element | undefined>(undefined);
  if (!useMayCall(room) || isInCall(room)) return null;
  const start = (video: boolean) => (): void => {
    anchor.value = undefined;
    room.chat.calls.start(room.id, video);
  };
  return (
    <>
      <span class="call-buttons">
        <IconButton icon="phone" label={t.calls.kind(false)} onClick={start(false)} />
        <IconButton icon="camera" label={t.calls.kind(true)} onClick={start(true)} />
      </span>
      <button
        type="button"
        class="round call-menu"
        aria-label={t.calls.call}
        aria-haspopup="dialog"
        onClick={({ currentTarget }) => (anchor.value = currentTarget)}
      >
        <Icon name="phone" />
      </button>
      {anchor.value && (
        <Dialog title={t.calls.call} anchor={anchor.value} onClose={() => (anchor.value = undefined)}>
          <div
            role="toolbar"
            class="call-kinds"
            aria-orientation="vertical"
            onKeyDown={(key) => moveFocus(key, "button")}
          >
            {[false, true].map((video) => (
              <button key={video} type="button" class="plain" onClick={start(video)}>
                <Icon name={video ? "camera" : "phone"} /> {t.calls.kind(video)}
              </button>
            ))}
          </div>
        </Dialog>
      )}
    </>
  );
}

export function JoinBanner({ room }: { room: Room }): VNode | null {
  const { calls, people, user, client } = room.chat;
  const [state, mayCall] = [useStore(calls.manager.running(room.id)), useMayCall(room)];
  if (!state || isInCall(room) || calls.incoming.value[0]?.conversation === room.id) return null;
  const users = [...new Set(state.devices.map((device) => device.user))];
  const own = state.devices.filter((device) => device.user === user);
  const isHere = own.some(({ device }) => device === client.identity?.device);
  const canJoin = mayCall && (isHere || !own.length || !room.partner);
  const join = (video: boolean) => (): void => calls.join({ conversation: room.id, call: state.call }, video);
  return (
    <section class="strip join-banner" aria-label={t.calls.running}>
      <span class="faces">
        {users.slice(0, FACES).map((one) => (
          <Avatar key={one} id={one} name={people.label(one)} />
        ))}
      </span>
      <span class="lines">
        <strong>{t.calls.running}</strong>
        <small>{isHere ? t.calls.inOtherTab : own.length ? t.calls.onOtherDevice : t.calls.inCall(users.length)}</small>
      </span>
      {canJoin && <IconButton icon="camera" label={t.calls.joinWithVideo} onClick={join(true)} />}
      {canJoin && (
        <button type="button" class="join" onClick={join(false)}>
          {isHere ? t.calls.moveHere : t.calls.join}
        </button>
      )}
    </section>
  );
}

/** A finished call, on the side of who started it. */
export function CallRow({ room, event, record }: { room: Room; event: Event; record: CallRecord }): VNode {
  const { title, detail, video, isOwn, isMissed } = record;
  const canCall = useMayCall(room) && !isInCall(room);
  const side = room.partner ? (isOwn ? "own" : "") : "of-group";
  return (
    <div class={`message call-row ${side} ${isMissed ? "unanswered" : ""}`} data-seq={String(event.seq)} tabIndex={-1}>
      <div class="bubble">
        <span class="call-sign">
          <Icon name={video ? "camera" : "phone"} />
        </span>
        <span class="lines">
          <strong>{title}</strong>{" "}
          <small class="quiet">
            <Icon name={isOwn ? "outgoing" : "incoming"} /> {[clock(event.timeMs), detail].filter(Boolean).join(" · ")}
          </small>
        </span>
        {canCall && (
          <button type="button" class="plain accent" onClick={() => room.chat.calls.start(room.id, video)}>
            {isOwn || !room.partner ? t.calls.callAgain : t.calls.callBack}
          </button>
        )}
      </div>
    </div>
  );
}

/** Stands in the conversation list until the missed call has been seen. */
export function MissedBadge({ room }: { room: Room }): VNode | null {
  if (!room.chat.calls.missed.items.value.has(room.id)) return null;
  return (
    <span class={`badge ${room.isMuted ? "muted" : "missed-call"}`}>
      <Icon name="phone" label={t.calls.missedBadge} />
    </span>
  );
}

/** The line of the conversation list, if a call is running or is the latest thing that happened. */
export function callPreview(room: Room): VNode | undefined {
  const [last, message] = [room.item.value?.lastCall, room.last.value];
  if (room.listed.value?.call) {
    return (
      <span class="call-running">
        <Icon name="phone" /> {t.calls.running}
      </span>
    );
  }
  const record = last && last.seq > (message?.seq ?? 0n) && callRecord(last, room.chat.user);
  if (!record) return undefined;
  return (
    <span class={record.isMissed ? "problem" : "quiet"}>
      <Icon name={record.video ? "camera" : "phone"} /> {[record.title, record.detail].filter(Boolean).join(" · ")}
    </span>
  );
}
