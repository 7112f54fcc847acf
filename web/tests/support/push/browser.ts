// Chromium with a profile, subscribed at the local push service. It resolves no host name, so it cannot reach a real one.

import { join } from "node:path";
import {
  type BrowserContext,
  type BrowserContextOptions,
  type CDPSession,
  chromium,
  expect,
  type Worker,
} from "@playwright/test";
import { LAUNCH } from "../chromium.js";
import { WIDE, watch } from "../pages.js";
import type { Subscription } from "./web-push.js";
import type { World } from "./world.js";

export interface Shown {
  title: string;
  body: string;
  silent: boolean;
}

/** Stands in for the browser's client of its push service, and counts the tones that the page plays. */
const STAND_IN = `
  if (window.PushManager) {
    const wrap = (found) => found && {
      endpoint: found.endpoint,
      options: { applicationServerKey: Uint8Array.from(found.serverKey).buffer },
      toJSON: () => found,
      unsubscribe: () => pushService("unsubscribe"),
    };
    const keyBytes = (key) => [...(typeof key === "string" ? Uint8Array.fromBase64(key, { alphabet: "base64url" }) : key)];
    PushManager.prototype.getSubscription = async () => wrap(await pushService("get"));
    PushManager.prototype.subscribe = async (options) => wrap(await pushService("subscribe", keyBytes(options.applicationServerKey)));
  }
  const start = OscillatorNode.prototype.start;
  window.tones = 0;
  OscillatorNode.prototype.start = function (when) { window.tones++; start.call(this, when); };
`;

export class PushBrowser {
  subscription: (Subscription & { serverKey: number[] }) | null = null;
  /** Uncaught errors and violations of the content security policy. */
  faults: string[] = [];
  context!: BrowserContext;
  #devTools!: CDPSession;
  #registrationId = "";
  /** The status of each version of the worker. */
  readonly #statuses = new Map<string, string>();
  /** By endpoint: how many of its pushes the browser has got. */
  readonly #taken = new Map<string, number>();

  /** `scope` is that of the service worker which gets the pushes. */
  constructor(
    readonly world: World,
    readonly scope: string = `${world.base}/chat/`,
  ) {}

  async start(more: BrowserContextOptions = {}): Promise<this> {
    const args = [...(LAUNCH.args ?? []), "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"];
    const options = { ...LAUNCH, args, viewport: WIDE, permissions: ["notifications"], ...more };
    // A private window cannot install an app.
    this.context = await chromium.launchPersistentContext(join(this.world.cluster.dir, "profile"), options);
    this.faults = await watch(this.context);
    await this.context.exposeFunction("pushService", (verb: string, key: number[]) => this.#serve(verb, key));
    await this.context.addInitScript(STAND_IN);
    this.#devTools = await this.context.newCDPSession(this.context.pages()[0] ?? (await this.context.newPage()));
    this.#devTools.on("ServiceWorker.workerRegistrationUpdated", ({ registrations }) => {
      const own = registrations.find(({ scopeURL }) => scopeURL === this.scope);
      this.#registrationId = own?.registrationId ?? this.#registrationId;
    });
    this.#devTools.on("ServiceWorker.workerVersionUpdated", ({ versions }) => {
      for (const { versionId, status } of versions) this.#statuses.set(versionId, status);
    });
    await this.#devTools.send("ServiceWorker.enable");
    return this;
  }

  #serve(verb: string, serverKey: number[]): unknown {
    const { web } = this.world;
    if (verb === "subscribe")
      this.subscription ??= { ...web.subscribe(Buffer.from(serverKey).toString("base64url")), serverKey };
    if (verb === "unsubscribe" && this.subscription) web.unsubscribe(this.subscription.endpoint);
    if (verb === "unsubscribe") this.subscription = null;
    return this.subscription;
  }

  /** The newest service worker. */
  get worker(): Worker {
    const worker = this.context.serviceWorkers().at(-1);
    if (!worker) throw new Error("no service worker runs");
    return worker;
  }

  /** Waits until the newest worker is active. It waits for the previous one to stop, which a debugger prevents. */
  async activation(): Promise<void> {
    const state = async (): Promise<unknown> => {
      const state = await this.worker.evaluate("self.serviceWorker.state");
      const versionId = [...this.#statuses].find(([, status]) => status === "activated")?.[0];
      const isWaiting = state === "installed" && [...this.#statuses.values()].includes("installed");
      if (isWaiting && versionId) await this.#devTools.send("ServiceWorker.stopWorker", { versionId });
      return state;
    };
    await expect.poll(state, { intervals: [500], timeout: 90_000 }).toBe("activated");
  }

  /** Waits for the next push at the local service, and hands what that has decrypted to the service worker. */
  async receive(): Promise<string> {
    const endpoint = this.subscription?.endpoint ?? "";
    const taken = this.#taken.get(endpoint) ?? 0;
    const next = (): string | undefined => this.world.web.delivered(endpoint)[taken]?.payload;
    await expect.poll(next, { intervals: [50] }).toBeDefined();
    this.#taken.set(endpoint, taken + 1);
    await this.deliver(next() ?? "");
    return next() ?? "";
  }

  /** Returns when the worker has handled the push. */
  async deliver(data: string): Promise<void> {
    await this.worker.evaluate(`void (self.handled = new Promise((resolve) => {
      PushEvent.prototype.waitUntil = function (work) { ExtendableEvent.prototype.waitUntil.call(this, work); resolve(work); };
    }))`);
    const { origin } = new URL(this.scope);
    await this.#devTools.send("ServiceWorker.deliverPushMessage", {
      origin,
      registrationId: this.#registrationId,
      data,
    });
    await this.worker.evaluate("self.handled");
  }

  shown(): Promise<Shown[]> {
    const all = "navigator.locks.request('stentor.notifications', () => registration.getNotifications())";
    return this.worker.evaluate(
      `${all}.then((all) => all.map(({ title, body, silent }) => ({ title, body, silent })))`,
    );
  }

  /** Clicks a notification or its button. Only a real click may focus or open a window, so it returns what the worker tried. */
  click(title: string, action = ""): Promise<string> {
    return this.worker.evaluate(`(async () => {
      const notification = (await registration.getNotifications()).find(({ title }) => title === ${JSON.stringify(title)});
      WindowClient.prototype.focus = async () => "focus";
      clients.openWindow = async (url) => new URL(url, location.href).href;
      return new Promise((waitUntil) =>
        dispatchEvent(Object.assign(new NotificationEvent("notificationclick", { notification, action: "${action}" }), { waitUntil })));
    })()`);
  }
}
