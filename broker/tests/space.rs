//! Tests brokers whose disks fill up or stall, and a snapshot whose receiver restarts. The disks are simulated, the sockets real.

use stentor_broker::{Environment, Place, status};
use stentor_proto::v1::{
    DeleteRequest, MoveReplicaRequest, admin_client::AdminClient, messages_client::MessagesClient,
};
use stentor_raft_store::MemoryDisk;

use crate::support::{Cluster, bodies, eventually, with_token};

const SIZE: u64 = 1 << 30;
const LOW: u64 = 24 << 20;

async fn start_on(cluster: &mut Cluster, n: usize, free: u64) -> MemoryDisk {
    let disk = MemoryDisk::new(n as u64);
    disk.set_space(free, SIZE);
    let environment = Environment { place: Place::Memory(disk.clone()), ..Environment::default() };
    cluster.brokers[n] = Some(stentor_broker::start_in(environment, cluster.configs[n].clone()).await.unwrap());
    disk
}

/// Three brokers with one shard and a message in `tea`; the index of a follower.
async fn started() -> (Cluster, Vec<MemoryDisk>, usize) {
    let (mut cluster, mut disks) = (Cluster::configure(3, 1), Vec::new());
    for n in 0..3 {
        disks.push(start_on(&mut cluster, n, SIZE).await);
    }
    cluster.ready().await;
    let ann = cluster.caller(0, "ann");
    eventually("the conversation is created", || async { ann.create("tea", &[]).await.ok() }).await;
    accepts_sends(&cluster, "first").await;
    let leader = eventually("there is a leader", || cluster.leader_of(0, 1)).await;
    (cluster, disks, if leader == 2 { 1 } else { 2 })
}

async fn accepts_sends(cluster: &Cluster, key: &str) -> u64 {
    eventually("a send is accepted", || async { cluster.caller(0, "ann").send("tea", key, key).await.ok() }).await.seq
}

async fn refuses_sends(cluster: &Cluster) {
    let refusal = eventually("a send is refused", || async {
        let refusal = status::to_refusal(&cluster.caller(0, "ann").send("tea", "probe", "probe").await.err()?)?;
        (refusal.reason == "DISK_FULL").then_some(refusal)
    });
    assert!(refusal.await.retryable);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_follower_stops_sends_but_neither_reads_nor_deletions() {
    let (cluster, disks, follower) = started().await;
    let (ann, seq) = (cluster.caller(0, "ann"), accepts_sends(&cluster, "second").await);
    disks[follower].set_space(LOW, SIZE);
    refuses_sends(&cluster).await;
    let status = cluster.status(0).await.unwrap();
    let is_full: Vec<_> = status.nodes.iter().map(|node| node.disk.unwrap().spare_bytes < 0).collect();
    assert_eq!(is_full, [0, 1, 2].map(|n| n == follower));

    let delete = DeleteRequest { conversation: "tea".into(), seq, client_id: "delete".into() };
    MessagesClient::new(cluster.api(0)).delete(ann.request(delete)).await.unwrap();
    let texts: Vec<_> = bodies("tea", &ann.all("tea", true).await.unwrap()).into_iter().map(|(_, text)| text).collect();
    assert!(texts.contains(&"first".into()) && !texts.contains(&"second".into()), "{texts:?}");

    disks[follower].set_space(SIZE, SIZE);
    accepts_sends(&cluster, "third").await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_with_stalled_checkpoints_falls_behind_and_catches_up() {
    const BOUND: u64 = 256 << 10;
    const SENDS: u64 = 80;
    let (mut cluster, mut disks) = (Cluster::configure(3, 1), Vec::new());
    for n in 0..3 {
        cluster.configs[n].store.undurable_log_bytes = BOUND;
        disks.push(start_on(&mut cluster, n, SIZE).await);
    }
    cluster.ready().await;
    let ann = cluster.caller(0, "ann");
    eventually("the conversation is created", || async { ann.create("tea", &[]).await.ok() }).await;
    let follower = if eventually("there is a leader", || cluster.leader_of(0, 1)).await == 2 { 1 } else { 2 };
    let applied = || cluster.metric(follower, "stentor_store_entries_applied_total");
    let (before, text) = (applied().await, "x".repeat(50_000));

    disks[follower].stall_flushes(true);
    for n in 0..SENDS {
        eventually("a send is accepted", || async { ann.send("tea", &format!("k{n}"), &text).await.ok() }).await;
    }
    let backlog = cluster.metric(follower, "stentor_store_undurable_log_bytes").await;
    assert!((2 * BOUND..8 * BOUND).contains(&backlog), "{backlog} of {} bytes", SENDS * 50_000);

    disks[follower].stall_flushes(false);
    eventually("the follower catches up", || async { (applied().await >= before + SENDS).then_some(()) }).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_leaves_a_full_broker_for_a_new_one_that_has_room() {
    let (mut cluster, disks, follower) = started().await;
    disks[follower].set_space(LOW, SIZE);
    refuses_sends(&cluster).await;
    let new = cluster.add("");
    let disk = start_on(&mut cluster, new, LOW).await;
    cluster.ready().await;
    let (from, to) = (cluster.configs[follower].name.clone(), cluster.configs[new].name.clone());
    eventually("a move to a full broker is refused", || async {
        let request = MoveReplicaRequest { shard: 1, from: from.clone(), to: to.clone() };
        let request = with_token(request, &cluster.token("operator", None, true));
        let refused = AdminClient::new(cluster.api(0)).move_replica(request).await.unwrap_err();
        status::to_refusal(&refused).filter(|refusal| refusal.reason == "DISK_FULL")
    })
    .await;

    disk.set_space(SIZE, SIZE);
    accepts_sends(&cluster, "second").await;
    eventually("the new broker has the data", || async {
        let shard = cluster.status(0).await.ok()?.shards.pop()?;
        let has_bytes = shard.replicas.iter().any(|replica| replica.broker == to && replica.bytes > 0);
        (has_bytes && shard.voters.contains(&to) && !shard.voters.contains(&from)).then_some(())
    })
    .await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_resumes_after_a_restart_of_its_receiver() {
    let mut cluster = Cluster::configure(1, 1);
    cluster.configs[0].store.keep_log_bytes = 1;
    cluster.configs[0].snapshot_bytes_per_s = 256 << 10;
    cluster.start_ready(0).await;
    let ann = cluster.caller(0, "ann");
    eventually("the conversation is created", || async { ann.create("tea", &[]).await.ok() }).await;
    let text = "x".repeat(50_000);
    for n in 0..28 {
        eventually("a send is accepted", || async { ann.send("tea", &format!("k{n}"), &text).await.ok() }).await;
    }
    let purged = || async { (cluster.metric(0, "stentor_broker_purged_entries").await >= 20).then_some(()) };
    eventually("the log is purged", purged).await;
    let new = cluster.add("");
    cluster.start_one(new).await;
    let table = cluster.configs[new].data_dir.join("install/1.0.rows");
    eventually("the transfer has begun", || async { table.exists().then_some(()) }).await;
    cluster.halt(new).await;
    cluster.start_one(new).await;
    eventually("the replica has caught up", || async {
        let shard = cluster.status(0).await.ok()?.shards.pop()?;
        let has_all = shard.replicas.iter().filter(|replica| replica.applied_index == shard.last_log_index);
        (has_all.count() == 2).then_some(())
    })
    .await;
    assert!(cluster.metric(new, "stentor_broker_resumed_snapshots_total").await > 0);
    cluster.stop().await;
}
