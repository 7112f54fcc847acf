// Random things that happen to one user's conversations, for the comparison of the stores with the server.

import { type Client, ConversationKind, EntityKind, type Event, isMessage } from "../../../clients/web/src/node.js";

/** Mulberry32. Returns a number below its argument. */
export function dice(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % below;
  };
}

export interface Scene {
  user: string;
  /** A device of the user: the one with the stores, or another. */
  own: Client;
  other: Client;
  conversation: string;
  roll(below: number): number;
}

type Action = (scene: Scene) => unknown;

const mention = (value: string) => ({ text: "@you", entities: [{ kind: EntityKind.MENTION, length: 4, value }] });

/** One of the last messages. */
async function some({ other, conversation, roll }: Scene): Promise<Event> {
  const { events } = await other.history({ conversation, limit: 5, messagesOnly: true });
  const messages = events.filter(isMessage);
  return messages[roll(messages.length || 1)] ?? ({ seq: 1n } as Event);
}

const about =
  (act: (scene: Scene, at: { conversation: string; seq: bigint }) => unknown): Action =>
  async (scene) =>
    act(scene, { conversation: scene.conversation, seq: (await some(scene)).seq });
const view =
  (fields: (scene: Scene) => object): Action =>
  (scene) =>
    scene.own.setView({ conversation: scene.conversation, ...fields(scene) });

/** By name, with their weights. */
export const ACTIONS: Record<string, [weight: number, act: Action]> = {
  message: [14, ({ other, conversation }) => other.send(conversation, "hello")],
  burst: [2, ({ other, conversation }) => Promise.all([..."abcdefgh"].map((text) => other.send(conversation, text)))],
  mention: [4, ({ other, conversation, user }) => other.send(conversation, mention(user))],
  silent: [2, ({ other, conversation, user }) => other.send(conversation, { ...mention(user), silent: true })],
  reply: [2, about(({ other }, { conversation, seq }) => other.send(conversation, { text: "re", replyTo: seq }))],
  vanishing: [1, ({ other, conversation }) => other.send(conversation, { text: "soon gone", vanishAfterMs: 5_000n })],
  ownMessage: [3, ({ own, conversation }) => own.send(conversation, "mine")],
  ownSilent: [1, ({ own, conversation }) => own.send(conversation, { text: "mine", silent: true })],
  readSome: [4, about(({ own }, { conversation, seq }) => own.read(conversation, seq))],
  readAll: [3, async ({ own, conversation }) => own.read(conversation, (await own.show({ conversation })).head)],
  delete: [4, about(({ other }, at) => other.delete(at))],
  deleteForMe: [2, about(({ own }, at) => own.deleteForMe(at))],
  editIn: [2, about(({ other, user }, at) => other.edit({ ...at, ...mention(user) }))],
  editOut: [2, about(({ other }, at) => other.edit({ ...at, text: "edited" }))],
  react: [2, about(({ other }, at) => other.react({ ...at, reaction: "👍" }))],
  clear: [1, ({ own, conversation }) => own.clear({ conversation })],
  clearForAll: [1, ({ other, conversation }) => other.clear({ conversation, forEverybody: true })],
  mute: [2, view(({ roll }) => ({ muted: !roll(2) }))],
  muteBriefly: [1, view(() => ({ muted: true, muteForMs: 1_000n }))],
  archive: [2, view(({ roll }) => ({ archived: !roll(3) }))],
  hide: [2, view(() => ({ hidden: true }))],
  favourite: [1, view(({ roll }) => ({ favourite: roll(3) }))],
  markUnread: [2, view(() => ({ unread: true }))],
  rename: [1, ({ other, conversation, roll }) => other.update({ conversation, details: { title: `t${roll(99)}` } })],
  remove: [1, ({ other, conversation, user }) => other.removeParticipant({ conversation, user })],
  add: [3, ({ other, conversation, user }) => other.addParticipant({ conversation, user })],
  answer: [2, ({ own, conversation, roll }) => own.answerMessageRequest({ conversation, decline: !roll(2) })],
  deleteConversation: [1, ({ other, conversation, roll }) => roll(2) || other.deleteConversation({ conversation })],
  create: [
    2,
    ({ other, conversation, user }) =>
      other.create({ conversation, kind: ConversationKind.GROUP, participants: [user] }),
  ],
};
