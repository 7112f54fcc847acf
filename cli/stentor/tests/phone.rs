//! The Rust SDK as the app of a phone: what a new device loads, folded timelines, token renewal, queued changes, and a radio that
//! stalls.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use stentor_client::{
    About, Builder, Client, ClientId, Connection, ConversationId, Create, Event, EventKind, Extras, History, Incoming,
    Item, Message, SendOptions, Seq, Timeline, TimelineOptions, UserId,
    files::Upload,
    rpc::{self, conversations},
    store::{LocalFile, MessageChange},
};
use tokio::{net::UdpSocket, time::sleep};

use crate::support::{next, processes::Processes, soon, until};

fn cluster() -> Arc<Processes> {
    Arc::new(Processes::with(&["--brokers", "1", "--gateways", "1", "--shards", "1"]))
}

/// An app's settings.
fn app(builder: Builder, cluster: &Processes, device: &str) -> Builder {
    let builder = builder.follow_all().skip_history().max_backlog(20).inbox_fields().save_battery();
    builder.store(cluster.dir.join(format!("{device}.db")))
}

fn phone(cluster: &Processes) -> Builder {
    app(cluster.client("ann", "phone"), cluster, "phone")
}

/// The same device without a network.
async fn offline(cluster: &Processes) -> Client {
    let builder = phone(cluster).token_source(|| std::future::ready(Err("no network".into())));
    Box::pin(builder.open()).await.unwrap()
}

/// A token source that runs dry. The session and each upload need one token.
#[derive(Default)]
struct Tokens {
    left: AtomicUsize,
    has_refused: AtomicBool,
}

impl Tokens {
    /// Returns it, with no token left, and the phone that uses it.
    fn of_phone(cluster: &Processes) -> (Arc<Self>, Builder) {
        let (tokens, token) = (Arc::new(Self::default()), cluster.token("ann", "phone"));
        let own = Arc::clone(&tokens);
        let source = move || {
            let is_given = own.left.try_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok();
            own.has_refused.fetch_or(!is_given, Relaxed);
            std::future::ready(if is_given { Ok(token.clone()) } else { Err("no network".into()) })
        };
        (tokens, phone(cluster).token_source(source))
    }

    fn allow(&self, count: usize) {
        self.left.store(count, Relaxed);
    }

    async fn until_refused(&self) {
        until("a token is refused", async || self.has_refused.load(Relaxed)).await;
    }
}

async fn group(owner: &Client, id: &str, texts: impl IntoIterator<Item = String>) -> (ConversationId, Seq) {
    let create = Create::group([UserId::new("ann").unwrap()]).id(ConversationId::new(id).unwrap());
    let (id, mut handles) = (owner.create_conversation(create).await.unwrap().conversation, Vec::new());
    for text in texts {
        handles.push(owner.send_pipelined(&id, Message::text(text)).await.unwrap());
    }
    let last = handles.pop().unwrap().await.unwrap().seq;
    (id, last)
}

fn messages<'a>(items: impl IntoIterator<Item = &'a Item>) -> Vec<&'a Event> {
    let events = items.into_iter().filter_map(|item| if let Item::Event(event) = item { Some(event) } else { None });
    events.filter(|event| event.kind == EventKind::Message && !event.deleted).collect()
}

fn texts(timeline: &Timeline) -> Vec<String> {
    messages(timeline.items()).iter().map(|it| String::from_utf8_lossy(&it.body).into_owned()).collect()
}

async fn screen(client: &Client, id: &ConversationId) -> Timeline {
    let mut options = TimelineOptions::default();
    (options.folded, options.without_thread_replies) = (true, true);
    let mut timeline = client.timeline(id, options);
    timeline.latest().await.unwrap();
    timeline
}

