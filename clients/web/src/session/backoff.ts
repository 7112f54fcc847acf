// Waits before a retry. They come from a seed, so that recorded sessions repeat.

const u64 = (value: bigint): bigint => BigInt.asUintN(64, value);

/** splitmix64: spreads waits, and is good for nothing that must not be guessed. */
export class Draws {
  #state: bigint;

  constructor(seed: bigint) {
    this.#state = seed;
  }

  below(bound: number): number {
    this.#state = u64(this.#state + 0x9e3779b97f4a7c15n);
    let z = u64((this.#state ^ (this.#state >> 30n)) * 0xbf58476d1ce4e5b9n);
    z = u64((z ^ (z >> 27n)) * 0x94d049bb133111ebn);
    return Number((z ^ (z >> 31n)) % BigInt(bound));
  }

  /** Anything from nothing to a ceiling that doubles with each attempt, in ms: a crowd must not come back in waves. */
  backoff(attempt: number, firstMs = 50, maxMs = 2_000): number {
    return this.below(Math.min(firstMs * 2 ** attempt, maxMs) + 1);
  }
}
