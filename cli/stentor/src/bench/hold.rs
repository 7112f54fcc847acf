//! `stentor bench hold`: keeps devices connected until a signal comes, and prints their counts when they change.

use std::{pin::pin, time::Duration};

use stentor_bench::hold::{Census, Counts, Hold};
use stentor_cli_core::{failure::Failure, output::Output, session, shutdown::stop_signal};

use super::{args::HoldArgs, failure, stopped, there_already};

/// The shortest interval between two lines.
const PRINT_EVERY: Duration = Duration::from_millis(200);

/// Holds the devices. After the signal, it checks that all of them receive a message; a second signal ends that.
pub(super) async fn run(args: &HoldArgs, output: Output) -> Result<(), Failure> {
    let (target, _) = there_already(&args.dir)?;
    session::somebody_listens(&target.gateways()).await?;
    let (census, mut stop) = (Census::default(), pin!(stop_signal()?));
    let holding = async {
        let hold = tokio::select! {
            hold = Box::pin(Hold::connect(&target, &args.load, census.clone())) => hold.map_err(failure)?,
            () = &mut stop => return Err(stopped()),
        };
        stop.await;
        let again = stop_signal()?;
        tokio::select! {
            checked = Box::pin(hold.check()) => checked.map_err(failure)?,
            () = again => return Err(stopped()),
        }
        Ok(hold)
    };
    let hold = tokio::select! {
        hold = Box::pin(holding) => hold?,
        error = print_changes(&census, output) => return Err(error),
    };
    print(&census.counts(), output)?;
    Box::pin(hold.close()).await;
    Ok(())
}

/// Returns only when stdout fails.
async fn print_changes(census: &Census, output: Output) -> Failure {
    let mut printed = Counts::default();
    loop {
        tokio::time::sleep(PRINT_EVERY).await;
        let counts = census.counts();
        if counts != printed
            && let Err(error) = print(&counts, output)
        {
            return error;
        }
        printed = counts;
    }
}

fn print(counts: &Counts, output: Output) -> Result<(), Failure> {
    let each: Vec<String> = counts.connected.iter().map(|(gateway, devices)| format!("{gateway} {devices}")).collect();
    let (connected, lost): (usize, usize) = (counts.connected.values().sum(), counts.lost.values().sum());
    let text = format!("connected {connected} ({}), lost {lost}, delivered {}", each.join(", "), counts.delivered);
    output.result(counts, &text)?;
    output.flush()
}
