//! The gossip task: sends and receives datagrams and runs timers. Invalid datagrams are dropped.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    time::Duration,
};

use stentor_proto::internal::NodeCard;
use stentor_transport::{
    Address, Host,
    bind::BindError,
    datagram::{Datagrams, MAX_BYTES, address_towards, open},
};
use tokio::{task::JoinSet, time::sleep_until};

use crate::{Gossip, GossipConfig, protocol::Outgoing};

/// Datagrams that are taken before anything else is done.
const BURST: usize = 256;
/// How often the names of other nodes are resolved anew: while this one is alone, and afterwards.
const RESOLVE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// An address of no machine (RFC 5737), for the interface that leads away from this one.
const ELSEWHERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), 9);

/// Begins to gossip. `usual` is where a node listens whose configuration does not say it; if that is taken, the node goes on
/// alone. `seeds` are other nodes. The tasks end when they are dropped.
///
/// # Errors
/// The configured port is taken, or not this machine's.
pub async fn start(
    host: &Host,
    config: &GossipConfig,
    (usual, seeds): (SocketAddr, Vec<Address>),
    card: NodeCard,
    tasks: &mut JoinSet<()>,
) -> Result<Gossip, BindError> {
    let listen = config.listen.clone().unwrap_or_else(|| usual.into());
    let socket = match listen.bind(|addr| host.listen_datagrams(addr)).await {
        Ok(socket) => socket,
        Err(error) if config.listen.is_none() => {
            tracing::warn!(
                event = "gossip_off",
                %error,
                "no presence here, nor news of other nodes: set `listen` in `[gossip]`"
            );
            None
        }
        Err(error) => return Err(error),
    };
    let Some(socket) = socket else {
        let gossip = Gossip::alone(host.clone(), card);
        tasks.spawn(alone(gossip.clone()));
        return Ok(gossip);
    };
    let addr = own_address(socket.local_addr(), config.address.as_ref(), &seeds).await;
    tracing::debug!(%addr, "gossips");
    let gossip = Gossip::new(host.clone(), addr, card);
    tasks.spawn(run(gossip.clone(), socket));
    tasks.spawn(seek(gossip.clone(), seeds));
    Ok(gossip)
}

/// Where others find this node.
async fn own_address(local: SocketAddr, configured: Option<&Address>, seeds: &[Address]) -> SocketAddr {
    if let Some(configured) = configured {
        match configured.resolve().await.ok().and_then(|all| all.first().copied()) {
            Some(addr) => return addr,
            None => {
                tracing::warn!(
                    event = "gossip_address_unusable",
                    address = %configured,
                    "the address of `[gossip]` cannot be resolved"
                )
            }
        }
    }
    for seed in seeds {
        let found = seed.resolve().await.unwrap_or_default();
        if let Some(addr) = found.into_iter().find_map(|seed| address_towards(local, seed).ok()) {
            return addr;
        }
    }
    // Names of others may not be known yet; nothing is sent there.
    address_towards(local, ELSEWHERE).unwrap_or(local)
}

async fn run(gossip: Gossip, socket: Datagrams) {
    let mut buffer = Box::new([0; MAX_BYTES]);
    loop {
        let due = gossip.step(|out, key| socket.send(key, &out.bytes, out.to));
        tokio::select! {
            received = socket.receive(&mut buffer) => {
                // Linux tells here that an earlier datagram reached nobody.
                if let Ok(datagram) = received {
                    gossip.take(datagram);
                }
                for _ in 0..BURST {
                    let Some(datagram) = socket.try_receive(&mut buffer) else { break };
                    gossip.take(datagram);
                }
            }
            () = gossip.0.wake.notified() => {}
            () = sleep_until(due) => {}
        }
    }
}

/// What a node knows of its own users changes with the time, too.
async fn alone(gossip: Gossip) {
    loop {
        let due = gossip.step(|_, _| {});
        tokio::select! {
            () = gossip.0.wake.notified() => {}
            () = sleep_until(due) => {}
        }
    }
}

async fn seek(gossip: Gossip, seeds: Vec<Address>) {
    loop {
        let mut found = Vec::new();
        for seed in &seeds {
            found.extend(seed.resolve().await.unwrap_or_default());
        }
        let is_alone = {
            let mut state = gossip.0.state.lock();
            state.gossip.set_seeds(found);
            state.gossip.nodes().len() < 2
        };
        tokio::time::sleep(if is_alone { RESOLVE.0 } else { RESOLVE.1 }).await;
    }
}

impl Gossip {
    /// Does what is due, and tells when to come again.
    fn step(&self, mut send: impl FnMut(&Outgoing, &stentor_proto::Bytes)) -> tokio::time::Instant {
        let (now_ms, wall_ms) = (self.now_ms(), self.0.host.wall_ms());
        let (out, key, due_ms) = {
            let mut state = self.0.state.lock();
            state.gossip.tick(now_ms, wall_ms);
            let changed = state.gossip.take_changed();
            state.watchers.tell(changed);
            (state.gossip.take_out(), state.keys.seals(now_ms).cloned(), state.gossip.due_ms())
        };
        let detours = std::mem::take(&mut *self.0.detours.lock());
        if let Some(key) = key {
            out.iter().for_each(|out| send(out, &key));
            detours.into_iter().for_each(|(to, bytes)| send(&Outgoing { to, bytes }, &key));
        }
        // Time is counted in whole ms: what is due now is done in the next one.
        self.0.started + Duration::from_millis(due_ms.max(now_ms + 1))
    }

    fn take(&self, datagram: &[u8]) {
        let (now_ms, wall_ms) = (self.now_ms(), self.0.host.wall_ms());
        let keys = self.0.state.lock().keys.opens(now_ms).to_vec();
        if let Some(message) = open(&keys, datagram) {
            let detours = {
                let mut state = self.0.state.lock();
                state.gossip.receive(now_ms, wall_ms, message);
                state.gossip.take_detours()
            };
            self.take_detours(detours);
        }
    }
}
