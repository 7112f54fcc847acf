import { expect, test } from "vitest";
import { parse, pieces, unparse } from "./markup.js";
import { shortcodeAt, suggestShortcodes } from "./shortcodes.js";

const EMOJI = new Map(Object.entries({ sweat_smile: "😅", smiley: "😃", smile: "😄", "+1": "👍", 100: "💯", x: "❌" }));
const sent = (typed: string): string => parse(typed, new Map(), EMOJI).text;

test("shortcodes become emoji, and entities stay on their words", () => {
  expect(sent(":smile::+1: (:sweat_smile:) 好:100: :unknown:")).toBe("😄👍 (😅) 好💯 :unknown:");
  const { text, entities } = parse(":smile: **a :x: b** c", new Map(), EMOJI);
  expect(pieces(text, entities).map((piece) => piece.text)).toEqual(["😄 ", "a ❌ b", " c"]);
});

test.for(["10:100:20", "std::x::y", "a:x:", "https://a.example/?q=-:x:", "/:x:/"])("%s stays as it is", (typed) =>
  expect(sent(typed)).toBe(typed),
);

test("code keeps its shortcodes, and so does the edit of a literal one", () => {
  expect(sent("`a :smile:`")).toBe("a :smile:");
  expect(unparse({ text: ":smile:", entities: [] }, new Map(), EMOJI)).toBeUndefined();
});

test("suggestions begin with the second character", () => {
  expect(shortcodeAt("hi :sm there", 6)).toEqual({ start: 3, query: "sm" });
  expect(shortcodeAt("`x` :sm", 7)?.query).toBe("sm");
  for (const typed of [":p", ":DD", "at 10:30", "note:sm", ":smile:", "`x = :name", "```\nWHERE x = :name"])
    expect(shortcodeAt(typed, typed.length), typed).toBeUndefined();
  expect(suggestShortcodes(EMOJI, "sm").map(([name]) => name)).toEqual(["smile", "smiley", "sweat_smile"]);
});
