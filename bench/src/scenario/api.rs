//! `send --via api`: sends through the brokers' gRPC streams, bypassing gateways, to measure the log itself. A stream's
//! send numbers must be consecutive.

use std::{
    collections::VecDeque,
    pin::pin,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use futures_util::{FutureExt, StreamExt, TryStreamExt, future::OptionFuture, stream};
use stentor_client::ConversationKind;
use stentor_proto::v1::{
    CreateRequest, Send, SendAnswer, ShowRequest, conversations_client::ConversationsClient,
    messages_client::MessagesClient, send_answer::Answer,
};
use stentor_transport::grpc::{self, Channel};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status, metadata::AsciiMetadataValue};

use super::{
    Stop, Tasks,
    send::SendSettings,
    spread::{self, Plan},
    talk::Talk,
};
use crate::{
    BenchError, Pace, Target,
    body::Bodies,
    meter::Meters,
    pace::Schedule,
    workers::{Load, Stage},
};

/// Streams of one connection: HTTP/2 shares one window among them.
const STREAMS_PER_CHANNEL: usize = 64;
/// Devices of one user.
const DEVICES_PER_USER: usize = 200;
/// Calls at the same time while conversations are made and looked at.
const CALLS: usize = 64;
const RECONNECT_PAUSE: Duration = Duration::from_millis(100);

/// A caller of the API: one device.
#[derive(Debug, Clone)]
struct Caller {
    channel: Channel,
    bearer: AsciiMetadataValue,
    user: String,
}

/// Streams and conversations, ready to send.
#[derive(Debug)]
pub struct ApiLoad {
    plan: Plan,
    /// By lane.
    callers: Vec<Caller>,
    /// To the brokers in turn.
    channels: Arc<[Channel]>,
    talks: Vec<Arc<Talk>>,
    /// The lane that made it.
    owners: Vec<usize>,
    bodies: Arc<Bodies>,
    /// Counts on over several runs, by lane.
    numbers: Vec<u64>,
}

impl ApiLoad {
    /// Creates the conversations. `sessions` are streams here: each lane has one of its own.
    pub async fn prepare(target: &Target, settings: &SendSettings, bodies: Bodies) -> Result<Self, BenchError> {
        let plan = spread::plan(settings.conversations, settings.window, settings.sessions)?;
        if plan.lanes.iter().any(|lane| lane.conversations.len() > 1) {
            return Err(BenchError::Settings("through the API the window must be at least the conversations".into()));
        }
        let (callers, channels) = callers(target, plan.lanes.len())?;
        let mut lanes_of = vec![Vec::new(); settings.conversations];
        plan.lanes.iter().enumerate().for_each(|(n, lane)| lanes_of[lane.conversations[0]].push(n));
        let created = stream::iter(lanes_of.iter().enumerate()).map(|(n, lanes)| {
            let members: Vec<_> = lanes.iter().map(|&lane| callers[lane].user.clone()).collect();
            create(&callers[lanes[0]], target.named("api", n), members)
        });
        let talks: Vec<Arc<Talk>> = created.buffered(CALLS).try_collect().await?;
        let owners = lanes_of.iter().map(|lanes| lanes[0]).collect();
        let numbers = vec![0; plan.lanes.len()];
        Ok(Self { plan, callers, channels, talks, owners, bodies: Arc::new(bodies), numbers })
    }

    async fn count(&self) -> Result<(), BenchError> {
        let looked = stream::iter(self.talks.iter().zip(&self.owners))
            .map(|(talk, &owner)| async move { talk.check(head(&self.callers[owner], talk.id.as_str()).await?) });
        looked.buffer_unordered(CALLS).try_for_each(async |()| Ok(())).await
    }
}

impl Load for ApiLoad {
    async fn run(&mut self, pace: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        let (meters, stop) = (Arc::new(Meters::default()), Stop::default());
        let turns = stage.gather(self.plan.lanes.len()).await?;
        let began = Instant::now();
        let lanes = self.plan.lanes.iter().enumerate().map(|(number, lane)| Lane {
            number,
            window: lane.window,
            caller: self.callers[number].clone(),
            channels: Arc::clone(&self.channels),
            talk: Arc::clone(&self.talks[lane.conversations[0]]),
            bodies: Arc::clone(&self.bodies),
            meters: Arc::clone(&meters),
            stop: stop.clone(),
            last_no: self.numbers[number],
            waiting: VecDeque::new(),
            schedule: pace.schedule(began, turns.number(number), turns.of()),
        });
        let tasks = Tasks::start(lanes.map(Lane::run));
        for (number, last_no, caller) in tasks.measure(stage, &meters, &stop).await? {
            (self.numbers[number], self.callers[number]) = (last_no, caller);
        }
        self.count().await
    }
}

/// A device for each lane, at the brokers in turn.
fn callers(target: &Target, lanes: usize) -> Result<(Vec<Caller>, Arc<[Channel]>), BenchError> {
    let apis = target.apis();
    if apis.is_empty() {
        return Err(BenchError::Cluster("no broker has an API address".into()));
    }
    let count = lanes.div_ceil(STREAMS_PER_CHANNEL).max(apis.len());
    let channels = (0..count).map(|n| grpc::channel(apis[n % apis.len()].clone(), &target.tls));
    let channels = channels.collect::<Result<Vec<_>, _>>().map_err(BenchError::cluster)?;
    let caller = |lane: usize| {
        let user = target.user("caller", lane / DEVICES_PER_USER)?;
        let token = target.token(&user, &format!("stream-{}", lane % DEVICES_PER_USER))?;
        let bearer = AsciiMetadataValue::try_from(format!("Bearer {token}")).map_err(BenchError::cluster)?;
        Ok(Caller { channel: channels[lane % channels.len()].clone(), bearer, user: user.to_string() })
    };
    Ok(((0..lanes).map(caller).collect::<Result<_, BenchError>>()?, channels.into()))
}

