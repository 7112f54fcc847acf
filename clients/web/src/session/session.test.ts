// The recorded sessions of the Rust SDK: the same inputs give the same bytes, answers and deadlines.

import { readFileSync } from "node:fs";
import { create, fromBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { StentorError } from "../error.js";
import { SendSchema, ShowRequestSchema } from "../gen/stentor/v1/client_pb.js";
import { Session } from "./session.js";
import type { Output } from "./types.js";

const recorded = readFileSync(new URL("../../../recordings.txt", import.meta.url), "utf8");
const sessions = recorded.split(/^(?=session)/m).map((session) => session.trim().split("\n"));

function give(session: Session, now: number, [input = "", first = "", second = "", third = ""]: string[]): void {
  const inputs: Record<string, () => unknown> = {
    connected: () => session.connected(now, "t", Uint8Array.of(7)),
    disconnected: () => session.disconnected(),
    wait: () => {},
    frame: () => session.receive(now, Buffer.from(first, "hex")),
    subscribe: () => session.subscribe(first, second === "head" ? undefined : BigInt(second)),
    unsubscribe: () => session.unsubscribe(first),
    cursors: () => session.moveCursors(now, first, BigInt(second), BigInt(third)),
    show: () =>
      session.requests.push({ case: "show", value: create(ShowRequestSchema, { conversation: first }) }, second),
    watch: () => session.watchPresence({ conversations: [first], users: [] }),
    away: () => session.setAway(first === "true"),
    send: () =>
      session.send(now, { ...fromBinary(SendSchema, Buffer.from(third, "hex")), conversation: first }, second),
  };
  (inputs[input] ?? expect.unreachable(input))();
}

function told(output: Output): string[] {
  switch (output.type) {
    case "events":
      return output.events.map(({ hidden, seq }) =>
        hidden ? `hidden ${output.conversation} ${hidden.from} ${hidden.to}` : `event ${output.conversation} ${seq}`,
      );
    case "state":
      return [`state ${output.conversation} ${output.head}`];
    case "ended":
      return [`ended ${output.conversation} ${output.refusal.reason}`];
    case "answered": {
      const { ticket, answer } = output;
      if ("sent" in answer) return [`sent ${ticket} ${answer.sent.sendNo} ${answer.sent.seq}`];
      return [`${answer.maybeDone ? "unknown" : "refused"} ${ticket} ${answer.refusal.reason}`];
    }
    case "response":
      return [`response ${output.ticket} ${output.result.case !== "refusal"}`];
    case "lost":
      return [`lost ${output.ticket}`];
    default:
      return ["presence", "presenceEnded", "goAway", "leave", "final"].filter((type) => type === output.type);
  }
}

function* replay([head = "", ...lines]: string[]): Generator<string> {
  const [, seed = "", onlyListed, credit] = head.split(" ");
  const session = new Session({
    agent: "",
    seed: BigInt(seed),
    onlyListed: onlyListed === "true",
    creditBytes: Number(credit),
  });
  yield head;
  for (const line of lines.filter((line) => line.startsWith(">"))) {
    const [, at, ...input] = line.split(" ");
    const [now, deadline] = [Number(at), session.deadline];
    yield line;
    try {
      give(session, now, input);
      session.tick(now);
    } catch (error) {
      if (!(error instanceof StentorError)) throw error;
      yield "< violation";
      session.disconnected();
    }
    for (let output = session.outputs.shift(); output; output = session.outputs.shift()) {
      yield* told(output).map((words) => `< ${words}`);
      if (output.type === "goAway") session.leave(now);
      if (output.type === "leave" || output.type === "final") session.disconnected();
    }
    const written = session.write(now);
    if (written.length) yield `< write ${Buffer.from(written).toString("hex")}`;
    if (session.deadline !== deadline && session.deadline < Infinity) yield `< deadline ${session.deadline}`;
  }
}

test.for(sessions)("%s", (lines) => {
  expect([...replay(lines)]).toEqual(lines);
});

test("the recordings have every outcome", () => {
  const outcomes = "event hidden ended sent refused unknown lost presence presenceEnded leave final violation";
  for (const outcome of outcomes.split(" ")) expect(recorded.includes(`< ${outcome}`), outcome).toBe(true);
});
