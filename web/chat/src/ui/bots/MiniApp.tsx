// The dialog in which a bot's mini-app runs. Its header belongs to the chat, and always names the bot and the app's host.

import "../../styles/mini-app.css";
import { signal } from "@preact/signals";
import type { VNode } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import type { Popup } from "../../model/mini-app.js";
import { type MiniAppButton, MiniAppSession } from "../../model/mini-app-session.js";
import { isolated } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { tell } from "../controls/common.js";
import { IconButton } from "../parts.js";

/** The app keeps its own origin, which is never the chat's. Neither it nor its popups can navigate the chat. */
const SANDBOX = "allow-scripts allow-same-origin allow-forms allow-popups";

const current = signal<MiniAppSession | undefined>(undefined);

export function openMiniApp(button: MiniAppButton): void {
  const session = new MiniAppSession(button, (hasSent) => {
    if (current.value === session) current.value = undefined;
    if (hasSent) tell(t.miniApps.sent(isolated(button.room.chat.people.label(button.bot))));
  });
  current.value = session;
  void session.proceed();
}

export function MiniAppLayer(): VNode | null {
  useLayoutEffect(() => () => current.value?.end(false), []);
  return current.value ? <MiniApp session={current.value} /> : null;
}

function MiniApp({ session }: { session: MiniAppSession }): VNode {
  const [ref, id] = [useRef<HTMLDialogElement>(null), useId()];
  useLayoutEffect(() => {
    const dialog = ref.current as HTMLDialogElement;
    dialog.showModal();
    return () => dialog.close();
  }, []);
  const { room, bot, title } = session.button;
  const [launched, main, cover] = [session.launched.value, session.main.value, coverOf(session)];
  const onCancel = (event: Event): void => {
    event.preventDefault();
    session.leave();
  };
  return (
    <dialog ref={ref} class="mini-app" aria-labelledby={id} onCancel={onCancel} onClose={() => session.end(false)}>
      <header>
        {session.hasBack.value && !cover && (
          <IconButton icon="previous" label={t.miniApps.back} onClick={() => session.post("back_button_pressed")} />
        )}
        <div>
          <h2 id={id} dir="auto">
            {title}
          </h2>
          <small class="quiet">
            {t.miniApps.from(isolated(room.chat.people.label(bot)), launched ? new URL(launched.origin).host : "")}
          </small>
        </div>
        <IconButton icon="close" label={t.core.close} onClick={session.leave} />
      </header>
      <div class="mini-app-stage">
        {launched && <Frame session={session} url={launched.url} isCovered={!!cover} />}
        {cover}
      </div>
      {main && (
        <button
          type="button"
          class="primary"
          style={{ backgroundColor: main.color, color: main.textColor }}
          disabled={!main.isActive || !!cover}
          aria-busy={main.isBusy}
          onClick={() => session.post("main_button_pressed")}
        >
          {main.isBusy ? `${main.text} …` : main.text}
        </button>
      )}
    </dialog>
  );
}

function Frame({ session, url, isCovered }: { session: MiniAppSession; url: string; isCovered: boolean }): VNode {
  const ref = useRef<HTMLIFrameElement>(null);
  useLayoutEffect(() => {
    const [stop, sizes] = [
      new AbortController(),
      new ResizeObserver(() => session.isLoaded.value && session.postViewport()),
    ];
    session.frame = ref.current as HTMLIFrameElement;
    sizes.observe(session.frame);
    addEventListener("message", session.onMessage, stop);
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", session.postTheme, stop);
    return () => {
      stop.abort();
      sizes.disconnect();
    };
  }, [session]);
  return (
    <iframe
      ref={ref}
      title={session.button.title}
      sandbox={SANDBOX}
      referrerpolicy="no-referrer"
      inert={isCovered}
      src={url}
      onLoad={() => (session.isLoaded.value = true)}
    />
  );
}

/** What the chat shows in place of the app. It never covers the header. */
function coverOf(session: MiniAppSession): VNode | undefined {
  const [words, popup] = [t.miniApps, session.popup.value];
  if (session.isAskingToClose.value) {
    const choices = [
      { text: words.cancel, choose: () => (session.isAskingToClose.value = false) },
      { text: words.closeAnyway, choose: session.leave, isSevere: true },
    ];
    return <Question key="close" message={words.closeQuestion} choices={choices} />;
  }
  if (session.problem.value) {
    const choices = [{ text: t.controls.tryAgain, choose: session.proceed }];
    return <Question key="problem" message={session.problem.value} choices={choices} />;
  }
  if (popup && !session.isSending.value) {
    const choices = popup.buttons.map((button) => ({
      text: popupLabel(button),
      choose: () => session.closePopup(button.id),
      isSevere: button.type === "destructive",
    }));
    return <Question key="popup" title={popup.title} message={popup.message} choices={choices} />;
  }
  if (session.isLoaded.value && !session.isSending.value) return undefined;
  return (
    <div class="mini-app-cover quiet" role="status">
      {session.isSending.value ? words.sending : t.core.loading}
    </div>
  );
}

function popupLabel({ type, text }: Popup["buttons"][number]): string {
  if (type === "close") return t.core.close;
  return type === "cancel" ? t.miniApps.cancel : (type !== "ok" && text) || t.miniApps.ok;
}

interface QuestionProps {
  title?: string;
  message: string;
  choices: { text: string; choose: () => unknown; isSevere?: boolean }[];
}

function Question({ title, message, choices }: QuestionProps): VNode {
  const [ref, id] = [useRef<HTMLDivElement>(null), useId()];
  useLayoutEffect(() => {
    const dialog = ref.current?.closest("dialog");
    ref.current?.querySelector("button")?.focus();
    return () => queueMicrotask(() => dialog?.querySelector("iframe")?.focus());
  }, []);
  return (
    <div ref={ref} class="mini-app-cover" role="alertdialog" aria-labelledby={id}>
      {title && <strong dir="auto">{title}</strong>}
      <p id={id} dir="auto">
        {message}
      </p>
      <div class="mini-app-choices">
        {choices.map(({ text, choose, isSevere }, index) => (
          <button key={index} type="button" class={isSevere ? "danger" : ""} onClick={choose}>
            {text}
          </button>
        ))}
      </div>
    </div>
  );
}
