//! `stentor bench inbox|directory|search|flood|overload`: one feature on a cluster of its own. A figure above its limit is printed,
//! and then fails the command.

use std::path::Path;

use stentor_bench::{Local, Report, Size, Timing, feature::Feature, report::Cluster};
use stentor_cli_core::{failure::Failure, output::Output, shutdown::stop_signal};
use stentor_demo as demo;
use stentor_proto::Bytes;

use super::{args::OwnClusterArgs, failure, print, stopped, warn};

pub(super) async fn run(args: &OwnClusterArgs, feature: Feature, output: Output) -> Result<(), Failure> {
    let texts = match &feature {
        Feature::Search(_) if !cfg!(feature = "extensions") => {
            return Err(Failure::misuse("this binary lacks search; build it with the feature `extensions`"));
        }
        Feature::Search(settings) => texts(settings.data.as_deref())?,
        _ => demo::sample_texts(),
    };
    let size = Size { brokers: 3, gateways: 1, shards: args.shards };
    // These scenarios count calls, not seconds.
    let timing = Timing { warm_up_s: 0.0, seconds: 0.0, repeats: 1 };
    let mut report = Report::begin(feature.name(), Cluster::local(size), &feature, timing);
    let binary = args.binary.clone().map_or_else(std::env::current_exe, Ok).map_err(Failure::failed)?;
    let (bar, stop) = (output.spinner("filling and measuring a cluster"), stop_signal()?);
    let measuring = async {
        let mut cluster = Local::start_with(&binary, size, feature.cluster_flags()).await?;
        feature.run(&mut cluster, texts).await
    };
    let measured = tokio::select! {
        measured = Box::pin(measuring) => measured.map_err(failure)?,
        // Dropping the run takes its cluster down.
        () = stop => return Err(stopped()),
    };
    bar.finish_and_clear();
    report.phases = measured.phases;
    warn(&report, output);
    print::medians(&report, output)?;
    if measured.exceeded.is_empty() { Ok(()) } else { Err(Failure::failed(measured.exceeded.join("; "))) }
}

/// The messages of chat logs, or of the bundled sample.
fn texts(logs: Option<&Path>) -> Result<Vec<Bytes>, Failure> {
    let Some(logs) = logs else { return Ok(demo::sample_texts()) };
    let mut texts = Vec::new();
    for (_, path) in demo::files(logs)? {
        let unreadable = |error| Failure::misuse(format_args!("cannot read {}: {error}", path.display()));
        let bytes = std::fs::read(&path).map_err(unreadable)?;
        texts.extend(demo::parse::parse(&bytes.into()).lines.into_iter().map(|line| line.text));
    }
    Ok(texts)
}
