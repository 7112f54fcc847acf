// The shape of all stores, and what they are built from.

import { Emitter } from "../emitter.js";

/** A value that changes. Both functions work unbound, as `useSyncExternalStore` needs. */
export interface ReadableStore<T> {
  /** Calls the listener after each change. Returns a function that unsubscribes. */
  readonly subscribe: (listener: () => void) => () => void;
  /** Returns the same immutable value until it changes. It has no side effects. */
  readonly getSnapshot: () => T;
}

export class Cell<T> extends Emitter<{ change: [] }> implements ReadableStore<T> {
  #value: T;
  #subscribers = 0;
  #active: { stop: unknown } | undefined;

  /** `start` runs for the first subscriber. If it returns a function, that runs when the last one has left. */
  constructor(
    value: T,
    private readonly start?: () => unknown,
  ) {
    super();
    this.#value = value;
  }

  get isActive(): boolean {
    return !!this.#active;
  }

  readonly getSnapshot = (): T => this.#value;

  readonly subscribe = (listener: () => void): (() => void) => {
    // A function of its own, so that the same listener can subscribe twice.
    let off: (() => void) | undefined = this.on("change", () => listener());
    this.#subscribers++;
    if (!this.#active) {
      this.#active = { stop: undefined };
      this.#active.stop = this.start?.();
    }
    return () => {
      if (!off) return;
      off();
      off = undefined;
      this.#subscribers--;
      // React's StrictMode unsubscribes and subscribes again in the same turn.
      queueMicrotask(() => this.#stopIfUnused());
    };
  };

  set(value: T): void {
    if (Object.is(value, this.#value)) return;
    this.#value = value;
    this.emit("change");
  }

  #stopIfUnused(): void {
    if (this.#subscribers || !this.#active) return;
    const { stop } = this.#active;
    this.#active = undefined;
    if (typeof stop === "function") stop();
  }
}

/** A map that creates a value when it is first asked for. */
export class Lazy<Value> extends Map<string, Value> {
  constructor(private readonly make: (key: string) => Value) {
    super();
  }

  of(key: string): Value {
    if (!this.has(key)) this.set(key, this.make(key));
    return this.get(key) as Value;
  }
}

/** `before` if `after` has the same elements or fields, otherwise `after`. */
export function stable<T extends object>(before: T, after: T): T {
  const keys = Object.keys(after) as (keyof T)[];
  const isSame = keys.length === Object.keys(before).length && keys.every((key) => before[key] === after[key]);
  return isSame ? before : after;
}
