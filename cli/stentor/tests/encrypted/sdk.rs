//! The Rust SDK in encrypted conversations: a policy that is newer than the connection, signals, and files.

use std::io::Cursor;

use stentor_client::{
    About, Builder, Client, ClientError, ConversationId, Create, From, Incoming, Message, Seq, UserId,
    files::{TransferError, Upload},
};

use super::{SECRET, Setup};
use crate::support::{Cluster, DEADLINE, cluster_file, next};

pub(super) fn builder(setup: &Setup, user: &str, device: &str) -> Builder {
    let file = cluster_file(setup.dir());
    let gateway = file["nodes"].as_array().unwrap().iter().find_map(|node| node["quic"].as_str()).unwrap();
    let token = setup.prints(&format!("token --user {user} --device {device}")).stdout;
    Client::builder().gateway(gateway).ca_file(file["ca"].as_str().unwrap()).token(token.trim())
}

async fn connect(setup: &Setup, user: &str) -> Client {
    let store = setup.dir().join(format!("devices/{user}.db"));
    Box::pin(builder(setup, user, "desk").store(store).encryption().connect()).await.unwrap()
}

async fn follow(client: &Client, id: &ConversationId) {
    client.subscribe(id, From::Seq(Seq(0))).await.unwrap();
    next(client, |it| matches!(it, Incoming::State { .. }).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_that_is_older_than_the_policy_encrypts_texts_signals_and_files() {
    let setup = Setup(Cluster::start());
    let (ann, bob) = (connect(&setup, "ann").await, connect(&setup, "bob").await);
    let with_bob = || Create::direct(UserId::new("bob").unwrap());
    let direct = ann.create_conversation(with_bob()).await.unwrap().conversation;
    follow(&bob, &direct).await;
    ann.send(&direct, Message::text("plain")).await.unwrap();
    setup.says("admin config set encryption.mode=allow");
    setup.wait_for_policy();
    assert_eq!(ann.create_encrypted(with_bob()).await.unwrap().conversation, direct);
    next(&bob, |it| {
        matches!(it, Incoming::Event { event, .. } if event.about == Some(About::EncryptionEnabled)).then_some(())
    })
    .await;
    let began = std::time::Instant::now();
    while ann.keys().safety_number(&UserId::new("bob").unwrap()).await.is_err() {
        assert!(began.elapsed() < DEADLINE, "the event alone makes bob publish his keys");
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
    let mut handles = Vec::new();
    for number in 0..20 {
        handles.push(ann.send_pipelined(&direct, Message::text(format!("{SECRET} {number}"))).await.unwrap());
    }
    for (number, handle) in handles.into_iter().enumerate() {
        let pick = |it| {
            if let Incoming::Event { event, .. } = it { Some(event).filter(|it| !it.is_bookkeeping()) } else { None }
        };
        let event = next(&bob, pick).await;
        assert_eq!((event.seq, &event.body[..]), (handle.await.unwrap().seq, format!("{SECRET} {number}").as_bytes()));
    }
    Box::pin(signals(&setup, &ann, &bob, &direct)).await;
    Box::pin(files(&ann, &bob, &direct)).await;
    Box::pin(concurrent_uploads(&ann, &direct)).await;
    assert!(setup.on_servers(SECRET).is_empty());

    // The device remembers the switch and its keys.
    ann.close().await;
    let ann = connect(&setup, "ann").await;
    let sent = ann.send(&direct, Message::text("again")).await.unwrap();
    let event = next(&bob, |it| {
        if let Incoming::Event { event, .. } = it { Some(event).filter(|it| it.seq == sent.seq) } else { None }
    })
    .await;
    assert_eq!((&event.body[..], event.undecryptable()), (&b"again"[..], None));
}

async fn signals(setup: &Setup, ann: &Client, bob: &Client, id: &ConversationId) {
    let keyless = Box::pin(builder(setup, "ann", "keyless").connect()).await.unwrap();
    follow(ann, id).await;
    follow(&keyless, id).await;
    let first = next(&keyless, |it| {
        if let Incoming::Event { event, .. } = it { event.undecryptable().map(str::to_owned) } else { None }
    });
    assert_eq!(first.await, "ENCRYPTION_OFF");
    assert_eq!(
        keyless.send(id, Message::text("no")).await.unwrap_err().refusal().unwrap().reason,
        "ENCRYPTION_REQUIRED"
    );
    assert!(matches!(keyless.keys().status().await, Err(ClientError::Config(_))));
    let signal = |it| if let Incoming::Signal { signal, .. } = it { Some(signal) } else { None };
    keyless.signal(id, "x/plain", "dropped").await.unwrap();
    keyless.signal(id, "x/typing", "").await.unwrap();
    assert_eq!(next(bob, signal).await.content_type, "x/typing");
    ann.signal(id, "x/offer", SECRET).await.unwrap();
    let (read, sealed) = (next(bob, signal).await, next(&keyless, signal).await);
    assert_eq!((&read.content_type[..], &read.body[..]), ("x/offer", SECRET.as_bytes()));
    assert!(sealed.content_type != "x/offer" && !String::from_utf8_lossy(&sealed.body).contains(SECRET));
}

async fn files(ann: &Client, bob: &Client, id: &ConversationId) {
    let (content, transfers) = (SECRET.repeat(30_000).into_bytes(), ann.transfers());
    let mut upload = Upload::new(SECRET);
    upload.thumbnail = format!("{SECRET} small").into();
    let file = transfers.create_upload(id, &upload, content.len() as u64).await.unwrap();
    // The first attempt is cancelled when it begins to send. Its key is then bound to its content.
    let began = tokio::sync::Notify::new();
    tokio::select! {
        biased;
        () = began.notified() => {}
        done = transfers.resume_upload(id, &file, Cursor::new(&content), |_| began.notify_one()) => panic!("{done:?}"),
    }
    let other = transfers.resume_upload(id, &file, Cursor::new(vec![0; content.len()]), |_| ()).await;
    assert!(matches!(&other, Err(TransferError::Config(why)) if why.contains("has changed")), "{other:?}");
    transfers.resume_upload(id, &file, Cursor::new(&content), |_| ()).await.unwrap();
    let poster = transfers.set_thumbnail(id, &file, SECRET).await;
    assert!(matches!(&poster, Err(TransferError::Refused(it)) if it.reason == "ENCRYPTION_REQUIRED"), "{poster:?}");
    ann.send_files(id, Message::text(""), vec![file.clone()]).await.unwrap();
    next(bob, |it| matches!(it, Incoming::Event { event, .. } if !event.files().is_empty()).then_some(())).await;
    let (mut part, mut thumbnail) = (Vec::new(), Vec::new());
    assert_eq!(bob.transfers().download(id, &file, 65_000..140_000, &mut part, |_| ()).await.unwrap(), 75_000);
    assert!(part == content[65_000..140_000]);
    bob.transfers().download_thumbnail(id, &file, &mut thumbnail).await.unwrap();
    assert_eq!(thumbnail, upload.thumbnail);
    Box::pin(crate::file_tools::pictures::in_the_sdk(ann, id)).await;
}

/// Two contents must never leave under one key.
async fn concurrent_uploads(ann: &Client, id: &ConversationId) {
    let transfers = ann.transfers();
    let file = transfers.create_upload(id, &Upload::new("twice"), 100_000).await.unwrap();
    let mut began = [false; 2];
    let [first, second] = &mut began;
    let results = tokio::join!(
        Box::pin(transfers.resume_upload(id, &file, Cursor::new(vec![1; 100_000]), |_| *first = true)),
        Box::pin(transfers.resume_upload(id, &file, Cursor::new(vec![2; 100_000]), |_| *second = true)),
    );
    assert!(began[0] != began[1], "{began:?} {results:?}");
    assert_eq!([results.0.is_ok(), results.1.is_ok()], began, "{results:?}");
}
