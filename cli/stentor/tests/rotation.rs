//! Rotates all certificates and the CA while devices exchange messages, without disruption. `STENTOR_ROTATION_DEVICES`
//! sets the number of devices; `--nocapture` shows how long the rotation took.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use futures_util::{StreamExt, stream};
use stentor_client::{Client, ClientTls, ConversationId, Create, Message, UserId};
use stentor_proto::{frame::ServerFrame, v1::LocateRequest, v1::gateways_client::GatewaysClient};
use stentor_transport::{grpc, pki::Pki, quic, role::Role, tls::TlsFiles};

use crate::support::{
    DEADLINE,
    device::{Device, resume},
    processes::Processes,
};

const NODES: [&str; 5] = ["broker-1", "broker-2", "broker-3", "gateway-1", "gateway-2"];
const TALKS: usize = 10;
/// Between two messages of one conversation.
const PAUSE: Duration = Duration::from_millis(500);

fn devices() -> usize {
    std::env::var("STENTOR_ROTATION_DEVICES").map_or(100, |count| count.parse().unwrap())
}

fn talk(n: usize) -> String {
    format!("talk-{n}")
}

/// The files of a node, as its configuration has them.
fn files(cluster: &Processes, node: &str) -> TlsFiles {
    let path = cluster.config(node);
    let config: toml::Table = fs::read_to_string(&path).unwrap().parse().unwrap();
    config["tls"].clone().try_into::<TlsFiles>().unwrap().in_folder(path.parent().unwrap())
}

/// Whole or not at all.
fn write(path: &Path, text: &str) {
    let staged = PathBuf::from(format!("{}.staged", path.display()));
    fs::write(&staged, text).unwrap();
    fs::rename(staged, path).unwrap();
}

/// Takes all that comes until the last message has; fails when the connection ends.
async fn follow(mut device: Device, talk: String, end: Arc<AtomicU64>) -> u64 {
    loop {
        let last = device.last.get(&talk).copied().unwrap_or(0);
        if last >= end.load(Ordering::Relaxed) {
            return last;
        }
        match device.next().await {
            ServerFrame::Fatal(fatal) => panic!("a device was dropped: {fatal:?}"),
            ServerFrame::GoAway(_) => panic!("a device was sent away"),
            _ => {}
        }
    }
}

async fn connect(cluster: &Processes, n: usize) -> Device {
    let (gateway, user) = (cluster.quic(NODES[3 + n % 2]), format!("user-{n}"));
    let mut device = match n % 10 {
        9 => Device::connect_by_websocket(gateway, &cluster.tls, &user).await,
        _ => Device::connect(gateway, &cluster.tls, &user).await,
    };
    device.greet(cluster.token(&user, "phone"), n as u8).await.unwrap();
    device.send(resume(&[], false)).await;
    device.resumed().await;
    device
}

/// What those who write have in common.
#[derive(Default)]
struct Writing {
    enough: AtomicBool,
    messages: AtomicU64,
    /// The longest wait for an acknowledgement, in ms.
    slowest: AtomicU64,
}

