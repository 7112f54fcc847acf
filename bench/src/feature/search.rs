//! `search`: one user's message searches in a large app, with the embedded index on a worker at its default settings.
//! Every page is compared with the lines that were sent.

use std::{
    io::Write,
    path::PathBuf,
    time::{Duration, Instant},
};

use bytes::Bytes;
use clap::Args;
use rand::{
    RngExt, SeedableRng,
    rngs::StdRng,
    seq::{IndexedRandom, SliceRandom},
};
use serde::Serialize;
use stentor_proto::{
    method::{admin, conversations, messages, search},
    v1,
};

use super::{Measured, check, outcome_of, wait_for};
use crate::{
    BenchError, Local, Outcome, Target,
    caller::{self, BATCH, Caller},
    parse,
    report::Phase,
};

const WORKER: &str = "worker-1";
const READER: &str = "reader";
const WRITERS: usize = 1_000;
/// The reader is in the conversations with numbers below this.
const OWN_CONVERSATIONS: usize = 50;
/// They have this many times the average of messages, as those of an active user do.
const OWN_WEIGHT: usize = 10;
/// People write a few lines in a row.
const BURST: usize = 5;
const PAGE: usize = 20;
const BUILD_TIMEOUT: Duration = Duration::from_secs(1_800);
const FOUND_TIMEOUT: Duration = Duration::from_secs(60);
const FOUND_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The size of the app, and the limits.
#[derive(Debug, Clone, Serialize, Args)]
pub struct SearchSettings {
    /// Messages in the app, such as 50k or 1M
    #[arg(long, value_name = "N", default_value = "1M", value_parser = parse::amount)]
    messages: usize,
    /// Conversations in the app, at least 50; default: one per 20 messages
    #[arg(long, value_name = "N", value_parser = parse_conversations)]
    conversations: Option<usize>,
    /// Chat logs as for `dev --demo`, a file or a folder; default: the bundled sample
    #[arg(long, value_name = "PATH")]
    pub data: Option<PathBuf>,
    /// Measured searches
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = parse::count(1..=1_000_000))]
    queries: usize,
    /// Messages whose time until they are found is measured
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = parse::count(1..=10_000))]
    new_messages: usize,
    /// Fail if the 99th percentile of searches is higher
    #[arg(long, value_name = "MS", default_value_t = 100.0, value_parser = parse::rate)]
    p99_ms: f64,
    /// Fail if a new message is found later
    #[arg(long, value_name = "MS", default_value_t = 2000.0, value_parser = parse::rate)]
    found_ms: f64,
    /// Fail if the worker's peak resident memory is higher
    #[arg(long, value_name = "MB", default_value_t = 512.0, value_parser = parse::rate)]
    memory_mb: f64,
}

fn parse_conversations(text: &str) -> Result<usize, String> {
    let count = parse::amount(text)?;
    if count < OWN_CONVERSATIONS { Err(format!("at least {OWN_CONVERSATIONS}")) } else { Ok(count) }
}

/// A search, and the fewest messages that it must find.
type Query = (v1::SearchRequest, usize);

