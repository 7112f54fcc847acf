// The buttons under a bot's message.

import { type BotButton, buttonsOf, type Event } from "@stentor/client";
import type { VNode } from "preact";
import { pressKey } from "../../model/bots.js";
import { t } from "../../texts/index.js";
import { brief } from "../Body.js";
import { tell } from "../controls/common.js";
import type { Pane } from "../pane.js";
import { Icon } from "../parts.js";
import { showAnswer } from "./Answers.js";
import { openMiniApp } from "./MiniApp.js";

interface Props {
  pane: Pane;
  event: Event;
}

export function BotButtons({ pane, event }: Props): VNode | null {
  const { room } = pane;
  const rows = buttonsOf(event);
  if (!rows.length || room.isEncrypted || !room.bots.isBot(event.sender)) return null;
  return (
    <fieldset class="bot-buttons" aria-label={t.bots.buttons}>
      {rows.map((row, at) => (
        <div key={at}>
          {row.map((button, at) => (
            <Button key={at} pane={pane} event={event} button={button} />
          ))}
        </div>
      ))}
    </fieldset>
  );
}

function Button({ pane, event, button }: Props & { button: BotButton }): VNode {
  const [{ room }, { text, url, app, data = "" }] = [pane, button];
  if (app) return <AppButton pane={pane} event={event} text={text} url={app} />;
  if (url)
    return (
      <a href={url} title={t.bots.opensLink(new URL(url).host)} target="_blank" rel="noopener noreferrer">
        <bdi>{brief(text)}</bdi> <Icon name="outgoing" />
      </a>
    );
  // A disabled button would lose the focus.
  const isWaiting = room.bots.pressed.value.includes(pressKey(event.seq, data));
  const press = async (): Promise<void> => {
    const before = [event.editedSeq, lastOf(pane, event.sender)].join();
    const answer = await room.bots.press(event, data);
    if (answer) return showAnswer(pane, event.sender, answer, true);
    // Many bots edit their message or send another, and never answer the press itself.
    const now = pane.timeline.find(event.seq);
    const hasReacted = now?.deleted || before !== [now?.editedSeq, lastOf(pane, event.sender)].join();
    if (!hasReacted && room.chat.current.value === room) tell(t.bots.noAnswer);
  };
  return (
    <button
      key={`${data} ${text}`}
      type="button"
      aria-busy={isWaiting}
      title={isWaiting ? t.bots.waiting : undefined}
      onClick={() => isWaiting || press().catch(room.chat.report)}
    >
      <bdi>{brief(text)}</bdi>
    </button>
  );
}

function lastOf({ timeline }: Pane, bot: string): bigint | undefined {
  return timeline.events.findLast(({ sender }) => sender === bot)?.seq;
}

export function AppButton({ pane: { room }, event, text, url }: Props & { text: string; url: string }): VNode {
  return (
    <button
      type="button"
      title={t.bots.opensApp}
      aria-haspopup="dialog"
      onClick={() => openMiniApp({ room, seq: event.seq, bot: event.sender, url, title: text })}
    >
      <bdi>{brief(text)}</bdi> <Icon name="expand" />
    </button>
  );
}
