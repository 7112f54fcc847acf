// The SDK's stores as signals.

import { type ReadonlySignal, type Signal, signal } from "@preact/signals";
import type { ReadableStore } from "@stentor/client";
import { useLayoutEffect, useReducer } from "preact/hooks";

/** Keeps a signal equal to a store. Returns what ends that. */
export function follow<T>(store: ReadableStore<T>, target: Signal<T>): () => void {
  const stop = store.subscribe(() => (target.value = store.getSnapshot()));
  target.value = store.getSnapshot();
  return stop;
}

/** A signal that follows a store for as long as the page lives. */
export function mirror<T>(store: ReadableStore<T>): ReadonlySignal<T> {
  const mirrored = signal(store.getSnapshot());
  store.subscribe(() => (mirrored.value = store.getSnapshot()));
  return mirrored;
}

/** A store's snapshot. The component is its subscriber. */
export function useStore<T>(store: ReadableStore<T>): T {
  const [, changed] = useReducer<number, void>((count) => count + 1, 0);
  const snapshot = store.getSnapshot();
  useLayoutEffect(() => {
    const stop = store.subscribe(changed);
    if (store.getSnapshot() !== snapshot) changed();
    return stop;
  }, [store]);
  return snapshot;
}
