// Client frames on one bidirectional stream of a WebTransport session.

import { base64Decode } from "@bufbuild/protobuf/wire";
import { describe } from "../error.js";
import { Link, opening, PATH } from "./link.js";

/** What was written has so long to arrive before the session is cut. */
const LAST_WORDS_MS = 1_000;
/** Reads of buffered data resolve within one task, so the page gets a turn after this many bytes. */
const SLICE_BYTES = 4_096;

/** Not a timer, which a hidden page would delay. */
function nextTask(): Promise<void> {
  const { port1, port2 } = new MessageChannel();
  port2.postMessage(0);
  return new Promise((resolve) => (port1.onmessage = () => resolve(port1.close())));
}

class StreamLink extends Link {
  readonly transport = "webtransport";
  readonly #writer: WritableStreamDefaultWriter<Uint8Array>;

  constructor(
    url: string,
    private readonly session: WebTransport,
    stream: WebTransportBidirectionalStream,
  ) {
    super(url);
    this.#writer = stream.writable.getWriter();
    this.#read(stream.readable.getReader()).catch((error) => this.end(describe(error)));
  }

  async #read(reader: ReadableStreamDefaultReader<Uint8Array>): Promise<void> {
    let bytes = 0;
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      for (let at = 0; at < next.value.length; at += SLICE_BYTES) {
        const slice = next.value.subarray(at, at + SLICE_BYTES);
        this.onBytes(slice);
        bytes += slice.length;
        if (bytes < SLICE_BYTES) continue;
        bytes = 0;
        await nextTask();
      }
    }
    this.end("the gateway has closed the stream");
  }

  write(bytes: Uint8Array): void {
    // The reader tells of the end, after the frames that say why.
    this.#writer.write(bytes).catch(() => {});
  }

  protected release(): void {
    this.#writer.close().catch(() => {});
    setTimeout(() => this.session.close(), LAST_WORDS_MS);
  }
}

/** A gateway without a public certificate makes one of its own, which browsers accept by its hash. */
async function certificateHashes(url: string, signal: AbortSignal): Promise<WebTransportHash[]> {
  const answer = await fetch(`${url}/webtransport`, { signal });
  if (!answer.ok) throw new Error(`the gateway has no WebTransport (${answer.status})`);
  const told: { certificateHashes: string[] } = await answer.json();
  return told.certificateHashes.map((hash) => ({ algorithm: "sha-256", value: base64Decode(hash) }));
}

export async function openWebTransport(url: string, signal: AbortSignal): Promise<Link> {
  const hashes = await certificateHashes(url, signal);
  signal.throwIfAborted();
  const address = new URL(url.replace(/^http:/, "https:") + PATH);
  // Chromium tries only the IPv6 address of this name, and development gateways listen on IPv4.
  if (hashes.length && address.hostname === "localhost") address.hostname = "127.0.0.1";
  const session = new WebTransport(address, hashes.length ? { serverCertificateHashes: hashes } : {});
  session.closed.catch(() => {});
  const stream = session.ready.then(() => session.createBidirectionalStream());
  return new StreamLink(url, session, await opening(stream, signal, () => session.close()));
}
