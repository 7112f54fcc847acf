//! `stentor bench peers`: measures other servers and Stentor in turn. A row without figures makes the run incomplete.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use indicatif::ProgressStyle;
use stentor_bench::{
    Timing,
    peers::{
        run::{self, News},
        table::Table,
        works,
    },
    report::Machine,
};
use stentor_cli_core::{failure::Failure, output::Output, shutdown::stop_signal};

use super::{args::PeersBenchArgs, failure};

/// Of `--quick`: a work with two peers takes less than a minute.
const QUICK: (f64, f64) = (1.0, 2.0);
const WHOLE: (f64, f64) = (3.0, 10.0);

/// Runs them and prints the table.
pub(super) async fn run(args: &PeersBenchArgs, output: Output) -> Result<(), Failure> {
    if args.list {
        return list(args.shards, output);
    }
    let (warm_up_s, seconds) = if args.quick { QUICK } else { WHOLE };
    let settings = run::Settings {
        binary: std::env::current_exe().map_err(Failure::failed)?,
        timing: Timing { warm_up_s, seconds: args.seconds.unwrap_or(seconds), repeats: args.repeats },
        only: args.only.clone(),
        first_peer: args.quick,
        nats: args.nats,
        targets: args.targets,
        shards: args.shards,
    };
    let bar = output.progress(0, "");
    if let Ok(style) = ProgressStyle::with_template("{spinner} {msg} ({elapsed})") {
        bar.set_style(style);
    }
    bar.enable_steady_tick(Duration::from_millis(200));
    if Machine::this(&std::env::temp_dir()).file_system == "tmpfs" {
        output.news("the folder for all clusters is in memory, where an fsync costs nothing: set TMPDIR");
    }
    let (shown, measured) = (bar.clone(), Mutex::new(Table::default()));
    let tell = |news: News<'_>| match news {
        News::Doing(what) => shown.set_message(what),
        News::Measured(rows) => measured.lock().unwrap_or_else(PoisonError::into_inner).rows.extend_from_slice(rows),
    };
    let stop = stop_signal()?;
    let table = tokio::select! {
        table = Box::pin(run::run(&settings, &tell)) => Some(table.map_err(failure)?),
        // Dropping the run ends every server that it started.
        () = stop => None,
    };
    bar.finish_and_clear();
    let whole = table.is_some();
    let table = table.unwrap_or_else(|| measured.into_inner().unwrap_or_else(PoisonError::into_inner));
    output.result(&table, table.text().trim_end())?;
    match table.lacking() {
        _ if !whole => Err(Failure::failed("stopped before everything was measured")),
        0 if args.targets && table.missed() > 0 => {
            Err(Failure::failed(format_args!("{} ratios missed their limits", table.missed())))
        }
        0 => Ok(()),
        lacking => Err(Failure::failed(format_args!("{lacking} of {} rows were not measured", table.rows.len()))),
    }
}

fn list(shards: u32, output: Output) -> Result<(), Failure> {
    if output.json() {
        let works = works::all(shards).into_iter().map(|work| {
            let beside: Vec<_> = work.sides.iter().map(|side| side.against.name()).collect();
            serde_json::json!({ "work": work.name, "what": work.what, "beside": beside })
        });
        return output.value(&serde_json::json!({ "works": works.collect::<Vec<_>>() }));
    }
    let rows = works::all(shards).into_iter().map(|work| {
        let beside: Vec<_> = work.sides.iter().map(|side| side.against.name()).collect();
        vec![work.name.to_owned(), work.what.to_owned(), beside.join("; ")]
    });
    output.table(&["work", "what", "beside"], rows)
}
