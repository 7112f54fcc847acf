// The imports and exports of the WebAssembly module, on the thread that runs it.

import { splitParts, textOf } from "./parts.js";

/** The kind of the output before a trap. */
const PANIC = 7;
/** The most that `getRandomValues` fills at once. */
const RANDOM_BYTES = 65_536;

export interface Message {
  kind: number;
  id: number;
  /** Joined parts. */
  bytes: Uint8Array;
}

export interface Input extends Message {
  /** The module's time while it handles this input, in ms since 1970. */
  nowMs: number;
}

/** What the module has emitted for one input. After a failure it must get no more. */
export type Outcome = { outputs: Message[] } | { failure: string };

interface Exports {
  memory: WebAssembly.Memory;
  reserve(length: number): number;
  input(kind: number, id: number): void;
}

/** Returns a function that runs a new instance until all of its operations wait. */
export async function instantiate(module: WebAssembly.Module): Promise<(input: Input) => Outcome> {
  let [outputs, clockMs] = [[] as Message[], 0];
  // Addresses above 2 GiB arrive as negative numbers. The buffer is replaced when the memory grows.
  const memory = (at: number, length: number): Uint8Array<ArrayBuffer> =>
    new Uint8Array(wasm.memory.buffer, at >>> 0, length >>> 0);
  const host = {
    now_ms: () => clockMs,
    random(at: number, length: number) {
      for (let done = 0; done < length; done += RANDOM_BYTES)
        crypto.getRandomValues(memory(at + done, Math.min(length - done, RANDOM_BYTES)));
    },
    output(kind: number, id: number, at: number, length: number) {
      outputs.push({ kind, id, bytes: memory(at, length).slice() });
    },
  };
  const wasm = (await WebAssembly.instantiate(module, { host })).exports as unknown as Exports;
  return ({ kind, id, bytes, nowMs }) => {
    [outputs, clockMs] = [[], nowMs];
    try {
      memory(wasm.reserve(bytes.length), bytes.length).set(bytes);
      wasm.input(kind, id);
      return { outputs };
    } catch (error) {
      const panic = outputs.find(({ kind }) => kind === PANIC);
      return { failure: panic ? textOf(splitParts(panic.bytes)[0]) : String(error) };
    }
  };
}
