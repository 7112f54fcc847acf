//! The scripted brokers' servers: the internal gRPC service over real TLS.

use std::{collections::BTreeSet, net::SocketAddr, pin::Pin, sync::Arc, time::Duration};

use stentor_proto::{
    ids::BrokerId,
    internal::{
        self, BrokerBatch, BrokerFrame, GatewayBatch, PlacementView, WatchPlacementRequest,
        broker_frame::Frame as Out,
        broker_server::{Broker as Service, BrokerServer},
    },
    line,
};
use stentor_transport::{
    bind, grpc,
    line::{Line, Lines},
    tls::{ServerTls, TlsFiles},
};
use tokio::sync::mpsc;
use tokio_stream::{Stream, StreamExt, wrappers::UnboundedReceiverStream};
use tonic::{Request, Response, Status};

use super::broker::{Attached, World};

/// One broker's server.
pub(crate) struct Broker {
    pub(crate) addr: SocketAddr,
    server: tokio::task::JoinHandle<()>,
}

impl Broker {
    pub(crate) fn start(broker: BrokerId, world: Arc<World>, files: &TlsFiles) -> Self {
        let listener = bind::tcp("127.0.0.1:0".parse().unwrap()).unwrap();
        let addr = listener.local_addr().unwrap();
        let tls = ServerTls::peer(files).unwrap();
        let routes = tonic::service::Routes::new(BrokerServer::new(Serving { world: world.clone() }));
        let lines = Lines::default().with(line::ATTACH, move |line| attached(world.clone(), broker, line));
        let serving = grpc::serve_with(listener, &tls, (routes, lines), std::future::pending());
        Self { addr, server: tokio::spawn(async move { serving.await.unwrap() }) }
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        self.server.abort();
    }
}

struct Serving {
    world: Arc<World>,
}

async fn attached(world: Arc<World>, broker: BrokerId, line: Line) {
    let (writer, mut inbound) = line.split::<GatewayBatch>(1 << 24);
    let (out, outbound) = mpsc::unbounded_channel();
    let id = {
        let mut state = world.0.lock().unwrap();
        state.next_stream += 1;
        let id = state.next_stream;
        state.streams.push(Attached { id, broker, out, interest: BTreeSet::new() });
        id
    };
    let reading = async {
        // A broker says nothing before it was greeted.
        let mut greeted = false;
        while let Ok(Some(batch)) = inbound.next().await {
            let mut state = world.0.lock().unwrap();
            if !state.streams.iter().any(|s| s.id == id) {
                break;
            }
            batch.frames.into_iter().for_each(|frame| state.take(id, broker, frame));
            if !std::mem::replace(&mut greeted, true) {
                tokio::spawn(beat(world.clone(), id));
            }
        }
    };
    let batches = UnboundedReceiverStream::new(outbound).map(|frame| BrokerBatch { frames: vec![frame] });
    tokio::select! {
        () = reading => {}
        _ = writer.carry(batches) => {}
    }
    world.0.lock().unwrap().streams.retain(|s| s.id != id);
}

type Answers<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl Service for Serving {
    type WatchPlacementStream = Answers<PlacementView>;

    async fn read_access(
        &self,
        _: Request<stentor_proto::internal::ReadAccessRequest>,
    ) -> Result<Response<stentor_proto::internal::ReadAccessResponse>, Status> {
        Err(Status::unimplemented("this broker has no meta shard"))
    }

    async fn record_sign_out(
        &self,
        _: Request<stentor_proto::internal::Revoke>,
    ) -> Result<Response<stentor_proto::v1::SignOutResponse>, Status> {
        Err(Status::unimplemented("this broker has no meta shard"))
    }

    async fn enable_push(
        &self,
        _: Request<stentor_proto::internal::EnablePushRequest>,
    ) -> Result<Response<stentor_proto::v1::GetPushKeyResponse>, Status> {
        Err(Status::unimplemented("this broker has no meta shard"))
    }

    async fn commit_bot_webhook(
        &self,
        _: Request<stentor_proto::internal::ChangeBotWebhook>,
    ) -> Result<Response<stentor_proto::internal::BotWebhookChanged>, Status> {
        Err(Status::unimplemented("this broker has no meta shard"))
    }

    async fn commit_group(
        &self,
        _: Request<stentor_proto::internal::ChangeGroup>,
    ) -> Result<Response<stentor_proto::internal::GroupChanged>, Status> {
        Err(Status::unimplemented("this broker has no meta shard"))
    }

    async fn fetch_keys(
        &self,
        _: Request<stentor_proto::internal::FetchKeysRequest>,
    ) -> Result<Response<stentor_proto::internal::FetchKeysResponse>, Status> {
        Err(Status::unimplemented("these brokers fetch no keys"))
    }

    async fn watch_placement(
        &self,
        _: Request<WatchPlacementRequest>,
    ) -> Result<Response<Answers<PlacementView>>, Status> {
        let first = tokio_stream::once(Ok(self.world.placement()));
        let (watcher, later) = mpsc::unbounded_channel();
        self.world.0.lock().unwrap().watchers.push(watcher);
        Ok(Response::new(Box::pin(first.chain(UnboundedReceiverStream::new(later).map(Ok)))))
    }
}

async fn beat(world: Arc<World>, id: u64) {
    let mut interval = tokio::time::interval(Duration::from_millis(100));
    loop {
        interval.tick().await;
        let state = world.0.lock().unwrap();
        let Some(stream) = state.streams.iter().find(|s| s.id == id) else { return };
        if stream.broker == state.leader && !state.script.mute {
            for shard in 1..=4 {
                let beat = internal::ShardBeat { shard, term: state.term, ..Default::default() };
                let _ = stream.out.send(BrokerFrame { frame: Some(Out::Beat(beat)) });
            }
        }
    }
}
