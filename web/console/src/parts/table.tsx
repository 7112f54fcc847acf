// Tables and their pages. At phone width, each row becomes a block with labelled cells.

import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";

interface TableProps<T> {
  label: string;
  rows: T[];
  /** Keeps the focus in its row while others come and go. */
  id: (row: T, place: number) => string | number;
  columns: Record<string, (row: T) => ComponentChildren>;
  empty?: string;
}

export function Table<T>({ label, rows, id, columns, empty }: TableProps<T>): VNode | null {
  if (rows.length === 0) return empty ? <p class="quiet">{empty}</p> : null;
  return (
    <table aria-label={label}>
      <thead>
        <tr>
          {Object.keys(columns).map((name) => (
            <th key={name} scope="col">
              {name}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row, place) => (
          <tr key={id(row, place)}>
            {Object.entries(columns).map(([name, cell]) => (
              <td key={name} data-label={name}>
                {cell(row)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export interface Pages {
  /** Where this page begins; empty for the first. */
  after: string;
  forth: (next: string) => void;
  back: () => void;
}

export function usePages(): Pages {
  const [trail, setTrail] = useState<string[]>([]);
  return {
    after: trail.at(-1) ?? "",
    forth: (next) => setTrail([...trail, next]),
    back: () => setTrail(trail.slice(0, -1)),
  };
}

/** Its buttons are never `disabled`: they would lose the focus while a page loads. */
export function Pager({ pages, next }: { pages: Pages; next: string | undefined }): VNode | null {
  if (!pages.after && !next) return null;
  return (
    <div class="row end">
      <button type="button" aria-disabled={!pages.after} onClick={pages.back}>
        Previous
      </button>
      <button type="button" aria-disabled={!next} onClick={() => next && pages.forth(next)}>
        Next
      </button>
    </div>
  );
}
