// What calls add to the frame of the page: the call screen or its bar, incoming calls, and their keys.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Calls } from "../../model/calls.js";
import { play } from "../../model/tones.js";
import { t } from "../../texts/index.js";
import { Icon } from "../parts.js";
import { Incoming, OutcomeCard } from "./Incoming.js";
import { Control, HangUp, MuteControl, Progress, phaseWords, useFocusReturn, Video } from "./parts.js";
import { CAN_SHARE, type CallProps, Stage } from "./Stage.js";

/** In a larger call, joining and leaving make no sound. */
const MAX_WITH_CUES = 8;
const THUMBNAIL = { width: 72, height: 40 };

export function CallLayer({ calls }: { calls: Calls }): VNode {
  const [call, snapshot, outcome] = [calls.current.value, calls.snapshot.value, calls.outcome.value];
  const [ringing] = calls.incoming.value;
  useLayoutEffect(() => {
    const listener = (event: KeyboardEvent): void => shortcut(calls, event);
    addEventListener("keydown", listener);
    return () => removeEventListener("keydown", listener);
  }, [calls]);
  const props = call && snapshot && { calls, call, snapshot, room: calls.chat.room(call.conversation) };
  return (
    <>
      {ringing && <Incoming key={`${ringing.call} ${ringing.conversation}`} calls={calls} ringing={ringing} />}
      {props && (calls.isExpanded.value ? <Stage key={call.conversation} {...props} /> : <CallBar {...props} />)}
      {props && <Changes key={`changes ${call.conversation}`} {...props} />}
      {outcome && <OutcomeCard calls={calls} outcome={outcome} />}
    </>
  );
}

function shortcut(calls: Calls, event: KeyboardEvent): void {
  if (!event.shiftKey || !(event.ctrlKey || event.metaKey) || event.altKey) return;
  const [ringing] = calls.incoming.value;
  const actions: Record<string, (() => void) | undefined> = {
    ...(ringing && {
      A: () => calls.join(ringing, ringing.video),
      S: () => calls.join(ringing, false),
      D: () => calls.decline(ringing),
    }),
    ...(calls.current.value && {
      M: () => calls.toggle("microphone"),
      O: () => calls.toggle("camera"),
      E: () => CAN_SHARE && calls.toggle("screen"),
      H: () => calls.hangUp(),
    }),
  };
  // A layout without Latin letters uses the key's position.
  const action = actions[/^[a-z]$/i.test(event.key) ? event.key.toUpperCase() : event.code.replace("Key", "")];
  if (!action) return;
  event.preventDefault();
  if (!event.repeat) action();
}

/** The minimised call, with the speaker's picture. */
function CallBar({ calls, room, snapshot }: CallProps): VNode {
  const { local, remote, activeSpeaker, problems } = snapshot;
  const ref = useRef<HTMLElement>(null);
  useFocusReturn(ref);
  const speaker = remote.find(({ id }) => id === activeSpeaker) ?? remote[0];
  const stream = remote.findLast(({ screen }) => screen)?.screen ?? speaker?.camera;
  return (
    <section ref={ref} class="call-bar" aria-label={t.calls.call}>
      <button type="button" class="plain" title={t.calls.back} onClick={() => calls.expand()}>
        {stream ? <Video stream={stream} fills={THUMBNAIL} /> : <Icon name="phone" />}
        <span class="lines">
          <strong>
            <span class="unseen">{t.calls.back} </span>
            <bdi>{room.title}</bdi>
          </strong>
          <small>
            <Progress snapshot={snapshot} />
            {problems[0] && <span role="alert"> · {t.calls.problems[problems[0].reason]}</span>}
          </small>
        </span>
      </button>
      {local.screen && (
        <button type="button" class="sharing" onClick={() => calls.toggle("screen")}>
          {t.calls.stopSharing}
        </button>
      )}
      {local.camera && (
        <Control icon="camera" label={t.calls.cameraOff} letter="O" onClick={() => calls.toggle("camera")} />
      )}
      <MuteControl calls={calls} local={local} />
      <HangUp calls={calls} />
    </section>
  );
}

/** Tells who joins and leaves, by a sound and to screen readers. They also hear the phase and the own mute. */
function Changes({ room, snapshot }: CallProps): VNode {
  const users = snapshot.state && JSON.stringify([...new Set(snapshot.remote.map(({ user }) => user))]);
  const [before, words] = [useRef(users), useSignal("")];
  useEffect(() => {
    const [old, now]: (string[] | undefined)[] = [before.current, users].map((list) => list && JSON.parse(list));
    before.current = users;
    if (!old || !now) return;
    const [joined, left] = [now.find((user) => !old.includes(user)), old.find((user) => !now.includes(user))];
    const { label } = room.chat.people;
    words.value = joined ? t.calls.joined(label(joined)) : left ? t.calls.left(label(left)) : "";
    if (words.value && now.length < MAX_WITH_CUES) play(joined ? "joined" : "left");
  }, [users, room, words]);
  return (
    <div class="unseen" aria-live="polite">
      <p>{words}</p>
      <p>{phaseWords(snapshot)}</p>
      <p>{snapshot.local.muted && t.calls.muted}</p>
    </div>
  );
}
