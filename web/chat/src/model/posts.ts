// The SDK's store of posts, as a signal.

import type { ReadonlySignal } from "@preact/signals";
import { type Author, Posts } from "@stentor/client";
import type { Chat } from "./chat.js";
import { mirror } from "./mirror.js";

interface Feed {
  store: Posts;
  authors: ReadonlySignal<readonly Author[]>;
}

const feeds = new WeakMap<Chat, Feed>();

/** It lives as long as the chat's client. */
export function postsOf(chat: Chat): Feed {
  const known = feeds.get(chat);
  if (known) return known;
  const store = new Posts(chat.client);
  const authors = mirror(store);
  feeds.set(chat, { store, authors });
  return { store, authors };
}
