// Calls when responses, events and permissions arrive in awkward orders. The test plays the server and the browser.

import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Client } from "../client.js";
import { Emitter } from "../emitter.js";
import { failure, refusal, StentorError } from "../error.js";
import { type CallStateSchema, JoinCallResponseSchema } from "../gen/stentor/v1/api_pb.js";
import { SignaledSchema } from "../gen/stentor/v1/client_pb.js";
import { type CallChangeSchema, CallReason, CallStep, EventSchema } from "../gen/stentor/v1/event_pb.js";
import type { Status } from "../options.js";
import type { Told } from "../told.js";
import { CONTENT_TYPE, decodePacket, encodePacket } from "./channel.js";
import { CallManager } from "./manager.js";
import type { Call } from "./types.js";

const ME = { user: "bob", device: "d", joinedSeq: 6n };
const ANN = { user: "ann", device: "d", joinedSeq: 5n };
const RINGING = { call: 5n, startedBy: "ann", devices: [ANN], ringsForMs: 45_000n };
const ANSWERED = { ...RINGING, devices: [ANN, ME], ringsForMs: 0n };
const settle = (ms = 0): Promise<unknown> => vi.advanceTimersByTimeAsync(ms);

class Server extends Emitter<Told> {
  identity = { app: "a", ...ME };
  status: Status = { state: "online", gateway: "g", transport: "websocket", upToDate: false };
  requests: { name: string; request: object; resolve(response: unknown): void; reject(error: Error): void }[] = [];
  inbox = async (): Promise<unknown> => ({ entries: [] });
  show = async (): Promise<unknown> => ({ encrypted: false });
  endpoint = {};
  signal = vi.fn();
  override emit = super.emit;

  call({ name }: { name: string }, request: object): Promise<unknown> {
    return new Promise((resolve, reject) => this.requests.push({ name, request, resolve, reject }));
  }

  /** Responds to the oldest request of this method, and returns that request. */
  async respond(name: string, seq: bigint, call?: MessageInitShape<typeof CallStateSchema> | Error): Promise<object> {
    await settle();
    const open = this.requests.find((open) => open.name === name);
    if (!open) throw new Error(`no ${name} was requested`);
    this.requests = this.requests.filter((other) => other !== open);
    if (call instanceof Error) open.reject(call);
    else open.resolve(create(JoinCallResponseSchema, { seq, call, joinedSeq: ME.joinedSeq, renewAfterMs: 30_000 }));
    await settle();
    return open.request;
  }

  event(seq: bigint, call: MessageInitShape<typeof CallChangeSchema>, { ageMs = 0, subject = "" } = {}): void {
    this.emit("event", create(EventSchema, { seq, call, subject, timeMs: BigInt(Date.now() - ageMs) }), "room");
  }
}

class Track {
  enabled = true;
  stop = vi.fn();
  getSettings = (): object => ({});
}

let [server, calls] = [new Server(), undefined as unknown as CallManager];
let browser: { tracks: Track[]; permission: string; allowed: Promise<void>; deniesCamera: boolean; closed: number };

async function getUserMedia({ audio, video }: MediaStreamConstraints): Promise<object> {
  await browser.allowed;
  if (video && browser.deniesCamera) throw new DOMException("no", "NotAllowedError");
  const [microphone = [], camera = []] = [audio, video].map((isAsked) => (isAsked ? [new Track()] : []));
  const all = [...microphone, ...camera];
  browser.tracks.push(...all);
  return { getAudioTracks: () => microphone, getVideoTracks: () => camera, getTracks: () => all };
}

