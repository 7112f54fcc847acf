// The call screen: its pictures, its controls and what is wrong.

import { useSignal } from "@preact/signals";
import type { Call, CallSnapshot, ProblemReason } from "@stentor/client/calls";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Calls } from "../../model/calls.js";
import type { Room } from "../../model/room.js";
import "../../styles/stage.css";
import { t } from "../../texts/index.js";
import { Icon, IconButton } from "../parts.js";
import { DevicesDialog, PeopleDialog } from "./dialogs.js";
import { BESIDE_CALL, Control, HangUp, MuteControl, Progress, useFocusReturn } from "./parts.js";
import { Tiles } from "./Tiles.js";

export interface CallProps {
  calls: Calls;
  call: Call;
  room: Room;
  snapshot: CallSnapshot;
}

/** Phones cannot share their screen from a browser. */
export const CAN_SHARE: boolean = !!navigator.mediaDevices?.getDisplayMedia;

export function Stage(props: CallProps): VNode {
  const { calls, room, snapshot } = props;
  const ref = useRef<HTMLElement>(null);
  const [dialog, followsSpeaker] = [useSignal<"people" | "devices" | "">(""), useSignal(false)];
  const show = (which: typeof dialog.value) => (): void => {
    dialog.value = which;
  };
  useLayoutEffect(() => {
    ref.current?.focus();
    return () => void (document.fullscreenElement && document.exitFullscreen().catch(() => {}));
  }, []);
  useFocusReturn(ref);
  return (
    <section ref={ref} class="call-stage" aria-label={t.calls.call} tabIndex={-1}>
      <header>
        <Control icon="down" label={t.calls.minimise} look="bare" onClick={() => calls.minimise()} />
        <div class="lines">
          <h2>
            <bdi>{room.title}</bdi>
          </h2>
          <small class="quiet">
            {snapshot.state?.relayOnly && <Icon name="shield" label={t.calls.relayed} />}{" "}
            <Progress snapshot={snapshot} />
          </small>
        </div>
        {snapshot.remote.length > 1 && (
          <Control
            icon={followsSpeaker.value ? "grid" : "spotlight"}
            label={followsSpeaker.value ? t.calls.gridView : t.calls.speakerView}
            look="bare"
            onClick={() => (followsSpeaker.value = !followsSpeaker.value)}
          />
        )}
        {!room.partner && (
          <Control icon="people" label={t.calls.people} look="bare" onClick={show("people")}>
            <small>{snapshot.remote.length + 1}</small>
          </Control>
        )}
        <Control icon="sliders" label={t.calls.devices} look="bare" onClick={show("devices")} />
        {document.fullscreenEnabled && (
          <Control icon="expand" label={t.calls.fullScreen} look="bare" onClick={() => toggleFullScreen(ref.current)} />
        )}
      </header>
      <Problems {...props} />
      <Tiles room={room} snapshot={snapshot} followsSpeaker={followsSpeaker.value} onMore={show("people")} />
      <Controls {...props} />
      {dialog.value === "people" && <PeopleDialog {...props} onClose={show("")} />}
      {dialog.value === "devices" && <DevicesDialog {...props} onClose={show("")} />}
    </section>
  );
}

function toggleFullScreen(stage: HTMLElement | null): void {
  (document.fullscreenElement ? document.exitFullscreen() : stage?.requestFullscreen())?.catch(() => {});
}

function Controls({ calls, room, snapshot: { local } }: CallProps): VNode {
  const [unread, hasChat] = [room.unread.count.value, calls.hasChat.value];
  const toggleChat = (): void => {
    if (document.fullscreenElement) toggleFullScreen(null);
    if (matchMedia(BESIDE_CALL).matches) calls.hasChat.value = !hasChat;
    else calls.minimise();
    if (!hasChat && !matchMedia("(pointer: coarse)").matches)
      requestAnimationFrame(() => document.querySelector<HTMLElement>(".entry textarea")?.focus());
  };
  return (
    <fieldset class="controls" aria-label={t.calls.controls}>
      <MuteControl calls={calls} local={local} />
      <Control
        icon={local.camera ? "camera" : "cameraOff"}
        label={local.camera ? t.calls.cameraOff : t.calls.cameraOn}
        look={!local.camera && "lit"}
        letter="O"
        onClick={() => calls.toggle("camera")}
      />
      {CAN_SHARE && (
        <Control
          icon="screen"
          label={local.screen ? t.calls.stopSharing : t.calls.share}
          look={!!local.screen && "green"}
          letter="E"
          onClick={() => calls.toggle("screen")}
        />
      )}
      <Control
        icon="thread"
        label={hasChat ? t.calls.hideChat : t.calls.showChat + (unread ? `, ${t.calls.unreadMessages(unread)}` : "")}
        look={hasChat && "lit"}
        onClick={toggleChat}
      >
        {unread > 0 && !hasChat && <span class="badge">{t.list.badge(unread)}</span>}
      </Control>
      <HangUp calls={calls} />
    </fieldset>
  );
}

/** A dismissed problem is shown again if it returns after it was solved. */
function Problems({ call, snapshot: { problems } }: CallProps): VNode {
  const dismissed = useSignal<ProblemReason[]>([]);
  useEffect(() => {
    const left = dismissed.value.filter((reason) => problems.some((problem) => problem.reason === reason));
    if (left.length < dismissed.value.length) dismissed.value = left;
  }, [problems, dismissed]);
  return (
    <div class="problems">
      {problems
        .filter(({ reason }) => !dismissed.value.includes(reason))
        .map(({ reason }) => (
          <div key={reason}>
            <Icon name="info" />
            <p role="alert">{t.calls.problems[reason]}</p>
            {reason === "AUDIO_BLOCKED" ? (
              <button type="button" class="primary" onClick={() => call.resumeAudio()}>
                {t.calls.playSound}
              </button>
            ) : (
              <IconButton
                icon="close"
                label={t.list.dismiss}
                onClick={() => (dismissed.value = [...dismissed.value, reason])}
              />
            )}
          </div>
        ))}
    </div>
  );
}
