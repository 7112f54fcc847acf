import { EntityKind } from "@stentor/client";
import { expect, test } from "vitest";
import { addresses, parse, pieces, unparse } from "./markup.js";

const USERS = new Set(["bob", "bob lee", "_x_"]);

function marked(typed: string): string {
  const { text, entities } = parse(typed, USERS);
  return pieces(text, entities)
    .map(({ text, entities: [outer, entity = outer] }) => (entity ? `${EntityKind[entity.kind]}(${text})` : text))
    .join("");
}

test.for([
  ["é **b** 😀 _i j_, ~~s~~ ||x||", "é BOLD(b) 😀 ITALIC(i j), STRIKETHROUGH(s) SPOILER(x)"],
  ["@bob你好 @bob's @bob lee @bobby", "MENTION(@bob)你好 MENTION(@bob)'s MENTION(@bob lee) @bobby"],
  ["**@bob look**", "MENTION(@bob)BOLD( look)"],
  ["||a\nb|| ```js\nf()\n```", "SPOILER(a\nb) CODE(f())"],
  ["这是**重点**。", "这是BOLD(重点)。"],
  ["`**a** @bob`", "CODE(**a** @bob)"],
  ["```\n a\nb\n```", "CODE( a\nb)"],
  ["@bob, @_x_ @all! @nobody", "MENTION(@bob), MENTION(@_x_) MENTION_ALL(@all)! @nobody"],
])("%s is marked, and comes back for an edit", ([typed = "", wanted]) => {
  expect(marked(typed)).toBe(wanted);
  const { text, entities } = parse(typed, USERS);
  expect(unparse(text, entities)).toBe(typed);
});

test.for([
  "a_b_c",
  "__init__",
  "2**3**4",
  "a || b || c",
  "me@bob",
  "https://a.example/?q=_a_",
  "/_a_/b",
  "** a **",
  "¯\\_(ツ)_/¯",
  "мой_новый_файл",
  "报告_最终_版",
  "^_^ and ^_^",
])("%s stays as it is", (typed) => expect(marked(typed)).toBe(typed));

test("marks beyond what the server takes stay text", () => {
  const { text, entities } = parse("**a** ".repeat(300), USERS);
  expect(entities.length).toBeLessThanOrEqual(100);
  expect(unparse(text, entities)).toBe("**a** ".repeat(300));
});

test("an address ends before the punctuation of its sentence", () => {
  expect(addresses("(http://a.example/b), https://c.example/d_(e)。x")).toEqual([
    "(",
    "http://a.example/b",
    "), ",
    "https://c.example/d_(e)",
    "。x",
  ]);
});
