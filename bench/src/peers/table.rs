//! The comparison table, as text and JSON: medians over interleaved repeats. A row that could not be measured is shown
//! as such, not omitted.

use serde::{Deserialize, Serialize};

use super::{
    idle, parked,
    works::{Limit, Metric, Side, Work},
};
use crate::{Outcome, report::median};

/// One figure beside another.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// The work's short name.
    pub work: String,
    /// What it is, with our shard count.
    pub what: String,
    /// Beside whom.
    pub against: String,
    /// What is compared, with its unit.
    pub metric: String,
    /// Ours, median of the repeats.
    pub ours: Option<f64>,
    /// Theirs, median of the repeats.
    pub theirs: Option<f64>,
    /// Median of ours by theirs, repeat by repeat.
    pub ratio: Option<f64>,
    /// The bound for the ratio, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<Limit>,
    /// Whether the ratio was measured without errors and is within that bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<bool>,
    /// How many repeats.
    pub repeats: usize,
    /// Why there are no figures, or what is wrong with them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// All rows.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Table {
    /// In the order of the works.
    pub rows: Vec<Row>,
}

/// The figure of an outcome; `None` when it has none.
pub fn value(outcome: &Outcome, metric: Metric) -> Option<f64> {
    if outcome.count == 0 {
        return None;
    }
    match metric {
        Metric::Rate => Some(outcome.rate_per_s),
        Metric::Cpu => outcome.cpu_us(),
        Metric::ServerCpu => outcome.server_cpu_us,
        Metric::P50 => Some(outcome.latency.p50_ms),
        Metric::P99 => Some(outcome.latency.p99_ms),
        Metric::Flushes => outcome.flushes_per_message,
        Metric::IdleBytes => outcome.figures.get(idle::BYTES).copied(),
        Metric::CorePercent => outcome.figures.get(parked::PERCENT).copied(),
        Metric::ReplicaBytes => outcome.figures.get(parked::REPLICA_BYTES).copied(),
        Metric::PerCore => per_core(outcome.server_cpu_us?),
        Metric::GatewayPerCore => {
            let gateways = outcome.processes.iter().filter(|(name, _)| name.starts_with("gateway"));
            let spent: Vec<_> = gateways.map(|(_, spent)| spent.cpu_us() as f64).collect();
            match spent.is_empty() {
                true => per_core(outcome.server_cpu_us?),
                false => per_core(outcome.per_unit(spent.iter().sum())?),
            }
        }
    }
}

fn per_core(cpu_us: f64) -> Option<f64> {
    (cpu_us > 0.0).then(|| 1e6 / cpu_us)
}

/// The rows of one peer of a work. `pairs` are ours and theirs of each repeat; an error says why there are none.
pub fn rows(work: &Work, side: &Side, pairs: &Result<Vec<(Outcome, Outcome)>, String>) -> Vec<Row> {
    let row = |&metric: &Metric| {
        let limit = side.limits.iter().find(|(limited, _)| *limited == metric).map(|(_, limit)| *limit);
        let empty = Row {
            work: work.name.into(),
            what: format!("{}, on {} shards", work.what, work.shards),
            against: side.against.name().into(),
            metric: metric.name().into(),
            ours: None,
            theirs: None,
            ratio: None,
            limit,
            held: limit.map(|_| false),
            repeats: 0,
            note: None,
        };
        match pairs {
            Err(why) => Row { note: Some(why.clone()), ..empty },
            Ok(pairs) => filled(empty, metric, pairs),
        }
    };
    side.rows.iter().map(row).collect()
}

fn filled(empty: Row, metric: Metric, pairs: &[(Outcome, Outcome)]) -> Row {
    let mine: Vec<f64> = pairs.iter().filter_map(|(ours, _)| value(ours, metric)).collect();
    let other: Vec<f64> = pairs.iter().filter_map(|(_, theirs)| value(theirs, metric)).collect();
    let ratios: Vec<f64> = pairs
        .iter()
        .filter_map(|(ours, theirs)| Some(value(ours, metric)? / value(theirs, metric)?))
        .filter(|ratio| ratio.is_finite())
        .collect();
    let (ours, theirs, ratio) = (median(&mine), median(&other), median(&ratios));
    // One core has no replicas that could lack a figure.
    let has_theirs = theirs.is_some() || metric == Metric::ReplicaBytes;
    let note = note(pairs, ours.is_some(), has_theirs);
    let held = empty.limit.map(|limit| note.is_none() && ratio.is_some_and(|ratio| limit.holds(ratio)));
    Row { ours, theirs, ratio, held, repeats: pairs.len(), note, ..empty }
}

