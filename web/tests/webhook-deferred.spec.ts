// Deferred webhook entries exist only as notes. They must outlast each change of their shard and worker, without erased text.

import { expect, test } from "@playwright/test";
import { Cluster } from "./support/cluster.js";
import { Receiver } from "./support/receiver.js";

const ROOMS = Array.from({ length: 8 }, (_, n) => `room-${n}`);
const until = <T>(value: () => Promise<T> | T) => expect.poll(value, { intervals: [250], timeout: 60_000 });

test("deferred entries survive a new leader, a split, an erasure and a crash", { tag: "@soak" }, async () => {
  const cluster = await Cluster.up({ brokers: 3, shards: 1, flags: ["--no-search"] });
  const receiver = await Receiver.start();
  cluster.cleanups.push(() => receiver.stop());
  const admin = <Row>(...words: string[]) => cluster.rows<Row>("admin", ...words);
  const deferred = async () => (await admin<{ status: { deferred: number } }>("webhook", "list"))[0]?.status.deferred;
  async function goesOn(text: string, notes: number): Promise<void> {
    for (const room of ROOMS) await cluster.send("ann", room, [text]);
    await until(() => ROOMS.map((room) => receiver.texts(room).at(-1))).toEqual(ROOMS.map(() => text));
    await until(() => deferred().catch(String)).toBe(notes);
  }
  async function crashWorker(): Promise<void> {
    for (const step of ["kill", "start"]) await cluster.run("cluster", step, "gateway-1");
  }
  try {
    const refused = new Set<string>();
    receiver.respond = ({ data }) => {
      if (data.event?.text?.startsWith("poison")) refused.add(data.id);
      return [refused.has(data.id) ? 413 : 204];
    };
    const [webhook] = await admin<{ id: string }>("webhook", "add", receiver.url, "--type=message.created");
    const retryNow = () => admin("webhook", "update", `${webhook?.id}`, "--resume");
    for (const [n, room] of ROOMS.entries()) {
      const sender = n % 2 ? "zelda" : "ann";
      await cluster.run("conversation", "create", `--id=${room}`, "--user=ann", "--participant=zelda");
      await cluster.send(sender, room, [`poison of ${sender}`]);
    }
    await goesOn("overtakes", ROOMS.length);

    const shard = (await admin<{ shard: number; leader: string }>("shards")).find((it) => it.shard === 1);
    for (const step of ["kill", "start"]) await cluster.run("cluster", step, `${shard?.leader}`);
    await goesOn("after the election", ROOMS.length);
    await expect(() => admin("split", "1")).toPass({ timeout: 60_000 });
    await goesOn("after the split", ROOMS.length);
    await admin("erase-user", "zelda");
    await crashWorker();
    const erasedAt = receiver.requests.length;
    await goesOn("after the crash", ROOMS.length);

    receiver.respond = () => [204];
    await retryNow();
    await until(deferred).toBe(0);
    // A copy of a note in the other half of the split would be sent again now.
    await crashWorker();
    await retryNow();
    await goesOn("after the repair", 0);
    const late = receiver.requests.filter(({ data, status }) => status === 204 && refused.has(data.id));
    expect(late.map(({ data }) => `${data.conversation}: ${data.event?.text ?? ""}`).sort()).toEqual(
      ROOMS.map((room, n) => `${room}: ${n % 2 ? "" : "poison of ann"}`),
    );
    expect(receiver.requests.slice(erasedAt).filter(({ body }) => body.includes("zelda"))).toEqual([]);
  } finally {
    await cluster.down();
  }
});
