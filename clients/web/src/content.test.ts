import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { type Content, contentOf, isLink, messageOf } from "./content.js";
import { EventSchema } from "./gen/stentor/v1/event_pb.js";

function read(contentType: string, value: Uint8Array): Content | undefined {
  return contentOf(create(EventSchema, { contentType, content: { case: "body", value } }));
}

test("a content comes back as it was written, and a wrong one is not written", () => {
  const card: Content = {
    type: "card",
    title: "茶",
    buttons: [
      { label: "yes", id: "y" },
      { label: "more", url: "https://a.example" },
    ],
  };
  expect(read(messageOf(card).contentType, messageOf(card).body)).toEqual(card);
  expect(() => messageOf({ type: "location", latitude: 91, longitude: 0 })).toThrow(/latitude/);
});

test.for([
  ["poll", "null"],
  ["poll", '{"question":"q","options":[{}]}'],
  ["poll", '{"question":"q","options":["a"],"choices":0}'],
  ["card", '{"title":"t","text":{"type":"img"}}'],
  ["card", '{"title":"t","buttons":[null]}'],
  ["constructor", "{}"],
  ["press", "{"],
])("%s %s says nothing", ([type, body = ""]) => {
  expect(read(`application/vnd.stentor.${type}+json`, Buffer.from(body))).toBeUndefined();
});

test("links are what a browser opens and does not run", () => {
  const addresses = ["HTTPS://a.example", "tel:1", "javascript:a", " http://a", "data:,a", "//a", "http://a\nb"];
  expect(addresses.filter(isLink)).toEqual(addresses.slice(0, 2));
});
