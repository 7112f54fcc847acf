// Writing a post: a text, a picture, or both.

import { useSignal } from "@preact/signals";
import { FileKind, removeUpload, uploadFile } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useMemo } from "preact/hooks";
import type { Chat } from "../../model/chat.js";
import { postsOf } from "../../model/posts.js";
import { prepare } from "../../model/prepare.js";
import { t } from "../../texts/index.js";
import { tell } from "../controls/common.js";
import { Dialog, type Fields, Form } from "../parts.js";

const MAX_CHARACTERS = 700;

export function NewPost({ chat, onClose }: { chat: Chat; onClose: () => void }): VNode {
  const [words, chosen] = [t.spaces.posts, useSignal<File | undefined>(undefined)];
  const picture = chosen.value;
  const address = useMemo(() => picture && URL.createObjectURL(picture), [picture]);
  useEffect(() => () => address && URL.revokeObjectURL(address), [address]);
  const upload = async (conversation: string): Promise<string[]> => {
    if (!picture) return [];
    const { content, ...options } = await prepare(picture);
    const { id, kind } = await uploadFile(chat.client, conversation, content, options);
    if (kind === FileKind.PICTURE) return [id];
    removeUpload(chat.client, conversation, id).catch(() => {});
    throw new Error(words.noPicture);
  };
  const publish = async (field: Fields): Promise<void> => {
    const text = field("text");
    if (!text && !picture) throw new Error(words.empty);
    await postsOf(chat)
      .store.publish(async (conversation) => ({ text, files: await upload(conversation) }))
      .catch((error) => Promise.reject(error.reason === "ADMIN_ONLY" ? new Error(words.notAllowed) : error));
    onClose();
    tell(words.published);
  };
  return (
    <Dialog title={words.newPost} onClose={onClose}>
      <Form action={words.publish} onSubmit={publish}>
        <label>
          {words.text}
          <textarea name="text" rows={3} dir="auto" maxLength={MAX_CHARACTERS} autofocus />
        </label>
        <label>
          {words.picture}
          <input
            type="file"
            accept="image/jpeg,image/png,image/webp,image/gif"
            onChange={({ currentTarget }) => (chosen.value = currentTarget.files?.[0])}
          />
        </label>
        {address && <img class="post-preview" src={address} alt="" />}
        <small class="quiet">{words.audience}</small>
      </Form>
    </Dialog>
  );
}
