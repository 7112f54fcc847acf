// A bucket in memory with the part of S3's API that gateways use.

import { writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { Cluster } from "../cluster.js";
import { listen } from "../loopback.js";

const ACCESS_KEY = "from-profile";
const MODIFIED = new Date();

interface Answer {
  status: number;
  body?: string | Buffer;
  headers?: Record<string, string>;
}

export class Bucket {
  port = 0;
  latencyMs = 0;
  isThrottling = false;
  /** Objects whose key contains this text are refused. */
  refused?: string;
  readonly #objects = new Map<string, Buffer>();
  readonly #server = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
    const received = await buffer(request).catch(() => undefined);
    if (!received) return;
    await sleep(this.latencyMs);
    const { status, body = "", headers } = this.#answer(request, received);
    const common = { etag: '"0"', "last-modified": MODIFIED.toUTCString(), "content-length": body.length };
    response.writeHead(status, { ...common, ...headers }).end(body);
  });

  static async start(cluster: Cluster): Promise<Bucket> {
    const bucket = new Bucket();
    bucket.port = await listen(bucket.#server);
    cluster.cleanups.push(() => bucket.#server.close());
    return bucket;
  }

  /** Gives a cluster the credentials as a profile, and returns the flags of `up`. `port` can be that of a relay. */
  configure(cluster: Cluster, port = this.port): string[] {
    const [file, endpoint] = [join(cluster.dir, "aws-credentials"), `http://127.0.0.1:${port}`];
    writeFileSync(file, `[chat]\naws_access_key_id = ${ACCESS_KEY}\naws_secret_access_key = test\n`);
    for (const name of Object.keys(process.env)) if (/^AWS_|_proxy$/i.test(name)) cluster.env[name] = undefined;
    Object.assign(cluster.env, {
      AWS_PROFILE: "chat",
      AWS_SHARED_CREDENTIALS_FILE: file,
      AWS_CONFIG_FILE: file,
      AWS_ENDPOINT_URL: endpoint,
      // A gateway that ignores the profile must not ask a real metadata service.
      AWS_METADATA_ENDPOINT: endpoint,
    });
    return ["--file-store", "s3://files/chat"];
  }

  #answer({ url = "", method, headers }: IncomingMessage, received: Buffer): Answer {
    const { pathname, searchParams } = new URL(url, "http://127.0.0.1");
    const key = pathname.slice("/files/".length);
    if (!headers.authorization?.includes(`Credential=${ACCESS_KEY}/`)) return { status: 403 };
    if (this.isThrottling) return { status: 503, body: "<Error><Code>SlowDown</Code></Error>" };
    if (this.refused && key.includes(this.refused)) return { status: 400 };
    if (searchParams.has("list-type")) return this.#list(searchParams.get("prefix") ?? "");
    if (searchParams.has("delete")) return this.#delete(String(received).match(/(?<=<Key>)[^<]+/g) ?? []);
    const object = this.#objects.get(key);
    if (method === "PUT") {
      if (object && headers["if-none-match"]) return { status: 412 };
      this.#objects.set(key, received);
      return { status: 200 };
    }
    if (!object) return { status: 404 };
    const [first, last] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
    if (first === undefined || last === undefined) return { status: 200, body: object };
    const range = { "content-range": `bytes ${first}-${last}/${object.length}` };
    return { status: 206, body: object.subarray(first, last + 1), headers: range };
  }

  #list(prefix: string): Answer {
    const modified = `<LastModified>${MODIFIED.toISOString()}</LastModified>`;
    const entries = [...this.#objects]
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, { length }]) => `<Contents><Key>${key}</Key><Size>${length}</Size>${modified}</Contents>`);
    return { status: 200, body: `<ListBucketResult>${entries.sort().join("")}</ListBucketResult>` };
  }

  #delete(keys: string[]): Answer {
    for (const key of keys) this.#objects.delete(key);
    const entries = keys.map((key) => `<Deleted><Key>${key}</Key></Deleted>`);
    return { status: 200, body: `<DeleteResult>${entries.join("")}</DeleteResult>` };
  }
}
