//! `flood`: the latency of ordinary sends, alone and beside one user who sends and creates as fast as possible on every
//! transport.

use std::{
    convert::Infallible,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use clap::Args;
use futures_util::{FutureExt, future::LocalBoxFuture, future::try_join_all, stream};
use http_body_util::BodyExt;
use serde::Serialize;
use serde_json::json;
use stentor_client::{ConversationId, Message, UserId};
use stentor_proto::{
    frame::ClientFrame,
    method::{Method, admin, conversations, messages},
    v1::{self, messages_client::MessagesClient},
};
use stentor_transport::{unary, websocket};
use tonic::Code;

use super::{Measured, check};
use crate::{
    BenchError, Local, Observer, Pace, Target, Timing,
    body::{Bodies, BodySize},
    caller::{self, Caller},
    parse,
    report::Phase,
    scenario::{
        Stop,
        send::{SendLoad, SendSettings},
    },
    workers::{self, Rhythm},
};

const FLOODER: &str = "flooder";
const CONVERSATION: &str = "flood";
/// All nodes follow a setting within this time.
const SETTING_DELAY: Duration = Duration::from_secs(5);

/// The ordinary users and the flooder.
#[derive(Debug, Clone, Serialize, Args)]
pub struct FloodSettings {
    /// How long each measurement takes
    #[arg(long, value_name = "S", default_value_t = 20.0, value_parser = parse::seconds)]
    seconds: f64,
    /// Pairs of measurements, alone and beside the flood
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = parse::count(1..=100))]
    rounds: usize,
    /// Ordinary users, each with one conversation
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = parse::count(1..=1_000))]
    users: usize,
    /// Their messages per second in all
    #[arg(long, value_name = "N", default_value_t = 400.0, value_parser = parse::rate)]
    rate: f64,
    /// The flooder's unanswered calls per port and protocol
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = parse::count(1..=10_000))]
    calls: usize,
    /// Leave the preset for people off
    #[arg(long)]
    no_preset: bool,
    /// Fail if the flood multiplies the median p99 by more
    #[arg(long, value_name = "FACTOR", default_value_t = 2.0, value_parser = parse::rate)]
    limit: f64,
    /// Report that factor without judging it
    #[arg(long, conflicts_with = "limit")]
    no_speed_limits: bool,
}

/// The outcomes of the flooder's unary calls.
#[derive(Debug, Default)]
struct Counts {
    accepted: AtomicU64,
    limited: AtomicU64,
}

/// One transport's part of the flood. It ends only by failing.
type Flooding<'a> = LocalBoxFuture<'a, Result<Infallible, BenchError>>;

pub(super) async fn run(
    cluster: &mut Local,
    settings: &FloodSettings,
    texts: Vec<Bytes>,
) -> Result<Measured, BenchError> {
    let target = cluster.target()?;
    let admin = Caller::admin(&target)?;
    let safeguards = v1::SetSafeguardsRequest { people_rates: Some(!settings.no_preset), isolate_apps: None };
    admin.call::<admin::SetSafeguards>(&safeguards).await?;
    admin.call::<conversations::Create>(&caller::group(CONVERSATION.into(), vec![FLOODER.into()])).await?;
    tokio::time::sleep(SETTING_DELAY).await;

    let sends =
        SendSettings { conversations: settings.users, window: 1_024, sessions: settings.users, body: BodySize::Real };
    let mut load = SendLoad::prepare(&target, &sends, Bodies::real(texts)).await?;
    let timing = Timing { warm_up_s: settings.seconds.min(3.0), seconds: settings.seconds, repeats: 1 };
    let how = (Rhythm::Steady, Pace::Open { rate_per_s: settings.rate }, timing);
    let (mut alone, mut beside) = (Vec::new(), Vec::new());
    for _ in 0..settings.rounds {
        alone.extend(Box::pin(workers::alone(&target, &mut load, how, &Observer::default())).await?);
        let counts = Arc::new(Counts::default());
        let flood = Flood::start(&target, settings.calls, &counts);
        let runs = Box::pin(workers::alone(&target, &mut load, how, &Observer::default())).await?;
        flood.stop().await?;
        let [accepted, limited] = [&counts.accepted, &counts.limited].map(|count| count.load(Ordering::Relaxed));
        let was_flooded = accepted > 0 && (limited > 0 || settings.no_preset);
        check(was_flooded, || format!("{accepted} of the flooder's calls were accepted and {limited} limited"))?;
        let figures = [("accepted_calls".into(), accepted as f64), ("limited_calls".into(), limited as f64)];
        beside.extend(runs.into_iter().map(|mut run| {
            run.figures.extend(figures.clone());
            run
        }));
    }
    load.close().await;
    check(alone.iter().chain(&beside).all(|run| run.count > 0), || "a measurement has no acknowledged message".into())?;

    let (alone, mut beside) = (Phase::new("alone", alone), Phase::new("beside the flood", beside));
    let (mut measured, factor) = (Measured::default(), beside.median.latency.p99_ms / alone.median.latency.p99_ms);
    beside.median.figures.insert("p99_factor".into(), factor);
    if !settings.no_speed_limits {
        measured.limit("the flood's factor on the p99", factor, settings.limit);
    }
    measured.phases = vec![alone, beside];
    Ok(measured)
}

/// A running flood. It has its own thread and runtime, so that it does not delay the tasks that measure.
struct Flood {
    stop: Stop,
    thread: tokio::task::JoinHandle<Result<(), BenchError>>,
}

