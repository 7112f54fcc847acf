// What a session is told and what it tells.

import type {
  ContactsChanged,
  Cursor,
  Received,
  Request,
  Response,
  Sent,
  Signaled,
  SignalRefused,
  UserPresence,
  ViewChanged,
  Viewers,
  Welcome,
} from "../gen/stentor/v1/client_pb.js";
import type { Event, Item, Refusal } from "../gen/stentor/v1/event_pb.js";

export type Call = Request["call"];
export type Result = Response["result"];

/** Whose presence is watched. */
export interface Watched {
  users: string[];
  conversations: string[];
}

/** The open live rooms. For an outsider, the value is the seq after which a viewer's stream begins. */
export type Rooms = Map<string, bigint | undefined>;

/** What became of a send. With `maybeDone` nobody can tell any more whether it is an event. */
export type SendAnswer = { sent: Sent } | { refusal: Refusal; maybeDone: boolean };

/** What is passed on to the application as it is. */
export type News =
  /** `items` has the item of each event, for layers. */
  | { type: "events"; conversation: string; events: Event[]; items?: Item[] }
  /** Of a viewer's stream, which no layer handles. With `skippedTo`, it has left out the events up to that seq. */
  | { type: "viewed"; conversation: string; events: Event[]; skippedTo?: bigint }
  | { type: "viewers"; viewers: Viewers }
  | { type: "ended"; conversation: string; refusal: Refusal }
  | { type: "state"; conversation: string; head: bigint }
  /** The stream continues after `head`. With `isUnread`, the user has not read that far. */
  | { type: "skipped"; conversation: string; head: bigint; isUnread?: boolean }
  | { type: "upToDate" }
  | { type: "renewed" }
  | { type: "signal"; signal: Signaled }
  | { type: "signalRefused"; refused: SignalRefused }
  | { type: "received"; received: Received }
  | { type: "readStored"; read: Cursor[] }
  | { type: "expired"; conversation: string; firstSeq: bigint }
  | { type: "view"; view: ViewChanged }
  | { type: "presence"; users: UserPresence[] }
  | { type: "presenceEnded"; refusal: Refusal }
  | { type: "profiles"; users: string[] }
  | { type: "contacts"; changed: ContactsChanged }
  | { type: "answered"; ticket: string; answer: SendAnswer }
  | { type: "response"; ticket: string; result: Result }
  /** The connection ended between a request and its answer. */
  | { type: "lost"; ticket: string };

export type Output =
  | News
  | { type: "welcome"; welcome: Welcome }
  | { type: "gateways"; gateways: string[] }
  /** The moment to look for another gateway has come. */
  | { type: "goAway" }
  | { type: "delayed"; conversations: string[] }
  /** All answers have come that will: the connection may end. */
  | { type: "leave" }
  /** The session is refused for good. */
  | { type: "final"; refusal: Refusal };

/** How soon a silent gateway is given up, in ms. */
export interface Patience {
  /** A silent connection is pinged after this. */
  idleMs: number;
  /** The same while an answer is awaited. */
  busyMs: number;
  /** A ping without an answer ends the connection after this. */
  silentMs: number;
}