/// The events and the skips until the client is up to date. It confirms both.
async fn catch_up(client: &Client) -> (usize, Vec<Seq>) {
    let (mut events, mut skips) = (0, Vec::new());
    loop {
        match soon("an item", client.next()).await.unwrap() {
            Incoming::Event { conversation, event } => {
                events += 1;
                client.delivered(&conversation, event.seq);
            }
            Incoming::HistorySkipped { conversation, upto, .. } => {
                skips.push(upto);
                client.delivered(&conversation, upto);
            }
            Incoming::UpToDate => return (events, skips),
            _ => {}
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_device_skips_the_history_and_a_known_one_a_long_backlog() {
    let cluster = cluster();
    let bob = cluster.client("bob", "desk").connect().await.unwrap();
    let (id, head) = group(&bob, "ticket", (0..10).map(|n| format!("old {n}"))).await;
    let mut change = rpc::UpdateRequest::default();
    change.conversation = id.to_string();
    change.details.get_or_insert_default().fields.insert("state".into(), "open".into());
    bob.call::<conversations::Update>(change).await.unwrap();
    let tablet = cluster.client("ann", "tablet").connect().await.unwrap();
    until("ann's list has it", async || tablet.inbox("", 0).await.unwrap().entries.len() == 1).await;

    let ann = Box::pin(phone(&cluster).connect()).await.unwrap();
    assert_eq!(catch_up(&ann).await, (0, vec![Seq(head.0 + 1)]));
    let has_fields = |inbox: rpc::InboxResponse| {
        let details = inbox.entries.into_iter().filter_map(|entry| entry.conversation?.details).next();
        details.is_some_and(|details| details.fields.contains_key("state"))
    };
    until("the store has the fields", async || ann.local().inbox("", 0).await.is_ok_and(has_fields)).await;
    let first = screen(&ann, &id).await;
    assert_eq!(texts(&first).len(), 10);
    ann.close().await;

    for (count, expected) in [(5, (5, 0)), (30, (0, 1))] {
        let delivered = async || tablet.participants(&id, "", 0).await.unwrap().participants[0].delivered;
        let head = tablet.show(&id).await.unwrap().head;
        until("the receipt", async || delivered().await == head).await;
        for n in 0..count {
            bob.send(&id, Message::text(format!("new {n}"))).await.unwrap();
        }
        let ann = Box::pin(phone(&cluster).connect()).await.unwrap();
        let (events, skips) = catch_up(&ann).await;
        assert_eq!((events, skips.len()), expected);
        assert_eq!(texts(&screen(&ann, &id).await).pop(), Some(format!("new {}", count - 1)));
        ann.close().await;
    }

    group(&bob, "begun-meanwhile", ["hello".to_owned()]).await;
    until("ann's list has both", async || tablet.inbox("", 0).await.unwrap().entries.len() == 2).await;
    let ann = Box::pin(phone(&cluster).connect()).await.unwrap();
    next(&ann, |item| matches!(item, Incoming::Event { event, .. } if event.body == "hello").then_some(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_screen_has_its_messages_after_many_reactions_edits_replies_and_joins_also_offline() {
    let cluster = cluster();
    let bob = cluster.client("bob", "desk").connect().await.unwrap();
    let (id, last) = group(&bob, "noisy", ["one", "two", "three"].map(String::from)).await;
    for n in 0..40 {
        match n % 2 {
            0 => bob.react(&id, last, "+1").await.unwrap(),
            _ => bob.unreact(&id, last, "+1").await.unwrap(),
        };
        bob.edit(&id, last, Message::text(format!("edit {n}"))).await.unwrap();
        let (reply, only) = (SendOptions { reply_to: Some(last), ..Default::default() }, Extras::default());
        bob.send_with_extras(&id, Message::text("aside"), reply, only.field("stentor.thread", "only")).await.unwrap();
    }
    for n in 0..160 {
        let mut add = rpc::ParticipantRequest::default();
        (add.conversation, add.user) = (id.to_string(), format!("fan{n}"));
        bob.call::<conversations::AddParticipant>(add).await.unwrap();
    }
    let ann = Box::pin(phone(&cluster).connect()).await.unwrap();
    assert_eq!(texts(&screen(&ann, &id).await), ["one", "two", "edit 39"]);
    ann.close().await;

    let ann = offline(&cluster).await;
    assert_eq!(texts(&screen(&ann, &id).await), ["one", "two", "edit 39"]);
    let plain = ann.history(&id, History::last(500)).await.unwrap();
    assert!(plain.more && plain.items.iter().all(|item| matches!(item, Item::Event(_))), "no folded range is hidden");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_timeline_continues_after_a_skipped_backlog_of_encrypted_messages() {
    let cluster = cluster();
    cluster.run_line("admin config set encryption.mode=allow").well();
    until("the policy", async || cluster.run_line("encryption status --user probe").code == 0).await;
    let desk = cluster.client("bob", "desk").store(cluster.dir.join("desk.db"));
    let bob = Box::pin(desk.encryption().connect()).await.unwrap();
    let ann = Box::pin(phone(&cluster).encryption().connect()).await.unwrap();
    until("ann's keys", async || bob.keys().safety_number(&UserId::new("ann").unwrap()).await.is_ok()).await;
    let id = bob.create_encrypted(Create::direct(UserId::new("ann").unwrap())).await.unwrap().conversation;
    let first = bob.send(&id, Message::text("first")).await.unwrap().seq;
    next(&ann, |item| matches!(item, Incoming::Event { event, .. } if event.seq == first).then_some(())).await;
    let mut timeline = screen(&ann, &id).await;
    ann.close().await;
    for n in 0..25 {
        bob.send(&id, Message::text(format!("missed {n}"))).await.unwrap();
    }
    bob.delete(&id, first).await.unwrap();

    let (tokens, builder) = Tokens::of_phone(&cluster);
    let ann = Box::pin(builder.encryption().open()).await.unwrap();
    tokens.until_refused().await;
    timeline.set_client(&ann).await.unwrap();
    timeline.refresh().await.unwrap();
    assert_eq!(texts(&timeline), ["first"]);
    tokens.allow(usize::MAX);
    let skipped = next(&ann, |item| matches!(item, Incoming::HistorySkipped { .. }).then_some(item)).await;
    assert!(timeline.apply(&skipped));
    timeline.refresh().await.unwrap();
    assert_eq!(texts(&timeline), (0..25).map(|n| format!("missed {n}")).collect::<Vec<_>>());
    let live = bob.send(&id, Message::text("missed 25")).await.unwrap().seq;
    while timeline.upto() < live {
        timeline.apply(&soon("an item", ann.next()).await.unwrap());
    }
    assert_eq!(texts(&timeline), (0..=25).map(|n| format!("missed {n}")).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_outlives_its_tokens() {
    let (cluster, minted) = (cluster(), Arc::new(AtomicUsize::new(0)));
    let (issuer, count) = (Arc::clone(&cluster), Arc::clone(&minted));
    let source = move || {
        count.fetch_add(1, Relaxed);
        std::future::ready(Ok(issuer.token_for("ann", "phone", Duration::from_secs(6))))
    };
    let ann = cluster.client("ann", "phone").token_source(source).connect().await.unwrap();
    until("four tokens", async || minted.load(Relaxed) >= 4).await;
    ann.count_unread().await.unwrap();
    let lost = std::iter::from_fn(|| ann.try_next()).find(|item| matches!(item, Incoming::Disconnected { .. }));
    assert!(lost.is_none(), "{lost:?}");
    assert!(matches!(ann.connection(), Connection::Online { lasted, .. } if lasted > Duration::from_secs(6)));
    ann.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_and_files_queue_offline_in_order_with_texts() {
    let cluster = cluster();
    let ann = Box::pin(phone(&cluster).connect()).await.unwrap();
    let create = Create::group([UserId::new("bob").unwrap()]);
    let id = ann.create_conversation(create).await.unwrap().conversation;
    let own = ann.send(&id, Message::text("draft")).await.unwrap().seq;
    ann.close().await;

    let ann = offline(&cluster).await;
    let with_file = async |name: &str| {
        let (path, text) = (cluster.dir.join(name), Message::text(name));
        std::fs::write(&path, "the file").unwrap();
        let files = vec![LocalFile::new(path, Upload::new(name))];
        drop(ann.enqueue_with_files(&id, text, SendOptions::default(), Extras::default(), files).await.unwrap());
    };
    let edit = MessageChange::Edit(Message::text("final"), Vec::new(), <_>::default());
    ann.send_pipelined(&id, Message::text("first")).await.unwrap();
    ann.enqueue_change(&id, own, edit).await.unwrap();
    with_file("kept").await;
    with_file("gone").await;
    ann.enqueue_change(&id, Seq(999), MessageChange::Delete).await.unwrap();
    ann.enqueue_change(&id, own, MessageChange::React("+1".into())).await.unwrap();
    let regretted = ann.enqueue_change(&id, own, MessageChange::Delete).await.unwrap();
    assert!(ann.cancel_send(regretted.client_id().unwrap()).await.unwrap());
    ann.send_pipelined(&id, Message::text("last")).await.unwrap();
    assert_eq!((ann.pending_sends().len(), ann.pending_changes().len()), (4, 3));
    ann.close().await;
    std::fs::remove_file(cluster.dir.join("gone")).unwrap();

    let ann = Box::pin(phone(&cluster).open()).await.unwrap();
    soon("the outbox is sent", ann.flush()).await;
    let reason = |failure: Option<stentor_client::ClientError>| failure.unwrap().refusal().unwrap().reason.clone();
    let failed = ann.pending_sends().into_iter().map(|it| reason(it.failure));
    let failed: Vec<_> = failed.chain(ann.pending_changes().into_iter().map(|it| reason(it.failure))).collect();
    assert_eq!(failed, ["LOCAL_FILE", "UNKNOWN_EVENT"]);
    let page = ann.history(&id, History::after(own).linearizable()).await.unwrap();
    let describe = |item: &Item| match item {
        Item::Event(Event { about: Some(About::Reaction(_, name)), .. }) => name.to_string(),
        Item::Event(event) => String::from_utf8_lossy(&event.body).into_owned(),
        Item::Hidden(_) => "hidden".into(),
    };
    assert_eq!(page.items.iter().map(describe).collect::<Vec<_>>(), ["first", "final", "kept", "+1", "last"]);
    let (file, mut bytes) = (&messages(&page.items)[1].files()[0].id, Vec::new());
    ann.transfers().download(&id, file, .., &mut bytes, |_| ()).await.unwrap();
    assert_eq!(bytes, b"the file");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_uploads_continue_start_over_if_the_server_has_dropped_them_and_can_be_cancelled() {
    let cluster = cluster();
    let transfers = cluster.client("ann", "phone").transfers().unwrap();
    for (name, restarts, expires, cancels) in [
        ("continued", true, false, false),
        ("expired-before-upload", true, true, false),
        ("expired-before-send", false, true, false),
        ("cancelled", false, false, true),
    ] {
        let (tokens, builder) = Tokens::of_phone(&cluster);
        tokens.allow(usize::MAX);
        let mut ann = Box::pin(builder.transfer_timeout(Duration::from_secs(3_600)).connect()).await.unwrap();
        let id = ann.create_conversation(Create::group([])).await.unwrap().conversation;
        let files = ["one", "two"].map(|part| {
            let (path, mut upload) = (cluster.dir.join(part), Upload::new(part));
            std::fs::write(&path, part).unwrap();
            upload.client_id = Some(ClientId::new(format!("{name}-{part}")).unwrap());
            LocalFile::new(path, upload)
        });
        // The first file is uploaded, and the second is stuck.
        tokens.allow(1);
        let (text, options) = (Message::text(name), SendOptions::default());
        let sent = ann.enqueue_with_files(&id, text, options, Extras::default(), files.to_vec()).await.unwrap();
        ann.send_pipelined(&id, Message::text("later")).await.unwrap();
        tokens.until_refused().await;
        let first = transfers.create_upload(&id, &files[0].upload, 3).await.unwrap();
        if expires {
            transfers.remove_upload(&id, &first).await.unwrap();
        }
        if cancels {
            assert!(ann.cancel_send(sent.client_id().unwrap()).await.unwrap());
        } else if restarts {
            ann.close().await;
            ann = Box::pin(phone(&cluster).connect()).await.unwrap();
        } else {
            tokens.allow(usize::MAX);
        }
        soon(name, ann.flush()).await;

        let page = ann.history(&id, History::last(10).linearizable()).await.unwrap();
        let messages = messages(&page.items);
        let bodies: Vec<_> = messages.iter().map(|it| String::from_utf8_lossy(&it.body)).collect();
        assert_eq!(bodies, [name, "later"][usize::from(cancels)..], "{:?}", ann.pending_sends());
        if !cancels {
            let mut bytes = Vec::new();
            for file in messages[0].files().iter() {
                transfers.download(&id, &file.id, .., &mut bytes, |_| ()).await.unwrap();
            }
            assert_eq!((&bytes[..], messages[0].files()[0].id != first), (&b"onetwo"[..], expires), "{name}");
        }
        ann.close().await;
    }
}

/// A UDP relay to the gateway, for one device.
#[derive(Default)]
struct Radio {
    is_stalled: AtomicBool,
    bytes: AtomicUsize,
}

impl Radio {
    /// Returns it with a builder that connects through it.
    async fn start(cluster: &Processes, device: &str, one_way: Duration) -> (Arc<Self>, Builder) {
        let (radio, socket) = (Arc::new(Self::default()), Arc::new(UdpSocket::bind("127.0.0.1:0").await.unwrap()));
        let builder = Client::builder().gateway(socket.local_addr().unwrap()).quic_only().tls(cluster.tls.clone());
        tokio::spawn(Arc::clone(&radio).relay(socket, cluster.quic("gateway-1"), one_way));
        (radio, app(builder.token(cluster.token("ann", device)), cluster, device))
    }

    async fn relay(self: Arc<Self>, socket: Arc<UdpSocket>, gateway: SocketAddr, one_way: Duration) {
        let (mut device, mut buffer) = (gateway, vec![0; 65_536]);
        while let Ok((count, from)) = socket.recv_from(&mut buffer).await {
            let to = if from == gateway { device } else { gateway };
            device = if from == gateway { device } else { from };
            self.bytes.fetch_add(count, Relaxed);
            if !self.is_stalled.load(Relaxed) {
                let (socket, packet) = (Arc::clone(&socket), buffer[..count].to_vec());
                tokio::spawn(async move {
                    sleep(one_way).await;
                    socket.send_to(&packet, to).await
                });
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a measurement"]
async fn a_send_survives_a_stall_of_the_radio_and_finds_a_dead_gateway() {
    let cluster = cluster();
    let (radio, builder) = Radio::start(&cluster, "phone", Duration::ZERO).await;
    let ann = Box::pin(builder.connect()).await.unwrap();
    ann.set_foreground(true);
    let id = ann.create_conversation(Create::group([])).await.unwrap().conversation;
    ann.send(&id, Message::text("before")).await.unwrap();

    radio.is_stalled.store(true, Relaxed);
    let sent = ann.send_pipelined(&id, Message::text("during a stall")).await.unwrap();
    sleep(Duration::from_millis(3_200)).await;
    radio.is_stalled.store(false, Relaxed);
    soon("the send", sent).await.unwrap();
    assert!(std::iter::from_fn(|| ann.try_next()).all(|item| !matches!(item, Incoming::Disconnected { .. })));

    radio.is_stalled.store(true, Relaxed);
    let began = Instant::now();
    ann.send_pipelined(&id, Message::text("to nobody")).await.unwrap();
    next(&ann, |item| matches!(item, Incoming::Disconnected { .. }).then_some(())).await;
    println!("a dead gateway was found after {:?}", began.elapsed());
    assert!(began.elapsed() < Duration::from_secs(5));
}

/// The bytes in both directions until a new device has settled, and the time until it has the inbox.
async fn first_inbox(messages: usize) -> (usize, Duration) {
    let cluster = cluster();
    let bob = cluster.client("bob", "desk").connect().await.unwrap();
    for room in 0..20 {
        group(&bob, &format!("room{room}"), (0..messages).map(|n| format!("{n:0200}"))).await;
    }
    let (radio, builder) = Radio::start(&cluster, "new", Duration::from_millis(75)).await;
    let began = Instant::now();
    let ann = Box::pin(builder.connect()).await.unwrap();
    assert_eq!(ann.inbox("", 0).await.unwrap().entries.len(), 20);
    let took = began.elapsed();
    catch_up(&ann).await;
    sleep(Duration::from_secs(3)).await;
    (radio.bytes.load(Relaxed), took)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a measurement"]
async fn the_first_inbox_costs_the_same_with_100_times_the_history() {
    let (short, long) = (first_inbox(10).await, first_inbox(1_000).await);
    println!("bytes and time at 150 ms: {short:?} with 200 messages, {long:?} with 20,000");
    assert!(long.0 <= 2 * short.0 && long.1 <= 2 * short.1 && long.1 < Duration::from_secs(2));
}
