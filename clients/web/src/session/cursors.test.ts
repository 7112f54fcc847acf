import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { ConversationStateSchema, SetViewRequestSchema, WelcomeSchema } from "../gen/stentor/v1/client_pb.js";
import { concat, encode } from "../wire/frames.js";
import { Cursors } from "./cursors.js";
import { Session } from "./session.js";

test.each([true, false])("a waiting read precedes a change of the view only if that marks unread: %s", (unread) => {
  const session = new Session({ agent: "", onlyListed: true, creditBytes: 1, seed: 0n });
  session.connected(0, "", new Uint8Array());
  const welcome = toBinary(WelcomeSchema, create(WelcomeSchema, { version: 1, maxFrameBytes: 99 }));
  session.receive(0, Uint8Array.of(welcome.length + 1, 0, 0, 0, 64, ...welcome));
  session.write(0);
  session.moveCursors(0, "tea", 0n, 5n);
  const call = { case: "setView", value: create(SetViewRequestSchema, { conversation: "tea", unread }) } as const;
  session.requests.push(call, "ticket");
  const moves = unread ? [encode("moveCursors", { read: [{ conversation: "tea", seq: 5n }] })] : [];
  expect(session.write(1)).toEqual(concat([...moves, encode("request", { id: 1n, call })]));
});

test.each([true, false])("a late receipt repeats the read unless that would clear an unread mark: %s", (isMarked) => {
  const cursors = new Cursors();
  cursors.move(0, "tea", { delivered: 0n, read: 5n });
  const read = cursors.take();
  if (isMarked) cursors.markedUnread("tea");
  cursors.state(1, create(ConversationStateSchema, { conversation: "tea", read: 5n, told: { read: 4n } }));
  expect(cursors.take()).toEqual(isMarked ? [] : read);
});
