// HTTP requests in Node, whose `fetch` takes no certificate authority and reports no upload progress.

import { request as plain } from "node:http";
import { request as secure } from "node:https";
import { pipeline } from "node:stream/promises";
import type { Http } from "./http.js";

const WRITE_BYTES = 256 << 10;

export function nodeHttp(ca: string | undefined): Http {
  return ({ method, url, headers, body = new Blob([]), signal, onProgress }) =>
    new Promise((resolve, reject) => {
      const options = { method, ca, signal, headers: { ...headers, "content-length": body.size } };
      const request = (url.startsWith("https:") ? secure : plain)(url, options, (response) => {
        const parts: Uint8Array<ArrayBuffer>[] = [];
        const header = (name: string): string | undefined => response.headers[name]?.toString();
        response.on("data", (part) => {
          parts.push(part);
          onProgress(body.size);
        });
        response.on("error", reject);
        response.on("end", () => {
          resolve({
            status: response.statusCode ?? 0,
            header,
            body: new Blob(parts, { type: header("content-type") }),
          });
          // A refusal can arrive before the body is sent.
          if (!request.writableEnded) request.destroy();
        });
      });
      request.on("error", reject);
      async function* pieces(): AsyncGenerator<Uint8Array> {
        for (let at = 0; at < body.size; at += WRITE_BYTES) {
          yield new Uint8Array(await body.slice(at, at + WRITE_BYTES).arrayBuffer());
          onProgress(Math.min(at + WRITE_BYTES, body.size));
        }
      }
      pipeline(pieces, request).catch(reject);
    });
}