pub(super) async fn run(
    cluster: &mut Local,
    settings: &SearchSettings,
    texts: &[Bytes],
) -> Result<Measured, BenchError> {
    let texts: Vec<&str> = texts.iter().filter_map(|text| str::from_utf8(text).ok()).collect();
    let conversations = settings.conversations.unwrap_or((settings.messages / 20).max(OWN_CONVERSATIONS));
    let messages = draw_messages(&texts, settings.messages, conversations);
    let own: Vec<&str> = messages.iter().filter(|(at, _)| *at < OWN_CONVERSATIONS).map(|(_, text)| *text).collect();
    let queries = draw_queries(&own, settings.queries)?;

    let target = start_index(cluster).await?;
    let (admin, reader) = (Caller::admin(&target)?, Caller::user(&target, READER).await?);
    wait_until_indexed(&admin, 0).await?;
    let began = Instant::now();
    fill(&admin, conversations, &messages).await?;
    let load_s = began.elapsed().as_secs_f64();
    wait_until_indexed(&admin, messages.len()).await?;
    let indexed_s = began.elapsed().as_secs_f64();
    search_all(&reader, &queries[..1]).await?;
    let mut searches = search_all(&reader, &queries).await?;
    let found = time_until_found(&reader, settings.new_messages).await?;

    let began = Instant::now();
    let rebuild = v1::ChangeSearchRequest { rebuild: true, client_id: "rebuild".into(), ..Default::default() };
    admin.call::<admin::ChangeSearch>(&rebuild).await?;
    let status = wait_until_indexed(&admin, 0).await?;
    let rebuild_s = began.elapsed().as_secs_f64();
    let is_complete = status.documents == (messages.len() + settings.new_messages) as u64;
    check(is_complete, || format!("the rebuilt index has {} documents", status.documents))?;
    search_all(&reader, &queries[..queries.len().min(100)]).await?;

    let (mut measured, peak_mb) = (Measured::default(), worker_peak_mb(&target)?);
    measured.limit("the searches' p99 in ms", searches.latency.p99_ms, settings.p99_ms);
    measured.limit("the time in ms until a message is found", found.latency.max_ms, settings.found_ms);
    measured.limit("the worker's peak memory in MB", peak_mb, settings.memory_mb);
    let figures = [
        ("load_s", load_s),
        ("indexed_after_s", indexed_s),
        ("rebuild_s", rebuild_s),
        ("index_mb", status.bytes as f64 / 1e6),
        ("worker_peak_mb", peak_mb),
    ];
    searches.figures.extend(figures.map(|(name, value)| (name.to_owned(), value)));
    measured.phases = vec![Phase::new("search", vec![searches]), Phase::new("sent until found", vec![found])];
    Ok(measured)
}

async fn start_index(cluster: &mut Local) -> Result<Target, BenchError> {
    let path = cluster.dir().join("config").join(format!("{WORKER}.toml"));
    let config = std::fs::OpenOptions::new().append(true).open(path);
    let appended =
        config.and_then(|mut file| file.write_all(b"\n[search]\nfolder = \"../search\"\nlisten = \"127.0.0.1:0\"\n"));
    appended.map_err(BenchError::io("configure the worker"))?;
    cluster.run(&["cluster", "stop", WORKER]).await?;
    cluster.run(&["cluster", "start", WORKER]).await?;
    cluster.target()
}

async fn wait_until_indexed(admin: &Caller, messages: usize) -> Result<v1::SearchStatus, BenchError> {
    wait_for("the complete index", BUILD_TIMEOUT, async || {
        let status = admin.call::<admin::GetSearchStatus>(&v1::GetSearchStatusRequest {}).await?;
        Ok((status.state == "ready" && status.documents >= messages as u64).then_some(status))
    })
    .await
}

fn worker_peak_mb(target: &Target) -> Result<f64, BenchError> {
    let pid = target.nodes().iter().find(|node| node.name == WORKER).and_then(|node| node.pid);
    let peak_kib = pid.and_then(|pid| procfs::process::Process::new(pid as i32).ok()?.status().ok()?.vmhwm);
    Ok(peak_kib.ok_or_else(|| BenchError::cluster("the worker has ended"))? as f64 * 1024.0 / 1e6)
}

fn conversation(number: usize) -> String {
    format!("talk-{number}")
}

fn writer(conversation: usize) -> String {
    format!("writer-{}", conversation % WRITERS)
}

/// Texts with their conversations' numbers. Each conversation's messages are spread over the whole load.
fn draw_messages<'a>(texts: &[&'a str], count: usize, conversations: usize) -> Vec<(usize, &'a str)> {
    let mut random = StdRng::seed_from_u64(1);
    let own = (0..OWN_CONVERSATIONS).cycle().take(OWN_CONVERSATIONS * (OWN_WEIGHT - 1));
    let mut turns: Vec<usize> = (0..conversations).chain(own).collect();
    turns.shuffle(&mut random);
    (0..count).filter_map(|n| Some((turns[n / BURST % turns.len()], *texts.choose(&mut random)?))).collect()
}

async fn fill(admin: &Caller, conversations: usize, messages: &[(usize, &str)]) -> Result<(), BenchError> {
    caller::for_each(0..conversations, 32, async |n| {
        let users = [writer(n)].into_iter().chain((n < OWN_CONVERSATIONS).then(|| READER.into())).collect();
        admin.call::<conversations::Create>(&caller::group(conversation(n), users)).await.map(drop)
    })
    .await?;
    caller::for_each((0..messages.len()).step_by(BATCH), 4, async |first| {
        let batch = messages[first..].iter().take(BATCH).map(|&(n, text)| (writer(n), conversation(n), text.into()));
        admin.send_all(format!("batch-{first}"), batch).await
    })
    .await
}

