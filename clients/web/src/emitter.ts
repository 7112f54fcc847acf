// Listeners by the name of what they listen to.

export class Emitter<Told extends { [Name in keyof Told]: unknown[] }> {
  readonly #listeners: { [Name in keyof Told]?: Set<(...told: Told[Name]) => void> } = {};

  /** Returns a function that ends the listening. */
  on<Name extends keyof Told>(name: Name, listener: (...told: Told[Name]) => void): () => void {
    const listeners = this.#listeners[name] ?? new Set();
    this.#listeners[name] = listeners.add(listener);
    return () => void listeners.delete(listener);
  }

  /** What a listener throws is an uncaught error, and costs the others nothing. */
  protected emit<Name extends keyof Told>(name: Name, ...told: Told[Name]): void {
    for (const listener of [...(this.#listeners[name] ?? [])]) {
      try {
        listener(...told);
      } catch (error) {
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}
