// The inbox store while a shard is unavailable.

import { create } from "@bufbuild/protobuf";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Client } from "../client.js";
import { type InboxResponse, InboxResponseSchema } from "../gen/stentor/v1/api_pb.js";
import { InboxStore } from "./inbox.js";
import type { InboxQuery } from "./inbox-source.js";

test("a partial response removes nothing, and is read again until it is complete", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let server = { ids: ["a", "b"], partial: false };
  const inbox = async ({ conversations, allowPartial }: InboxQuery): Promise<InboxResponse> => {
    if (server.partial && !allowPartial) throw new Error("unavailable");
    const ids = server.ids.filter((id) => conversations?.includes(id) ?? true);
    const entries = ids.map((conversation) => ({ conversation: { conversation } }));
    return create(InboxResponseSchema, { entries, partial: server.partial });
  };
  const listeners = new Map<string, () => void>();
  const client = { inbox, status: { state: "online" }, on: listeners.set.bind(listeners) };
  const list = new InboxStore(client as unknown as Client).list();
  list.subscribe(() => {});
  const shown = async (): Promise<unknown> => {
    await vi.advanceTimersByTimeAsync(61_000);
    const { items, isPartial, error } = list.getSnapshot();
    return error ?? [items.map(({ id }) => id).join(""), isPartial];
  };
  expect(await shown()).toEqual(["ab", false]);
  server = { ids: ["a", "c"], partial: true };
  listeners.get("stale")?.();
  expect(await shown()).toEqual(["abc", true]);
  server.partial = false;
  expect(await shown()).toEqual(["ac", false]);
});
