// The app's bots with their scopes and inboxes.

import type { Bot, BotInbox } from "@stentor/client/api";
import type { VNode } from "preact";
import { BotAddress, DisableBot, EditBot, RemoveBot, ReplaceToken, SCOPES } from "../actions/bots.js";
import { admin } from "../api.js";
import { moment, number } from "../format.js";
import { Badge, Card, Facts, Loaded, Title, UserLink } from "../parts/basic.js";
import { Action, outcome } from "../parts/confirm.js";
import { usePoll } from "../poll.js";

/** Reading the inboxes wakes parked shards. */
const STATUS_MS = 10_000;

export function Bots(): VNode {
  const listed = usePoll((options) => admin.listBots({ withInboxes: true }, options), [outcome.value], STATUS_MS);
  return (
    <>
      <Title text="Bots">
        <Action text="New bot">
          <EditBot />
        </Action>
      </Title>
      <Loaded from={listed}>
        {({ bots, inboxes }) =>
          bots.length > 0 ? (
            bots.map((bot) => <BotCard key={bot.user} bot={bot} inbox={inboxes[bot.user]} />)
          ) : (
            <p class="quiet">No bots. A bot is a user whose token belongs to a program.</p>
          )
        }
      </Loaded>
    </>
  );
}

interface Shown {
  bot: Bot;
  inbox: BotInbox | undefined;
}

function State({ bot, inbox }: Shown): VNode {
  if (bot.disabled) return <Badge tone="plain" text="disabled" />;
  return inbox?.lastError ? <Badge tone="warn" text="failing" /> : <Badge tone="good" text="enabled" />;
}

function BotCard({ bot, inbox }: Shown): VNode {
  const { user } = bot;
  const actions = {
    Edit: <EditBot bot={bot} />,
    Address: <BotAddress user={user} />,
    [bot.disabled ? "Enable" : "Disable"]: <DisableBot bot={bot} />,
    "New token": <ReplaceToken user={user} />,
    Remove: <RemoveBot user={user} />,
  };
  const scopes = SCOPES.filter(({ scope }) => bot.scopes.includes(scope)).map(({ name }) => name);
  return (
    <Card title={user} aside={<State bot={bot} inbox={inbox} />}>
      <Facts
        of={{
          User: <UserLink user={user} />,
          Scopes: scopes.join(", "),
          "Mini-app origins": bot.origins.join(", ") || "None",
          Delivery: bot.webhookUrl ? `Webhook at ${bot.webhookUrl}` : "Polling",
          "Pending updates": number(inbox?.pending ?? 0n),
          "Dropped updates": number(inbox?.dropped ?? 0n),
          ...(inbox?.lastError ? { "Last error": `${moment(inbox.lastErrorMs)}: ${inbox.lastError}` } : {}),
          Created: moment(bot.createdMs),
        }}
      />
      <div class="row">
        {Object.entries(actions).map(([text, dialog]) => (
          <Action key={text} text={text} of={user}>
            {dialog}
          </Action>
        ))}
      </div>
    </Card>
  );
}
