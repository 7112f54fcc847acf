//! `inbox`: the first page of one user's many conversations, each with unread messages.

use std::time::Duration;

use clap::Args;
use serde::Serialize;
use stentor_proto::{method::conversations, v1};

use super::{Measured, check, measure_call, median_cpu_ms, restart, settle};
use crate::{
    BenchError, Local,
    caller::{self, BATCH, Caller},
    parse,
    report::Phase,
};

const READER: &str = "reader";
const WRITER: &str = "writer";
const PAGE: usize = 50;
/// This stays within the rate of a user's calls.
const CALL_INTERVAL: Duration = Duration::from_millis(500);

/// The size of the inbox.
#[derive(Debug, Clone, Serialize, Args)]
pub struct InboxSettings {
    /// Conversations of the user
    #[arg(long, value_name = "N", default_value_t = 5000, value_parser = parse::count(1..=1_000_000))]
    conversations: usize,
    /// Unread messages in each
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = parse::count(1..=1_000_000))]
    unread: usize,
    /// Measured calls
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = parse::count(1..=10_000))]
    calls: usize,
    /// Fail if the median call takes more CPU time
    #[arg(long, value_name = "MS", default_value_t = 100.0, value_parser = parse::rate)]
    limit_ms: f64,
}

pub(super) async fn run(cluster: &mut Local, settings: &InboxSettings) -> Result<Measured, BenchError> {
    let target = cluster.target()?;
    fill(&Caller::admin(&target)?, settings).await?;
    settle(&target).await?;
    let (reader, mut calls) = (Caller::user(&target, READER).await?, Vec::new());
    for _ in 0..settings.calls {
        calls.push(measure_call(&target, first_page(&reader, settings)).await?);
        tokio::time::sleep(CALL_INTERVAL).await;
    }
    let target = restart(cluster).await?;
    let reader = Caller::user(&target, READER).await?;
    let cold = measure_call(&target, first_page(&reader, settings)).await?;

    let (mut measured, warm) = (Measured::default(), Phase::new("first page", calls));
    measured.limit("the median call's CPU time in ms", median_cpu_ms(&warm), settings.limit_ms);
    measured.phases = vec![warm, Phase::new("after a restart", vec![cold])];
    Ok(measured)
}

async fn fill(admin: &Caller, settings: &InboxSettings) -> Result<(), BenchError> {
    caller::for_each(0..settings.conversations, 16, async |number| {
        let id = format!("inbox-{number}");
        admin.call::<conversations::Create>(&caller::group(id.clone(), vec![WRITER.into(), READER.into()])).await?;
        for first in (0..settings.unread).step_by(BATCH) {
            let message = |n| (WRITER.into(), id.clone(), format!("{:.<100}", format!("message {n} ")));
            admin.send_all(first.to_string(), (first..settings.unread).take(BATCH).map(message)).await?;
        }
        Ok(())
    })
    .await
}

async fn first_page(reader: &Caller, settings: &InboxSettings) -> Result<(), BenchError> {
    let request = v1::InboxRequest { limit: PAGE as u32, ..Default::default() };
    let v1::InboxResponse { entries, unread, .. } = reader.call::<conversations::Inbox>(&request).await?;
    let is_complete = |entry: &v1::InboxEntry| {
        entry.last_message.is_some() && entry.conversation.as_ref().is_some_and(|c| c.unread == settings.unread as u64)
    };
    let is_sorted = entries.is_sorted_by(|a, b| a.activity_ms >= b.activity_ms);
    let is_right = entries.len() == settings.conversations.min(PAGE) && is_sorted && entries.iter().all(is_complete);
    check(is_right, || "the page of the inbox".into())?;
    let expected = v1::UnreadTotal {
        conversations: settings.conversations as u32,
        messages: (settings.conversations * settings.unread) as u64,
        ..Default::default()
    };
    check(unread == Some(expected), || format!("the total is {unread:?} instead of {expected:?}"))
}
