// Bringing people in: by an invitation, at once, or by a link.

import { useSignal } from "@preact/signals";
import type { Applicant, JoinLink } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Room } from "../model/room.js";
import { moment } from "../text/time.js";
import { t } from "../texts/index.js";
import { PeoplePicker, useChoice } from "./PeoplePicker.js";
import { Check, type Fields, Form } from "./parts.js";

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
  const choice = useChoice(chat, (user) => room.participants.value.some((one) => one.user === user));
  const invite = async (field: Fields): Promise<void> => {
    const [added, invited]: [string[], string[]] = [[], []];
    const users = await choice.resolve();
    if (!users.length) throw new Error(t.people.chooseSomebody);
    for (const user of users) {
      // The app's policy can turn an addition into an invitation.
      const isAdded = field("now")
        ? !(await client.addParticipant({ conversation, user })).invited
        : await client.invite(conversation, user).then(() => false);
      // After a refusal, those who are left keep their chips.
      choice.drop(user);
      (isAdded ? added : invited).push(chat.people.label(user));
      const lines = [
        added.length && words.added(added.join(", ")),
        invited.length && words.invited(invited.join(", ")),
      ];
      done.value = lines.filter(Boolean).join(" ");
    }
  };
  const answer = (user: string, refuse: boolean): unknown =>
    client.answerApplicant({ conversation, user, refuse }).catch(chat.report);
  return (
    <>
      <details>
        <summary>{words.title}</summary>
        <Form action={words.action} onSubmit={invite}>
          <PeoplePicker choice={choice} label={words.users} />
          <Check label={words.now} name="now" />
        </Form>
        <p role="status">{done}</p>
      </details>
      <Links room={room} links={links.value} />
      {applicants.value.map(({ user }) => (
        <div key={user} class="chips">
          <span>{words.asks(chat.people.label(user))}</span>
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
        <Check label={words.approval} name="approval" />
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
