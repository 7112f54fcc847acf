// Permissions, the role and restrictions of one participant, and the lists of bans and mutes.

import { useSignal } from "@preact/signals";
import { type Ban, ConversationKind, type Participant, Restriction, Role } from "@stentor/client";
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { Room } from "../../model/room.js";
import { moment } from "../../text/time.js";
import { roleName } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { DAY, DurationField, HOUR, MINUTE, Paged, SECOND, Select, tell, WEEK } from "../controls/common.js";
import { PersonLine } from "../controls/PersonLine.js";
import { Check, Dialog, type Fields, Form } from "../parts.js";

const ROLES = [Role.READER, Role.WRITER, Role.ADMIN, Role.OWNER];
const ACTIONS = ["send", "react", "pin", "invite", "changeDetails", "deleteMessages"] as const;
const SLOW_MODES = [10 * SECOND, 30 * SECOND, MINUTE, 5 * MINUTE, 15 * MINUTE, HOUR];
const RESTRICT_FOR = [MINUTE, 10 * MINUTE, HOUR, DAY, WEEK, 30 * DAY];

export function PermissionSettings({ room }: { room: Room }): VNode | null {
  const now = room.shown.value?.permissions;
  if (!now || room.role < Role.ADMIN) return null;
  const [words, isOwner] = [t.spaces.permissions, room.role === Role.OWNER];
  const mayGoLive = isOwner && room.shown.value?.kind === ConversationKind.CHANNEL;
  // Only what was changed here: an admin may not name the rest, and somebody else may have changed it.
  const save = async (field: Fields): Promise<void> => {
    const changed = ACTIONS.filter((action) => field(action) && Number(field(action)) !== now[action]);
    const [slowModeS, isPublic] = [Number(field("slow")) / SECOND, !!field("public")];
    const permissions = {
      ...Object.fromEntries(changed.map((action) => [action, Number(field(action))])),
      ...(slowModeS !== (now.slowModeS ?? 0) && { slowModeS }),
      ...(isOwner && isPublic !== !!now.public && { public: isPublic }),
      ...(mayGoLive && !!field("live") !== !!now.live && { live: !now.live }),
    };
    if (Object.keys(permissions).length) await room.client.setPermissions({ conversation: room.id, permissions });
    tell(t.spaces.saved);
  };
  return (
    <details>
      <summary>{words.title}</summary>
      <Form action={words.save} onSubmit={save}>
        {ACTIONS.map((action) => {
          const needed = now[action] ?? Role.ADMIN;
          const roles = ROLES.filter((role) => role <= Math.max(room.role, needed));
          return (
            <Select
              key={action}
              label={words.actions[action]}
              name={action}
              value={needed}
              disabled={needed > room.role}
              options={roles.map((role) => [role, words.atLeast[role - Role.READER] ?? ""])}
            />
          );
        })}
        <DurationField
          label={words.slowMode}
          name="slow"
          choices={SLOW_MODES}
          none={t.spaces.off}
          value={(now.slowModeS ?? 0) * SECOND}
        />
        {isOwner && !room.isEncrypted && (
          <Check key={now.public} label={words.public} name="public" defaultChecked={now.public} />
        )}
        {mayGoLive && <Check key={`live ${now.live}`} label={t.live.setting} name="live" defaultChecked={now.live} />}
      </Form>
    </details>
  );
}

export function isMutedNow({ muted, mutedUntilMs }: Participant): boolean {
  return muted && (!mutedUntilMs || mutedUntilMs > Date.now());
}

interface ManageProps {
  room: Room;
  participant: Participant;
  onClose: () => void;
}

export function Manage({ room, participant, onClose }: ManageProps): VNode {
  const [{ client, chat }, { user, role }] = [room, participant];
  const about = { conversation: room.id, user };
  const restrict = (field: Fields): Promise<void> =>
    client.restrict({ ...about, restriction: Number(field("restriction")), forMs: BigInt(field("for")) }).then(onClose);
  return (
    <Dialog title={chat.people.label(user)} onClose={onClose}>
      <Form
        action={t.spaces.changeRole}
        onSubmit={(field) => client.changeRole({ ...about, role: Number(field("role")) }).then(onClose)}
      >
        <div class="choices">
          {ROLES.filter((one) => one <= room.role).map((one) => (
            <label key={one} class="check">
              <input type="radio" name="role" value={one} defaultChecked={one === role} /> {roleName(one)}
            </label>
          ))}
        </div>
      </Form>
      {isMutedNow(participant) && (
        <Form
          action={t.spaces.unmute}
          onSubmit={() => client.restrict({ ...about, restriction: Restriction.MUTE, lift: true }).then(onClose)}
        />
      )}
      <div class="severe">
        <Form action={t.spaces.restrict} onSubmit={restrict}>
          <label class="check">
            <input type="radio" name="restriction" value={Restriction.MUTE} defaultChecked /> {t.spaces.muteChoice}
          </label>
          <label class="check">
            <input type="radio" name="restriction" value={Restriction.BAN} /> {t.spaces.banChoice}
          </label>
          <DurationField
            label={t.spaces.duration}
            name="for"
            choices={RESTRICT_FOR}
            none={t.spaces.untilLifted}
            value={HOUR}
          />
        </Form>
        <Form action={t.spaces.remove} onSubmit={() => client.removeParticipant(about).then(onClose)} />
      </div>
    </Dialog>
  );
}

type Restricted = Pick<Ban, "user" | "untilMs">;

/** The banned or the muted users. A live room's viewers are in no other list. */
export function Restrictions({ room, restriction }: { room: Room; restriction: Restriction }): VNode | null {
  const { client, chat, id: conversation } = room;
  const [isOpen, head, isBan] = [useSignal(false), room.shown.value?.head, restriction === Restriction.BAN];
  // Each restriction and each lifting is an event.
  const load = useMemo(
    () =>
      async (after: string): Promise<{ items: Restricted[]; next: string }> => {
        const page = await (isBan ? client.listBans : client.listMutes)({ conversation, after, limit: 50 });
        return { items: "bans" in page ? page.bans : page.mutes, next: page.next };
      },
    [client, conversation, head, isBan],
  );
  if (room.partner || room.role < Role.ADMIN) return null;
  const lift = (user: string): unknown =>
    client.restrict({ conversation, user, restriction, lift: true }).catch(chat.report);
  const liftLabel = isBan ? t.spaces.liftBanOf : t.live.liftMuteOf;
  const row = ({ user, untilMs }: Restricted): VNode => (
    <PersonLine
      key={user}
      chat={chat}
      user={user}
      about={untilMs ? t.spaces.until(moment(untilMs)) : t.spaces.untilLifted}
    >
      <button type="button" aria-label={liftLabel(chat.people.label(user))} onClick={() => lift(user)}>
        {t.spaces.lift}
      </button>
    </PersonLine>
  );
  return (
    <details onToggle={({ currentTarget }) => (isOpen.value = currentTarget.open)}>
      <summary>{isBan ? t.spaces.bans : t.live.mutes}</summary>
      {isOpen.value && <Paged load={load} row={row} empty={isBan ? t.spaces.noBans : t.live.noMutes} />}
    </details>
  );
}
