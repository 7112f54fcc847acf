// The client: its core, and the calls of the API under their names. Requests and answers are the messages of the proto files.

import type { DescMessage, MessageInitShape } from "@bufbuild/protobuf";
import { checked, type Repeat } from "./calls.js";
import { messageOf } from "./content.js";
import { Core } from "./core.js";
import { failure } from "./error.js";
import * as pb from "./gen/stentor/v1/client_pb.js";
import { ConversationKind } from "./gen/stentor/v1/event_pb.js";
import { randomId } from "./numbers.js";
import type { Call, Result } from "./session/types.js";
import { readPage } from "./wire/record.js";

/** The content type of the signal "is typing". Show it for 5 s. */
export const TYPING = "application/x-typing";
const TYPING_EVERY_MS = 3_000;
const WEEK_MS = 7 * 24 * 60 * 60 * 1_000;

type Answers = { [One in Result as NonNullable<One["case"]>]: One["value"] };
type Method<Schema extends DescMessage, Answer> = (request: MessageInitShape<Schema>) => Promise<Answer>;

export class Client extends Core {
  /** Makes a group or channel, or opens a direct conversation. */
  readonly create = this.#call("create", pb.CreateRequestSchema, "create", "harmless");
  /** A conversation with its details, permissions and pins. */
  readonly show = this.#call("show", pb.ShowRequestSchema, "show", "read");
  /** A page of the user's conversations, with unread counts. */
  readonly list = this.#call("list", pb.ListRequestSchema, "list", "read");
  /** Changes title, description, picture, vanishing, retention or a space's list. */
  readonly update = this.#call("update", pb.UpdateRequestSchema, "updated", "harmless");
  /** Adds a user. */
  readonly addParticipant = this.#call("add", pb.ParticipantRequestSchema, "participant", "never");
  /** Removes a user, or leaves. */
  readonly removeParticipant = this.#call("remove", pb.ParticipantRequestSchema, "participant", "never");
  /** Gives a participant another role. */
  readonly changeRole = this.#call("changeRole", pb.ParticipantRequestSchema, "participant", "never");
  /** A page of participants, with how far each has received and read. */
  readonly listParticipants = this.#call("participants", pb.ListParticipantsRequestSchema, "participants", "read");
  /** Adds a reaction, or takes it back. */
  readonly react = this.#call("react", pb.ReactRequestSchema, "related", "harmless");
  /** Replaces the content of the user's own message. */
  readonly edit = this.#call("edit", pb.EditRequestSchema, "related", "harmless");
  /** Deletes a message for everybody. */
  readonly delete = this.#call("delete", pb.DeleteRequestSchema, "related", "harmless");
  /** Pins a message, or unpins it. */
  readonly pin = this.#call("pin", pb.PinRequestSchema, "related", "harmless");
  /** Chooses in a poll. */
  readonly vote = this.#call("vote", pb.VoteRequestSchema, "related", "harmless");
  /** Ends a poll. */
  readonly endPoll = this.#call("endPoll", pb.EndPollRequestSchema, "related", "harmless");
  /** Notes how far the user has read the replies to an event. */
  readonly readThread = this.#call("readThread", pb.ReadThreadRequestSchema, "threadRead", "harmless");
  /** How many participants have received and read events. */
  readonly countReceipts = this.#call("countReceipts", pb.CountReceiptsRequestSchema, "receipts", "read");
  /** Sends a message later. */
  readonly schedule = this.#call("schedule", pb.ScheduleRequestSchema, "scheduled", "never");
  /** Takes a scheduled message back. */
  readonly unschedule = this.#call("unschedule", pb.UnscheduleRequestSchema, "unscheduled", "never");
  /** The user's scheduled messages. */
  readonly listScheduled = this.#call("scheduled", pb.ListScheduledRequestSchema, "scheduledMessages", "read");
  /** This device's send numbers. */
  readonly getSendState = this.#call("sendState", pb.SendStateRequestSchema, "sendState", "read");
  /** Changes which role is needed for what, and slow mode. */
  readonly setPermissions = this.#call("setPermissions", pb.SetPermissionsRequestSchema, "updated", "harmless");
  /** Bans or mutes a user, or lifts that. */
  readonly restrict = this.#call("restrict", pb.RestrictRequestSchema, "updated", "harmless");
  /** A page of banned users. */
  readonly listBans = this.#call("listBans", pb.ListBansRequestSchema, "bans", "read");
  /** Makes a link by which users join. */
  readonly createLink = this.#call("createLink", pb.CreateLinkRequestSchema, "link", "never");
  /** The join links, without their tokens. */
  readonly listLinks = this.#call("listLinks", pb.ListLinksRequestSchema, "links", "read");
  /** Ends a join link. */
  readonly revokeLink = this.#call("revokeLink", pb.RevokeLinkRequestSchema, "updated", "harmless");
  /** Joins by a link's token, or from a space. */
  readonly join = this.#call("join", pb.JoinRequestSchema, "joined", "harmless");
  /** A page of users who have asked to join. */
  readonly listApplicants = this.#call("listApplicants", pb.ListApplicantsRequestSchema, "applicants", "read");
  /** Lets an applicant in, or does not. */
  readonly answerApplicant = this.#call("answerApplicant", pb.AnswerApplicantRequestSchema, "updated", "harmless");
  /** What a user may do, and why not. */
  readonly explain = this.#call("explain", pb.ExplainRequestSchema, "explained", "read");
  /** The presence of users now; `watchPresence` tells of changes. */
  readonly getPresence = this.#call("getPresence", pb.GetPresenceRequestSchema, "presence", "read");
  /** Sets the user's state and status text. */
  readonly setPresence = this.#call("setPresence", pb.SetPresenceRequestSchema, "presenceSet", "harmless");
  /** Changes the user's name, picture or fields. */
  readonly updateProfile = this.#call("updateProfile", pb.UpdateProfileRequestSchema, "profileUpdated", "harmless");
  /** Profiles of up to 100 users. */
  readonly getProfiles = this.#call("getProfiles", pb.GetProfilesRequestSchema, "profiles", "read");
  /** Archives, mutes, marks as unread, keeps a draft or saves a message, for the user alone. */
  readonly setView = this.#call("setView", pb.SetViewRequestSchema, "viewSet", "harmless");
  /** Blocks a user, or unblocks. */
  readonly block = this.#call("block", pb.BlockRequestSchema, "blockSet", "harmless");
  /** A page of blocked users. */
  readonly listBlocked = this.#call("listBlocked", pb.ListBlockedRequestSchema, "blocked", "read");
  readonly #history = this.#call("history", pb.HistoryRequestSchema, "history", "read");
  #typed = { conversation: "", at: 0 };

