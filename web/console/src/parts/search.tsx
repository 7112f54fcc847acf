// The state of the app's message search in one line, with its rebuild.

import type { SearchStatus } from "@stentor/client/api";
import type { VNode } from "preact";
import { admin } from "../api.js";
import { count, number } from "../format.js";
import { usePoll } from "../poll.js";
import { Input } from "./basic.js";
import { Action, Confirm } from "./confirm.js";

function inWords({ state, engine, nodes, documents, shards, builtShards, problem }: SearchStatus): string {
  if (state === "none") return "no node has an index";
  if (state === "off") return "off for this app";
  if (problem) return `${state}: ${problem}`;
  if (state === "unavailable") return state;
  const progress =
    state === "building" && shards ? `building, ${number(builtShards)} of ${number(shards)} shards` : state;
  return engine ? `${progress}; ${count(Number(documents), "document")}, ${engine} at ${nodes.join(", ")}` : progress;
}

export function SearchState(): VNode {
  const { value } = usePoll((options) => admin.getSearchStatus({}, options), [], 5_000);
  return (
    <span class="row">
      <span class={value?.state === "unavailable" ? "bad" : ""}>{value ? inWords(value) : "–"}</span>
      {value?.state === "ready" && (
        <Action text="Rebuild" of="the search index">
          <Rebuild />
        </Action>
      )}
      {(value?.state === "ready" || value?.state === "building") && (
        <Action text="Languages" of="of search">
          <Languages current={value.languages} />
        </Action>
      )}
    </span>
  );
}

function Languages({ current }: { current: string[] }): VNode {
  async function act(field: (name: string) => string): Promise<string> {
    await admin.changeSearch({ languages: { codes: field("codes").match(/[^\s,]+/g) ?? [] } });
    return "The languages are saved.";
  }
  return (
    <Confirm title="Languages of search" verb="Save" act={act}>
      <Input label="Language codes, such as en, de" name="codes" defaultValue={current.join(", ")} />
      <p>Search finds inflected forms in these languages. A change indexes this app's history again.</p>
    </Confirm>
  );
}

function Rebuild(): VNode {
  async function act(): Promise<string> {
    await admin.changeSearch({ rebuild: true });
    return "The search index is being rebuilt.";
  }
  return (
    <Confirm title="Rebuild the search index" verb="Rebuild" act={act}>
      <p>This app's history is indexed again. Until that ends, searches miss older messages.</p>
    </Confirm>
  );
}
