import { EntityKind } from "@stentor/client";
import { expect, test } from "vitest";
import { addresses, type Marked, parse, pieces, unparse, verbatim } from "./markup.js";

const USERS = new Map(["bob", "bob lee", "_x_", "A **b** c"].map((user) => [user, user]));
const EMOJI = new Map<string, string>();

const marked = (typed: string): string => shown(parse(typed, USERS, EMOJI));

function shown({ text, entities }: Marked): string {
  return pieces(text, entities)
    .map(({ text, entities: [outer, entity = outer] }) => (entity ? `${EntityKind[entity.kind]}(${text})` : text))
    .join("");
}

test.for([
  ["é **b** 😀 _i j_, ~~s~~ ||x||", "é BOLD(b) 😀 ITALIC(i j), STRIKETHROUGH(s) SPOILER(x)"],
  ["@bob你好 @bob's @bob lee @bobby", "MENTION(@bob)你好 MENTION(@bob)'s MENTION(@bob lee) @bobby"],
  ["**@bob look**", "MENTION(@bob)BOLD( look)"],
  ["||a\nb|| ```js\nf()\n```", "SPOILER(a\nb) CODE(f())"],
  ["@A **b** c **d**", "MENTION(@A **b** c) BOLD(d)"],
  ["**Note:** **50%** **«ja»** **👍🏽**", "BOLD(Note:) BOLD(50%) BOLD(«ja») BOLD(👍🏽)"],
  ["这是**重点**。", "这是BOLD(重点)。"],
  ["`**a** @bob`", "CODE(**a** @bob)"],
  ["```\n a\nb\n```", "CODE( a\nb)"],
  ["@bob, @_x_ @all! @nobody", "MENTION(@bob), MENTION(@_x_) MENTION_ALL(@all)! @nobody"],
])("%s is marked, and comes back for an edit", ([typed = "", wanted]) => {
  expect(marked(typed)).toBe(wanted);
  expect(unparse(parse(typed, USERS, EMOJI), USERS, EMOJI)).toBe(typed);
});

test.for([
  "rm -rf **/build/**",
  "ls **/*.ts **/*.js",
  "**build**/out",
  "**name**.js",
  "f(**a,**b)",
  "cp ~~/a~~ b",
  "x = _[0] + y_",
  "\\**a**",
  "test -f a ||-b|| c",
  "  indented\n\ttab",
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
  const { text, entities } = parse("**a** ".repeat(300), USERS, EMOJI);
  expect(entities.length).toBeLessThanOrEqual(100);
  expect(unparse({ text, entities }, USERS, EMOJI)).toBe("**a** ".repeat(300));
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

test.for([
  ["(https://a.example/Tea_(meal))", "https://a.example/Tea_(meal)"],
  ["https://a.example/?ids=[1]", "https://a.example/?ids=[1]"],
  ["[docs](https://a.example/b).Next", "https://a.example/b"],
  ["{https://a.example/{id}},", "https://a.example/{id}"],
  ["“http://[::1]:80/a”!", "http://[::1]:80/a"],
  ["https://...", undefined],
])("the link in %s is %s", ([text = "", link]) => {
  expect(addresses(text)[1]).toBe(link);
  expect(addresses(text).join("")).toBe(text);
});

test("a message that marks cannot express is edited as it stands, and keeps its entities", () => {
  const original = {
    text: "é **a** docs @Old Name",
    entities: [
      { kind: EntityKind.LINK, start: 9, length: 4, value: "https://a.example" },
      { kind: EntityKind.MENTION, start: 14, length: 9, value: "gone" },
    ],
  };
  expect(unparse(original, USERS, EMOJI)).toBeUndefined();
  expect(unparse({ text: "**a**", entities: [] }, USERS, EMOJI)).toBeUndefined();
  const edited = (typed: string): string => shown(verbatim(typed, USERS, original));
  expect(verbatim(original.text, USERS, original)).toEqual(original);
  expect(edited("é **a** do😀cs @Old Name")).toBe("é **a** LINK(do😀cs) MENTION(@Old Name)");
  expect(edited("@bob **a** docs @Old Name!")).toBe("MENTION(@bob) **a** LINK(docs) MENTION(@Old Name)!");
  expect(edited("é **a** docs @Ol")).toBe("é **a** LINK(docs) @Ol");
});

test("parsing removes nothing but marks, and an edit gives the same message, whatever is typed", () => {
  const parts = [
    "**",
    "_",
    "`",
    "```",
    "~~",
    "||",
    " ",
    " ",
    "\n",
    "a",
    "é",
    "😀",
    "/",
    "@bob",
    "@_x_",
    ".",
    "\n> ",
    "\n- ",
  ];
  let seed = 1;
  const next = (): string => {
    seed = (seed * 48_271) % 2_147_483_647;
    return parts[seed % parts.length] ?? "";
  };
  const bare = (text: string): string => text.replace(/> ?|[*_`~|\n]/g, "").replaceAll("•", "-");
  for (let round = 0; round < 5_000; round++) {
    const typed = Array.from({ length: 12 }, next).join("");
    const message = parse(typed, USERS, EMOJI);
    // The language of a code block moves into its entity.
    if (!message.entities.some(({ kind, value }) => kind === EntityKind.CODE && value))
      expect(bare(message.text), typed).toBe(bare(typed));
    const again = unparse(message, USERS, EMOJI);
    expect((again === undefined ? verbatim(message.text, USERS, message) : parse(again, USERS, EMOJI)).text).toBe(
      message.text,
    );
  }
});
