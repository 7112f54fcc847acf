// The Web Worker that runs one instance of the WebAssembly module. Its first message is the compiled module, and all later
// ones are inputs.

import { type Input, instantiate } from "./abi.js";

/** The worker's first message. It holds `lock` as long as it lives, where it can have Web Locks. */
export type Started = { isRunning: boolean; lock?: string };

function holdLock(): Promise<string | undefined> {
  return new Promise<string>((resolve, reject) => {
    const name = `stentor/worker/${crypto.randomUUID()}`;
    navigator.locks.request(name, () => new Promise(() => resolve(name))).catch(reject);
  }).catch(() => undefined);
}

async function start(module: WebAssembly.Module): Promise<Started> {
  const [run, lock] = await Promise.all([instantiate(module), holdLock()]);
  self.onmessage = ({ data }: MessageEvent<Input>) => {
    const outcome = run(data);
    if ("failure" in outcome) self.onmessage = null;
    if ("failure" in outcome || outcome.outputs.length) postMessage(outcome);
  };
  return { isRunning: true, lock };
}

const refuse = (): void => postMessage({ isRunning: false } satisfies Started);

self.onmessage = ({ data }) => start(data).then((started) => postMessage(started), refuse);
self.onmessageerror = refuse;
