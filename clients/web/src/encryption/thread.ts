// Where the WebAssembly module runs: in a Web Worker, or on this thread if none starts. The store and the connection stay on
// this thread in both cases.

import { type Input, instantiate, type Outcome } from "./abi.js";
import type { Started } from "./mls-worker.js";

const START_TIMEOUT_MS = 10_000;

export interface Thread {
  post(input: Input): void;
  stop(): void;
}

/** `listener` gets the outcomes in order, and never during a call of `post`. */
export async function startThread(module: WebAssembly.Module, listener: (outcome: Outcome) => void): Promise<Thread> {
  // Without a document, this thread draws no user interface.
  const worker = "document" in globalThis && (await inWorker(module, listener).catch(() => undefined));
  return worker || onThisThread(module, listener);
}

async function onThisThread(module: WebAssembly.Module, listener: (outcome: Outcome) => void): Promise<Thread> {
  const run = await instantiate(module);
  let hasFailed = false;
  const post = (input: Input): void => {
    if (hasFailed) return;
    const outcome = run(input);
    hasFailed = "failure" in outcome;
    queueMicrotask(() => listener(outcome));
  };
  return { post, stop() {} };
}

/** Rejects if the page's policy forbids the worker, or if its script is missing. */
async function inWorker(module: WebAssembly.Module, listener: (outcome: Outcome) => void): Promise<Thread> {
  // Bundlers recognize only this form.
  const worker = new Worker(new URL("./mls-worker.js", import.meta.url), { type: "module" });
  const { lock } = await handshake(worker, module).catch((error) => {
    worker.terminate();
    throw error;
  });
  const died = (): void => listener({ failure: "the worker of the encryption has ended" });
  worker.onmessage = ({ data }) => listener(data);
  worker.onerror = worker.onmessageerror = died;
  // No event reports that a browser has ended a worker, but its lock becomes free.
  if (lock) navigator.locks?.request(lock, died).catch(() => {});
  return { post: (input) => worker.postMessage(input), stop: () => worker.terminate() };
}

function handshake(worker: Worker, module: WebAssembly.Module): Promise<Started> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  return new Promise<Started>((resolve, reject) => {
    timer = setTimeout(reject, START_TIMEOUT_MS);
    worker.onmessage = ({ data }: MessageEvent<Started>) => (data.isRunning ? resolve(data) : reject());
    worker.onerror = (event) => {
      // Otherwise the page reports it as uncaught.
      event.preventDefault();
      reject();
    };
    worker.postMessage(module);
  }).finally(() => clearTimeout(timer));
}
