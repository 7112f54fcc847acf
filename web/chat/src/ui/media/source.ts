// Descriptions and addresses of files, for components.

import { useSignal } from "@preact/signals";
import { type FileInfo, FileKind, type FileState } from "@stentor/client";
import { useLayoutEffect, useReducer, useRef } from "preact/hooks";
import { mediaOf } from "../../model/attachments.js";
import type { Chat } from "../../model/chat.js";

/** Where files are. */
export interface Place {
  chat: Chat;
  id: string;
}

/** A failing address is replaced at most this often, so that a file that cannot be decoded causes no loop. */
const RENEW_EVERY_MS = 10_000;

export function useFiles({ chat, id: conversation }: Place, ids: string[]): FileState[] {
  const { cache } = mediaOf(chat);
  const [, changed] = useReducer<number, unknown>((count) => count + 1, 0);
  const joined = ids.join(" ");
  useLayoutEffect(() => {
    const stops = joined.split(" ").flatMap((id) => (id ? cache.watch(conversation, id, changed) : []));
    return () => {
      for (const stop of stops) stop();
    };
  }, [cache, conversation, joined]);
  return ids.map((id) => cache.get(conversation, id));
}

export function fileOf(state: FileState | undefined): FileInfo | undefined {
  return state?.state === "ready" ? state.file : undefined;
}

export interface Source {
  /** None after a failure, and while the file is decrypted. */
  address: string | undefined;
  hasFailed: boolean;
  onError(): void;
  retry(): void;
}

/** Keeps an address until it fails, since a renewed one would restart a player. Then it gets a fresh one. */
export function useSource({ chat, id }: Place, file: FileInfo, which: "url" | "thumbnailUrl" = "url"): Source {
  const [held, hasFailed] = [useSignal(file[which] || file.url), useSignal(false)];
  const renewedAt = useRef(-Infinity);
  // An encrypted file has an address once it is decrypted. A long sound waits until it is played.
  const isWanted = useSignal(file.kind !== FileKind.AUDIO);
  useLayoutEffect(() => {
    if (!file.key || hasFailed.value || !isWanted.value) return undefined;
    const { cache } = mediaOf(chat);
    cache.address(id, file, which === "url" ? "content" : "thumbnail").then(
      (address) => (held.value = address),
      () => (hasFailed.value = true),
    );
    return cache.watch(id, file.id, () => {});
  }, [file.id, which, hasFailed.value, isWanted.value]);
  const renew = async (): Promise<void> => {
    const fresh = fileOf(await mediaOf(chat).cache.reload(id, file.id));
    const address = fresh ? fresh[which] || fresh.url : held.peek();
    [hasFailed.value, held.value] = [address === held.peek(), address];
  };
  const onError = (): void => {
    if (file.key || performance.now() - renewedAt.current < RENEW_EVERY_MS) hasFailed.value = true;
    else void renew();
    renewedAt.current = performance.now();
  };
  const reset = (): void => {
    [renewedAt.current, hasFailed.value] = [-Infinity, false];
  };
  const retry = (): void => {
    isWanted.value = true;
    reset();
  };
  // A new connection may have a new token, and the network is back.
  useLayoutEffect(() => chat.client.on("status", ({ state }) => state === "online" && reset()), [chat]);
  return { address: hasFailed.value ? undefined : held.value || undefined, hasFailed: hasFailed.value, onError, retry };
}