/// The parts between blanks. Only those that consist of letters are certainly words; the others become empty.
fn plain_words(text: &str) -> Vec<String> {
    let word =
        |part: &str| if part.bytes().all(|b| b.is_ascii_alphabetic()) { part.to_lowercase() } else { String::new() };
    text.split_whitespace().map(word).collect()
}

/// Words, pairs, phrases and prefixes from the reader's own messages.
fn draw_queries(texts: &[&str], count: usize) -> Result<Vec<Query>, BenchError> {
    let lines: Vec<Vec<String>> = texts.iter().map(|text| plain_words(text)).collect();
    let pairs: Vec<&[String]> =
        lines.iter().flat_map(|line| line.windows(2)).filter(|pair| !pair.contains(&String::new())).collect();
    let lines_with = |is_match: &dyn Fn(&[String]) -> bool| lines.iter().filter(|line| is_match(line)).count();
    let mut random = StdRng::seed_from_u64(2);
    let query = |n: usize| {
        let too_few = || BenchError::Settings("the chat logs have too few words of plain letters".into());
        let pair = *pairs.choose(&mut random).ok_or_else(too_few)?;
        let (first, second) = (&pair[0], &pair[1]);
        let (query, least) = match n % 5 {
            2 => (format!("{second} {first}"), lines_with(&|line| line.contains(first) && line.contains(second))),
            3 => (format!("\"{first} {second}\""), lines_with(&|line| line.windows(2).any(|other| other == pair))),
            4 => (format!("{first:.3}*"), lines_with(&|line| line.contains(first))),
            _ => (first.clone(), lines_with(&|line| line.contains(first))),
        };
        let newest_first = random.random_bool(0.3);
        Ok((v1::SearchRequest { query, newest_first, limit: PAGE as u32, ..Default::default() }, least))
    };
    (0..count).map(query).collect()
}

/// A page must be full if the reader has enough matches, and it must have no other user's.
async fn search_all(reader: &Caller, queries: &[Query]) -> Result<Outcome, BenchError> {
    let (readable, mut latencies): (Vec<_>, _) = ((0..OWN_CONVERSATIONS).map(conversation).collect(), Vec::new());
    for (request, least) in queries {
        let began = Instant::now();
        let v1::SearchResponse { hits, next, .. } = reader.call::<search::Messages>(request).await?;
        latencies.push(began.elapsed());
        let is_full = hits.len() == PAGE || (hits.len() >= *least && next.is_empty());
        check(is_full, || format!("`{}` found {} of at least {least} messages", request.query, hits.len()))?;
        let is_right = |hit: &v1::SearchHit| readable.contains(&hit.conversation) && !hit.highlights.is_empty();
        check(hits.iter().all(is_right), || {
            format!("`{}` has a foreign hit, or one without a highlight", request.query)
        })?;
    }
    Ok(outcome_of(latencies))
}

/// The times from the start of a send until a search returns the message.
async fn time_until_found(reader: &Caller, count: usize) -> Result<Outcome, BenchError> {
    let mut latencies = Vec::new();
    for n in 0..count {
        let (text, began) = (format!("fresh{n}x"), Instant::now());
        let request = v1::SearchRequest { query: text.clone(), ..Default::default() };
        let conversation = conversation(n % OWN_CONVERSATIONS);
        reader
            .call::<messages::Send>(&v1::Send { conversation, client_id: text.clone(), text, ..Default::default() })
            .await?;
        while reader.call::<search::Messages>(&request).await?.hits.is_empty() {
            if began.elapsed() > FOUND_TIMEOUT {
                return Err(BenchError::Late("the hit for a new message".into()));
            }
            tokio::time::sleep(FOUND_POLL_INTERVAL).await;
        }
        latencies.push(began.elapsed());
    }
    Ok(outcome_of(latencies))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_know_their_fewest_hits() {
        let queries = draw_queries(&["Hello world", "world x1 hello", "hello, again"], 5).unwrap();
        let queries: Vec<_> = queries.iter().map(|(request, least)| (request.query.as_str(), *least)).collect();
        assert_eq!(queries, [("hello", 2), ("hello", 2), ("world hello", 2), ("\"hello world\"", 1), ("hel*", 2)]);
        assert!(matches!(draw_queries(&["one", "1 2"], 1), Err(BenchError::Settings(_))));
    }
}
