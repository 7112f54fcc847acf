// The row of contacts with posts above the list, and the viewer of their posts.

import { useSignal } from "@preact/signals";
import { type Author, type Post, text } from "@stentor/client";
import type { VNode } from "preact";
import { useCallback, useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Chat } from "../../model/chat.js";
import { postsOf } from "../../model/posts.js";
import "../../styles/posts.css";
import { brief } from "../../text/time.js";
import { t } from "../../texts/index.js";
import { Body } from "../Body.js";
import { Confirmed, Paged } from "../controls/common.js";
import { PersonLine } from "../controls/PersonLine.js";
import { Avatar, Dialog, Field, type Fields, Form, hue, Icon } from "../parts.js";
import { NewPost } from "./NewPost.js";

const keyOf = ({ conversation, event }: Post): string => `${event.seq} ${conversation}`;

export function PostsRow({ chat }: { chat: Chat }): VNode {
  const [words, authors] = [t.spaces.posts, postsOf(chat).authors.value];
  const [isWriting, viewing] = [useSignal(false), useSignal<{ order: string[]; first: string } | undefined>(undefined)];
  const view = ({ user, posts }: Author): void => {
    // The order stays while it is viewed, although seen posts move their author back.
    const others = authors.filter((one) => (one.user === chat.user) === (user === chat.user));
    const first = posts.find(({ isSeen }) => !isSeen) ?? posts[0];
    if (first) viewing.value = { order: others.map((one) => one.user), first: keyOf(first) };
  };
  return (
    <>
      {authors.length > 0 && (
        <section class="posts" aria-label={words.title}>
          <button type="button" class="plain" onClick={() => (isWriting.value = true)}>
            <span class="ring add">
              <Icon name="plus" />
            </span>
            <small>{words.newPost}</small>
          </button>
          {authors.map((author) => {
            const [name, isOwn] = [chat.people.label(author.user), author.user === chat.user];
            const label = isOwn ? words.mine : author.hasUnseen ? words.unseenOf(name) : words.of(name);
            return (
              <button key={author.user} type="button" class="plain" aria-label={label} onClick={() => view(author)}>
                <span class={`ring ${author.hasUnseen ? "fresh" : ""}`}>
                  <Avatar id={author.user} name={name} />
                </span>
                <small dir="auto">{isOwn ? words.mine : name}</small>
              </button>
            );
          })}
        </section>
      )}
      {isWriting.value && <NewPost chat={chat} onClose={() => (isWriting.value = false)} />}
      {viewing.value && <Viewer chat={chat} {...viewing.value} onClose={() => (viewing.value = undefined)} />}
    </>
  );
}

interface ViewerProps {
  chat: Chat;
  order: string[];
  first: string;
  onClose: () => void;
}

function Viewer({ chat, order, first, onClose }: ViewerProps): VNode | null {
  const { store, authors } = postsOf(chat);
  const [words, current, place] = [t.spaces.posts, useSignal(first), useRef(0)];
  const all = order.flatMap((user) => authors.value.find((author) => author.user === user)?.posts ?? []);
  const at = all.findIndex((post) => keyOf(post) === current.value);
  // After a deletion, the next one takes its place.
  place.current = at < 0 ? Math.min(place.current, all.length - 1) : at;
  const post = all[place.current];
  useEffect(() => {
    if (!post) onClose();
    else if (!post.isSeen && !document.hidden) store.markSeen(post);
  });
  // The dialog would focus the reply, which takes the arrow keys and opens a phone's keyboard.
  const next = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => next.current?.focus(), []);
  if (!post) return null;
  const go = (step: number): void => {
    const other = all[place.current + step];
    if (other) current.value = keyOf(other);
    else if (step > 0) onClose();
  };
  const onKey = ({ key, target }: KeyboardEvent): void => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[key];
    if (step && !(target as Element).matches("input")) go(step);
  };
  const { event } = post;
  const own = all.filter((other) => other.event.sender === event.sender);
  return (
    <div class="post-viewer" role="none" onKeyDown={onKey}>
      <Dialog title={chat.people.label(event.sender)} onClose={onClose}>
        <Slide chat={chat} post={post} own={own} />
        <div class="post-moves">
          <button type="button" aria-disabled={!place.current} onClick={() => go(-1)}>
            {words.previous}
          </button>
          <small class="quiet" aria-live="polite">
            {words.place(own.indexOf(post) + 1, own.length, brief(event.timeMs))}
          </small>
          <button ref={next} type="button" onClick={() => go(1)}>
            {words.next}
          </button>
        </div>
        {event.sender === chat.user ? (
          <Own key={`own ${keyOf(post)}`} chat={chat} post={post} />
        ) : (
          <Reply key={`reply ${event.sender}`} chat={chat} post={post} />
        )}
      </Dialog>
    </div>
  );
}

/** A post, and its place among those of its author. */
function Slide({ chat, post, own }: { chat: Chat; post: Post; own: Post[] }): VNode {
  const { event } = post;
  return (
    <>
      <div class="steps" aria-hidden="true">
        {own.map((other, step) => (
          <span key={keyOf(other)} class={step <= own.indexOf(post) ? "done" : ""} />
        ))}
      </div>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a long post scrolls, also by keys */}
      <div key={keyOf(post)} class={`post ${hue(event.sender)} ${event.files.length ? "" : "words"}`} tabIndex={0}>
        {event.files.length ? (
          <Body room={chat.room(post.conversation)} event={event} />
        ) : (
          <p dir="auto">{text(event)}</p>
        )}
      </div>
    </>
  );
}

function Own({ chat, post }: { chat: Chat; post: Post }): VNode {
  const [{ store }, words, shown] = [postsOf(chat), t.spaces.posts, useRef(post)];
  const moves = useSignal(0);
  useEffect(
    () =>
      chat.client.on("receipts", ({ conversation }) => conversation === shown.current.conversation && moves.value++),
    [chat, moves],
  );
  const count = moves.value;
  // A new receipt reads the list again.
  const load = useCallback(async () => ({ items: await store.viewers(shown.current), next: "" }), [store, count]);
  return (
    <div class="form">
      <section aria-label={words.seenBy}>
        <h3>{words.seenBy}</h3>
        <Paged load={load} empty={words.unseen} row={(user) => <PersonLine key={user} chat={chat} user={user} />} />
      </section>
      <Confirmed label={words.delete} effect={words.deleteEffect} onConfirm={() => store.remove(post)} />
    </div>
  );
}

function Reply({ chat, post }: { chat: Chat; post: Post }): VNode {
  const status = useSignal("");
  const reply = async (field: Fields, form: HTMLFormElement): Promise<void> => {
    status.value = "";
    if (!field("reply")) return;
    await postsOf(chat).store.reply(post, field("reply"));
    form.reset();
    status.value = t.spaces.posts.replied;
  };
  return (
    <div class="post-reply">
      <Form action={t.spaces.posts.sendReply} onSubmit={reply}>
        <Field label={t.spaces.posts.reply} name="reply" />
      </Form>
      <small role="status" class="quiet">
        {status}
      </small>
    </div>
  );
}
