//! A device whose stream lags while its user is removed.

use stentor_client::{EventKind, Incoming, Message};

use super::{World, chat, create, publish, text};
use crate::support::DEADLINE;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_user_reads_what_its_stream_still_brings() {
    let (world, chat) = (World::start(1, 1), chat());
    let ann = world.connect("ann", "a").await;
    let bob = Box::pin(publish(world.builder("bob", "b").inbox_bytes(1_024).follow_all())).await;
    let next = async || loop {
        match tokio::time::timeout(DEADLINE, bob.next()).await.unwrap().unwrap() {
            Incoming::Event { event, .. } if event.kind == EventKind::ParticipantRemoved => return None,
            Incoming::Event { event, .. } if event.kind == EventKind::Message => return text(&event),
            _ => {}
        }
    };
    create(&ann, ["bob"]).await;
    ann.send(&chat, Message::text("first")).await.unwrap();
    assert_eq!(Box::pin(next()).await.unwrap(), "first");

    // These use up the credit of bob's session, so the next Welcome's commit reaches it only after the removal.
    let mut sent = vec!["x".repeat(2_000); 8];
    for text in &sent {
        ann.send(&chat, Message::text(text.as_str())).await.unwrap();
    }
    ann.keys().reset_group(&chat).await.unwrap();
    ann.send(&chat, Message::text("last")).await.unwrap();
    sent.push("last".into());
    ann.remove(&chat, &super::user("bob")).await.unwrap();
    let mut read = Vec::new();
    while let Some(text) = Box::pin(next()).await {
        read.push(text);
    }
    assert_eq!(read, sent);
}
