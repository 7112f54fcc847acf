//! The Rust SDK's device store against real processes: a killed device, and content that must leave its disk.

use std::{
    io::{BufRead, BufReader},
    net::{SocketAddr, UdpSocket},
    path::Path,
    process::{Command, Stdio},
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use stentor_client::{
    Builder, Client, ConversationId, Create, Details, EventKind, History, Incoming, Item, Message, SendOptions, Seq,
    UserId,
    rpc::{self, conversations, messages},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::timeout,
};

use crate::support::{DEADLINE, Process, cluster_file, processes::Processes};

fn cluster() -> Processes {
    Processes::with(&["--brokers", "1", "--gateways", "1", "--shards", "1"])
}

async fn group(owner: &Client, id: &str, others: &[&str]) -> ConversationId {
    let create = Create::group(others.iter().map(|user| UserId::new(user).unwrap()));
    owner.create_conversation(create.id(ConversationId::new(id).unwrap())).await.unwrap().conversation
}

async fn until(what: &str, is_true: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + DEADLINE / 4;
    while !is_true().await {
        assert!(Instant::now() < deadline, "{what} did not happen");
        tokio::time::sleep(Duration::from_millis(25)).await;
    }
}

/// The texts of the messages that have content.
fn texts<'a>(items: impl IntoIterator<Item = &'a Item>) -> Vec<String> {
    let text = |item: &Item| match item {
        Item::Event(event) if event.kind == EventKind::Message && !event.deleted => {
            String::from_utf8(event.body.to_vec()).ok()
        }
        _ => None,
    };
    items.into_iter().filter_map(text).collect()
}

async fn history(client: &Client, id: &ConversationId) -> Vec<String> {
    client.history(id, History::last(500)).await.map(|page| texts(&page.items)).unwrap_or_default()
}

/// An address at which UDP is never answered, and TCP only by [`relay`].
async fn dead_end() -> (TcpListener, UdpSocket, SocketAddr) {
    loop {
        let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = tcp.local_addr().unwrap();
        if let Ok(udp) = UdpSocket::bind(address) {
            return (tcp, udp, address);
        }
    }
}

/// Relays one connection to the gateway, but drops the responses once the device has written `deaf_after` bytes.
async fn relay(listener: TcpListener, gateway: SocketAddr, deaf_after: usize) {
    let (mut from_device, mut to_device) = listener.accept().await.unwrap().0.into_split();
    let (mut from_gateway, mut to_gateway) = TcpStream::connect(gateway).await.unwrap().into_split();
    let (written, mut up, mut down) = (AtomicUsize::new(0), vec![0; 65_536], vec![0; 65_536]);
    let upward = async {
        while let Ok(count @ 1..) = from_device.read(&mut up).await {
            written.fetch_add(count, Ordering::Relaxed);
            let _ = to_gateway.write_all(&up[..count]).await;
        }
    };
    let downward = async {
        while let Ok(count @ 1..) = from_gateway.read(&mut down).await {
            if written.load(Ordering::Relaxed) < deaf_after {
                let _ = to_device.write_all(&down[..count]).await;
            }
        }
    };
    tokio::select! { () = upward => {}, () = downward => {} }
}

/// Makes the test below play the device: its step, gateway, authority, token and store, one on each line.
const DEVICE: &str = "STENTOR_TEST_DEVICE";

fn queued(n: usize) -> String {
    format!("{n:03} {}", "x".repeat(400))
}

/// Starts this test again as the device, and waits until it has done its step.
fn start_device(cluster: &Processes, step: &str, gateway: SocketAddr, store: &Path) -> Process {
    let file = cluster_file(&cluster.dir);
    let (authority, token) = (file["ca"].as_str().unwrap(), cluster.token("ann", "phone"));
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", "offline::sends_queued_offline_arrive_once_and_in_order_after_kills", "--nocapture"]);
    command.env(DEVICE, format!("{step}\n{gateway}\n{authority}\n{token}\n{}", store.display()));
    let mut device = Process(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(device.0.stdout.as_mut().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().ends_with("step done")), "the device has failed in step {step}");
    device
}

