//! `stentor admin region`: shows which loss of a region the cluster survives, and changes the regions' roles.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use clap::Subcommand;
use serde::Serialize;
use stentor_cli_core::{api::Api, args::ContextArgs, failure::Failure, output::Output};
use stentor_control::health::in_short;
use stentor_proto::{
    ids::ShardId,
    method::admin,
    reason::Reason,
    text::quoted,
    v1::{RegionList, SetRegionsRequest, ShardStatus, StatusResponse},
};
use tokio::time::Instant;

use crate::cluster::rescue::{self, RescueArgs};

/// A switch fails if no further vote moves for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A switch is refused above this lag.
const MAX_SWITCH_LAG_MS: u64 = 10_000;

/// The verbs of `admin region`.
#[derive(Debug, Subcommand)]
#[allow(missing_docs, reason = "the flattened options have their own help")]
pub enum RegionVerb {
    /// Show each region's role, and what its loss does
    Status(ContextArgs),
    /// Choose the regions that leaders prefer, or the standby region
    Set {
        #[command(flatten)]
        context: ContextArgs,
        /// The regions that leaders prefer, the best first; empty: none
        #[arg(long, value_name = "REGION,…", value_delimiter = ',', required_unless_present = "standby")]
        leaders: Option<Vec<String>>,
        /// The region whose replicas have no vote; empty: none
        #[arg(long, value_name = "REGION")]
        standby: Option<String>,
    },
    /// Exchange the roles of the primary and the standby region, without loss
    Switch {
        #[command(flatten)]
        context: ContextArgs,
        /// The standby region, which becomes the primary
        region: String,
    },
    /// Make the standby region the primary after the loss of the other. Without confirmation or --dry-run, it only says
    /// what may be lost, with exit code 1
    Promote {
        #[command(flatten)]
        rescue: RescueArgs,
        /// The standby region
        #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
        region: String,
    },
}

/// A region with brokers.
#[derive(Debug, Default, Serialize)]
pub struct Region {
    /// Its name.
    #[serde(rename = "region")]
    pub name: String,
    /// Its replicas have no vote.
    pub standby: bool,
    brokers: usize,
    brokers_up: usize,
    voters: usize,
    leaders: u32,
    /// The shards that have no majority without it.
    pub needed_by: BTreeSet<u32>,
}

/// The regions of a cluster's brokers, by name.
pub fn regions(cluster: &StatusResponse) -> Vec<Region> {
    let brokers = cluster.nodes.iter().filter(|node| node.role == "broker" && !node.region.is_empty());
    let mut all = BTreeMap::<&str, (Region, BTreeSet<&String>)>::new();
    for node in brokers {
        let (region, names) = all.entry(&node.region).or_default();
        names.insert(&node.name);
        region.brokers_up += usize::from(node.state == "up");
        region.leaders += node.leaders;
    }
    let complete = |(name, (region, names)): (&str, (Region, BTreeSet<&String>))| {
        let voters = |shard: &ShardStatus| shard.voters.iter().filter(|voter| names.contains(voter)).count();
        let needed_by = cluster.shards.iter().filter(|shard| 2 * voters(shard) >= shard.voters.len());
        Region {
            name: name.into(),
            standby: standby(cluster) == name,
            brokers: names.len(),
            voters: cluster.shards.iter().map(voters).sum(),
            needed_by: needed_by.map(|shard| shard.shard).collect(),
            ..region
        }
    };
    all.into_iter().map(complete).collect()
}

/// Whether a promotion makes up for the loss of a region. It is refused while any other region with votes answers.
pub fn can_promote(regions: &[Region]) -> bool {
    matches!(regions, [one, other] if one.standby || other.standby)
}

/// The standby region; empty: there is none.
pub fn standby(cluster: &StatusResponse) -> &str {
    cluster.regions.as_ref().map_or("", |regions| &regions.standby)
}

/// The age of the oldest entry that the standby region lacks; `None` unless the leaders of all shards have reported it.
pub fn standby_lag_ms(cluster: &StatusResponse) -> Option<u64> {
    cluster.shards.iter().try_fold(0, |lag_ms, shard| Some(shard.standby_lag_ms?.max(lag_ms)))
}

impl Region {
    /// The shards that stop with the region, as a short text.
    pub fn stopped_shards(&self) -> String {
        in_short(&self.needed_by.iter().copied().map(ShardId).collect())
    }
}

