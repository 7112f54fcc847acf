//! End-to-end tests of receipts, both live and in the participant list.

use std::time::Duration;

use serde_json::json;
use stentor_client::{Client, ConversationId, Create, From, Incoming, Message, Seq, UserId};

use crate::support::{processes::Processes, soon};

/// Follows a conversation from its beginning until this event has come.
async fn follow(client: &Client, conversation: &ConversationId, upto: Seq) {
    client.subscribe(conversation, From::Seq(Seq(0))).await.unwrap();
    soon("the event", async {
        loop {
            match client.next().await.expect("the session ended") {
                Incoming::Event { event, .. } if event.seq == upto => return,
                _ => {}
            }
        }
    })
    .await;
}

/// The next that a client hears of how far others have come.
async fn received(client: &Client) -> Vec<(String, u64, u64)> {
    soon("a receipt", async {
        loop {
            if let Incoming::Received { positions, .. } = client.next().await.expect("the session ended") {
                return positions.into_iter().map(|p| (p.user, p.delivered, p.read)).collect();
            }
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn others_see_what_somebody_has_received_and_read() {
    let cluster = Processes::up(1, 4);
    let ann = cluster.client("ann", "phone").connect().await.unwrap();
    let bob = cluster.client("bob", "laptop").connect().await.unwrap();
    let tea = ann.create_conversation(Create::group([UserId::new("bob").unwrap()])).await.unwrap().conversation;
    let asked = ann.send(&tea, Message::text("tea?")).await.unwrap().seq;
    // A new cluster follows its newest rules a moment after its start.
    let reacted = soon("a reaction", async {
        loop {
            match bob.react(&tea, asked, "👍").await {
                Ok(seq) => return seq.unwrap(),
                Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        }
    })
    .await;
    follow(&ann, &tea, reacted).await;
    follow(&bob, &tea, reacted).await;

    bob.delivered(&tea, asked);
    assert_eq!(received(&ann).await, [("bob".into(), 3, 2)], "he has read nothing since he was added by event 2");
    bob.read(&tea, asked);
    assert_eq!(received(&ann).await, [("bob".into(), 3, 3)]);

    let listed = ann.participants(&tea, "", 0).await.unwrap().participants;
    let listed: Vec<_> = listed.iter().map(|p| (p.user.as_str(), p.since_seq, p.delivered, p.read)).collect();
    assert_eq!(listed, [("ann", 1, 1, 1), ("bob", 2, 3, 3)]);
    let show = |options: &[&str]| {
        let args = [&["conversation", "show", tea.as_str(), "--user", "ann"], options].concat();
        cluster.run(&args, b"").well()
    };
    assert!(show(&[]).stdout.contains("bob (writer), has read up to 3"));
    let bobs = json!({ "user": "bob", "role": "writer", "delivered": 3, "read": 3 });
    assert_eq!(show(&["--json"]).rows()[0]["users"][1], bobs);
}
