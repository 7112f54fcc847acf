//! `directory`: searches by name among more and more users.

use std::{ops::Range, time::Duration};

use clap::Args;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde::Serialize;
use stentor_proto::{method::users, v1};

use super::{Measured, check, measure_call, median_cpu_ms, restart, settle, usages};
use crate::{
    BenchError, Local, Outcome, Target,
    caller::{self, Caller},
    parse,
    report::Phase,
};

const GIVEN: [&str; 11] =
    ["Anna", "Björn", "Céline", "Dmitri", "Emma", "Farid", "Grace", "Hiro", "Inès", "João", "小明"];
const FAMILY: [&str; 10] =
    ["Adler", "Brown", "Costa", "Dubois", "Eriksen", "Fischer", "García", "Huang", "Ivanova", "Jones"];
const PAGE: usize = 20;
/// Each query, and the number of users that it must return.
const QUERIES: [(&str, usize); 6] =
    [("", PAGE), ("a", PAGE), ("celine gar", PAGE), ("小明", PAGE), ("needle", 1), ("nobody", 0)];
/// This stays within the rate of a user's calls.
const CALL_INTERVAL: Duration = Duration::from_millis(200);

/// The sizes of the directory.
#[derive(Debug, Clone, Serialize, Args)]
pub struct DirectorySettings {
    /// The numbers of users at which searches are measured
    #[arg(long, value_name = "N", num_args = 1.., default_values_t = [10_000, 100_000], value_parser = parse::count(2_500..=100_000_000))]
    users: Vec<usize>,
    /// Measured calls of each query
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = parse::count(1..=10_000))]
    calls: usize,
    /// Fail if the median call of a query takes more CPU time
    #[arg(long, value_name = "MS", default_value_t = 50.0, value_parser = parse::rate)]
    limit_ms: f64,
}

pub(super) async fn run(cluster: &mut Local, settings: &DirectorySettings) -> Result<Measured, BenchError> {
    let mut sizes = settings.users.clone();
    sizes.sort_unstable();
    let (mut measured, mut target, mut filled) = (Measured::default(), cluster.target()?, 0);
    for size in sizes {
        fill(&Caller::admin(&target)?, filled..size).await?;
        filled = size;
        settle(&target).await?;
        // The first search after a restart finds the caches empty.
        target = restart(cluster).await?;
        let reader = Caller::user(&target, "reader").await?;
        let before = resident_mib(&target)?;
        let mut first = search(&target, &reader, ("needle", 1)).await?;
        first.figures.insert("memory_growth_mib".into(), resident_mib(&target)? - before);
        measured.phases.push(Phase::new(format!("{size} users, first search"), vec![first]));
        for query in QUERIES {
            let mut calls = Vec::new();
            for _ in 0..settings.calls {
                calls.push(search(&target, &reader, query).await?);
            }
            let phase = Phase::new(format!("{size} users, \"{}\"", query.0), calls);
            measured.limit(&format!("the CPU time in ms of {}", phase.name), median_cpu_ms(&phase), settings.limit_ms);
            measured.phases.push(phase);
        }
    }
    Ok(measured)
}

fn resident_mib(target: &Target) -> Result<f64, BenchError> {
    Ok(usages(target)?.values().map(|usage| usage.rss_kib as f64 / 1024.0).sum())
}

async fn fill(admin: &Caller, numbers: Range<usize>) -> Result<(), BenchError> {
    caller::for_each(numbers, 32, async |n| {
        let name = match n {
            0 => "Nora Needle".into(),
            _ => format!("{} {}{n}", GIVEN[n % GIVEN.len()], FAMILY[n % FAMILY.len()]),
        };
        // Ids are as long and as random as UUIDs.
        let user = format!("{:036x}", StdRng::seed_from_u64(n as u64).random::<u128>());
        let profile = Some(v1::Profile { name: Some(name), ..Default::default() });
        admin.call::<users::UpdateProfile>(&v1::UpdateProfileRequest { user, profile }).await.map(drop)
    })
    .await
}

async fn search(target: &Target, reader: &Caller, (query, expected): (&str, usize)) -> Result<Outcome, BenchError> {
    tokio::time::sleep(CALL_INTERVAL).await;
    let request = v1::SearchUsersRequest { query: query.into(), ..Default::default() };
    measure_call(target, async {
        let found = reader.call::<users::Search>(&request).await?.users.len();
        check(found == expected, || format!("\"{query}\" found {found} users instead of {expected}"))
    })
    .await
}