impl Flood {
    fn start(target: &Target, calls: usize, counts: &Arc<Counts>) -> Self {
        let stop = Stop::default();
        let (target, counts, stopped) = (target.clone(), Arc::clone(counts), stop.clone());
        let thread = tokio::task::spawn_blocking(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.map_err(BenchError::io("start the flooder"))?.block_on(async {
                tokio::select! {
                    failed = flood(&target, calls, &counts) => failed,
                    () = stopped.wait() => Ok(()),
                }
            })
        });
        Self { stop, thread }
    }

    async fn stop(mut self) -> Result<(), BenchError> {
        self.stop.now();
        (&mut self.thread).await.map_err(BenchError::cluster)?
    }
}

impl Drop for Flood {
    fn drop(&mut self) {
        self.stop.now();
    }
}

fn spam() -> v1::Send {
    v1::Send { conversation: CONVERSATION.into(), text: "spam".into(), ..Default::default() }
}

fn new_group() -> v1::CreateRequest {
    v1::CreateRequest {
        kind: v1::ConversationKind::Group.into(),
        participants: vec!["victim".into()],
        ..Default::default()
    }
}

fn failed<E: std::fmt::Display>(transport: &'static str) -> impl Fn(E) -> BenchError {
    move |error| BenchError::Cluster(format!("the flood by {transport} failed: {error}"))
}

async fn flood(target: &Target, calls: usize, counts: &Counts) -> Result<(), BenchError> {
    let user = UserId::new(FLOODER).map_err(BenchError::cluster)?;
    let token = target.token(&user, "api")?;
    let mut parts: Vec<Flooding<'_>> =
        vec![by_websocket(target, &user).boxed_local(), by_quic(target, &user).boxed_local()];
    for address in [caller::gateway(target)?].into_iter().chain(target.apis().into_iter().take(1)) {
        let caller = Caller::new(target, address, &token)?;
        for _ in 0..calls {
            parts.push(by_grpc(caller.clone(), counts).boxed_local());
            parts.push(by_json(caller.clone(), counts).boxed_local());
        }
        parts.push(by_stream(caller).boxed_local());
    }
    try_join_all(parts).await.map(drop)
}

async fn by_grpc(caller: Caller, counts: &Counts) -> Result<Infallible, BenchError> {
    let count = |result: Result<(), tonic::Status>| match result {
        Ok(()) => Ok(counts.accepted.fetch_add(1, Ordering::Relaxed)),
        Err(status) if status.code() == Code::ResourceExhausted => Ok(counts.limited.fetch_add(1, Ordering::Relaxed)),
        Err(status) => Err(failed("gRPC")(status)),
    };
    let Caller { channel, metadata } = caller;
    loop {
        count(unary::call::<messages::Send>(channel.clone(), metadata.clone(), &spam()).await.map(drop))?;
        count(unary::call::<conversations::Create>(channel.clone(), metadata.clone(), &new_group()).await.map(drop))?;
    }
}

async fn by_json(caller: Caller, counts: &Counts) -> Result<Infallible, BenchError> {
    let calls = [
        (messages::Send::PATH, json!({ "conversation": CONVERSATION, "text": "spam" })),
        (conversations::Create::PATH, json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["victim"] })),
    ];
    loop {
        for (path, body) in &calls {
            let response = caller.post(path, body).await.map_err(failed("JSON"))?;
            let count = match response.status() {
                http::StatusCode::OK => &counts.accepted,
                http::StatusCode::TOO_MANY_REQUESTS => &counts.limited,
                status => return Err(failed("JSON")(status)),
            };
            response.into_body().collect().await.map_err(failed("JSON"))?;
            count.fetch_add(1, Ordering::Relaxed);
        }
    }
}

async fn by_stream(caller: Caller) -> Result<Infallible, BenchError> {
    let request = tonic::Request::from_parts(caller.metadata, Default::default(), stream::repeat(spam()));
    let mut answers =
        MessagesClient::new(caller.channel).send_stream(request).await.map_err(failed("SendStream"))?.into_inner();
    while answers.message().await.map_err(failed("SendStream"))?.is_some() {}
    Err(failed("SendStream")("the stream ended"))
}

/// Writes `Send` and `Create` frames, whatever the responses are.
async fn by_websocket(target: &Target, user: &UserId) -> Result<Infallible, BenchError> {
    let (mut writer, mut reader) =
        websocket::connect(&caller::gateway(target)?, &target.tls).await.map_err(failed("WebSocket"))?;
    let hello = v1::Hello {
        min_version: 1,
        max_version: 1,
        token: target.token(user, "websocket")?,
        session_nonce: rand::random::<[u8; 16]>().to_vec().into(),
        ..Default::default()
    };
    writer.write(&mut [ClientFrame::Hello(hello).to_bytes()]).await.map_err(failed("WebSocket"))?;
    reader.next().await.map_err(failed("WebSocket"))?;
    let create = v1::Request { call: Some(conversations::Create::into_call(new_group())), ..Default::default() };
    let pair =
        [ClientFrame::Send(v1::Send { send_no: 1, ..spam() }).to_bytes(), ClientFrame::Request(create).to_bytes()];
    let frames = Bytes::from(pair.concat().repeat(100));
    tokio::select! {
        () = async { while writer.write(&mut [frames.clone()]).await.is_ok() {} } => {}
        () = async { while let Ok(Some(_)) = reader.next().await {} } => {}
    }
    Err(failed("WebSocket")("the connection ended"))
}

/// Keeps the SDK's window of unanswered sends full.
async fn by_quic(target: &Target, user: &UserId) -> Result<Infallible, BenchError> {
    let client = target.device(user, "phone", 0)?.connect().await.map_err(failed("QUIC"))?;
    let conversation = ConversationId::new(CONVERSATION).map_err(BenchError::cluster)?;
    loop {
        drop(client.send_pipelined(&conversation, Message::text("spam")).await.map_err(failed("QUIC"))?);
    }
}
