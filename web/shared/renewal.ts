// Keeps a provider's grant fresh for all tabs. A refresh token is spent once: providers that rotate them end the session otherwise.

import { sleep } from "./gateway.js";
import { type Grant, ProviderError, refresh, revokeRefreshToken } from "./oidc.js";
import { readJson, write } from "./storage.js";

/** Another tab may see `localStorage` late. So the lock of a spent grant is held for this long. */
const SPENT_MS = 30_000;
const LOOK_MS = 100;
/** Timers stand still while the machine sleeps, so the wall clock is compared this often. */
const CHECK_MS = 5_000;

export class Renewal {
  /** The token that the cluster has refused before its time. */
  #refused: string | undefined;
  #last: string | undefined;
  #running: Promise<void> | undefined;
  readonly #timer = setInterval(() => this.token().catch(() => {}), CHECK_MS);

  /** `key` is the grant's place in `localStorage`. */
  constructor(private readonly key: string) {}

  get grant(): Grant | undefined {
    return readJson("localStorage", this.key);
  }

  /** A token that is valid now. Throws a `ProviderError`, whose fault is `refused` if the session has ended. */
  async token(): Promise<string> {
    const before = this.grant;
    if (before && (Date.now() >= before.renewAtMs || before.token === this.#refused)) {
      this.#running ??= this.#renew(before).finally(() => (this.#running = undefined));
      // A token that still works does not wait for the provider.
      if (Date.now() < before.expiresAtMs - 1_000 && before.token !== this.#refused) this.#running.catch(() => {});
      else await this.#running;
    }
    this.#last = this.grant?.token;
    if (!this.#last) throw new ProviderError("refused");
    return this.#last;
  }

  /** The cluster has refused a token, by default the last one, as expired or revoked. */
  refused(token = this.#last): void {
    this.#refused = token;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #renew(old: Grant): Promise<void> {
    const isCurrent = (): boolean => this.grant?.id === old.id;
    const waiting = new AbortController();
    const looking = setInterval(() => isCurrent() || waiting.abort(), LOOK_MS);
    return new Promise<void>((resolve, reject) => {
      const spend = async (): Promise<void> => {
        if (!isCurrent()) return resolve();
        const grant = await refresh(old);
        if (isCurrent()) write("localStorage", this.key, JSON.stringify(grant));
        // The person has signed out meanwhile.
        else if (!this.grant && grant.refreshToken) await revokeRefreshToken(grant.clientId, grant.refreshToken);
        resolve();
        await sleep(SPENT_MS);
      };
      navigator.locks
        .request(`stentor/renewal/${old.id}`, { signal: waiting.signal }, spend)
        .catch((error) => (waiting.signal.aborted ? resolve() : reject(error)));
    }).finally(() => clearInterval(looking));
  }
}
