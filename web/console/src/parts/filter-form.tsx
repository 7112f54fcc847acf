// The filters above a list, and the search for a page that has entries.

import "./review.css";
import type { VNode } from "preact";
import { type Parent, submitted } from "./basic.js";

/** Reads of one page. With filters, the server can return an empty page that is not the last. */
const MAX_READS = 10;

export type Chosen = Record<string, string>;

/** Applies its fields when a choice changes or a text is submitted. */
export function FilterForm({
  names,
  take,
  children,
}: { names: string[]; take: (chosen: Chosen) => void } & Parent): VNode {
  const apply = submitted((field) => take(Object.fromEntries(names.map((name) => [name, field(name)]))));
  return (
    <form
      class="row filters"
      onSubmit={apply}
      onChange={(event) => event.target instanceof HTMLSelectElement && apply(event)}
    >
      {children}
      <button type="submit">Filter</button>
    </form>
  );
}

export function Choice({ label, name, of }: { label: string; name: string; of: [string | number, string][] }): VNode {
  return (
    <label>
      {label}
      <select name={name}>
        {of.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}

/** The first page from `after` on that has entries or is the last. */
export async function filledPage<T extends { next: string }>(
  after: string,
  read: (after: string) => Promise<T>,
  entries: (page: T) => unknown[],
): Promise<T> {
  let page = await read(after);
  for (let reads = 1; reads < MAX_READS && page.next && !entries(page).length; reads++) page = await read(page.next);
  return page;
}
