//! `stentor admin rescue`: shows what the recovery of shards without a majority may lose, and starts it once the lost
//! brokers are confirmed by name.

use std::{
    io::{self, IsTerminal},
    time::Duration,
};

use clap::Args;
use serde_json::json;
use stentor_cli_core::{api::Api, args::ContextArgs, failure::Failure, output::Output, timestamp};
use stentor_control::health::in_short;
use stentor_proto::{
    method::admin,
    v1::{RescueRequest, RescueResponse, RescuedShard},
};
use tokio::time::Instant;

/// How long the rescued shards may take to elect their leaders.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Options of `admin rescue`.
#[derive(Debug, Args)]
pub struct RescueArgs {
    #[command(flatten)]
    context: ContextArgs,
    /// Only show what may be lost
    #[arg(long, conflicts_with = "confirm_lost")]
    dry_run: bool,
    /// The brokers whose data directories are lost for good; they can never take part again
    #[arg(long, value_name = "BROKER,…", value_delimiter = ',')]
    confirm_lost: Vec<String>,
    /// Start shards of which no replica is left again, empty
    #[arg(long)]
    confirm_empty_shards: bool,
}

/// With `promote_region`, the rescue makes that standby region the primary one.
pub(crate) async fn run(args: RescueArgs, promote_region: String, output: Output) -> Result<(), Failure> {
    let api = crate::api(&args.context)?;
    let RescueArgs { dry_run, mut confirm_lost, confirm_empty_shards, .. } = args;
    let request = RescueRequest { promote_region, ..RescueRequest::default() };
    let plan = api.call::<admin::Rescue>(request.clone()).await?;
    if confirm_lost.is_empty() {
        print(&plan, output)?;
        if dry_run || plan.lost.is_empty() {
            return Ok(());
        }
        if !request.promote_region.is_empty() {
            output
                .notice("stop these brokers or keep all callers from them first: what they still acknowledge is lost");
        }
        confirm_lost = prompt(&plan, confirm_empty_shards, output).await?;
    }
    let mut done = api.call::<admin::Rescue>(RescueRequest { confirm_lost, confirm_empty_shards, ..request }).await?;
    if done.done || !plan.lost.is_empty() {
        // A retried call reports only what its earlier attempts have left to do.
        let earlier = plan.shards.iter().filter(|it| done.shards.iter().all(|other| other.shard != it.shard));
        done.shards.extend(earlier.cloned().collect::<Vec<_>>());
        done.shards.sort_by_key(|it| it.shard);
        done = RescueResponse { shards: done.shards, done: true, ..plan };
    }
    print(&done, output)?;
    output.flush()?;
    if done.done { wait_for_leaders(&api).await } else { Ok(()) }
}

/// Asks on a terminal for the names of the lost brokers. Elsewhere it fails with the flags that confirm the plan.
async fn prompt(plan: &RescueResponse, may_be_empty: bool, output: Output) -> Result<Vec<String>, Failure> {
    output.flush()?;
    let (lost, has_empty) = (plan.lost.join(","), plan.shards.iter().any(|it| it.survivor.is_empty()));
    let flags = format!("--confirm-lost {lost}{}", if has_empty { " --confirm-empty-shards" } else { "" });
    let unconfirmed = Failure::failed(format_args!("nothing was changed; to accept this loss, add {flags}"));
    if output.json() || !io::stdin().is_terminal() || !io::stderr().is_terminal() || has_empty && !may_be_empty {
        return Err(unconfirmed);
    }
    output.notice(&format!("type {lost} to confirm that their data directories are lost for good"));
    let line = tokio::task::spawn_blocking(|| io::stdin().lines().next()).await.map_err(Failure::failed)?;
    match line {
        Some(Ok(line)) if line.trim() == lost => Ok(plan.lost.clone()),
        _ => Err(unconfirmed),
    }
}

fn print(plan: &RescueResponse, output: Output) -> Result<(), Failure> {
    if output.json() {
        let shard = |it: &RescuedShard| {
            json!({ "shard": it.shard, "survivor": Some(&it.survivor).filter(|name| !name.is_empty()),
                "last_index": it.last_index, "complete_until_ms": it.complete_until_ms, "seq_floor": it.seq_floor })
        };
        let shards: Vec<_> = plan.shards.iter().map(shard).collect();
        let value =
            json!({ "rescued": plan.done, "lost": plan.lost, "shards": shards, "ends_upgrade": plan.ends_upgrade });
        return output.value(&value);
    }
    if plan.lost.is_empty() {
        return output.text("nothing to rescue: no shard has lost its majority");
    }
    output.table(&["shard", "survivor", "last entry", "may be lost"], plan.shards.iter().map(row))?;
    let lost = plan.lost.join(", ");
    output.text(&match plan.done {
        true => format!(
            "rescued; the lost data directories of {lost} are fenced. Leave running brokers as they are, start the \
             others with empty directories, and run `stentor admin verify`"
        ),
        false => format!("lost: {lost}. If one of their data directories can still be started, start it instead"),
    })
}

fn row(it: &RescuedShard) -> Vec<String> {
    let shard = if it.shard == 0 { "0 (meta)".to_owned() } else { it.shard.to_string() };
    if it.survivor.is_empty() {
        return vec![shard, "none".into(), "-".into(), "everything".into()];
    }
    let time = timestamp(it.complete_until_ms).filter(|time| !time.is_zero());
    let loss = time.map_or("every change".into(), |time| format!("changes since {time:.3}"));
    vec![shard, it.survivor.clone(), it.last_index.to_string(), loss]
}

async fn wait_for_leaders(api: &Api) -> Result<(), Failure> {
    let deadline = Instant::now() + ELECTION_TIMEOUT;
    loop {
        let without = crate::without_quorum(&crate::ask(api).await?);
        if without.is_empty() {
            return Ok(());
        }
        if Instant::now() >= deadline {
            let shards = in_short(&without);
            return Err(Failure::failed(format_args!("shards without a leader after the rescue: {shards}")));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
