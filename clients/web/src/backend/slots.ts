// A semaphore that limits the attempts in flight, and with them the connections.

export class Slots {
  #free: number;
  /** In the order of arrival. Each returns whether it takes the slot. */
  readonly #waiting = new Set<() => boolean>();

  constructor(count: number) {
    this.#free = count;
  }

  /** Resolves to false if the timeout or the signal comes first. After true, the caller must call `release`. */
  async acquire(timeoutMs: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#free > 0) {
      this.#free--;
      return true;
    }
    const deadline = performance.now() + timeoutMs;
    return new Promise((resolve) => {
      const end = (isGranted: boolean): boolean => {
        this.#waiting.delete(grant);
        clearTimeout(timer);
        signal?.removeEventListener("abort", giveUp);
        resolve(isGranted);
        return isGranted;
      };
      // Timers can be late. An attempt without time would only cost a connection.
      const [grant, giveUp] = [() => end(performance.now() < deadline), () => end(false)];
      const timer = setTimeout(giveUp, signal?.aborted ? 0 : timeoutMs);
      signal?.addEventListener("abort", giveUp);
      this.#waiting.add(grant);
    });
  }

  release(): void {
    for (const grant of this.#waiting) if (grant()) return;
    this.#free++;
  }
}
