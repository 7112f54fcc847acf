import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { create, toBinary } from "@bufbuild/protobuf";
import { expect, onTestFinished, test } from "vitest";
import { PullResponseSchema } from "../gen/stentor/v1/api_pb.js";
import { Backend } from "./backend.js";

type Answer = () => { status: number; body: string };

function refusal(status: number, reason: string, metadata: Record<string, string> = {}): ReturnType<Answer> {
  return { status, body: JSON.stringify({ details: [{ debug: { domain: "stentor", reason, metadata } }] }) };
}

/** Consumes one batch from a gateway that first gives these answers. Returns the calls and the reported reasons. */
async function consume(timeoutMs: number, ...answers: Answer[]) {
  const calls: { method?: string; atMs: number }[] = [];
  const batch = toBinary(PullResponseSchema, create(PullResponseSchema, { position: "p", entries: [{ id: "e" }] }));
  const server = createServer((request, response) => {
    const method = request.url?.split("/").at(-1);
    calls.push({ method, atMs: Date.now() });
    const { status, body } = answers.shift()?.() ?? { status: 200, body: method === "Pull" ? batch : "" };
    response.writeHead(status, { "content-type": "application/proto", connection: "close" }).end(body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const [stop, reasons] = [new AbortController(), [] as string[]];
  await new Backend({ url, timeoutMs })
    .withToken("t\n")
    .consumeFeed({ group: "g", signal: stop.signal, onError: ({ reason }) => reasons.push(reason) }, () =>
      stop.abort(),
    );
  return { calls, reasons };
}

test("a backend's consumer survives an internal error, a proxy's error and a revoked token", async () => {
  const { calls } = await consume(
    30_000,
    () => refusal(500, "INTERNAL", { retryable: "true" }),
    () => ({ status: 500, body: "<html>" }),
    () => refusal(401, "TOKEN_REVOKED"),
  );
  expect(calls.map(({ method }) => method)).toEqual(["Pull", "Pull", "Pull", "Pull", "Ack"]);
});

test("it waits for a rate limit that outlasts the call", async () => {
  let untilMs = 0;
  // A pull's own wait of 5 s is added to its timeout, so this leaves it 1 s.
  const { calls, reasons } = await consume(-4_000, () => {
    untilMs = Date.now() + 1_200;
    return refusal(429, "RATE_LIMITED", { retryable: "true", untilMs: String(untilMs) });
  });
  expect(reasons).toEqual(["RATE_LIMITED"]);
  expect(calls[1]?.atMs).toBeGreaterThanOrEqual(untilMs);
});
