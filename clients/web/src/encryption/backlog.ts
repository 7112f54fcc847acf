// Limits how many conversations decrypt missed events at once. Without a limit, the application's calls would wait behind the
// requests and writes of thousands.

/** While the application waits for a call, and otherwise. */
const CONCURRENCY = { busy: 1, idle: 16 };
/** A conversation that takes longer, as one of an unavailable shard, no longer counts. */
const SLOW_MS = 1_000;

export class Backlog {
  /** What starts each waiting job, in the order of arrival. */
  readonly #waiting = new Map<string, () => void>();
  readonly #running = new Set<object>();

  constructor(private readonly isBusy: () => boolean) {}

  /** A conversation has one job at a time. */
  async run<Result>(conversation: string, work: () => Promise<Result>): Promise<Result> {
    const job = {};
    await new Promise<void>((start) => {
      this.#waiting.set(conversation, () => {
        this.#running.add(job);
        start();
      });
      this.#fill();
    });
    const release = (): void => {
      this.#running.delete(job);
      this.#fill();
    };
    const timer = setTimeout(release, SLOW_MS);
    try {
      return await work();
    } finally {
      clearTimeout(timer);
      release();
    }
  }

  /** Starts the conversation's job now, if it waits. */
  start(conversation: string): void {
    this.#waiting.get(conversation)?.();
    this.#waiting.delete(conversation);
  }

  #fill(): void {
    for (const conversation of this.#waiting.keys()) {
      if (this.#running.size >= CONCURRENCY[this.isBusy() ? "busy" : "idle"]) return;
      this.start(conversation);
    }
  }
}
