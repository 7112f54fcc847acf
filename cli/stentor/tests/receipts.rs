//! End-to-end tests of receipts, both live and in the participant list.

use std::{collections::BTreeMap, time::Duration};

use futures_util::{StreamExt, stream};
use serde_json::json;
use stentor_client::{Client, ConversationId, Create, From, Incoming, Message, Seq, UserId, View};

use crate::support::{next, processes::Processes, soon, until};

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

/// Ann writes, and Bob reads at another gateway.
struct Chat {
    cluster: Processes,
    ann: Client,
    tea: ConversationId,
}

impl Chat {
    async fn start() -> Self {
        let cluster = Processes::up(2, 4);
        let tea = ConversationId::new(cluster.group(&["bob"])).unwrap();
        let ann = Self::connect(&cluster, "gateway-1", ("ann", "phone")).await;
        let hello = ann.send(&tea, Message::text("hello")).await.unwrap().seq;
        ann.react(&tea, hello, "👍").await.unwrap();
        follow(&ann, &tea, hello).await;
        Self { cluster, ann, tea }
    }

    async fn connect(cluster: &Processes, gateway: &str, (user, device): (&str, &str)) -> Client {
        let builder = Client::builder().gateway(cluster.quic(gateway)).tls(cluster.tls.clone());
        builder.token(cluster.token(user, device)).connect().await.unwrap()
    }

    /// Sends a message, and returns a device of Bob that has received it.
    async fn deliver(&self, device: &str) -> (Client, Seq) {
        let seq = self.ann.send(&self.tea, Message::text("tea?")).await.unwrap().seq;
        let bob = Self::connect(&self.cluster, "gateway-2", ("bob", device)).await;
        follow(&bob, &self.tea, seq).await;
        until("bob's list", async || !bob.list("", 0).await.unwrap().conversations.is_empty()).await;
        (bob, seq)
    }

    async fn until_ann_sees(&self, seq: Seq) {
        while !received(&self.ann).await.contains(&("bob".into(), seq.0, seq.0)) {}
    }

    /// Returns when the move is likely to wait at its leader.
    async fn begin_read(&self, bob: &Client, seq: Seq) {
        let moves = || self.cluster.device_frames("gateway-2").get("move_cursors").copied();
        let before = moves();
        bob.read(&self.tea, seq);
        until("the move reaches the gateway", async || moves() > before).await;
        // No metric shows the wait at the leader. The outcome must be the same wherever the move is by then.
        tokio::time::sleep(Duration::from_millis(stentor_flow::limits::CURSOR_COALESCE_MS + 50)).await;
    }

    async fn stored_receipt(&self) -> Option<Seq> {
        Some(Seq(self.ann.participants(&self.tea, "", 0).await.ok()?.participants[1].read))
    }
}

async fn until_read_is_confirmed(client: &Client) {
    next(client, |item| matches!(item, Incoming::CursorsMoved { read, .. } if !read.is_empty()).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_read_survives_what_its_user_does_next() {
    let chat = Chat::start().await;
    let tea = &chat.tea;

    let (bob, seq) = chat.deliver("replies").await;
    bob.read(tea, Seq(seq.0 - 1));
    bob.read(tea, seq);
    bob.send(tea, Message::text("yes")).await.unwrap();
    chat.until_ann_sees(seq).await;

    let (bob, seq) = chat.deliver("quits").await;
    bob.read(tea, seq);
    bob.close().await;
    chat.until_ann_sees(seq).await;

    let (bob, seq) = chat.deliver("unsubscribes").await;
    bob.unsubscribe(tea).await.unwrap();
    bob.read(tea, seq);
    until_read_is_confirmed(&bob).await;
    assert_eq!(bob.list("", 0).await.unwrap().conversations[0].unread, 0);
    chat.until_ann_sees(seq).await;

    let (bob, _) = chat.deliver("lags").await;
    bob.read(tea, Seq(3));
    until_read_is_confirmed(&bob).await;
    assert_eq!(chat.stored_receipt().await, Some(seq));

    let (bob, seq) = chat.deliver("marks").await;
    bob.read(tea, seq);
    bob.set_view(tea, View { unread: Some(true), ..View::default() }).await.unwrap();
    until_read_is_confirmed(&bob).await;
    let listed = bob.list("", 0).await.unwrap().conversations.remove(0);
    assert_eq!((listed.read, listed.view.is_some_and(|view| view.unread)), (seq.0, true));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_read_survives_the_loss_of_any_node() {
    let chat = Chat::start().await;
    for node in ["broker-1", "broker-2", "broker-3", "gateway-2"] {
        let (bob, seq) = chat.deliver(node).await;
        chat.begin_read(&bob, seq).await;
        chat.cluster.node("kill", node);
        chat.cluster.node("start", node);
        bob.set_foreground(true);
        until("the receipt", async || chat.stored_receipt().await == Some(seq)).await;
        until("the cursor", async || bob.list("", 0).await.is_ok_and(|it| it.conversations[0].read == seq.0)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_read_survives_a_split() {
    let chat = Chat::start().await;
    for shard in ["1", "2", "3", "4"] {
        let (bob, seq) = chat.deliver(&format!("phone-{shard}")).await;
        chat.begin_read(&bob, seq).await;
        until("the split", async || chat.cluster.run(&["admin", "split", shard], b"").code == 0).await;
        until_read_is_confirmed(&bob).await;
        until("the receipt", async || chat.stored_receipt().await == Some(seq)).await;
        until("the cursor", async || bob.list("", 0).await.is_ok_and(|it| it.conversations[0].read == seq.0)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reading_many_conversations_at_once_loses_no_receipt() {
    // More than may wait and be in flight together.
    const CONVERSATIONS: usize = 400;
    let chat = Chat::start().await;
    let (ann, (bob, _)) = (&chat.ann, chat.deliver("phone").await);
    let written = stream::iter(0..CONVERSATIONS).map(|_| async {
        let id = ann.create_conversation(Create::group([UserId::new("bob").unwrap()])).await.unwrap().conversation;
        let seq = ann.send(&id, Message::text("tea?")).await.unwrap().seq;
        (id, seq)
    });
    let unread: BTreeMap<_, _> = written.buffer_unordered(16).collect().await;
    unread.iter().for_each(|(id, seq)| bob.read(id, *seq));
    for (id, seq) in &unread {
        until("the receipt", async || ann.participants(id, "", 0).await.unwrap().participants[1].read == seq.0).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_typing_signal_does_not_arrive_after_its_message() {
    let chat = Chat::start().await;
    let (bob, _) = chat.deliver("phone").await;
    let types = async || chat.ann.signal(&chat.tea, stentor_session::signals::TYPING, "").await.unwrap();
    let is_signal = |item| match item {
        Incoming::Signal { .. } => Some(true),
        Incoming::Event { .. } => Some(false),
        _ => None,
    };
    // The first signal waits for a check of its sender's rights.
    types().await;
    assert!(next(&bob, is_signal).await);
    for _ in 0..3 {
        types().await;
        chat.ann.send(&chat.tea, Message::text("now")).await.unwrap();
        assert_eq!([next(&bob, is_signal).await, next(&bob, is_signal).await], [true, false]);
    }
}
