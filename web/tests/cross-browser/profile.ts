// A browser profile with the chat in its only tab. Elements are found by role and name, and get real clicks and keys.

import { expect } from "@playwright/test";
import type { Driver } from "./webdriver.js";

const ENTER = "\uE007";
export const ESCAPE = "\uE00C";

/** The elements of a CSS selector whose label, or else text, matches a regular expression. */
interface Filter {
  css: string;
  pattern: string;
}

/** Each filter searches inside the results of the one before. */
export type Query = Filter[];

/** A string is the whole name. */
export function find(css: string, name: string | RegExp = /(?:)/): Query {
  return [
    { css, pattern: typeof name === "string" ? `^${name.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&")}$` : name.source },
  ];
}

export const button = (name: string | RegExp): Query => find("button, summary", name);
export const field = (label: string): Query => find("input, textarea, output", label);
export const dialog = (title: string): Query => find("dialog", title);
export const message = (words: string): Query => find("article", new RegExp(words));

/** Runs in the page. A modal dialog makes everything behind it inert, so only the top one is searched. */
function select(query: Query): HTMLElement[] {
  const nameOf = (element: HTMLInputElement): string => {
    const label = document.getElementById(element.getAttribute("aria-labelledby") ?? "") ?? element.labels?.[0];
    return (element.getAttribute("aria-label") ?? (label ?? element).textContent).replace(/\s+/g, " ").trim();
  };
  const modal = [...document.querySelectorAll("dialog:modal")].at(-1) ?? document.body;
  let found: HTMLElement[] = [document.body];
  for (const { css, pattern } of query) {
    const inside = found.flatMap((parent) => [...parent.querySelectorAll<HTMLInputElement>(css)]);
    found = inside.filter((element) => new RegExp(pattern).test(nameOf(element)));
  }
  return found.filter((element) => modal.contains(element));
}

/** Runs in the page. WebDriver cannot run it before the page's own scripts. */
function watchFaults(): void {
  const faults: string[] = [];
  Object.assign(window, { faults });
  window.addEventListener("error", ({ message }) => faults.push(message));
  window.addEventListener("unhandledrejection", ({ reason }) => faults.push(`${reason}\n${reason?.stack}`));
  window.addEventListener("securitypolicyviolation", (it) => faults.push(`${it.violatedDirective} ${it.blockedURI}`));
}

/** Runs in the page. A click on `clickTarget` clears that variable, and one beside it has no effect. */
function guardClicks(): void {
  const guard = (event: MouseEvent): void => {
    const target: Element | undefined = Reflect.get(window, "clickTarget");
    if (!target || event.composedPath().includes(target)) return void Reflect.set(window, "clickTarget", undefined);
    event.preventDefault();
    event.stopImmediatePropagation();
  };
  window.addEventListener("click", guard, true);
}

export class Profile {
  readonly #earlierFaults: string[] = [];

  constructor(readonly driver: Driver) {}

  /** Runs a function in the page. It cannot use variables from outside. */
  evaluate<Value>(work: () => Value): Promise<Awaited<Value>> {
    return this.driver.send("ExecuteScript", { script: `return (${work})()`, args: [] });
  }

  /** The same for each element of a query. */
  map<Found extends Element, Value>(query: Query, work: (element: Found) => Value): Promise<Value[]> {
    return this.driver.send("ExecuteScript", {
      script: `return (${select})(arguments[0]).map(${work})`,
      args: [query],
    });
  }

  /** Opens an address, or reloads the page. */
  async load(url?: string): Promise<void> {
    this.#earlierFaults.push(...(await this.#pageFaults()));
    await (url ? this.driver.send("Navigate", { url }) : this.driver.send("Refresh"));
    await this.evaluate(watchFaults);
    await this.evaluate(guardClicks);
  }

  /** Uncaught errors and violations of the content security policy, in all pages so far. */
  async faults(): Promise<string[]> {
    return [...this.#earlierFaults, ...(await this.#pageFaults())];
  }

  #pageFaults(): Promise<string[]> {
    return this.evaluate(() => Reflect.get(window, "faults") ?? []);
  }

  texts(query: Query): Promise<string[]> {
    return this.map(query, (element) => element.textContent);
  }

  /** Waits until the query has one element, with a size, and returns its text. */
  async sees(query: Query): Promise<string> {
    const shown = () => this.map(query, (element) => element.getBoundingClientRect().height > 0);
    await expect.poll(shown, { message: JSON.stringify(query), intervals: [100] }).toEqual([true]);
    return (await this.texts(query)).join();
  }

  /** Waits until the open conversation has exactly these messages. */
  async reads(...texts: string[]): Promise<void> {
    const query = [...find("section, [role=region]", "Messages"), ...find("article .text")];
    await expect.poll(() => this.texts(query), { intervals: [100] }).toEqual(texts);
  }

  /** Retries if the element has moved away between the driver's aim and its click. */
  click(query: Query): Promise<void> {
    return this.#retry(query, async (element) => {
      await this.driver.send("ExecuteScript", { script: "window.clickTarget = arguments[0]", args: [element] });
      await this.driver.send("ElementClick", { id: Object.values(element)[0] });
      expect(await this.evaluate(() => !Reflect.get(window, "clickTarget")), "the click has hit").toBe(true);
    });
  }

  /** For a file input, `text` is a path. */
  type(query: Query, text: string): Promise<void> {
    return this.#retry(query, (element) =>
      this.driver.send("ElementSendKeys", { id: Object.values(element)[0], text }),
    );
  }

  say(words: string): Promise<void> {
    return this.type(field("Message"), words + ENTER);
  }

  /** Retries while the element is missing, disabled, covered or being replaced. `act` gets WebDriver's reference to it. */
  async #retry(query: Query, act: (element: object) => Promise<void>): Promise<void> {
    await expect(async () => {
      const found = await this.map(query, (element) => (element.matches(":disabled") ? null : element));
      const element = found.find((element) => element !== null);
      if (!element) throw new Error(`no enabled element matches ${JSON.stringify(query)}`);
      await act(element);
    }).toPass({ timeout: 60_000, intervals: [100] });
  }
}