impl Caller {
    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.metadata_mut().insert("authorization", self.bearer.clone());
        request
    }
}

async fn create(owner: &Caller, id: String, members: Vec<String>) -> Result<Arc<Talk>, BenchError> {
    let mut participants: Vec<String> = members.into_iter().filter(|user| *user != owner.user).collect();
    participants.sort_unstable();
    participants.dedup();
    let create = CreateRequest {
        conversation: id.clone(),
        kind: ConversationKind::Group as i32,
        participants,
        client_id: id.clone(),
        ..CreateRequest::default()
    };
    let failed = |status: Status| BenchError::Cluster(format!("cannot create {id}: {}", status.message()));
    ConversationsClient::new(owner.channel.clone()).create(owner.request(create)).await.map_err(failed)?;
    Ok(Arc::new(Talk::new(&id, head(owner, &id).await?)?))
}

async fn head(caller: &Caller, id: &str) -> Result<u64, BenchError> {
    let show = ShowRequest { conversation: id.to_owned(), linearizable: true };
    let shown = ConversationsClient::new(caller.channel.clone()).show(caller.request(show)).await;
    let failed = |status: Status| BenchError::Cluster(format!("cannot look at {id}: {}", status.message()));
    Ok(shown.map_err(failed)?.into_inner().head)
}

/// One stream.
struct Lane {
    number: usize,
    window: usize,
    caller: Caller,
    channels: Arc<[Channel]>,
    talk: Arc<Talk>,
    bodies: Arc<Bodies>,
    meters: Arc<Meters>,
    stop: Stop,
    last_no: u64,
    /// When those without an answer were due.
    waiting: VecDeque<Instant>,
    schedule: Option<Schedule>,
}

impl Drop for Lane {
    fn drop(&mut self) {
        self.talk.unknown.fetch_add(self.waiting.len() as u64, Ordering::Relaxed);
        self.stop.abandon(self.waiting.drain(..), self.schedule);
    }
}

impl Lane {
    /// Sends until it is told to stop; returns its own number, that of its last send, and its caller. A stream that breaks
    /// or is refused counts as an error, and continues at the next broker.
    async fn run(mut self) -> (usize, u64, Caller) {
        let mut channel = self.number;
        while let Err(status) = self.converse().await {
            self.meters.units.fail(self.number, &status.message());
            channel += 1;
            self.caller.channel = self.channels[channel % self.channels.len()].clone();
            if self.waiting.front().is_none_or(|due| self.stop.cancels(*due)) && self.stop.is_set() {
                break;
            }
            tokio::time::sleep(RECONNECT_PAUSE).await;
        }
        (self.number, self.last_no, self.caller.clone())
    }

    /// Opens a stream, which first repeats the unanswered sends.
    async fn converse(&mut self) -> Result<(), Status> {
        let (sends, queue) = mpsc::channel(self.window);
        let request = self.caller.request(ReceiverStream::new(queue));
        let mut answers = MessagesClient::new(self.caller.channel.clone()).send_stream(request).await?.into_inner();
        let (mut written_no, stop) = (self.done_no(), self.stop.clone());
        let mut stopped = pin!(stop.wait().fuse());
        loop {
            while let Some(due) = self.next_due().filter(|due| *due <= Instant::now()) {
                self.schedule.as_mut().and_then(|schedule| schedule.take(due));
                self.waiting.push_back(due);
                self.last_no += 1;
            }
            for send_no in std::mem::replace(&mut written_no, self.last_no) + 1..=self.last_no {
                sends.try_send(self.send(send_no)).map_err(|_| Status::internal("the stream takes no more"))?;
            }
            let due = self.next_due();
            if due.is_none() && self.waiting.is_empty() {
                return Ok(());
            }
            tokio::select! {
                biased;
                answer = answers.message(), if !self.waiting.is_empty() => self.answered(answer?)?,
                Some(()) = OptionFuture::from(due.map(|due| tokio::time::sleep_until(due.into()))) => {}
                () = &mut stopped => {}
            }
        }
    }

    /// `None` while the window is full, and after the stop.
    fn next_due(&self) -> Option<Instant> {
        let due = self.schedule.as_ref().map_or_else(Instant::now, Schedule::due);
        (self.waiting.len() < self.window && !self.stop.cancels(due)).then_some(due)
    }

    fn done_no(&self) -> u64 {
        self.last_no - self.waiting.len() as u64
    }

    fn send(&self, send_no: u64) -> Send {
        Send {
            conversation: self.talk.id.as_str().to_owned(),
            send_no,
            done_no: self.done_no(),
            body: self.bodies.get(send_no as usize + self.number * 31),
            ..Send::default()
        }
    }

    fn answered(&mut self, answer: Option<SendAnswer>) -> Result<(), Status> {
        match answer.and_then(|answer| answer.answer) {
            Some(Answer::Sent(_)) => {
                self.waiting.pop_front().inspect(|due| self.meters.units.note_one(self.number, due.elapsed()));
                self.talk.acknowledged.fetch_add(1, Ordering::Relaxed);
                Ok(())
            }
            // The numbers behind it cannot be taken any more.
            Some(Answer::Refused(refused)) => {
                let refusal = refused.refusal.unwrap_or_default();
                Err(Status::aborted(format!("{} ({})", refusal.message, refusal.reason)))
            }
            None => Err(Status::aborted("the stream ended")),
        }
    }
}
