// Sending a location, and its card. The page asks no map service for anything; the card links to one.

import { useSignal } from "@preact/signals";
import { type Event, messageOf } from "@stentor/client";
import type { VNode } from "preact";
import { currentPosition, type Place, shareLive, stopSharing } from "../../model/location.js";
import type { Room } from "../../model/room.js";
import { coordinates, parseCoordinates } from "../../text/files.js";
import { clock } from "../../text/time.js";
import { sentence } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { DurationField, HOUR, MINUTE, useIsAhead } from "../controls/common.js";
import type { Pane } from "../pane.js";
import { Dialog, Field, type Fields, Form, Icon } from "../parts.js";
import { addressed } from "./send.js";

const LIVE_FOR = [15 * MINUTE, HOUR, 8 * HOUR];

export function LocationDialog({ pane, onClose }: { pane: Pane; onClose: () => void }): VNode {
  const [typed, found, status, words] = [useSignal(""), useSignal(""), useSignal(""), t.media];
  const locate = (): void => {
    status.value = words.locating;
    currentPosition().then(
      (position) => ([typed.value, found.value, status.value] = [coordinates(position), coordinates(position), ""]),
      (error) => (status.value = sentence(error)),
    );
  };
  const send = (field: Fields): void => {
    const [position, liveMs] = [parseCoordinates(typed.value), Number(field("live"))];
    if (!position) throw new Error(words.badCoordinates);
    const place = {
      ...position,
      name: field("name") || undefined,
      live_until_ms: liveMs ? Date.now() + liveMs : undefined,
    };
    const message = addressed(pane, messageOf({ ...place, type: "location" }));
    if (liveMs) void shareLive(pane.room, message, place);
    else pane.room.send(message);
    onClose();
  };
  return (
    <Dialog title={words.sendLocation} onClose={onClose}>
      <Form action={words.sendLocation} onSubmit={send}>
        <button type="button" onClick={locate}>
          <Icon name="place" /> {words.useMyPosition}
        </button>
        <small role="status" class="quiet" hidden={!status.value}>
          {status}
        </small>
        <label>
          {words.coordinates}
          <input
            required
            autocomplete="off"
            value={typed.value}
            onInput={({ currentTarget }) => (typed.value = currentTarget.value)}
          />
        </label>
        <Field label={words.placeName} name="name" />
        {found.value && found.value === typed.value && (
          <>
            <DurationField label={words.shareLive} name="live" choices={LIVE_FOR} none={words.notLive} />
            <small class="quiet">{words.liveHint}</small>
          </>
        )}
      </Form>
    </Dialog>
  );
}

export function LocationCard({ room, event, place }: { room: Room; event: Event; place: Place }): VNode {
  const untilMs = Math.min(place.live_until_ms ?? 0, 8e15);
  const [isLive, { latitude, longitude }] = [useIsAhead(untilMs), place];
  const map = `https://www.openstreetmap.org/?mlat=${latitude}&mlon=${longitude}#map=16/${latitude}/${longitude}`;
  return (
    <div class="card location">
      <a class="file" href={map} target="_blank" rel="noopener noreferrer">
        <span class="disc">
          <Icon name="place" />
        </span>
        <span class="lines">
          <strong dir="auto">{place.name?.slice(0, 300) || t.media.location}</strong>
          <small class="quiet">{coordinates(place)}</small>
          <small class="accent">{t.media.openMap}</small>
        </span>
      </a>
      {place.live_until_ms !== undefined && (
        <small class="quiet">{isLive ? t.media.liveUntil(clock(untilMs)) : t.media.liveEnded}</small>
      )}
      {isLive && event.seq > 0n && event.sender === room.chat.user && (
        <button type="button" class="danger" onClick={() => stopSharing(room, event, place).catch(room.chat.report)}>
          {t.media.stopSharing}
        </button>
      )}
    </div>
  );
}
