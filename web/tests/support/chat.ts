// People at the chat, and the cluster that the tests of one file share.

import {
  type BrowserContext,
  type BrowserContextOptions,
  test as base,
  expect,
  type Locator,
  type Page,
} from "@playwright/test";
import { Cluster, keepLogs, type Size } from "./cluster.js";
import { WIDE, watch } from "./pages.js";

/** `STENTOR_FIGURES=1`: the sizes and times of docs/performance.md, with their limits asserted. */
export const FIGURES: boolean = !!process.env.STENTOR_FIGURES;

export const REPLICATED: Size = { brokers: 3, gateways: 2 };

export function figure(name: string, value: number, limit: number): void {
  console.log(`figure: ${name}: ${Math.round(value)} ms`);
  if (FIGURES) expect.soft(value, name).toBeLessThan(limit);
}

export class Tab {
  constructor(readonly page: Page) {}

  static async open(browser: BrowserContext, url: string): Promise<Tab> {
    const page = await browser.newPage();
    await page.goto(url);
    return new Tab(page);
  }

  get box(): Locator {
    return this.page.getByRole("textbox", { name: "Message", exact: true });
  }

  get list(): Locator {
    return this.page.getByRole("region", { name: "Messages", exact: true });
  }

  /** The texts of the messages, those that wait included. */
  get texts(): Locator {
    return this.list.locator("article .text");
  }

  get connection(): Locator {
    return this.page.getByRole("status", { name: "Connection" });
  }

  button(name: string): Locator {
    return this.page.getByRole("button", { name, exact: true });
  }

  room(title: string): Locator {
    return this.page.locator(".rooms button").filter({ has: this.page.locator("strong", { hasText: title }) });
  }

  message(words: string): Locator {
    return this.list.locator("article").filter({ has: this.page.locator(".text, .card", { hasText: words }) });
  }

  async say(words: string): Promise<void> {
    await this.box.fill(words);
    await this.box.press("Enter");
  }

  async act(words: string, action: string): Promise<void> {
    await this.message(words).getByRole("button", { name: "Message actions" }).click();
    await this.page.getByRole("dialog").getByRole("button", { name: action, exact: true }).click();
  }

  /** As the settings tell it: "gateway-1 by WebTransport". */
  async route(): Promise<string> {
    await this.page.getByRole("button", { name: "Settings" }).click();
    const told = await this.page.getByText(/Connected to/).innerText();
    await this.page.keyboard.press("Escape");
    return /Connected to (.*)\./.exec(told)?.[1] ?? "";
  }
}

export interface Visit extends BrowserContextOptions {
  /** Behind the token in the address. */
  more?: string;
  gateway?: string;
  /** Runs before the page's own scripts. */
  script?: string;
}

interface Fixtures {
  /** An option for the cluster: `test.use({ size: { gateways: 2 } })`. The default is one broker and one gateway. */
  size: Size;
  /** A failed test gets the logs of its clusters into its folder of results. */
  nodeLogs: undefined;
  /** Each file has its own, so that the ids of two files never collide. */
  cluster: Cluster;
  /** A browser of its own. Uncaught errors and violations of the content security policy fail the test. */
  newBrowser(options?: BrowserContextOptions): Promise<BrowserContext>;
  visit(user: string, how?: Visit): Promise<Tab>;
}

export const test = base.extend<Fixtures, { running: { file?: string; cluster?: Cluster } }>({
  size: [{}, { option: true }],
  nodeLogs: [
    async ({ browserName: _ }, use, info) => {
      const began = Date.now();
      await use(undefined);
      if (info.status !== info.expectedStatus) keepLogs(info.outputPath("nodes"), began);
    },
    { auto: true },
  ],
  running: [
    async ({ browserName: _ }, use) => {
      const running: { cluster?: Cluster } = {};
      await use(running);
      await running.cluster?.down();
    },
    { scope: "worker", timeout: 120_000 },
  ],
  cluster: async ({ running, size }, use, { file }) => {
    if (!running.cluster || running.file !== file) {
      await running.cluster?.down();
      // The documented figures are those of a replicated cluster.
      [running.file, running.cluster] = [file, await Cluster.up({ ...(FIGURES && REPLICATED), ...size })];
    }
    await use(running.cluster);
  },
  newBrowser: async ({ browser }, use) => {
    const made = new Map<BrowserContext, string[]>();
    await use(async (options) => {
      const context = await browser.newContext({ viewport: WIDE, ...options });
      made.set(context, await watch(context));
      return context;
    });
    await Promise.all([...made.keys()].map((context) => context.close()));
    expect([...made.values()].flat()).toEqual([]);
  },
  visit: async ({ cluster, newBrowser }, use) => {
    await use(async (user, { more = "", gateway, script, ...options } = {}) => {
      const context = await newBrowser(options);
      if (script) await context.addInitScript(script);
      return Tab.open(context, `${cluster.url(gateway)}/chat/#token=${await cluster.token(user)}&${more}`);
    });
  },
});

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix} ${at + 1}`);
}

export function group(cluster: Cluster, id: string, owner: string, ...others: string[]): Promise<string> {
  return cluster.run(
    "conversation",
    "create",
    "--kind=group",
    `--id=${id}`,
    `--user=${owner}`,
    ...others.map((user) => `--participant=${user}`),
  );
}

/** The texts that the cluster has. */
export async function stored(cluster: Cluster, user: string, conversation: string): Promise<string[]> {
  const options = [`--user=${user}`, "--after-seq=0", "--limit=10000", "--kind=message"];
  return (await cluster.rows<{ body?: string }>("history", conversation, ...options)).flatMap(({ body }) => body || []);
}
