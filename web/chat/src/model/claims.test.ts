import { expect, test } from "vitest";
import { changes, claimed } from "./claims.js";

const ann = claimed({ given_name: "Ann", family_name: "Roy", email: "a@example.com", email_verified: false, name: 7 });

test("the name follows the provider until the user chooses another", () => {
  const noted = { fields: { provider_name: "Ann Roy" } };
  expect(changes(undefined, ann)).toEqual([{ name: "Ann Roy" }, noted]);
  expect(changes({ name: "Ann Lee", fields: { provider_name: "Ann Lee" } }, ann)).toEqual([{ name: "Ann Roy" }, noted]);
  expect(changes({ name: "Annie", fields: { provider_name: "Ann Lee" } }, ann)).toEqual([noted]);
  expect(changes({ name: "Ann Roy", ...noted }, ann)).toEqual([]);
  expect(changes({ name: "Annie" }, claimed({}))).toEqual([]);
});
