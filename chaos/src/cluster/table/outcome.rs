//! The result of a row: a line of the table, and a timeline on the page.

use std::{collections::BTreeSet, fmt, ops::Range, path::PathBuf};

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::{
    oracle::{History, Violation, judge},
    workload::TimedSend,
};

/// The result of a row. Times are in ms since its workload began.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Outcome {
    /// The row.
    pub name: String,
    what: String,
    /// The workload's acknowledged events.
    pub acknowledged: u64,
    /// Violations of I1 in the conversations that were read at the end, counted up to 20.
    pub lost: usize,
    /// Violations of I3, counted up to 20.
    pub doubled: usize,
    /// The longest wait of a send, or the longest time without an acknowledgement.
    pub(super) longest_stall_ms: u64,
    /// The longest time without an acknowledgement at the gateways that the fault does not hit.
    pub(super) longest_stall_elsewhere_ms: u64,
    /// From the beginning of the fault until `doctor` named it.
    pub(super) named_ms: Option<u64>,
    /// Empty if the row has passed.
    pub violations: Vec<String>,
    /// The data and logs of a row that has failed.
    pub kept: Option<PathBuf>,
    /// The beginning and the end of the fault.
    pub(super) fault_ms: Option<[u64; 2]>,
    pub(super) marks: Vec<(u64, String)>,
    /// For each second: the sends that were acknowledged in it, and the longest latency of those that began in it.
    timeline: Vec<[u64; 2]>,
}

impl Outcome {
    /// The head of the table, in Markdown.
    pub const HEADER: &str = "| row | fault | acknowledged | lost | doubled | longest stall | named after | result |\n\
                              |---|---|--:|--:|--:|--:|--:|---|";

    pub(super) fn new(name: &str, what: &str) -> Self {
        Self { name: name.into(), what: what.into(), ..Self::default() }
    }

    /// Adds the oracle's verdict.
    pub(super) fn add_verdict(&mut self, history: &History) {
        let verdict = judge(history);
        let was_read = |it: &&Violation| history.finals.iter().any(|last| *last.conversation == it.conversation);
        let of = |invariant| verdict.violations.iter().filter(move |it| it.invariant == invariant);
        (self.lost, self.doubled) = (of("I1").filter(was_read).count(), of("I3").count());
        let events = history.operations.iter().filter_map(|it| Some((&it.conversation, it.event()?.0)));
        self.acknowledged = events.collect::<BTreeSet<_>>().len() as u64;
        let first_of_each = verdict.violations.chunk_by(|a, b| a.invariant == b.invariant).map(|same| &same[0]);
        self.violations.extend(first_of_each.map(|it| format!("{}: {:.300}", it.invariant, it.what)));
        if verdict.more_violations > 0 {
            self.violations.push(format!("{} further violations are not counted", verdict.more_violations));
        }
    }

    /// Adds the sends of a workload that ran during `run`.
    pub(super) fn add_sends(&mut self, run: Range<Instant>, sends: &[TimedSend]) {
        let second = |time: Instant| (time - run.start).as_secs() as usize;
        self.timeline.resize(second(run.end) + 1, [0; 2]);
        let mut acknowledgements = Vec::new();
        for &TimedSend { began, latency, is_acknowledged } in sends {
            let [first, last] = [began, began + latency].map(second);
            self.timeline.resize(self.timeline.len().max(last + 1), [0; 2]);
            self.timeline[last][0] += u64::from(is_acknowledged);
            self.timeline[first][1] = self.timeline[first][1].max(latency.as_millis() as u64);
            acknowledgements.extend(is_acknowledged.then_some(began + latency));
        }
        self.violations.extend(acknowledgements.is_empty().then(|| "L: no send was acknowledged".into()));
        acknowledgements.extend([run.start, run.end]);
        acknowledgements.sort_unstable();
        let stalls = acknowledgements.windows(2).map(|it| it[1] - it[0]).chain(sends.iter().map(|it| it.latency));
        self.longest_stall_ms = self.longest_stall_ms.max(stalls.max().unwrap_or_default().as_millis() as u64);
    }

