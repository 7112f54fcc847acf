// The messages between the chat and a mini-app's frame, in the format of Telegram's web app script. All that a frame sends is
// untrusted: it becomes bounded text, a colour, or an http address.

export interface MainButton {
  text: string;
  isActive: boolean;
  isBusy: boolean;
  /** `#rrggbb`, or empty. */
  color: string;
  textColor: string;
}

export interface Popup {
  title: string;
  message: string;
  buttons: { id: string; type: string; text: string }[];
}

export type AppRequest =
  | { type: "ready" | "close" | "theme" | "viewport" }
  | { type: "result"; data: string }
  | { type: "link"; url: string }
  | { type: "main"; button: MainButton | undefined }
  | { type: "back" | "confirmClose"; isOn: boolean }
  | { type: "popup"; popup: Popup }
  | { type: "invoice"; slug: string };

const MAX_MESSAGE_CHARACTERS = 32_768;

const text = (value: unknown, most: number): string => (typeof value === "string" ? value.slice(0, most) : "");
const color = (value: unknown): string => (typeof value === "string" && /^#[0-9a-f]{6}$/i.test(value) ? value : "");

function webAddress(value: unknown): URL | undefined {
  const url = typeof value === "string" && URL.canParse(value) ? new URL(value) : undefined;
  return url && /^https?:$/.test(url.protocol) ? url : undefined;
}

/** Whether a frame may load this address. With the page's own origin, it could leave its sandbox. */
export function mayFrame(url: string, origin: string, pageOrigin: string): boolean {
  return webAddress(url)?.origin === origin && origin !== pageOrigin;
}

/** `undefined` for a message that is malformed or not supported. */
export function parseRequest(message: unknown): AppRequest | undefined {
  if (typeof message !== "string" || message.length > MAX_MESSAGE_CHARACTERS) return undefined;
  try {
    const { eventType, eventData } = JSON.parse(message);
    return request(eventType, Object(eventData));
  } catch {
    return undefined;
  }
}

function request(name: unknown, data: Record<string, unknown>): AppRequest | undefined {
  switch (name) {
    case "web_app_ready":
      return { type: "ready" };
    case "web_app_close":
      return { type: "close" };
    case "web_app_request_theme":
      return { type: "theme" };
    case "web_app_request_viewport":
    case "web_app_expand":
      return { type: "viewport" };
    case "web_app_data_send":
      return typeof data.data === "string" && data.data ? { type: "result", data: data.data } : undefined;
    case "web_app_open_link": {
      const url = webAddress(data.url);
      return url && { type: "link", url: url.href };
    }
    case "web_app_setup_main_button":
      return { type: "main", button: mainButton(data) };
    case "web_app_setup_back_button":
      return { type: "back", isOn: data.is_visible === true };
    case "web_app_setup_closing_behavior":
      return { type: "confirmClose", isOn: data.need_confirmation === true };
    case "web_app_open_popup":
      return { type: "popup", popup: popup(data) };
    case "web_app_open_invoice":
      return { type: "invoice", slug: text(data.slug, 256) };
    default:
      return undefined;
  }
}

function mainButton(data: Record<string, unknown>): MainButton | undefined {
  const label = text(data.text, 64).trim();
  if (data.is_visible !== true || !label) return undefined;
  const [isActive, isBusy] = [data.is_active !== false, data.is_progress_visible === true];
  return { text: label, isActive, isBusy, color: color(data.color), textColor: color(data.text_color) };
}

function popup(data: Record<string, unknown>): Popup {
  const listed = Array.isArray(data.buttons) && data.buttons.length ? data.buttons.slice(0, 3) : [{ type: "close" }];
  const buttons = listed.map((one) => ({
    id: text(one?.id, 64),
    type: text(one?.type, 16),
    text: text(one?.text, 64),
  }));
  return { title: text(data.title, 64), message: text(data.message, 256), buttons };
}

/** Telegram's names for the colours of `theme.css`. */
const THEME = {
  surface: ["bg_color", "header_bg_color", "section_bg_color", "bottom_bar_bg_color"],
  ground: ["secondary_bg_color"],
  line: ["section_separator_color"],
  text: ["text_color"],
  quiet: ["hint_color", "subtitle_text_color", "section_header_text_color"],
  accent: ["link_color", "button_color", "accent_text_color"],
  "on-accent": ["button_text_color"],
  bad: ["destructive_text_color"],
};

/** The page's present colours as `#rrggbb`. */
export function themeParams(): Record<string, string> {
  // A custom property keeps its `light-dark()`; only a colour in use is resolved.
  const probe = document.body.appendChild(document.createElement("span"));
  const entries = Object.entries(THEME).flatMap(([property, names]) => {
    probe.style.color = `var(--${property})`;
    const channels = getComputedStyle(probe).color.match(/\d+/g)?.slice(0, 3) ?? [];
    const hex = channels.map((channel) => Number(channel).toString(16).padStart(2, "0")).join("");
    return names.map((name) => [name, `#${hex}`]);
  });
  probe.remove();
  return Object.fromEntries(entries);
}
