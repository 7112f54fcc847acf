// Client frames: u32 LE length of what follows, u8 kind, protobuf message (docs/internals/protocol.md).

import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { failure } from "../error.js";
import * as pb from "../gen/stentor/v1/client_pb.js";

export const VERSION = 1;
/** The longest frame that this device takes. */
export const MAX_FRAME_BYTES: number = 2 * 1024 * 1024;
const LENGTH_BYTES = 4;
/** Unknown kinds from this one on are skipped. */
const FIRST_OPTIONAL_KIND = 128;

const OF_DEVICE = {
  hello: [1, pb.HelloSchema],
  resume: [2, pb.ResumeSchema],
  subscribe: [3, pb.SubscribeSchema],
  unsubscribe: [4, pb.UnsubscribeSchema],
  send: [5, pb.SendSchema],
  moveCursors: [6, pb.MoveCursorsSchema],
  credit: [7, pb.CreditSchema],
  ping: [8, pb.PingSchema],
  request: [9, pb.RequestSchema],
  signal: [128, pb.SignalSchema],
  activity: [129, pb.ActivitySchema],
  watchRoom: [130, pb.WatchRoomSchema],
  applaud: [131, pb.ApplaudSchema],
} as const;

const OF_GATEWAY = {
  64: pb.WelcomeSchema,
  65: pb.EventsSchema,
  66: pb.ConversationStateSchema,
  67: pb.UpToDateSchema,
  68: pb.SentSchema,
  69: pb.SendRefusedSchema,
  70: pb.ResponseSchema,
  71: pb.CursorsMovedSchema,
  72: pb.GoAwaySchema,
  73: pb.FatalSchema,
  74: pb.PongSchema,
  192: pb.SignaledSchema,
  193: pb.PresenceChangedSchema,
  194: pb.ReceivedSchema,
  195: pb.ProfilesChangedSchema,
  200: pb.ViewChangedSchema,
  210: pb.ExpiredSchema,
  213: pb.ContactsChangedSchema,
  214: pb.SignalRefusedSchema,
  215: pb.StreamsDelayedSchema,
  216: pb.ViewersSchema,
  217: pb.SkippedSchema,
} as const;

export type GatewayFrame = MessageShape<(typeof OF_GATEWAY)[keyof typeof OF_GATEWAY]>;

export function encode<Name extends keyof typeof OF_DEVICE>(
  name: Name,
  fields: MessageInitShape<(typeof OF_DEVICE)[Name][1]>,
): Uint8Array {
  const [kind, schema]: readonly [number, DescMessage] = OF_DEVICE[name];
  const message = toBinary(schema, create(schema, fields));
  const frame = concat([Uint8Array.of(0, 0, 0, 0, kind), message]);
  new DataView(frame.buffer).setUint32(0, message.length + 1, true);
  return frame;
}

export function concat(parts: Uint8Array[]): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/** Finds the frames in the bytes of one connection, wherever those are cut. */
export class FrameReader {
  #parts: Uint8Array[] = [];
  /** Bytes that must come before there is more to be read. */
  #missing = LENGTH_BYTES;

  /** Throws on what is no frame. */
  *read(chunk: Uint8Array): Generator<GatewayFrame> {
    this.#parts.push(chunk);
    this.#missing -= chunk.length;
    if (this.#missing > 0) return;
    let rest: Uint8Array = concat(this.#parts);
    for (let end = frameEnd(rest); end <= rest.length; end = frameEnd(rest)) {
      const kind = rest[LENGTH_BYTES] as keyof typeof OF_GATEWAY;
      // A copy: bodies point into it, and must not keep the whole chunk alive.
      if (kind in OF_GATEWAY) yield fromBinary(OF_GATEWAY[kind], rest.slice(LENGTH_BYTES + 1, end));
      else if (kind < FIRST_OPTIONAL_KIND) throw failure("UNEXPECTED_FRAME", `a frame has the unknown kind ${kind}`);
      rest = rest.subarray(end);
    }
    this.#parts = [rest];
    this.#missing = frameEnd(rest) - rest.length;
  }
}

function frameEnd(bytes: Uint8Array): number {
  if (bytes.length < LENGTH_BYTES) return LENGTH_BYTES;
  const length = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true);
  if (length === 0) throw failure("MALFORMED", "a frame has no kind");
  if (length > MAX_FRAME_BYTES) throw failure("FRAME_TOO_LARGE", `a frame has ${length} bytes`);
  return LENGTH_BYTES + length;
}
