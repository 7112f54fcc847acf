// One launch of a mini-app: its frame's requests, its buttons, and its result. The frame gets launch data and colours, and
// nothing else of the chat.

import { signal } from "@preact/signals";
import { Bots } from "@stentor/client";
import { sentence } from "../text/words.js";
import { language, t } from "../texts/index.js";
import { type AppRequest, type MainButton, mayFrame, type Popup, parseRequest, themeParams } from "./mini-app.js";
import type { Room } from "./room.js";

/** A button with `app`, and the message that has it. */
export interface MiniAppButton {
  room: Room;
  seq: bigint;
  bot: string;
  url: string;
  title: string;
}

export class MiniAppSession {
  readonly launched = signal<{ url: string; origin: string } | undefined>(undefined);
  readonly isLoaded = signal(false);
  readonly isSending = signal(false);
  readonly problem = signal("");
  readonly main = signal<MainButton | undefined>(undefined);
  readonly hasBack = signal(false);
  readonly popup = signal<Popup | undefined>(undefined);
  readonly isAskingToClose = signal(false);
  frame: HTMLIFrameElement | null = null;
  #confirmsClose = false;
  /** The first result of this launch. A retry has the same id. */
  #result: { data: string; clientId: string } | undefined;

  constructor(
    readonly button: MiniAppButton,
    readonly end: (hasSent: boolean) => void,
  ) {}

  /** Launches the app, or sends its result if it has one. After a failure it can be called again. */
  readonly proceed = async (): Promise<void> => {
    if (this.isSending.value) return;
    const { room, seq, url } = this.button;
    const request = { conversation: room.id, seq, url };
    [this.problem.value, this.isSending.value] = ["", !!this.#result];
    try {
      if (this.#result) {
        await room.client.call(Bots.method.sendMiniAppResult, { ...request, ...this.#result });
        this.end(true);
      } else {
        this.#show(await room.client.call(Bots.method.launchMiniApp, { ...request, language }));
      }
    } catch (error) {
      this.problem.value = Object(error).reason === "ORIGIN_DENIED" ? t.miniApps.denied : sentence(error);
    }
    this.isSending.value = false;
  };

  /** The user wants to close the dialog. The second wish always ends it, so that no app can hold the user. */
  readonly leave = (): void => {
    if (this.#confirmsClose && !this.isAskingToClose.value && !this.#result) this.isAskingToClose.value = true;
    else this.end(false);
  };

  readonly onMessage = ({ source, origin, data }: MessageEvent): void => {
    // The frame may have gone to another origin, and another window may have the app's origin.
    if (!source || source !== this.frame?.contentWindow || origin !== this.launched.value?.origin) return;
    // Apps often close right after their result. The dialog stays until the result has arrived.
    const request = this.#result ? undefined : parseRequest(data);
    if (request) this.#serve(request);
  };

  post(eventType: string, eventData: object = {}): void {
    const origin = this.launched.value?.origin;
    if (origin) this.frame?.contentWindow?.postMessage(JSON.stringify({ eventType, eventData }), origin);
  }

  readonly postTheme = (): void => this.post("theme_changed", { theme_params: themeParams() });

  readonly postViewport = (): void => {
    const { clientHeight: height, clientWidth: width } = this.frame ?? {};
    this.post("viewport_changed", { height, width, is_expanded: true, is_state_stable: true });
  };

  closePopup(id: string): void {
    this.popup.value = undefined;
    this.post("popup_closed", { button_id: id });
  }

  #show({ url, origin }: { url: string; origin: string }): void {
    const theme = encodeURIComponent(JSON.stringify(themeParams()));
    if (mayFrame(url, origin, location.origin))
      this.launched.value = { url: `${url}&tgWebAppThemeParams=${theme}`, origin };
    else this.problem.value = t.miniApps.denied;
  }

  #serve(request: AppRequest): void {
    if (request.type === "ready") this.isLoaded.value = true;
    else if (request.type === "close") this.end(false);
    else if (request.type === "theme") this.postTheme();
    else if (request.type === "viewport") this.postViewport();
    else if (request.type === "main") this.main.value = request.button;
    else if (request.type === "back") this.hasBack.value = request.isOn;
    else if (request.type === "confirmClose") this.#confirmsClose = request.isOn;
    else if (request.type === "popup") this.popup.value ??= request.popup;
    else if (request.type === "invoice") this.post("invoice_closed", { slug: request.slug, status: "failed" });
    else if (request.type === "link") {
      // A click in the frame also activates this page.
      if (navigator.userActivation?.isActive !== false) open(request.url, "_blank", "noopener,noreferrer");
    } else if (request.type === "result") {
      this.#result = { data: request.data, clientId: crypto.randomUUID() };
      void this.proceed();
    }
  }
}
