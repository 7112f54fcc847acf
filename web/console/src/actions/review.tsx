// The decisions about a report.

import { type Report, ReportedState } from "@stentor/client/api";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { admin } from "../api.js";
import { Confirm } from "../parts/confirm.js";
import { Choice } from "../parts/filter-form.js";

const HOUR_MS = 3_600_000;
const DURATIONS: [number, string][] = [
  [24 * HOUR_MS, "1 day"],
  [7 * 24 * HOUR_MS, "7 days"],
  [30 * 24 * HOUR_MS, "30 days"],
  [0, "Until it is lifted"],
];

type Measure = "removeMessage" | "ban" | "suspend";

export function Dismiss({ report: { id } }: { report: Report }): VNode {
  const act = async (): Promise<string> => {
    await admin.resolveReport({ id, dismiss: true });
    return "The report is dismissed.";
  };
  return (
    <Confirm title="Dismiss this report?" verb="Dismiss report" act={act}>
      <p>The report is closed, and nothing else changes. Nobody is notified.</p>
    </Confirm>
  );
}

/** The measures that have a target in this report. A direct conversation has no bans. */
export function measuresOf({ seq, user, conversation }: Report): [Measure, string][] {
  const all: [Measure, string, boolean][] = [
    ["removeMessage", "Remove the message for everybody", seq > 0n],
    ["ban", `Ban ${user} from ${conversation}`, !!user && !!conversation && !conversation.startsWith("direct/")],
    ["suspend", `Suspend ${user} in the whole app`, !!user],
  ];
  return all.filter(([, , applies]) => applies).map(([name, label]) => [name, label]);
}

export function TakeAction({ report }: { report: Report }): VNode {
  const removeMessage = report.seq > 0n && report.state !== ReportedState.DELETED;
  const [chosen, setChosen] = useState({ removeMessage, ban: false, suspend: false });
  const isTimed = chosen.ban || chosen.suspend;
  const act = async (field: (name: string) => string): Promise<string> => {
    await admin.resolveReport({ id: report.id, ...chosen, forMs: BigInt(field("for")) });
    return "The report is resolved.";
  };
  return (
    <Confirm title="Resolve this report" verb="Resolve" ready={isTimed || chosen.removeMessage} act={act}>
      {measuresOf(report).map(([name, label]) => (
        <label key={name} class="measure">
          <input
            type="checkbox"
            checked={chosen[name]}
            onChange={() => setChosen({ ...chosen, [name]: !chosen[name] })}
          />
          {label}
        </label>
      ))}
      {isTimed && <Choice label="Duration" name="for" of={DURATIONS} />}
      {chosen.removeMessage && <p class="quiet">A removed message cannot be brought back.</p>}
    </Confirm>
  );
}
