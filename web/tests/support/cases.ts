// Runs the table of cases (cli/stentor/tests/api/cases) through a device. `STENTOR_CASES` names the table.

import { readFileSync } from "node:fs";
import type { JsonObject, JsonValue } from "@bufbuild/protobuf";
import { expect } from "@playwright/test";
import type { Cluster } from "./cluster.js";

interface Case {
  /** `Service/Method`. With `bob:`, `ann:` or `admin:` before it, they make it by HTTP. */
  call: string;
  request: JsonObject;
  /** The reason of a refusal, or fields that the answer has; `null` stands for one that it lacks. */
  answer: JsonValue;
  /** The fields appear once another shard or node has received a change. */
  isEventual: boolean;
}

function has(value: unknown, wanted: JsonValue): boolean {
  if (wanted === null || typeof wanted !== "object") return (value ?? null) === wanted;
  if (typeof value !== "object" || !value) return false;
  if (Array.isArray(wanted) && wanted.length !== (value as unknown[]).length) return false;
  return Object.entries(wanted).every(([key, part]) => has((value as JsonObject)[key], part));
}

export async function byHttp(cluster: Cluster, token: string, call: string, request: JsonObject): Promise<JsonValue> {
  const answer = await cluster.post(call, request, token);
  const body = await answer.json();
  return answer.ok ? body : body.details[0].debug.reason;
}

/** `byDevice` makes ann's calls, except those that match `ofHttp`. Returns how many it has made. */
export async function runCases(
  cluster: Cluster,
  way: string,
  ofHttp: RegExp,
  byDevice: (call: string, request: JsonObject) => Promise<JsonValue>,
  skips: (it: Case) => boolean = () => false,
): Promise<number> {
  const cases: Case[] = JSON.parse(
    readFileSync(process.env.STENTOR_CASES ?? "cases.json", "utf8").replaceAll("$c", `of-${way}`),
  );
  const tokens: Record<string, string> = { admin: cluster.file.admin_token };
  for (const user of ["ann", "bob"]) tokens[user] = await cluster.token(user, "phone");
  const wrong: string[] = [];
  const unavailable = new Set<JsonObject>();
  let byDeviceCount = 0;
  for (const { call: whole, request, answer: wanted, isEventual } of cases.filter((it) => !skips(it))) {
    const [call = "", who = ofHttp.test(call) ? "ann" : undefined] = whole.split(":").reverse();
    const ask = (): Promise<JsonValue> =>
      who ? byHttp(cluster, tokens[who] ?? "", call, request) : byDevice(call, request);
    const until = Date.now() + 15_000;
    let answer = await ask();
    while (!has(answer, wanted) && Date.now() < until) {
      if (answer === "UNAVAILABLE") unavailable.add(request);
      else if (!isEventual || typeof answer === "string") break;
      answer = await ask();
    }
    if (!has(answer, wanted))
      wrong.push([whole, request, answer, wanted].map((part) => JSON.stringify(part)?.slice(0, 600)).join(" "));
    if (!who) byDeviceCount++;
  }
  console.log(`figure: ${cases.length} cases, ${byDeviceCount} of them by ${way}`);
  expect(wrong).toEqual([]);
  // A busy machine may lose a leader for a moment.
  expect(unavailable.size).toBeLessThanOrEqual(3);
  return byDeviceCount;
}
