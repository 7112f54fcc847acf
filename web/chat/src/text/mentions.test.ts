import { expect, test } from "vitest";
import { findMentions, handlesOf, mentionAt, suggest, withHandles } from "./mentions.js";

const NAMES: Record<string, string> = {
  "u-17": "Robin  Éxample",
  "7f3c9a10-aaaa": "Sam Lee",
  "21d0b6e4-bbbb": "sam lee",
  "provider|1": "Kim",
  "provider|2": "Kim",
  bob: "bob",
  eve: "bob",
  mal: "all",
  wang: "王小明",
};
const PEOPLE = withHandles(Object.keys(NAMES), (user) => NAMES[user] ?? user);

test("each handle names one user, whatever names people choose", () => {
  expect(PEOPLE.map(({ handle }) => handle)).toEqual([
    "Robin Éxample",
    "Sam Lee (7f3c9a10)",
    "sam lee (21d0b6e4)",
    "provider|1",
    "provider|2",
    "bob",
    "bob (eve)",
    "all (mal)",
    "王小明",
  ]);
  for (const { user, handle } of PEOPLE)
    expect(findMentions(`hi @${handle}, ok`, handlesOf(PEOPLE)).map(({ value }) => value)).toEqual([user]);
});

test.for(["me@bob", "@bob.example", "@bob/package", "@bobby", "@Sam Lee", "https://a.example/@bob"])(
  "%s mentions nobody",
  (text) => expect(findMentions(text, handlesOf(PEOPLE))).toEqual([]),
);

test.for<[string, string[]]>([
  ["@rob| please", ["u-17"]],
  ["ask @exam|", ["u-17"]],
  ["(@Robin Ex|)", ["u-17"]],
  ["请问＠小明|吧", ["wang"]],
  ["@lee|", ["7f3c9a10-aaaa", "21d0b6e4-bbbb"]],
  ["@bob |", []],
  ["me@b|", []],
  ["|@bob", []],
])("the caret in %s suggests %j", ([typed, users]) => {
  const found = mentionAt(typed.replace("|", ""), typed.indexOf("|"));
  expect(found ? suggest(PEOPLE, found.query).map(({ user }) => user) : []).toEqual(users);
});
