// Bringing people in: by an invitation, at once, or by a link.

import { useSignal } from "@preact/signals";
import type { Applicant, JoinLink } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Room } from "../model/room.js";
import { moment } from "../text/time.js";
import { t } from "../texts/index.js";
import { usersIn } from "./dialogs.js";
import { Field, type Fields, Form } from "./parts.js";

const WEEK_MS = 7n * 24n * 60n * 60n * 1_000n;
const words = t.spaces.invite;

export function Invite({ room }: { room: Room }): VNode {
  const { client, chat, id: conversation } = room;
  const [links, applicants, done] = [useSignal<JoinLink[]>([]), useSignal<Applicant[]>([]), useSignal("")];
  useEffect(() => {
    const load = async (): Promise<void> => {
      links.value = (await room.client.listLinks({ conversation: room.id })).links;
      applicants.value = (await room.client.listApplicants({ conversation: room.id, limit: 20 })).applicants;
    };
    return room.shown.subscribe(() => void load().catch((error) => room.chat.reportUnlessPassing(error)));
  }, [room, links, applicants]);
  const invite = async (field: Fields, form: HTMLFormElement): Promise<void> => {
    const users = usersIn(field("users"));
    for (const [at, user] of users.entries()) {
      await (field("now") ? client.addParticipant({ conversation, user }) : client.invite(conversation, user));
      // After a refusal, those who are left stand in the field.
      (form.elements.namedItem("users") as HTMLInputElement).value = users.slice(at + 1).join(", ");
      done.value = (field("now") ? words.added : words.invited)(users.slice(0, at + 1).join(", "));
    }
  };
  const answer = (user: string, refuse: boolean): unknown =>
    client.answerApplicant({ conversation, user, refuse }).catch(chat.report);
  return (
    <>
      <details>
        <summary>{words.title}</summary>
        <Form action={words.action} onSubmit={invite}>
          <Field label={words.users} name="users" placeholder={words.example} required />
          <label class="check">
            <input type="checkbox" name="now" /> {words.now}
          </label>
        </Form>
        <p role="status">{done}</p>
      </details>
      <Links room={room} links={links.value} />
      {applicants.value.map(({ user }) => (
        <div key={user} class="chips">
          <span>{words.asks(chat.people.name(user))}</span>
          <button type="button" onClick={() => answer(user, false)}>
            {words.letIn}
          </button>
          <button type="button" onClick={() => answer(user, true)}>
            {words.refuse}
          </button>
        </div>
      ))}
    </>
  );
}

function Links({ room: { client, chat, id: conversation }, links }: { room: Room; links: JoinLink[] }): VNode {
  const address = useSignal("");
  const make = async (field: Fields): Promise<void> => {
    const { token } = await client.createLink({ conversation, forMs: WEEK_MS, approval: !!field("approval") });
    address.value = new URL(`#${new URLSearchParams({ join: token })}`, location.href).href;
  };
  return (
    <details>
      <summary>{words.links}</summary>
      <Form action={words.makeLink} onSubmit={make}>
        <label class="check">
          <input type="checkbox" name="approval" /> {words.approval}
        </label>
        {address.value && (
          <label>
            {words.newLink}
            <input readOnly value={address.value} onFocus={(event) => event.currentTarget.select()} />
          </label>
        )}
      </Form>
      {links.map(({ link, createdMs, uses }) => (
        <p key={link} class="chips">
          <small>{words.link(moment(createdMs), uses)}</small>
          <button type="button" onClick={() => client.revokeLink({ conversation, link }).catch(chat.report)}>
            {words.revoke}
          </button>
        </p>
      ))}
    </details>
  );
}
