// A mock Kafka broker behind a relay, with the topic `chat`. It speaks ApiVersions 0, Metadata 4 and uncompressed Produce 7.

import { createServer, type Socket } from "node:net";
import type { Cluster } from "../cluster.js";
import { listen } from "../loopback.js";
import { Relay } from "./relay.js";
import type { Peer } from "./table.js";

const [PRODUCE, METADATA, API_VERSIONS] = [0, 3, 18];
const [NOT_LEADER, INVALID_RECORD] = [6, 87];
const PARTITIONS = [0, 1, 2];
const TOPIC = "chat";

function int(bytes: number, value: number): Buffer {
  const buffer = Buffer.alloc(8);
  buffer.writeBigInt64BE(BigInt(value));
  return buffer.subarray(8 - bytes);
}

const join = (...parts: Buffer[]): Buffer => Buffer.concat(parts);
const text = (value: string): Buffer => join(int(2, value.length), Buffer.from(value));
const list = (...items: Buffer[]): Buffer => join(int(4, items.length), ...items);
const only = (key: number, version: number): Buffer => join(int(2, key), int(2, version), int(2, version));

export class MockKafka implements Peer {
  /** The texts of the stored records. */
  readonly stored: { partition: number; text: string; atMs: number }[] = [];
  /** By partition: the error code of every write, or `hang`, which also blocks the connection, as in Kafka. */
  readonly faults = new Map<number, number | "hang">();
  throttleMs = 0;
  /** What its metadata says: the brokers, and the leader of all partitions. A node id is the broker's port. */
  brokers: MockKafka[] = [this];
  leader: MockKafka | undefined = this;
  /** Makes responses to writes claim two billion topics. */
  isDamaged = false;
  readonly #refused = new Set<string>();

  private constructor(readonly relay: Relay) {}

  /** Starts a broker that stops with the cluster. */
  static async listen(cluster: Cluster): Promise<MockKafka> {
    const kafka = new MockKafka(await Relay.start());
    const server = createServer((socket) => kafka.#serve(socket));
    kafka.relay.target = await listen(server);
    cluster.cleanups.push(() => {
      kafka.relay.stop();
      server.close();
    });
    return kafka;
  }

  /** Starts a broker as the sink of a running cluster. `bootstrap` are addresses to list before its own. */
  static async start(cluster: Cluster, ...bootstrap: string[]): Promise<MockKafka> {
    const kafka = await MockKafka.listen(cluster);
    const brokers = [...bootstrap, `127.0.0.1:${kafka.relay.port}`].join();
    await cluster.run("admin", "kafka", "set", "--brokers", brokers, "--topic", TOPIC, "--with-text");
    return kafka;
  }

  get texts(): string[] {
    return this.stored.map((record) => record.text);
  }

  throttle(isOn: boolean): void {
    this.throttleMs = isOn ? 5_000 : 0;
  }

  refuse(item: string): void {
    this.#refused.add(item);
  }

  #serve(socket: Socket): void {
    let rest = join();
    socket.on("error", () => {});
    socket.on("data", (bytes: Buffer) => {
      rest = join(rest, bytes);
      while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE()) {
        const request = rest.subarray(4, 4 + rest.readInt32BE());
        rest = rest.subarray(4 + request.length);
        const response = this.#respond(request);
        if (!response) {
          socket.removeAllListeners("data");
          return;
        }
        socket.write(join(int(4, 4 + response.length), request.subarray(4, 8), response));
      }
    });
  }

  #respond(request: Buffer): Buffer | undefined {
    const key = request.readInt16BE();
    if (key === API_VERSIONS) return join(int(2, 0), list(only(PRODUCE, 7), only(METADATA, 4)));
    return key === METADATA ? this.#metadata() : this.#produce(request);
  }

  #metadata(): Buffer {
    const node = int(4, this.leader?.relay.port ?? -1);
    const ports = this.brokers.map((broker) => int(4, broker.relay.port));
    const brokers = ports.map((port) => join(port, text("127.0.0.1"), port, int(2, -1)));
    const partitions = PARTITIONS.map((index) => join(int(2, 0), int(4, index), node, list(node), list(node)));
    const topic = join(int(2, 0), text(TOPIC), int(1, 0), list(...partitions));
    return join(int(4, 0), list(...brokers), text("mock"), node, list(topic));
  }

  #produce(request: Buffer): Buffer | undefined {
    if (this.isDamaged) return int(4, 2 ** 31 - 1);
    const partition = request.readInt32BE(request.indexOf(TOPIC) + TOPIC.length + 4);
    const texts: string[] = request.toString("latin1").match(/(?<="text":")[^"]*/g) ?? [];
    const fault = this.leader === this ? this.faults.get(partition) : NOT_LEADER;
    const error = fault ?? (texts.some((it) => this.#refused.has(it)) ? INVALID_RECORD : 0);
    if (error === "hang") return undefined;
    if (!error) this.stored.push(...texts.map((text) => ({ partition, text, atMs: Date.now() })));
    const result = join(int(4, partition), int(2, error), int(8, 0), int(8, -1), int(8, 0));
    return join(list(join(text(TOPIC), list(result))), int(4, this.throttleMs));
  }
}
