// The events of a client, with their arguments.

import type { StentorError } from "./error.js";
import type { Notice as EncryptionNotice } from "./gen/stentor/device/v1/device_pb.js";
import type {
  ContactsChanged,
  Received,
  Send,
  Sent,
  Signaled,
  SignalRefused,
  UserPresence,
  ViewChanged,
  Viewers,
} from "./gen/stentor/v1/client_pb.js";
import type { Event } from "./gen/stentor/v1/event_pb.js";
import type { Status } from "./options.js";

/** What a client tells its listeners. */
export interface Told {
  status: [status: Status];
  /** Every event and hidden stretch of the followed conversations, once and in order. */
  event: [event: Event, conversation: string];
  /** Those among them that are messages and not deleted. */
  message: [event: Event, conversation: string];
  /** The stream goes on behind `head`; history has what was left out. */
  skipped: [conversation: string, head: bigint];
  /** The next events of a live room that the user has not joined. With `skippedTo`, those up to that seq were left out. */
  viewed: [conversation: string, events: Event[], skippedTo: bigint | undefined];
  /** The audience of an open live room, at most once per second. */
  viewers: [viewers: Viewers];
  /** No more events of this conversation come. */
  ended: [conversation: string, why: StentorError];
  signal: [signal: Signaled];
  /** A signal with an `id`, from any tab of this device, was not passed on. */
  signalRefused: [refused: SignalRefused];
  /** Participants have received or read more. It may be late or lost, so keep the highest. */
  receipts: [received: Received];
  view: [changed: ViewChanged];
  /** Users of `watchProfiles` whose profiles have changed: read them again. */
  profiles: [users: string[]];
  /** Once per connection, and after each change. A new version means: read that list again. */
  contacts: [changed: ContactsChanged];
  /** Retention has removed the events before `firstSeq`: drop their copies. */
  expired: [conversation: string, firstSeq: bigint];
  /** Pages of history that were read before are out of date: read them again. Empty: those of all conversations. */
  stale: [conversation: string];
  presence: [users: UserPresence[]];
  /** The user has read up to here, in this tab or another one. */
  read: [conversation: string, seq: bigint];
  /** The server has stored this read cursor, from any device of the user. It may be late or lost. */
  readStored: [conversation: string, seq: bigint];
  /** The connection has got a fresh token. */
  renewed: [];
  /** The bytes that the server has of a queued upload. `file` is its id in `files` of the pending send. */
  uploading: [file: string, bytes: number, total: number];
  /** `pending` has changed. */
  pending: [];
  /** A send of this device has its answer, also one of another tab or of an earlier visit. */
  answered: [send: Send, answer: Sent | StentorError];
  /** A warning, a change of the device's keys, a new epoch, or messages that have become readable. */
  encryption: [notice: EncryptionNotice];
  /** The store or the watch of presence has failed. The client goes on. */
  error: [error: StentorError];
}
