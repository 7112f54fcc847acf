import { EntityKind } from "@stentor/client";
import { expect, test } from "vitest";
import { type Block, blocksOf } from "./blocks.js";
import { type Piece, parse, unparse } from "./markup.js";

const [USERS, EMOJI] = [new Map([["bob", "bob"]]), new Map([["smile", "😄"]])];

const words = (pieces: Piece[]): string =>
  pieces.map(({ text, entities: [entity] }) => (entity ? `${EntityKind[entity.kind]}(${text})` : text)).join("");

function shown(block: Block): string {
  if (block.kind === "text") return `text[${words(block.pieces)}]`;
  if (block.kind === "quote") return `quote[${block.blocks.map(shown).join(" ")}]`;
  return `list[${block.items.map((item) => `${item.depth}/${item.number ?? "•"} ${words(item.pieces)}`).join(", ")}]`;
}

test.for([
  ["> é **b**\n>\n> c\nd", "é b\n\nc\nd", "quote[text[é BOLD(b)\n\nc]] text[d]"],
  ["> a\n\n> @bob :smile:", "a\n\n@bob 😄", "quote[text[a]] text[\n] quote[text[MENTION(@bob) 😄]]"],
  ["do:\n- **a**\n  * b\nok", "do:\n• a\n  • b\nok", "text[do:\n] list[0/• BOLD(a), 1/• b] text[ok]"],
  ["3. a\n  - b\n4. c", "3. a\n  • b\n4. c", "list[0/3 a, 1/• b, 0/4 c]"],
  ["> - a\n> - b", "• a\n• b", "quote[list[0/• a, 0/• b]]"],
  ["```\n> a\n- b\n- c\n```", "> a\n- b\n- c", "text[CODE(> a\n- b\n- c)]"],
  ["||a\n1. b\n2. c||", "a\n1. b\n2. c", "text[SPOILER(a\n1. b\n2. c)]"],
])("%j is sent as %j, and comes back for an edit", ([typed = "", text, layout]) => {
  const message = parse(typed, USERS, EMOJI);
  expect(message.text).toBe(text);
  expect(blocksOf(message).map(shown).join(" ")).toBe(layout);
  expect(parse(unparse(message, USERS, EMOJI) ?? "", USERS, EMOJI)).toEqual(message);
});

test.for(["- a", "- old\n+ new", "-1\n-2", ">", ">>> x", ">_<", "a > b", "1. May", "2024. a\n2025. b"])(
  "%j is neither a quote nor a list",
  (typed) => expect(blocksOf(parse(typed, USERS, EMOJI)).map(shown)).toEqual([`text[${typed}]`]),
);

test("quotes of other clients may be inline, nested, empty or beyond the text", () => {
  const quote = (start: number, length: number) => ({ kind: EntityKind.QUOTE, start, length, value: "" });
  const layout = (...entities: ReturnType<typeof quote>[]): string[] =>
    blocksOf({ text: "ab\ncd", entities }).map(shown);
  expect(layout(quote(1, 1))).toEqual(["text[aQUOTE(b)\ncd]"]);
  expect(layout(quote(0, 99), quote(3, 2), quote(99, 1))).toEqual(["quote[text[ab\nQUOTE(cd)]]"]);
});

test("quotes beyond what the server takes stay text", () => {
  const { text, entities } = parse("> **a**\n\n".repeat(80), USERS, EMOJI);
  expect(entities.length).toBeLessThanOrEqual(100);
  expect(text).toMatch(/^a\n.*> a\n\n$/s);
});
