// The hooks on a server. The browser's side is in web/tests/package.spec.ts.

import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { expect, test, vi } from "vitest";
import * as hooks from "./react.js";

function Screen(): string {
  const [inbox, messages] = [hooks.useInbox(), hooks.useMessages("tea")];
  const lists = [inbox.items, messages.events, hooks.useTyping("tea"), hooks.useGrowingAnswers("tea")].flat();
  const values = [hooks.useClient(), hooks.useProfile("ann"), hooks.usePresence("ann"), hooks.useConversation("tea")];
  const counts = [
    lists.length,
    values.filter(Boolean).length,
    hooks.useUnread().messages,
    hooks.useReceipts("tea").read,
  ];
  return `${hooks.useStatus().state} ${inbox.isLoaded} ${counts}`;
}

test("a server renders empty values, and makes no client", () => {
  const client = vi.fn();
  expect(renderToString(createElement(hooks.StentorProvider, { client }, createElement(Screen)))).toBe(
    "connecting false 0,0,0,0",
  );
  expect(client).not.toHaveBeenCalled();
  const given = { client: { status: { state: "online" } } as never };
  expect(renderToString(createElement(hooks.StentorProvider, given, createElement(Screen)))).toMatch(/^connecting/);
  expect(() => renderToString(createElement(Screen))).toThrow(/StentorProvider/);
});