  /** A page of `events`, each with its last edit, its reactions and its count of replies. */
  async history(request: MessageInitShape<typeof pb.HistoryRequestSchema>): Promise<pb.HistoryResponse> {
    const asked = { ...checked(pb.HistoryRequestSchema, request), withDeleted: request.withDeleted ?? true };
    const page = await this.#history(asked);
    return readPage(this.identity?.app ?? "", asked, page);
  }

  /** The id of the direct conversation with a user, which is made if there is none. */
  async direct(user: string): Promise<string> {
    return (await this.create({ kind: ConversationKind.DIRECT, participants: [user] })).conversation;
  }

  /** Sends a user a join link for one use, in the direct conversation with them. */
  async invite(conversation: string, user: string, forMs: number = WEEK_MS): Promise<pb.Sent> {
    const title = (await this.show({ conversation })).details?.title ?? conversation;
    const direct = await this.direct(user);
    const { token } = await this.createLink({ conversation, forMs: BigInt(forMs), maxUses: 1 });
    return this.send(direct, messageOf({ type: "invitation", token, title }));
  }

  /** Call it with every key stroke; others hear of it every 3 s. */
  typing(conversation: string): void {
    if (conversation === this.#typed.conversation && performance.now() - this.#typed.at < TYPING_EVERY_MS) return;
    this.#typed = { conversation, at: performance.now() };
    this.signal(conversation, TYPING);
  }

  #call<Schema extends DescMessage, Answer extends keyof Answers>(
    name: Call["case"],
    schema: Schema,
    answer: Answer,
    repeat: Repeat,
  ): Method<Schema, Answers[Answer]> {
    return async (request) => {
      const value: object = checked(schema, request);
      // What makes a second attempt harmless.
      if ("clientId" in value) value.clientId ||= randomId();
      const result = await this.request({ case: name, value } as Call, repeat);
      if (result.case !== answer) throw failure("DAMAGED", "the answer is to another question");
      return result.value as Answers[Answer];
    };
  }
}
