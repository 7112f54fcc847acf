//! Simulates the replacement of a broker with the real planner, commands and view streams. Raft is left out, and transfers are
//! modelled: a broker sends and receives snapshots at the default rate, which its transfers share.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use stentor_control::{
    planner::{self, Broker, Duty},
    usage::Usage,
};
use stentor_engine::{apply::LEVEL, command, placement, rules};
use stentor_flow::limits;
use stentor_proto::{
    Bytes, Message,
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::{BrokerInfo, LeaderHint, PlacementRow, PlacementView, ShardPlacement},
};
use stentor_transport::view::{Decoder, Encoder};

use super::{POLL_INTERVAL, next_moves};
use crate::node::meta_view::MetaView;

const REPLICAS: usize = 3;
const ZONES: u32 = 3;
const STREAMS_PER_GATEWAY: usize = 3;

struct Transfer {
    shard: ShardId,
    sender: BrokerId,
    receiver: BrokerId,
    left_bytes: u64,
}

/// The values of each figure, one per placement change.
#[derive(Default)]
struct Samples(BTreeMap<&'static str, Vec<u128>>);

impl Samples {
    fn add(&mut self, name: &'static str, value: u128) {
        self.0.entry(name).or_default().push(value);
    }
}

struct Cluster {
    view: MetaView,
    brokers: Vec<Broker>,
    usage: Usage,
    streams: Vec<(Encoder, Decoder)>,
}

fn broker(number: u32) -> Broker {
    let id = ReplicaId::from_u64((u64::from(number) << 32) | 1);
    Broker::new(id, &format!("zone-{}", number % ZONES), Duty::Serves)
}

impl Cluster {
    /// A balanced cluster whose shards have between half and all of the size at which they split.
    fn new(brokers: u32, gateways: usize, shards: u32) -> Self {
        let size = |shard: u32| limits::SPLIT_BYTES / 200 * (100 + u64::from(shard) * 37 % 101);
        let usage = Usage { sizes: (1..=shards).map(|it| (ShardId(it), size(it))).collect(), ..Usage::default() };
        let brokers: Vec<Broker> = (1..=brokers).map(broker).collect();
        let ids: Vec<ReplicaId> = brokers.iter().map(|it| it.id).collect();
        let mut shards = placement::plan(&ids, shards, REPLICAS).unwrap();
        shards.iter_mut().for_each(|placed| placed.initialized = true);
        for step in planner::plan(&shards, &brokers, &usage, REPLICAS) {
            planner::carry_out(&mut shards, &step);
        }
        let gossip_keys = vec![Bytes::from_static(&[0; 32])];
        let view = MetaView { cluster_id: "simulated".into(), level: LEVEL, gossip_keys, ..MetaView::default() };
        let streams = (0..gateways * STREAMS_PER_GATEWAY).map(|_| Default::default()).collect();
        let mut cluster = Self { view, brokers, usage, streams };
        cluster.publish(shards, &mut Samples::default());
        cluster
    }

    /// What one of the brokers that gateways ask knows of leaders. A shard's first replica leads it.
    fn leaders(&self, asked: usize) -> Vec<LeaderHint> {
        let own = self.brokers[asked].id.to_u64();
        let hosted = self.view.placement.shards.iter().filter(|placed| placed.replicas.contains(&own));
        hosted
            .map(|it| LeaderHint { shard: it.shard, broker: ReplicaId::from_u64(it.replicas[0]).broker.0, term: 1 })
            .collect()
    }

    /// Brings a placement to all gateways. Returns the bytes of its command and of one gateway's messages.
    fn publish(&mut self, shards: Vec<ShardPlacement>, samples: &mut Samples) -> (usize, usize) {
        let entry = command::change_placement(&self.view.placement, shards.clone()).encoded_len();
        let info = |it: &Broker| {
            let name = format!("broker-{}", it.id.broker);
            BrokerInfo { broker: it.id.broker.0, peer: format!("{name}:7411"), api: format!("{name}:7412"), name }
        };
        self.view.brokers = self.brokers.iter().map(info).collect();
        self.view.placement = Arc::new(PlacementRow { version: self.view.version() + 1, shards });
        self.view.position += 1;
        let leaders: Vec<Vec<LeaderHint>> = (0..STREAMS_PER_GATEWAY).map(|asked| self.leaders(asked)).collect();
        let (mut bytes, mut encoding, mut decoding) = (0, Duration::ZERO, Duration::ZERO);
        for ((encoder, decoder), leaders) in self.streams.iter_mut().zip(leaders.iter().cycle()) {
            let began = Instant::now();
            let message = encoder.encode(self.view.snapshot(leaders.clone()))[0].encode_to_vec();
            let sent = Instant::now();
            let received = decoder.decode(PlacementView::decode(&message[..]).unwrap(), &self.view.settings).unwrap();
            decoding += sent.elapsed();
            encoding += sent - began;
            bytes += message.len();
            assert!(received.placement == self.view.placement && received.head.brokers == self.view.brokers);
        }
        let gateways = self.streams.len() / STREAMS_PER_GATEWAY;
        samples.add("bytes to each broker", entry as u128);
        samples.add("bytes to each gateway", (bytes / gateways) as u128);
        samples.add("µs of a broker to encode for all gateways", encoding.as_micros() / STREAMS_PER_GATEWAY as u128);
        samples.add("µs of a gateway to decode", decoding.as_micros() / gateways as u128);
        (entry, bytes / gateways)
    }

    fn transfer(&self, step: &planner::Move) -> Transfer {
        let placed = self.view.placement.shards.iter().find(|placed| placed.shard == step.shard.0).unwrap();
        let serves = |id: &ReplicaId| self.brokers.iter().any(|it| it.id == *id && it.duty == Duty::Serves);
        let sender = placed.replicas.iter().map(|&id| ReplicaId::from_u64(id)).find(serves).unwrap().broker;
        let left_bytes = self.usage.sizes.get(&step.shard).copied().unwrap_or(0);
        Transfer { shard: step.shard, sender, receiver: step.to.map_or(sender, |to| to.broker), left_bytes }
    }

    /// Runs until nothing moves, and prints the figures.
    fn settle(&mut self, title: &str) {
        let (mut transfers, mut samples) = (Vec::<Transfer>::new(), Samples::default());
        let (mut elapsed, mut moves) = (Duration::ZERO, 0);
        loop {
            let busy: BTreeSet<ShardId> = transfers.iter().map(|it| it.shard).collect();
            let (mut shards, began) = (self.view.placement.shards.clone(), Instant::now());
            let begun = next_moves(&mut shards, &self.brokers, &self.usage, REPLICAS, busy);
            samples.add("µs of planning", began.elapsed().as_micros());
            transfers.extend(begun.iter().map(|step| self.transfer(step)));
            moves += begun.len();
            assert!(moves <= shards.len() * REPLICAS, "the moves do not end");
            if !begun.is_empty() {
                let (to_broker, to_gateway) = self.publish(shards, &mut samples);
                assert!(to_broker < 512 && to_gateway < 2_048, "{to_broker} and {to_gateway} bytes");
            }
            if transfers.is_empty() {
                break;
            }
            elapsed += until_one_ends(&mut transfers);
        }
        println!("{title}: {moves} moves in {} simulated minutes", elapsed.as_secs() / 60);
        for (name, mut values) in samples.0 {
            values.sort_unstable();
            println!("  {name}: median {}, maximum {}", values[values.len() / 2], values[values.len() - 1]);
        }
    }

    fn replicas_of(&self, id: ReplicaId) -> usize {
        let data = self.view.placement.shards.iter().filter(|placed| ShardId(placed.shard) != META_SHARD);
        data.filter(|placed| placed.replicas.contains(&id.to_u64())).count()
    }
}

fn until_one_ends(transfers: &mut Vec<Transfer>) -> Duration {
    let per_poll = |own: &Transfer| {
        let sending = transfers.iter().filter(|it| it.sender == own.sender).count();
        let receiving = transfers.iter().filter(|it| it.receiver == own.receiver).count();
        limits::SNAPSHOT_BYTES_PER_S * POLL_INTERVAL.1.as_millis() as u64 / 1_000 / sending.max(receiving) as u64
    };
    let rates: Vec<u64> = transfers.iter().map(per_poll).collect();
    let polls = transfers.iter().zip(&rates).map(|(it, rate)| it.left_bytes / rate + 1).min().unwrap();
    for (transfer, rate) in transfers.iter_mut().zip(rates) {
        transfer.left_bytes = transfer.left_bytes.saturating_sub(rate * polls);
    }
    transfers.retain(|it| it.left_bytes > 0);
    POLL_INTERVAL.1 * polls as u32
}

fn replace_a_broker(brokers: u32, gateways: usize, shards: u32) {
    let mut cluster = Cluster::new(brokers, gateways, shards);
    let (lost, successor) = (broker(brokers).id, broker(brokers + ZONES));
    let held = cluster.replicas_of(lost);
    cluster.brokers.last_mut().unwrap().duty = Duty::Lost;
    cluster.settle(&format!("a broker with {held} replicas is lost"));
    assert_eq!(cluster.replicas_of(lost), 0);
    cluster.brokers.pop();
    cluster.brokers.push(successor.clone());
    cluster.settle("an empty broker joins");
    assert!(cluster.replicas_of(successor.id) * 2 > held);
}

#[test]
fn placement_changes_stay_small_while_a_broker_is_replaced() {
    replace_a_broker(9, 2, 64);
}

#[test]
#[ignore = "takes minutes: make control-plane-test"]
fn the_control_plane_of_the_largest_cluster() {
    replace_a_broker(100, 100, rules::MAX_SHARDS);
}