beforeEach(() => {
  vi.useFakeTimers();
  browser = { tracks: [], permission: "granted", allowed: Promise.resolve(), deniesCamera: false, closed: 0 };
  const permissions = { query: async () => ({ state: browser.permission }) };
  vi.stubGlobal("navigator", { permissions, mediaDevices: { getUserMedia, addEventListener() {} } });
  vi.stubGlobal("addEventListener", () => {});
  vi.stubGlobal("MediaStream", class {});
  vi.stubGlobal(
    "RTCPeerConnection",
    class {
      getTransceivers = (): never[] => [];
      close = (): number => browser.closed++;
    },
  );
  server = new Server();
  calls = new CallManager(server as unknown as Client);
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

async function answered(): Promise<Call> {
  const joining = calls.join("room", 5n, { video: true });
  await server.respond("Join", 6n, ANSWERED);
  await server.respond("Get", 6n, ANSWERED);
  return joining;
}

test("a catch-up never rings, and reads only for recent calls", async () => {
  const changes = vi.fn();
  calls.incoming.subscribe(changes);
  for (let seq = 1n; seq < 100n; seq++)
    server.event(seq, { call: seq, step: CallStep.STARTED, ringMs: 45_000n }, { ageMs: 3_600_000 });
  await settle();
  expect(server.requests).toEqual([]);
  server.event(100n, { call: 100n, step: CallStep.STARTED, ringMs: 45_000n });
  await server.respond("Get", 101n);
  expect(changes).not.toHaveBeenCalled();
});

test("a response that an event has overtaken does not ring, and one that lags is read again", async () => {
  server.event(5n, { call: 5n, step: CallStep.STARTED, ringMs: 45_000n });
  await settle();
  server.event(6n, { call: 5n, step: CallStep.ENDED });
  await server.respond("Get", 5n, RINGING);
  expect(calls.incoming.getSnapshot()).toEqual([]);

  server.event(7n, { call: 7n, step: CallStep.STARTED, ringMs: 45_000n });
  await server.respond("Get", 6n);
  await settle(1);
  await server.respond("Get", 7n, { ...RINGING, call: 7n });
  expect(calls.incoming.getSnapshot()).toEqual([{ conversation: "room", call: 7n, from: "ann", video: false }]);
  await settle(45_000);
  expect(calls.incoming.getSnapshot()).toEqual([]);
});

test("a device that only watches a call reads once for many steps", async () => {
  const watched = { ...RINGING, ringsForMs: 0n };
  calls.running("room").subscribe(() => {});
  await server.respond("Get", 5n, watched);
  for (let seq = 6n; seq < 50n; seq++) {
    server.event(seq, { call: 5n, step: CallStep.JOINED });
    await settle(10);
  }
  expect(server.requests).toEqual([]);
  await settle(3_000);
  await server.respond("Get", 49n, { ...watched, devices: [ANN, { ...ANN, user: "cy" }] });
  expect([calls.running("room").getSnapshot()?.devices.length, server.requests]).toEqual([2, []]);
});

test("a removal is reported as one also where subscribers are concealed", async () => {
  const call = await answered();
  server.event(7n, { call: 5n, step: CallStep.LEFT, reason: CallReason.REMOVED });
  await server.respond("Get", 7n, { ...ANSWERED, devices: [ANN] });
  expect(call.getSnapshot().endReason).toBe("removed");
});

test("hanging up during the prompt rings nobody, and stops the tracks that arrive later", async () => {
  let allow = (): void => {};
  Object.assign(browser, { permission: "prompt", allowed: new Promise<void>((resolve) => (allow = resolve)) });
  const starting = calls.start("room", { video: true }).catch((error) => error.reason);
  await settle();
  await calls.current.getSnapshot()?.leave();
  expect(await starting).toBe("CLOSED");
  allow();
  await settle();
  expect(browser.tracks.map(({ stop }) => stop.mock.calls.length)).toEqual([1, 1]);
  expect(server.requests.map(({ name }) => name)).toEqual(["Get"]);
});

test("hanging up before the response leaves the call that it names", async () => {
  const starting = calls.start("room");
  expect(calls.start("room")).toBe(starting);
  const refused = starting.catch((error) => error.reason);
  await settle();
  void calls.current.getSnapshot()?.leave();
  await server.respond("Start", 6n, ANSWERED);
  expect(await server.respond("Leave", 7n)).toEqual({ conversation: "room", call: 5n, joinedSeq: 6n });
  expect([await refused, calls.current.getSnapshot(), vi.getTimerCount()]).toEqual(["CLOSED", undefined, 0]);
});

test("a denied camera gives an audio call and a problem, until the camera works", async () => {
  browser.deniesCamera = true;
  const call = await answered();
  const local = { audio: expect.anything(), camera: undefined, muted: false };
  expect(call.getSnapshot()).toMatchObject({ local, problems: [{ reason: "CAMERA_DENIED" }] });
  browser.deniesCamera = false;
  await call.setCamera(true);
  expect(call.getSnapshot()).toMatchObject({ local: { camera: expect.anything() }, problems: [] });
});

test("media stops with the response that drops the device, and the reason follows with the event", async () => {
  const call = await answered();
  await settle(30_000);
  await server.respond("Renew", 0n, failure("NOT_IN_CALL", ""));
  expect([browser.closed, ...browser.tracks.map(({ stop }) => stop.mock.calls.length)]).toEqual([1, 1, 1]);
  server.event(7n, { call: 5n, step: CallStep.LEFT, reason: CallReason.REMOVED }, { subject: "bob" });
  await server.respond("Get", 7n, { ...ANSWERED, devices: [ANN] });
  expect(call.getSnapshot()).toMatchObject({ phase: "ended", endReason: "removed" });
});

test("another device of the user can leave without ending this one's call", async () => {
  const call = await answered();
  server.event(8n, { call: 5n, step: CallStep.LEFT, reason: CallReason.REMOVED }, { subject: "bob" });
  await server.respond("Get", 8n, ANSWERED);
  await settle(5_000);
  expect([call.getSnapshot().phase, browser.closed]).toEqual(["connecting", 0]);
});

test("a reconnect renews at once, a failed renewal is retried, and a call without media ends with its lease", async () => {
  const call = await answered();
  server.emit("status", server.status);
  for (const _ of [1, 2]) {
    await server.respond("Renew", 0n, new StentorError(refusal("TIMEOUT", "", true)));
    await settle(2_000);
  }
  expect(call.getSnapshot().endReason).toBeUndefined();
  await settle(90_000);
  expect(call.getSnapshot().endReason).toBe("timeout");
});

test("a signal counts only from the listed device, and also if it overtakes the response", async () => {
  const signal = (user: string, to: bigint, number: number): void => {
    const body = encodePacket({ from: 5n, to, number, ack: 0, payload: new Uint8Array() });
    const fields = { conversation: "room", user, device: "d", contentType: CONTENT_TYPE, body };
    server.emit("signal", create(SignaledSchema, fields));
  };
  const joining = answered();
  signal("ann", 6n, 1);
  await joining;
  signal("eve", 6n, 2);
  signal("ann", 3n, 2);
  await settle(1_000);
  const sent = server.signal.mock.calls.map(
    ([, , body, to]) => `${to.toUser}/${to.toDevice} ${decodePacket(body)?.ack}`,
  );
  expect(new Set(sent)).toEqual(new Set(["ann/d 1"]));
});

test("an answer that must hide the address leaves if there is no TURN server", async () => {
  const refused = calls.join("room", 5n, { relayOnly: true }).catch((error) => error.reason);
  await server.respond("Join", 6n, ANSWERED);
  expect(await server.respond("Leave", 7n)).toMatchObject({ joinedSeq: 6n });
  expect([await refused, browser.closed, server.signal.mock.calls]).toEqual(["NO_TURN_SERVER", 0, []]);
});

test("without WebRTC, a start is refused before anything rings", async () => {
  vi.unstubAllGlobals();
  await expect(calls.start("room")).rejects.toMatchObject({ reason: "NO_WEBRTC" });
  expect([calls.current.getSnapshot(), server.requests.filter(({ name }) => name !== "Get")]).toEqual([undefined, []]);
});
