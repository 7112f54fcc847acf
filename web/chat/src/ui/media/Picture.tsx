// A picture in a space that is already reserved: first its ThumbHash, then its thumbnail, or the animation itself.

import { signal, useSignal } from "@preact/signals";
import { type FileInfo, FileKind } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { thumbHashToDataURL } from "thumbhash";
import { isGif } from "../../model/stickers.js";
import { stopwatch } from "../../text/time.js";
import { t } from "../../texts/index.js";
import { Icon } from "../parts.js";
import { type Place, useSource } from "./source.js";

/** A larger animation plays only in the viewer. */
const INLINE_BYTES = 10 << 20;
/** A picture fails while the page's gateway is down, or above the user's rate of calls. The last delay repeats. */
const RETRY_MS = [2_000, 10_000, 30_000];
const REDUCED = matchMedia("(prefers-reduced-motion: reduce)");
const isStill = signal(REDUCED.matches);
REDUCED.addEventListener("change", () => (isStill.value = REDUCED.matches));

interface Props {
  place: Place;
  file: FileInfo;
}

export function Picture({ place, file }: Props): VNode {
  const isVideo = file.kind === FileKind.VIDEO;
  const plays = (isGif(file) || file.kind === FileKind.STICKER) && !isStill.value && file.size <= INLINE_BYTES;
  return (
    <>
      {(!isVideo || file.hasThumbnail) && (
        <Loaded key={`${file.id} ${plays}`} place={place} file={file} whole={plays} />
      )}
      {(isVideo || (isGif(file) && !plays)) && (
        <span class="stamp" aria-hidden="true">
          <Icon name="play" /> {isVideo ? stopwatch(file.durationMs) : t.media.gif}
        </span>
      )}
    </>
  );
}

function Loaded({ place, file, whole }: Props & { whole: boolean }): VNode {
  const { address, hasFailed, onError, retry } = useSource(place, file, whole ? "url" : "thumbnailUrl");
  const [isLoaded, retries] = [useSignal(false), useRef(0)];
  useEffect(() => {
    const waitMs = hasFailed ? RETRY_MS[Math.min(retries.current++, RETRY_MS.length - 1)] : undefined;
    const timer = waitMs && setTimeout(retry, waitMs * (1 + Math.random()));
    return () => clearTimeout(timer);
  }, [hasFailed]);
  const blurred = useMemo(() => (file.thumbhash.length >= 5 ? thumbHashToDataURL(file.thumbhash) : ""), [file.id]);
  return (
    <>
      {blurred && !isLoaded.value && <img class="blurred" src={blurred} alt="" />}
      {address && <img src={address} alt="" loading="lazy" onLoad={() => (isLoaded.value = true)} onError={onError} />}
      {hasFailed && <span class="absent">{t.media.notLoaded}</span>}
    </>
  );
}
