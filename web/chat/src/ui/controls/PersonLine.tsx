// A user as a row of a list.

import type { ComponentChildren, VNode } from "preact";
import type { Chat } from "../../model/chat.js";
import { Avatar } from "../parts.js";

interface Props {
  chat: Chat;
  user: string;
  /** A second line. */
  about?: string;
  children?: ComponentChildren;
}

export function PersonLine({ chat, user, about, children }: Props): VNode {
  const name = chat.people.label(user);
  return (
    <li class="row">
      <Avatar id={user} name={name} />
      <span class="lines">
        <bdi title={user}>{name}</bdi>
        {about && <small class="quiet">{about}</small>}
      </span>
      {children}
    </li>
  );
}