/// Sends one message after the other until there is enough, each until it is acknowledged.
async fn write_all(ann: Client, n: usize, writing: Arc<Writing>, end: Arc<AtomicU64>) {
    let talk = ConversationId::new(talk(n)).unwrap();
    loop {
        let (began, is_last) = (Instant::now(), writing.enough.load(Ordering::Relaxed));
        let seq = ann.send(&talk, Message::text("hello")).await.unwrap().seq.0;
        writing.slowest.fetch_max(began.elapsed().as_millis() as u64, Ordering::Relaxed);
        writing.messages.fetch_add(1, Ordering::Relaxed);
        if is_last {
            // Nobody else writes here.
            end.store(seq + 1, Ordering::Relaxed);
            ann.send(&talk, Message::text("the end")).await.unwrap();
            return;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Whether every node shows a certificate of this authority.
async fn all_show(cluster: &Processes, ca: &Path) -> bool {
    let tls = ClientTls::public(ca).unwrap();
    for broker in &NODES[..3] {
        let mut client = GatewaysClient::new(grpc::channel(cluster.api(broker), &tls).unwrap());
        if client.locate(LocateRequest::default()).await.is_err() {
            return false;
        }
    }
    for gateway in &NODES[3..] {
        if quic::connect(cluster.quic(gateway), &tls).await.is_err() {
            return false;
        }
    }
    true
}

/// The new authority beside the old one, all certificates, the new authority alone.
async fn exchange(cluster: &Processes) {
    let elsewhere = tempfile::tempdir().unwrap();
    let new = Pki::create(elsewhere.path()).unwrap();
    let (added, ca) = (fs::read_to_string(new.ca_path()).unwrap(), files(cluster, NODES[0]).ca);
    write(&ca, &format!("{}{added}", fs::read_to_string(&ca).unwrap()));
    // `cluster start` signs with it.
    fs::copy(elsewhere.path().join("ca.key"), ca.with_file_name("ca.key")).unwrap();
    for node in NODES {
        let role = if node.starts_with("broker") { Role::Broker } else { Role::Gateway };
        let (old, renewed) = (files(cluster, node), new.issue_node(node, role, elsewhere.path()).unwrap());
        write(&old.key, &fs::read_to_string(renewed.key).unwrap());
        write(&old.cert, &fs::read_to_string(renewed.cert).unwrap());
    }
    let deadline = Instant::now() + DEADLINE;
    while !all_show(cluster, new.ca_path()).await {
        assert!(Instant::now() < deadline, "some node shows its old certificate still");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    write(&ca, &added);
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_and_authority_are_exchanged_under_load() {
    let (cluster, count) = (Processes::up(2, 4), devices());
    let ann = cluster.client("ann", "writer").connect().await.unwrap();
    for n in 0..TALKS {
        let users: Vec<_> = (n..count).step_by(TALKS).map(|n| UserId::new(format!("user-{n}")).unwrap()).collect();
        ann.create_conversation(Create::group(users).id(ConversationId::new(talk(n)).unwrap())).await.unwrap();
    }
    let connecting = stream::iter(0..count).map(|n| connect(&cluster, n));
    let connected: Vec<Device> = connecting.buffered(16).collect().await;
    let ends = [(); TALKS].map(|()| Arc::new(AtomicU64::new(u64::MAX)));
    let follow = |(n, device): (usize, Device)| tokio::spawn(follow(device, talk(n % TALKS), ends[n % TALKS].clone()));
    let following: Vec<_> = connected.into_iter().enumerate().map(follow).collect();
    let writing = Arc::new(Writing::default());
    let write = |n: usize| tokio::spawn(write_all(ann.clone(), n, writing.clone(), ends[n].clone()));
    let writers: Vec<_> = (0..TALKS).map(write).collect();

    let began = Instant::now();
    exchange(&cluster).await;
    let [messages, slowest] = [&writing.messages, &writing.slowest].map(|figure| figure.load(Ordering::Relaxed));
    println!(
        "{count} devices; exchanged in {} s, with {messages} messages, the slowest acknowledged after {slowest} ms",
        began.elapsed().as_secs(),
    );
    // A broker that starts now has nothing of the old authority: the others take it, and it takes them.
    cluster.run(&["cluster", "kill", "broker-3"], b"").well();
    cluster.run(&["cluster", "start", "broker-3"], b"").well();
    writing.enough.store(true, Ordering::Relaxed);
    for writer in writers {
        writer.await.unwrap();
    }
    for (n, device) in following.into_iter().enumerate() {
        let last = tokio::time::timeout(DEADLINE, device).await.expect("messages are missing").unwrap();
        assert_eq!(last, ends[n % TALKS].load(Ordering::Relaxed), "device {n}");
    }
    println!("none was dropped");
    ann.close().await;
}