async fn play_device(settings: &str) {
    let [step, gateway, authority, token, store] = settings.lines().collect::<Vec<_>>()[..] else {
        panic!("{settings}")
    };
    let client = Client::builder().gateway(gateway).ca_file(authority).token(token).store(store).open().await.unwrap();
    let id = ConversationId::new("chat").unwrap();
    if step == "queue" {
        let inbox = client.inbox("", 0).await.unwrap();
        let last = inbox.entries[0].last_message.clone().unwrap().content;
        assert_eq!((last, inbox.unread.unwrap().messages), (Some(rpc::event::Content::Text("two".into())), 2));
        assert_eq!(history(&client, &id).await, ["one", "two"]);
        for n in 0..100 {
            client.send_pipelined(&id, Message::text(queued(n))).await.unwrap();
        }
        assert!(!client.is_connected());
    }
    assert_eq!(client.pending_sends().len(), 100);
    println!("step done");
    // It ends with the test, if that is killed first.
    let _ = tokio::task::spawn_blocking(|| std::io::stdin().lines().count()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sends_queued_offline_arrive_once_and_in_order_after_kills() {
    if let Ok(settings) = std::env::var(DEVICE) {
        return play_device(&settings).await;
    }
    let cluster = cluster();
    let store = cluster.dir.join("ann/device.db");
    let bob = cluster.client("bob", "desk").connect().await.unwrap();
    let id = group(&bob, "chat", &["ann"]).await;
    for text in ["one", "two"] {
        bob.send(&id, Message::text(text)).await.unwrap();
    }
    let ann = cluster.client("ann", "phone").store(&store).follow_all().connect().await.unwrap();
    let has_entry = async || ann.local().count_unread().await.is_ok_and(|total| total.messages == 2);
    until("the first sync", async || history(&ann.local(), &id).await.len() == 2 && has_entry().await).await;
    ann.close().await;

    let (_tcp, _udp, nowhere) = dead_end().await;
    let device = start_device(&cluster, "queue", nowhere, &store);
    let second = cluster.client("ann", "phone").store(&store).open().await;
    assert!(second.unwrap_err().to_string().ends_with("is in use by another process"));
    drop(device);

    // UDP is blocked here, so the device connects by WebSocket. It is killed with accepted sends that it has no result for.
    let (tcp, _udp, address) = dead_end().await;
    tokio::spawn(relay(tcp, cluster.quic("gateway-1"), 16_000));
    let device = start_device(&cluster, "send", address, &store);
    until("the arrival of 40 sends", async || history(&bob, &id).await.len() >= 42).await;
    drop(device);

    let ann = cluster.client("ann", "phone").store(&store).open().await.unwrap();
    timeout(DEADLINE, ann.flush()).await.unwrap();
    let results = std::iter::from_fn(|| ann.try_next()).filter_map(|item| match item {
        Incoming::SendFinished { result, .. } => Some(result.unwrap()),
        _ => None,
    });
    assert!(results.filter(|sent| sent.repeat).count() > 0 && ann.pending_sends().is_empty());
    let (mut arrived, mut after) = (Vec::new(), Some(Seq(0)));
    while let Some(seq) = after {
        let page = bob.history(&id, History::after(seq).linearizable()).await.unwrap();
        arrived.extend(texts(&page.items));
        after = page.more.then(|| Seq(seq.0 + page.items.len() as u64));
    }
    assert_eq!(arrived[2..], (0..100).map(queued).collect::<Vec<_>>());
}

/// Whether a file of the store has the text.
fn on_disk(store: &Path, text: &str) -> bool {
    let files = std::fs::read_dir(store.parent().unwrap()).unwrap();
    let contents = files.map(|file| std::fs::read(file.unwrap().path()).unwrap_or_default());
    contents.into_iter().any(|bytes| bytes.windows(text.len()).any(|part| part == text.as_bytes()))
}

/// What `remove_all` removes, each in the conversation of its name.
const REMOVALS: [&str; 8] = ["deleted", "own", "wiped", "cleared", "dropped", "banished", "erased", "kept"];

fn secret(name: &str) -> String {
    format!("secret of {name}")
}

/// Creates the conversations of `REMOVALS`, and returns the seq of each one's message.
async fn prepare(bob: &Client, eve: &Client) -> Vec<(ConversationId, Seq)> {
    let mut messages = Vec::new();
    for name in REMOVALS {
        let id = group(bob, name, &["ann", "evelyn"]).await;
        let author = if name == "erased" { eve } else { bob };
        let seq = author.send(&id, Message::text(secret(name))).await.unwrap().seq;
        author.edit(&id, seq, Message::text(secret(name) + ", edited")).await.unwrap();
        messages.push((id, seq));
    }
    messages
}

async fn remove_all(cluster: &Processes, bob: &Client, messages: &[(ConversationId, Seq)]) {
    let other_device = cluster.client("ann", "tablet").connect().await.unwrap();
    bob.delete(&messages[0].0, messages[0].1).await.unwrap();
    let mut own = rpc::DeleteForMeRequest::default();
    (own.conversation, own.seq) = ("own".into(), messages[1].1.0);
    other_device.call::<messages::DeleteForMe>(own).await.unwrap();
    for (client, id, for_everybody) in [(&other_device, "wiped", false), (bob, "cleared", true)] {
        let mut clear = rpc::ClearRequest::default();
        (clear.conversation, clear.for_everybody) = (id.into(), for_everybody);
        client.call::<conversations::Clear>(clear).await.unwrap();
    }
    let mut delete = rpc::DeleteConversationRequest::default();
    delete.conversation = "dropped".into();
    bob.call::<conversations::Delete>(delete).await.unwrap();
    bob.remove(&messages[5].0, &UserId::new("ann").unwrap()).await.unwrap();
    cluster.run(&["admin", "erase-user", "evelyn"], b"").well();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_content_leaves_the_disks_of_present_absent_and_offline_devices() {
    let cluster = cluster();
    let bob = cluster.client("bob", "desk").connect().await.unwrap();
    let messages = prepare(&bob, &cluster.client("evelyn", "desk").connect().await.unwrap()).await;
    let stores = ["present", "absent", "offline"].map(|name| cluster.dir.join(name).join("device.db"));
    let builder = |at: usize| -> Builder { cluster.client("ann", &format!("device-{at}")).store(&stores[at]) };
    let mut devices = Vec::new();
    for at in 0..3 {
        devices.push(builder(at).follow_all().connect().await.unwrap());
        let has_all = async || {
            let inbox = devices[at].local().inbox("", 0).await.map(|inbox| inbox.entries).unwrap_or_default();
            inbox.iter().filter(|it| it.last_message.as_ref().is_some_and(|last| last.edited_seq > 0)).count() == 8
        };
        until("the first sync", has_all).await;
        assert!(REMOVALS.iter().all(|name| on_disk(&stores[at], &secret(name))));
    }
    let (vanishing, expiring) = (group(&bob, "vanishing", &["ann"]).await, group(&bob, "expiring", &["ann"]).await);
    let mut details = Details::default();
    details.retention_ms = Some(6_000);
    bob.update(&expiring, details, None).await.unwrap();
    let options = SendOptions { vanish_after: Some(Duration::from_secs(6)), ..SendOptions::default() };
    let seq = bob.send_with(&vanishing, Message::text(secret("vanishing")), options).await.unwrap().seq;
    bob.edit(&vanishing, seq, Message::text(secret("vanishing") + ", edited")).await.unwrap();
    bob.send(&expiring, Message::text(secret("expiring"))).await.unwrap();
    for id in [&vanishing, &expiring] {
        devices[2].show(id).await.unwrap();
        assert_eq!(history(&devices[2], id).await.len(), 1);
    }
    devices[1].close().await;
    devices[2].close().await;
    assert!(on_disk(&stores[2], &secret("vanishing")) && on_disk(&stores[2], &secret("expiring")));

    remove_all(&cluster, &bob, &messages).await;
    // It follows no stream, so only the store's own reads can tell it.
    devices[1] = builder(1).connect().await.unwrap();
    for at in 0..2 {
        for name in &REMOVALS[..7] {
            until(&format!("the removal of {name} on device {at}"), async || !on_disk(&stores[at], &secret(name)))
                .await;
        }
        assert_eq!(history(&devices[at].local(), &messages[7].0).await, ["secret of kept, edited"]);
        until(&format!("the removal of the name on device {at}"), async || !on_disk(&stores[at], "evelyn")).await;
    }
    let (_tcp, _udp, nowhere) = dead_end().await;
    let offline = Client::builder().gateway(nowhere).tls(cluster.tls.clone()).store(&stores[2]).open().await.unwrap();
    for name in ["vanishing", "expiring"] {
        until(&format!("the end of {name}"), async || !on_disk(&stores[2], &secret(name))).await;
    }
    assert!(matches!(offline.sign_out("").await, Err(stentor_client::ClientError::Unreachable(_))));

    let token = cluster.token("ann", "device-0");
    devices[0].sign_out(&token).await.unwrap();
    assert!([0, 2].iter().all(|&at| std::fs::read_dir(stores[at].parent().unwrap()).unwrap().next().is_none()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_out_ends_a_session_that_has_a_token_source() {
    let cluster = cluster();
    let token = cluster.token("ann", "phone");
    let supplied = token.clone();
    let builder = cluster.client("ann", "phone").token_source(move || std::future::ready(Ok(supplied.clone())));
    let ann = builder.store(cluster.dir.join("ann/device.db")).connect().await.unwrap();
    ann.sign_out(&token).await.unwrap();
    assert!(cluster.client("ann", "phone").token(token).connect().await.is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_store_and_a_timeline_agree_with_the_server() {
    let cluster = cluster();
    let store = cluster.dir.join("ann/device.db");
    let bob = cluster.client("bob", "desk").connect().await.unwrap();
    let id = group(&bob, "chat", &["ann"]).await;
    let ann = cluster.client("ann", "phone").store(&store).follow_all().connect().await.unwrap();
    let server = cluster.client("ann", "tablet").connect().await.unwrap();
    let mut options = stentor_client::TimelineOptions::default();
    options.page_size = 4;
    let mut live = ann.timeline(&id, options.clone());
    live.latest().await.unwrap();

    let first = ann.send(&id, Message::text("first")).await.unwrap().seq;
    let poll = Message::bytes("application/vnd.stentor.poll+json", r#"{"question":"?","options":["a","b"]}"#);
    let poll = bob.send(&id, poll).await.unwrap().seq;
    for (voter, choice) in [(&bob, 0), (&ann, 0), (&bob, 1)] {
        voter.vote(&id, poll, &[choice]).await.unwrap();
        voter.react(&id, first, ["👍", "🎉"][choice as usize]).await.unwrap();
    }
    ann.edit(&id, first, Message::text("first, edited")).await.unwrap();
    bob.pin(&id, first, true).await.unwrap();
    let gone = bob.reply(&id, first, Message::text("gone")).await.unwrap().seq;
    bob.delete(&id, gone).await.unwrap();
    let last = bob.reply(&id, first, Message::text("last")).await.unwrap().seq;
    while live.upto() < last {
        live.apply(&timeout(DEADLINE, ann.next()).await.unwrap().unwrap());
    }
    // Before the timeline's reads renew the cache.
    let stored = ann.local().history(&id, History::last(100)).await.unwrap();
    live.refresh().await.unwrap();
    let mut paged = server.timeline(&id, options);
    paged.latest().await.unwrap();
    while paged.has_older() {
        paged.older().await.unwrap();
    }
    let view = |item: &Item| {
        let Item::Event(event) = item else { return None };
        let it = event.related.as_deref().cloned().unwrap_or_default();
        let (body, deleted) = (&event.body, event.deleted);
        let counts = (it.edited, it.reactions, it.replies, it.pinned, it.poll);
        (event.kind == EventKind::Message).then(|| format!("{} {body:?} {deleted} {counts:?}", event.seq))
    };
    let wanted: Vec<_> = server.history(&id, History::last(100)).await.unwrap().items.iter().filter_map(view).collect();
    assert_eq!(wanted.len(), 4);
    assert_eq!(stored.items.iter().filter_map(view).collect::<Vec<_>>(), wanted);
    assert_eq!(live.items().filter_map(view).collect::<Vec<_>>(), wanted);
    assert_eq!(paged.items().filter_map(view).collect::<Vec<_>>(), wanted);
    let summary = async |client: Client| {
        let entry = client.inbox("", 0).await.ok()?.entries.pop()?;
        Some((entry.conversation.map(|it| (it.unread, it.head)), entry.last_message?.content, entry.activity_ms))
    };
    until("equal inboxes", async || summary(ann.local()).await == summary(server.clone()).await).await;
    ann.delivered(&id, last);
    ann.close().await;

    // A read cursor that was set offline reaches the server in a later run.
    let (_tcp, _udp, nowhere) = dead_end().await;
    let offline = Client::builder().gateway(nowhere).tls(cluster.tls.clone()).store(&store).open().await.unwrap();
    assert!(offline.count_unread().await.unwrap().messages > 0);
    offline.read(&id, last);
    assert_eq!(offline.count_unread().await.unwrap().messages, 0);
    offline.close().await;
    let next = bob.send(&id, Message::text("next")).await.unwrap().seq;
    let ann = cluster.client("ann", "phone").store(&store).subscribe(&id, stentor_client::From::Cursor);
    let ann = ann.connect().await.unwrap();
    until("the read", async || server.count_unread().await.unwrap().messages == 1).await;
    loop {
        if let Incoming::Event { event, .. } = timeout(DEADLINE, ann.next()).await.unwrap().unwrap() {
            break assert_eq!(event.seq, next);
        }
    }
}
