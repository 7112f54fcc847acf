// A connection to a gateway: a stream of bytes in each direction, over either transport.

export type Transport = "webtransport" | "websocket";

/** The path of both transports. */
export const PATH = "/stentor/1";

/** React Native lacks `URL.canParse`, and its `URL` accepts any text. */
export function isUrl(text: string): boolean {
  try {
    return !!new URL(text).hostname;
  } catch {
    return false;
  }
}

export abstract class Link {
  abstract readonly transport: Transport;
  onBytes: (bytes: Uint8Array) => void = () => {};
  onEnd: (why: string) => void = () => {};
  #hasEnded = false;

  /** `url` is the gateway's, with http or https. */
  constructor(readonly url: string) {}

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  abstract write(bytes: Uint8Array<ArrayBuffer>): void;

  /** Ends it after what was written. */
  protected abstract release(): void;

  /** Nothing is told afterwards. */
  close(): void {
    this.onBytes = this.onEnd = () => {};
    this.end("closed");
  }

  protected end(why: string): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.release();
    this.onEnd(why);
  }
}

/** Opens a link, unless the signal comes first. */
export type Opener = (url: string, signal: AbortSignal) => Promise<Link>;

/** Waits for an opening link, and gives it up when it fails or the signal comes. */
export async function opening<T>(done: Promise<T>, signal: AbortSignal, giveUp: () => void): Promise<T> {
  const late = new Promise<never>((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
  try {
    return await Promise.race([done, late]);
  } catch (error) {
    giveUp();
    throw error;
  }
}