    /// One column of the timeline as a bar chart. The horizontal unit is one second.
    fn chart(&self, column: usize, label: &str, unit: &str) -> String {
        let values = || self.timeline.iter().map(|second| second[column]);
        let (width, top) = (self.timeline.len(), values().max().unwrap_or(0).max(1));
        let rect = |class: &str, x: f64, width: f64, height: f64, title: &str| {
            let (y, title) = (100.0 - height, escaped(title));
            format!("<rect class={class} x={x} y={y:.1} width={width} height={height:.1}><title>{title}</title></rect>")
        };
        let fault = self.fault_ms.map(|[from, to]| rect("fault", seconds(from), seconds(to - from), 100.0, &self.what));
        let bars = (0..).zip(values()).map(|(second, value)| {
            rect(
                "bar",
                f64::from(second),
                0.85,
                value as f64 * 100.0 / top as f64,
                &format!("{second} s: {value} {unit}"),
            )
        });
        let marks = self.marks.iter().map(|(ms, what)| rect("mark", seconds(*ms), width as f64 / 250.0, 100.0, what));
        let shapes: String = fault.into_iter().chain(bars).chain(marks).collect();
        format!(
            "<figure><svg role=img aria-label='{label}' viewBox='0 0 {width} 100' preserveAspectRatio=none>{shapes}</svg>\
             <figcaption>{label}, up to {top} {unit}, over {width} s</figcaption></figure>"
        )
    }

    fn section(&self) -> String {
        let Self { name, what, acknowledged, lost, doubled, .. } = self;
        let named = self.named_ms.map_or(String::new(), |ms| format!(", named after {:.1} s", seconds(ms)));
        let violations: String = self.violations.iter().map(|it| format!("<li>{}", escaped(it))).collect();
        let (rate, latency) = (self.chart(0, "Rate", "sends/s"), self.chart(1, "Longest latency", "ms"));
        format!(
            "<h2 id={name}>{name}: {what}</h2><p>{acknowledged} acknowledged, {lost} lost, {doubled} doubled{named}\
             <ul>{violations}</ul><div>{rate}{latency}</div>\n"
        )
    }

    /// A self-contained HTML page with the timelines.
    pub fn page(outcomes: &[Self]) -> String {
        const STYLE: &str = "body{font:15px system-ui;max-width:64em;margin:2em auto;padding:0 1em}h2{font-size:1.1em}\
            div{display:flex;flex-wrap:wrap;gap:1em}figure{flex:1 20em;margin:0}li{color:#b91c1c}\
            svg{width:100%;height:6em;border-bottom:1px solid}.bar{fill:#2563eb}.fault{fill:#fde68a}.mark{fill:#b91c1c}";
        let passed = outcomes.iter().filter(|it| it.violations.is_empty()).count();
        let has_faults = outcomes.iter().any(|it| it.fault_ms.is_some());
        let legend = if has_faults { "Yellow marks the fault, and red lines its steps." } else { "" };
        let sections: String = outcomes.iter().map(Self::section).collect();
        format!(
            "<!doctype html><html lang=en><meta charset=utf-8><meta name=viewport content='width=device-width'>\
             <title>Stentor under faults</title><style>{STYLE}</style><h1>Stentor under faults</h1>\
             <p>{passed} of {} rows passed. {legend}\n{sections}",
            outcomes.len()
        )
    }
}

fn seconds(ms: u64) -> f64 {
    ms as f64 / 1_000.0
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, what, acknowledged, lost, doubled, .. } = self;
        let named = self.named_ms.map_or("–".into(), |ms| format!("{:.1} s", seconds(ms)));
        let (stall, result) =
            (seconds(self.longest_stall_ms), if self.violations.is_empty() { "ok" } else { "FAILED" });
        write!(f, "| `{name}` | {what} | {acknowledged} | {lost} | {doubled} | {stall:.1} s | {named} | {result} |")?;
        self.violations.iter().try_for_each(|violation| write!(f, "\n    {violation}"))?;
        self.kept.iter().try_for_each(|folder| write!(f, "\n    data and logs are kept in {}", folder.display()))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn quick_refusals_are_a_stall() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let send = |second| TimedSend { began: at(second), latency: Duration::ZERO, is_acknowledged: second <= 10 };
        let mut outcome = Outcome::default();
        outcome.add_sends(start..at(100), &(0..100).map(send).collect::<Vec<_>>());
        assert_eq!((outcome.longest_stall_ms, outcome.timeline[10][0], outcome.timeline[11][0]), (90_000, 1, 0));
    }
}