pub(crate) async fn run(verb: RegionVerb, output: Output) -> Result<(), Failure> {
    match verb {
        RegionVerb::Status(context) => print(&crate::ask(&crate::api(&context)?).await?, output),
        RegionVerb::Set { context, leaders, standby } => {
            let names = |names: Vec<String>| names.into_iter().filter(|name| !name.is_empty()).collect();
            let leaders = leaders.map(|list| RegionList { regions: names(list) });
            crate::api(&context)?.call::<admin::SetRegions>(SetRegionsRequest { leaders, standby }).await?;
            let text = "set; replicas and leaders follow in the background, see `stentor admin region status`";
            output.result(&serde_json::json!({ "ok": true }), text)
        }
        RegionVerb::Switch { context, region } => switch(&crate::api(&context)?, &region, output).await,
        RegionVerb::Promote { rescue, region } => rescue::run(rescue, region, output).await,
    }
}

/// A repeat finds the roles exchanged, and only waits.
async fn switch(api: &Api, region: &str, output: Output) -> Result<(), Failure> {
    let cluster = crate::ask(api).await?;
    let (named, others): (Vec<_>, Vec<_>) = regions(&cluster).into_iter().partition(|it| it.name == region);
    let ([named], [other]) = (&named[..], &others[..]) else {
        let text = format!("a switch needs two regions, of which {} is one", quoted(region));
        return Err(Failure::Refused(Reason::Malformed.with(text)));
    };
    if !other.standby {
        if !named.standby {
            return Err(Failure::Refused(
                Reason::Malformed.with("the cluster has no standby region; see `admin region set`"),
            ));
        }
        if other.brokers_up == 0 && !other.needed_by.is_empty() {
            let text = format!("the region {} does not answer; see `admin region promote`", other.name);
            return Err(Failure::Refused(Reason::TooFewBrokers.with(text)));
        }
        // The reverse of an unfinished switch does not depend on the lag.
        if named.voters == 0 && standby_lag_ms(&cluster).is_none_or(|lag_ms| lag_ms > MAX_SWITCH_LAG_MS) {
            return Err(Failure::Refused(Reason::Unavailable.with(format!("the region {region} has not caught up"))));
        }
        api.call::<admin::SetRegions>(SetRegionsRequest { leaders: None, standby: Some(other.name.clone()) }).await?;
    }
    let spinner = output.spinner("the votes move");
    let cluster = wait_for_votes(api, &other.name).await;
    spinner.finish_and_clear();
    print(&cluster?, output)
}

async fn wait_for_votes(api: &Api, standby: &str) -> Result<StatusResponse, Failure> {
    let (mut fewest, mut deadline) = (usize::MAX, Instant::now() + STALL_TIMEOUT);
    loop {
        let cluster = crate::ask(api).await?;
        let left = regions(&cluster).iter().filter(|it| it.name == standby).map(|it| it.voters).sum();
        if left == 0 && cluster.shards.iter().all(|shard| shard.quorum && shard.settled) {
            return Ok(cluster);
        }
        if left < fewest {
            (fewest, deadline) = (left, Instant::now() + STALL_TIMEOUT);
        } else if Instant::now() >= deadline {
            return Err(Failure::failed(format_args!(
                "the region {standby} still has {left} voters; the switch goes on, see `stentor doctor`"
            )));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn print(cluster: &StatusResponse, output: Output) -> Result<(), Failure> {
    let (all, lag_ms) = (regions(cluster), standby_lag_ms(cluster));
    let preferred = cluster.regions.as_ref().map_or(&[][..], |regions| &regions.leaders);
    if output.json() {
        return output.value(&serde_json::json!({ "regions": all, "leaders": preferred, "standby_lag_ms": lag_ms }));
    }
    if all.is_empty() {
        return output.text("no broker has a `region`");
    }
    let (has_standby, can_promote) = (all.iter().any(|region| region.standby), can_promote(&all));
    let row = |region: &Region| {
        let role = match preferred.iter().position(|name| *name == region.name) {
            _ if region.standby => "standby".to_owned(),
            Some(position) => format!("leaders, choice {}", position + 1),
            None => "voters".to_owned(),
        };
        let loss = match region.needed_by.is_empty() {
            true => "is survived".to_owned(),
            false if can_promote && !region.standby => "needs `admin region promote`".to_owned(),
            false => format!("stops shards: {}", region.stopped_shards()),
        };
        let brokers = format!("{} of {}", region.brokers_up, region.brokers);
        vec![region.name.clone(), role, brokers, region.voters.to_string(), region.leaders.to_string(), loss]
    };
    output.table(&["region", "role", "brokers up", "voters", "leaders", "its loss"], all.iter().map(row))?;
    match lag_ms {
        Some(lag_ms) => output.text(&format!("the standby is at most {lag_ms} ms behind")),
        None if has_standby => output.text("the standby's lag is unknown"),
        None if standby(cluster).is_empty() => Ok(()),
        None => output.text(&format!("the standby region {} has no brokers", standby(cluster))),
    }
}
