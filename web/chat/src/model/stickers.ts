// The user's stickers and GIFs. They are the files of a group that has no other participant, and that the list hides.

import {
  type Client,
  type Conversation,
  ConversationKind,
  downloadFile,
  EventKind,
  type FileInfo,
  FileKind,
  HiddenReason,
  Role,
  uploadFile,
} from "@stentor/client";
import { t } from "../texts/index.js";
import type { Chat } from "./chat.js";
import { picture } from "./prepare.js";

/** The `picture` that marks the group. Lists of conversations have no custom fields. */
const MARK = "stentor:stickers";
const MAX_STICKERS = 200;

export interface Sticker {
  conversation: string;
  file: FileInfo;
}

export function isStickerShelf(info: Conversation | undefined): boolean {
  return info?.details?.picture === MARK && info.participants === 1 && info.role === Role.OWNER;
}

export function isGif({ contentType }: FileInfo): boolean {
  return contentType === "image/gif";
}

export class Stickers {
  /** Two devices can each create one at the same time. */
  readonly #shelves = new Set<string>();
  #found: Promise<void> | undefined;
  /** Additions run one after the other. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly client: Client,
    private readonly user: string,
  ) {}

  /** The newest first. */
  async list(): Promise<Sticker[]> {
    await this.#find();
    const all: Sticker[] = [];
    for (const conversation of this.#shelves) {
      let after = "";
      do {
        const page = await this.client.listFiles({ conversation, after, kinds: [FileKind.STICKER, FileKind.PICTURE] });
        all.push(...page.files.map((file) => ({ conversation, file })));
        after = page.next;
      } while (after && all.length < MAX_STICKERS);
    }
    return all;
  }

  async addFile(file: File): Promise<void> {
    const { content, ...options } = await picture(file, FileKind.STICKER).catch(() => {
      throw new Error(t.media.noPicture);
    });
    await this.#add((shelf) => uploadFile(this.client, shelf, content, options));
  }

  /** A photo is scaled down first. */
  async addFrom(conversation: string, file: FileInfo): Promise<void> {
    const { id, name, kind, contentType: type } = file;
    if (kind !== FileKind.STICKER && !isGif(file))
      return this.addFile(new File([await downloadFile(this.client, conversation, id)], name, { type }));
    await this.#add((toConversation) => this.client.copyFile({ conversation, id, toConversation }));
  }

  async remove({ conversation, file }: Sticker): Promise<void> {
    await this.client.delete({ conversation, seq: file.seq });
  }

  #add(upload: (shelf: string) => Promise<FileInfo>): Promise<void> {
    const added = this.#last.then(async () => {
      if ((await this.list()).length >= MAX_STICKERS) throw new Error(t.media.tooManyStickers(MAX_STICKERS));
      const [shelf = await this.#create()] = this.#shelves;
      await this.client.send(shelf, { files: [(await upload(shelf)).id], silent: true });
    });
    this.#last = added.catch(() => {});
    return added;
  }

  /** Searches again as long as there is none, since another device may have created it. */
  #find(): Promise<void> {
    if (this.#shelves.size) return Promise.resolve();
    this.#found ??= this.#search().finally(() => (this.#found = undefined));
    return this.#found;
  }

  async #search(): Promise<void> {
    let after = "";
    do {
      const page = await this.client.list({ after });
      for (const { conversation } of page.conversations.filter(isStickerShelf)) {
        // Somebody else can create such a group, add the user and leave.
        const [first] = (await this.client.history({ conversation, seqs: [1n] })).events;
        if (
          first?.hidden?.reason === HiddenReason.RETENTION ||
          (first?.kind === EventKind.CREATED && first.sender === this.user)
        )
          this.#shelves.add(conversation);
      }
      after = page.next;
    } while (after);
  }

  async #create(): Promise<string> {
    const details = { title: t.media.stickersAndGifs, picture: MARK };
    const { conversation } = await this.client
      .create({ kind: ConversationKind.GROUP, details })
      .catch((error) => Promise.reject(error.reason === "ADMIN_ONLY" ? new Error(t.media.noOwnStickers) : error));
    this.#shelves.add(conversation);
    // For clients that do not know the mark.
    await this.client.setView({ conversation, archived: true, muted: true });
    return conversation;
  }
}

const all = new WeakMap<Chat, Stickers>();

export function stickersOf(chat: Chat): Stickers {
  const stickers = all.get(chat) ?? new Stickers(chat.client, chat.user);
  all.set(chat, stickers);
  return stickers;
}

const STARTERS = {
  hello: ["👋", "#e8590c"],
  thanks: ["🙏", "#c2255c"],
  agreed: ["👍", "#1971c2"],
  done: ["✅", "#2b8a3e"],
  congratulations: ["🎉", "#9c36b5"],
  looking: ["👀", "#0c8599"],
  laughing: ["😂", "#e67700"],
  sorry: ["🙈", "#a0522d"],
  thinking: ["🤔", "#5f3dc4"],
  love: ["😍", "#e03131"],
  coffee: ["☕", "#6f4e37"],
  launch: ["🚀", "#364fc7"],
} as const;

export interface Starter {
  name: string;
  address: string;
  file(): Promise<File>;
}

let starters: Starter[] | undefined;

/** The stickers that everybody has. They are drawn here, with captions in the user's language. */
export function starterStickers(): Starter[] {
  starters ??= Object.entries(STARTERS).map(([key, [emoji, colour]]) => {
    const name = t.media.starters[key as keyof typeof STARTERS];
    const canvas = Object.assign(document.createElement("canvas"), { width: 320, height: 320 });
    const context = canvas.getContext("2d") as CanvasRenderingContext2D;
    Object.assign(context, { textAlign: "center", textBaseline: "middle", font: "190px sans-serif" });
    context.fillText(emoji, 160, 135);
    context.setTransform(1, -0.07, 0.07, 1, 160, 262);
    const font = "800 60px system-ui, sans-serif";
    Object.assign(context, { font, lineWidth: 18, lineJoin: "round", strokeStyle: "white", fillStyle: colour });
    context.strokeText(name, 0, 0, 285);
    context.fillText(name, 0, 0, 285);
    const file = (): Promise<File> =>
      new Promise((resolve) =>
        canvas.toBlob((blob) => resolve(new File([blob ?? ""], `${name}.png`, { type: "image/png" }))),
      );
    return { name, address: canvas.toDataURL(), file };
  });
  return starters;
}
