// Connects a client to the storage and the life cycle of a React Native app. It imports nothing of React Native.

import type { Core } from "../core.js";
import type { Store } from "../device/store.js";

/** The methods that it needs of `AsyncStorage`. */
export interface KeyValueStorage {
  getAllKeys(): Promise<readonly string[]>;
  getItem(key: string): Promise<string | null>;
  setItem(key: string, value: string): Promise<unknown>;
  removeItem(key: string): Promise<unknown>;
}

/** What it needs of `AppState`. */
export interface AppStateSource {
  readonly currentState: string | null | undefined;
  addEventListener(type: "change", listener: (state: string) => void): { remove(): void };
}

/** Pending sends keep the connection so long in the background. iOS suspends an app after about 5 s. */
const LINGER_MS = 3_000;

/** The value of a client's option `store`. Each device has its own keys, so several users can share the storage. */
export function keyValueStore(storage: KeyValueStorage): (name: string) => Store {
  // One operation at a time, in the order of the changes. A killed app then loses only its last ones.
  let last: Promise<unknown> = Promise.resolve();
  const inTurn = <Result>(work: () => Promise<Result>): Promise<Result> => {
    const done = last.then(work);
    last = done.catch(() => {});
    return done;
  };
  return (name) => {
    const prefix = `${name}/`;
    const load = async (): Promise<Map<string, string>> => {
      const keys = (await storage.getAllKeys()).filter((key) => key.startsWith(prefix));
      const values = await Promise.all(keys.map((key) => storage.getItem(key)));
      return new Map(
        values.flatMap((value, at) => (value === null ? [] : [[keys[at]?.slice(prefix.length) ?? "", value]])),
      );
    };
    const save = async (changes: Map<string, string | undefined>): Promise<void> => {
      for (const [key, value] of changes)
        await (value === undefined ? storage.removeItem(prefix + key) : storage.setItem(prefix + key, value));
    };
    return { load: () => inTurn(load), save: (changes) => inTurn(() => save(changes)) };
  };
}

/** Pauses the client while the app is in the background. It ends with the client, or when the returned function is called. */
export function followAppState(client: Core, appState: AppStateSource): () => void {
  let linger: ReturnType<typeof setTimeout> | undefined;
  const pause = (): void => {
    clearTimeout(linger);
    linger = undefined;
    client.setPaused(true);
  };
  const changed = (state: unknown): void => {
    // iOS is `inactive` under a system dialog, and the state can be unknown at the start.
    const isShown = state !== "background";
    clearTimeout(linger);
    linger = undefined;
    client.setForeground(isShown);
    if (isShown) {
      client.setPaused(false);
      client.reconnect();
    } else if (client.pending.length) linger = setTimeout(pause, LINGER_MS);
    else pause();
  };
  const subscription = appState.addEventListener("change", changed);
  const stops = [
    () => subscription.remove(),
    () => clearTimeout(linger),
    client.on("pending", () => linger !== undefined && !client.pending.length && pause()),
    client.on("status", ({ state }) => state === "closed" && stop()),
  ];
  const stop = (): void => {
    for (const end of stops.splice(0)) end();
  };
  changed(appState.currentState);
  return stop;
}
