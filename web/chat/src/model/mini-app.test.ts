// What the chat accepts from a mini-app's frame.

import { expect, test } from "vitest";
import { mayFrame, parseRequest } from "./mini-app.js";

const parsed = (eventType: string, eventData?: unknown) => parseRequest(JSON.stringify({ eventType, eventData }));

test("a frame loads only from the launched origin, and never from the page's own", () => {
  const [app, page] = ["https://app.example", "https://chat.example"];
  expect(mayFrame(`${app}/a#b`, app, page)).toBe(true);
  expect(mayFrame(`${page}/other/`, page, page)).toBe(false);
  expect(mayFrame(`${page}/other/`, app, page)).toBe(false);
  expect(mayFrame(`blob:${app}/1`, app, page)).toBe(false);
  expect(mayFrame("javascript:1", "null", page)).toBe(false);
});

test("malformed and unknown messages are ignored", () => {
  for (const message of [{}, "", "null", "[", "7"]) expect(parseRequest(message)).toBeUndefined();
  expect(parsed("web_app_request_phone")).toBeUndefined();
  for (const data of [null, "", { data: 7 }, { data: "" }, { data: "x".repeat(40_000) }]) {
    expect(parsed("web_app_data_send", data)).toBeUndefined();
  }
  expect(parsed("web_app_close", "")).toEqual({ type: "close" });
});

test("links have a web scheme, colours are colours, and texts are bounded", () => {
  for (const url of ["javascript:1", "data:text/html,x", "/chat/", 7]) {
    expect(parsed("web_app_open_link", { url })).toBeUndefined();
  }
  expect(parsed("web_app_open_link", { url: "https://a.example" })).toEqual({
    type: "link",
    url: "https://a.example/",
  });
  const main = { is_visible: true, text: "x".repeat(99), color: "url(/a)", text_color: "#00ff00" };
  expect(parsed("web_app_setup_main_button", main)).toMatchObject({
    button: { text: "x".repeat(64), color: "", textColor: "#00ff00", isActive: true },
  });
  const empty = { id: "", type: "", text: "" };
  expect(parsed("web_app_open_popup", { message: {}, buttons: [null, 1, {}, {}] })).toEqual({
    type: "popup",
    popup: { title: "", message: "", buttons: [empty, empty, empty] },
  });
});