fn note(pairs: &[(Outcome, Outcome)], ours: bool, theirs: bool) -> Option<String> {
    let errors = |of: fn(&(Outcome, Outcome)) -> &Outcome| -> (u64, Option<String>) {
        let first = pairs.iter().find_map(|pair| of(pair).first_error.clone());
        (pairs.iter().map(|pair| of(pair).errors + of(pair).unanswered).sum(), first)
    };
    let mut notes = Vec::new();
    for (whose, (count, first)) in [("ours", errors(|pair| &pair.0)), ("theirs", errors(|pair| &pair.1))] {
        if count > 0 {
            notes.push(format!("{whose}: {count} errors ({})", first.unwrap_or_default()));
        }
    }
    match (ours, theirs) {
        (false, false) => notes.push("neither side could be measured".into()),
        (false, true) => notes.push("ours could not be measured".into()),
        (true, false) => notes.push("theirs could not be measured".into()),
        (true, true) => {}
    }
    (!notes.is_empty()).then(|| notes.join("; "))
}

impl Table {
    /// How many rows have no figures of ours.
    pub fn lacking(&self) -> usize {
        self.rows.iter().filter(|row| row.ours.is_none()).count()
    }

    /// How many rows miss their limits.
    pub fn missed(&self) -> usize {
        self.rows.iter().filter(|row| row.held == Some(false)).count()
    }

    /// For people, in Markdown.
    pub fn text(&self) -> String {
        let mut text = String::from("| work | against | metric | ours | theirs | ratio | limit | note |\n");
        text.push_str("|---|---|---|---|---|---|---|---|\n");
        for row in &self.rows {
            let [ours, theirs, ratio] = [row.ours, row.theirs, row.ratio].map(figure);
            let note = row.note.as_deref().unwrap_or("");
            let verdict = if row.held == Some(true) { "held" } else { "MISSED" };
            let limit = match row.limit {
                Some(Limit::AtLeast(least)) => format!("at least {least}: {verdict}"),
                Some(Limit::AtMost(most)) => format!("at most {most}: {verdict}"),
                None => String::new(),
            };
            let Row { work, what, against, metric, .. } = row;
            text.push_str(&format!(
                "| `{work}` {what} | {against} | {metric} | {ours} | {theirs} | {ratio} | {limit} | {note} |\n"
            ));
        }
        text
    }
}

fn figure(value: Option<f64>) -> String {
    value.map_or_else(|| "–".into(), short)
}

/// Three digits that mean something.
fn short(value: f64) -> String {
    let digits = match value.abs() {
        v if v >= 100.0 => 0,
        v if v >= 10.0 => 1,
        v if v >= 1.0 => 2,
        v if v >= 0.1 => 3,
        _ => 4,
    };
    let text = format!("{value:.digits$}");
    let (whole, rest) = text.split_once('.').map_or((text.as_str(), None), |(whole, rest)| (whole, Some(rest)));
    let mut grouped = String::new();
    for (n, digit) in whole.chars().enumerate() {
        if n > 0 && (whole.len() - n).is_multiple_of(3) && digit.is_ascii_digit() && !grouped.ends_with('-') {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    rest.map_or(grouped.clone(), |rest| format!("{grouped}.{rest}"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::{
        Histogram, Spent,
        peers::works::{self, Against},
    };

    fn outcome(rate: f64, cpu_us: f64) -> Outcome {
        let mut outcome = Outcome::counted(1.0, rate as u64, 0, &Histogram::default());
        (outcome.server_cpu_us, outcome.client_cpu_us) = (Some(cpu_us), Some(0.0));
        outcome
    }

    fn one() -> (Work, Side) {
        let work = works::all(16).into_iter().find(|work| work.name == "one-1024").unwrap();
        let side = work.sides[0].clone();
        (work, side)
    }

    #[test]
    fn medians() {
        assert_eq!(median(&[]), None);
        assert_eq!(median(&[3.0, 1.0, 2.0]), Some(2.0));
        assert_eq!(median(&[4.0, 1.0, 2.0, 3.0]), Some(2.5));
    }

    #[test]
    fn ratios_are_those_of_the_repeats() {
        let (work, side) = one();
        // One repeat in which the disk was slow for both does not move the ratio.
        let pairs = vec![
            (outcome(3_000.0, 10.0), outcome(1_000.0, 50.0)),
            (outcome(300.0, 10.0), outcome(100.0, 50.0)),
            (outcome(2_900.0, 30.0), outcome(1_000.0, 50.0)),
        ];
        let rows = rows(&work, &side, &Ok(pairs));
        assert_eq!((rows[0].ours, rows[0].theirs, rows[0].ratio), (Some(2_900.0), Some(1_000.0), Some(3.0)));
        assert_eq!(rows[1].ratio, Some(0.2));
        assert_eq!((rows[3].ours, rows[3].repeats), (None, 3), "flushes were not counted");
        assert!(rows[3].note.as_deref().unwrap().contains("neither"));
    }

    #[test]
    fn a_peer_that_is_missing_is_said_to_be_in_every_row() {
        let (work, side) = one();
        let rows = rows(&work, &side, &Err("missing: nats-server is not installed".into()));
        assert_eq!(rows.len(), side.rows.len());
        assert!(rows.iter().all(|row| row.ours.is_none() && row.note.is_some()));
        let table = Table { rows };
        assert_eq!(table.lacking(), side.rows.len());
        assert_eq!(table.text().matches("nats-server is not installed").count(), side.rows.len());
    }

    #[test]
    fn errors_are_told_and_nothing_is_made_of_no_messages() {
        let (work, side) = one();
        let mut broken = outcome(0.0, 1.0);
        (broken.errors, broken.first_error) = (7, Some("refused".into()));
        let rows = rows(&work, &side, &Ok(vec![(outcome(10.0, 1.0), broken)]));
        assert_eq!((rows[0].ours, rows[0].theirs, rows[0].ratio), (Some(10.0), None, None));
        assert_eq!(rows[0].note.as_deref(), Some("theirs: 7 errors (refused); theirs could not be measured"));
        assert_eq!(Table { rows }.lacking(), 1, "no flushes");
    }

    #[test]
    fn the_gateways_own_core_is_told_apart() {
        let spent = |us| Spent { user_us: us, ..Spent::default() };
        let servers = BTreeMap::from([("broker-1".to_owned(), spent(9_000)), ("gateway-1".to_owned(), spent(1_000))]);
        let ours = Outcome::counted(1.0, 100, 0, &Histogram::default()).with_processes(spent(0), servers);
        assert_eq!((value(&ours, Metric::GatewayPerCore), value(&ours, Metric::PerCore)), (Some(1e5), Some(1e4)));
        let servers = BTreeMap::from([("bare-quic".to_owned(), spent(1_000))]);
        let bare = Outcome::counted(1.0, 100, 0, &Histogram::default()).with_processes(spent(0), servers);
        assert_eq!(value(&bare, Metric::GatewayPerCore), Some(1e5));
    }

    #[test]
    fn json_has_the_names_that_programs_read() {
        let (work, side) = one();
        assert_eq!(side.against, Against::NatsAlways);
        let rows = rows(&work, &side, &Ok(vec![(outcome(30.0, 10.0), outcome(10.0, 50.0))]));
        let json = serde_json::to_value(Table { rows: rows[..1].to_vec() }).unwrap();
        let expected = serde_json::json!({"rows": [{
            "work": "one-1024", "what": "one conversation, window 1,024, on 16 shards", "against": "NATS JetStream R3, sync always", "metric": "rate/s",
            "ours": 30.0, "theirs": 10.0, "ratio": 3.0, "repeats": 1,
        }]});
        assert_eq!(json, expected);
    }

    #[test]
    fn a_limit_holds_only_for_a_ratio_that_was_measured_without_errors() {
        let work = works::all(16).into_iter().find(|work| work.name == "many-1000").unwrap();
        let table = |pairs| Table { rows: rows(&work, &work.sides[0], &pairs) };
        let at = |rate, errors| table(Ok(vec![(Outcome { errors, ..outcome(rate, 1.0) }, outcome(100.0, 1.0))]));
        assert_eq!([at(250.0, 0), at(249.0, 0), at(250.0, 1)].map(|table| table.missed()), [0, 1, 1]);
        assert!(at(250.0, 0).text().contains("| 2.50 | at least 2.5: held |"));
        assert_eq!(table(Err("missing".into())).missed(), 1);
    }

    #[test]
    fn figures_are_short() {
        let shown = [1_234_567.0, 999.6, 12.34, 1.234, 0.1234, 0.01234, -1_234.0].map(short);
        assert_eq!(shown, ["1,234,567", "1,000", "12.3", "1.23", "0.123", "0.0123", "-1,234"]);
    }
}
