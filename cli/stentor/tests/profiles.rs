//! End-to-end tests of profiles, conversation views, drafts and blocks.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use stentor_client::{
    Client, ClientError, ConversationId, ConversationView, Create, Incoming, Message, PresenceState, Profile, UserId,
    View,
};

use crate::support::{Cluster, DEADLINE, Ended, processes::Processes, soon};

/// What a command prints.
fn told(cluster: &Cluster, args: &[&str], user: &str) -> Vec<Value> {
    run(cluster, args, user).well().rows()
}

fn run(cluster: &Cluster, args: &[&str], user: &str) -> Ended {
    cluster.run(&[args, &["--user", user, "--json"]].concat(), b"")
}

/// A new cluster follows its newest rules a moment after its start.
fn started() -> Cluster {
    let (cluster, deadline) = (Cluster::start(), Instant::now() + DEADLINE);
    while run(&cluster, &["profile", "set", "--name", "x"], "nobody").code != 0 {
        assert!(Instant::now() < deadline, "it does not follow them");
    }
    cluster
}

/// Conversations hear of blocks a moment later: sends until that is refused, or is not.
fn until_writes(cluster: &Cluster, conversation: &str, user: &str, writes: bool) {
    let deadline = Instant::now() + DEADLINE;
    loop {
        let ended = run(cluster, &["send", conversation, "hi"], user);
        if (ended.code == 0) == writes {
            assert!(writes || ended.rows()[0]["error"]["reason"] == "PERMISSION_DENIED", "{}", ended.stdout);
            return;
        }
        assert!(Instant::now() < deadline, "{user} still writes, or does not: {}", ended.stderr);
    }
}

#[test]
fn profiles_and_views_are_set_and_shown() {
    let cluster = started();
    let tea = cluster.group(&["bob"]);
    told(&cluster, &["profile", "set", "--name", "Ann B.", "--field", "colour=green"], "ann");
    let anns = json!({ "user": "ann", "name": "Ann B.", "fields": { "colour": "green" } });
    assert_eq!(told(&cluster, &["profile", "show", "ann", "bob"], "bob"), [anns.clone(), json!({ "user": "bob" })]);
    assert_eq!(told(&cluster, &["profile", "show"], "ann"), [anns]);

    for args in [
        &["archive", &tea][..],
        &["favourite", &tea, "2"],
        &["mute", &tea, "--for", "8h"],
        &["unread", &tea],
        &["draft", &tea, "dear bob"],
    ] {
        told(&cluster, &[&["conversation"], args].concat(), "ann");
    }
    told(&cluster, &["send", &tea, "news"], "bob");
    let listed = |option: &str| told(&cluster, &["conversation", "list", option], "ann");
    assert_eq!((listed("--archived").len(), listed("--archived=false").len()), (1, 0), "also with new messages");
    let kept = |user: &str| told(&cluster, &["conversation", "show", &tea], user).remove(0)["view"].take();
    let view = kept("ann");
    assert!(view["muted_until_ms"].as_u64().unwrap() > 0, "{view}");
    assert_eq!([&view["archived"], &view["muted"], &view["marked_unread"]], [true, true, true]);
    assert_eq!((&view["favourite"], &view["draft"]), (&json!(2), &json!("dear bob")));
    assert_eq!(listed("--archived")[0]["view"], view);
    assert_eq!(kept("bob"), Value::Null, "it is ann's alone");
    for args in [&["archive", &tea, "--remove"][..], &["mute", &tea], &["draft", &tea]] {
        told(&cluster, &[&["conversation"], args].concat(), "ann");
    }
    let view = kept("ann");
    assert_eq!((&view["archived"], &view["muted_until_ms"], &view["draft"]), (&json!(false), &json!(0), &json!("")));

    for (args, reason) in [
        (&["profile", "set"][..], "BAD_PROFILE"),
        (&["profile", "set", "--name", "two\nlines"], "BAD_PROFILE"),
        (&["profile", "set", "--name", "x", "--of", "bob"], "ADMIN_ONLY"),
        (&["conversation", "archive", "nowhere"], "UNKNOWN_CONVERSATION"),
        (&["conversation", "draft", &tea, &"x".repeat(4_097)], "BODY_TOO_LARGE"),
        (&["block", "ann"], "MALFORMED"),
    ] {
        let ended = run(&cluster, args, "ann");
        assert_eq!((ended.code, &ended.error()["reason"]), (3, &json!(reason)), "{args:?}: {}", ended.stderr);
    }
}

#[test]
fn who_is_blocked_writes_in_groups_only() {
    let cluster = started();
    let tea = cluster.group(&["bob"]);
    let direct = |with: &str, user: &str| {
        run(&cluster, &["conversation", "create", "--kind", "direct", "--participant", with], user)
    };
    let talk = direct("ann", "bob").well().rows().remove(0)["conversation"].as_str().unwrap().to_owned();
    told(&cluster, &["send", &talk, "hi"], "bob");
    told(&cluster, &["block", "bob"], "ann");
    told(&cluster, &["block", "cid"], "ann");
    assert_eq!(told(&cluster, &["block"], "ann"), [json!({ "user": "bob" }), json!({ "user": "cid" })]);
    assert_eq!(told(&cluster, &["block"], "bob"), [Value::Null; 0], "he is not told");
    until_writes(&cluster, &talk, "bob", false);
    until_writes(&cluster, &talk, "ann", false);
    told(&cluster, &["send", &tea, "still here"], "bob");
    direct("ann", "bob").well();
    for (with, user) in [("ann", "cid"), ("cid", "ann")] {
        let refused = direct(with, user);
        assert_eq!((refused.code, &refused.error()["reason"]), (3, &json!("PERMISSION_DENIED")), "{user}");
    }
    told(&cluster, &["block", "bob", "--remove"], "ann");
    until_writes(&cluster, &talk, "bob", true);
    told(&cluster, &["block", "cid", "--remove"], "ann");
    direct("ann", "cid").well();
    assert_eq!(told(&cluster, &["block"], "ann"), [Value::Null; 0]);
}

/// The same for calls of the SDK.
async fn once_it_can<T>(call: impl AsyncFn() -> Result<T, ClientError>) -> T {
    soon("the call", async {
        loop {
            match call().await {
                Ok(done) => return done,
                Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        }
    })
    .await
}

/// Waits until a device hears that a conversation is kept like this.
async fn hears(client: &Client, of: &ConversationId, is_it: impl Fn(&ConversationView) -> bool) {
    soon("a change of the list", async {
        loop {
            match client.next().await.expect("the session ended") {
                Incoming::ViewChanged { conversation, view } if conversation == *of && is_it(&view) => return,
                _ => {}
            }
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn devices_of_a_user_hear_how_he_keeps_conversations() {
    let cluster = Processes::up(1, 4);
    let (phone, laptop) = (cluster.client("ann", "phone").follow_all(), cluster.client("ann", "laptop").follow_all());
    let (phone, laptop) = (phone.connect().await.unwrap(), laptop.connect().await.unwrap());
    let bob = cluster.client("bob", "phone").connect().await.unwrap();
    let mut named = Profile::default();
    named.name = Some("Ann".into());
    once_it_can(async || phone.update_profile(named.clone()).await).await;
    let ann = UserId::new("ann").unwrap();
    assert_eq!(bob.profiles(std::slice::from_ref(&ann)).await.unwrap()[0].profile, Some(named));

    let tea = phone.create_conversation(Create::group([UserId::new("bob").unwrap()])).await.unwrap().conversation;
    let news = bob.send(&tea, Message::text("tea?")).await.unwrap().seq;
    phone.set_view(&tea, View { draft: Some("yes, pl".into()), ..View::default() }).await.unwrap();
    hears(&laptop, &tea, |view| view.draft == "yes, pl").await;
    let marked = View { unread: Some(true), ..View::default() };
    for what in ["what is new", "what he has read"] {
        phone.set_view(&tea, marked.clone()).await.unwrap();
        hears(&laptop, &tea, |view| view.unread).await;
        hears(&phone, &tea, |view| view.unread).await;
        laptop.read(&tea, news);
        hears(&phone, &tea, |view| !view.unread && view.draft == "yes, pl").await;
        let view = phone.show(&tea).await.unwrap().view.unwrap();
        assert!(!view.unread, "{what} was read");
    }
    phone.set_view(&tea, marked).await.unwrap();
    // One that was away reads it, too.
    let tablet = cluster.client("ann", "tablet").follow_all().connect().await.unwrap();
    hears(&tablet, &tea, |view| view.unread).await;
    tablet.read(&tea, news);
    hears(&phone, &tea, |view| !view.unread).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_is_blocked_sees_the_other_as_offline() {
    let cluster = Processes::up(1, 4);
    let ann = cluster.client("ann", "phone").connect().await.unwrap();
    let bob = cluster.client("bob", "phone").connect().await.unwrap();
    let (ann_id, bob_id) = (UserId::new("ann").unwrap(), UserId::new("bob").unwrap());
    bob.create_conversation(Create::direct(ann_id.clone())).await.unwrap();
    bob.watch_presence(&[], &[ann_id]).await.unwrap();
    let sees = async |state: PresenceState| {
        soon("a change of presence", async {
            loop {
                match bob.next().await.expect("the session ended") {
                    Incoming::Presence { users } if users[0].state() == state => return users[0].last_seen_ms,
                    _ => {}
                }
            }
        })
        .await
    };
    sees(PresenceState::Online).await;
    once_it_can(async || ann.block(&bob_id).await).await;
    assert_eq!(sees(PresenceState::Offline).await, 0);
    assert_eq!(ann.blocked("", 0).await.unwrap().users, ["bob"]);
    assert_eq!(ann.presence(&[], std::slice::from_ref(&bob_id)).await.unwrap()[0].state(), PresenceState::Online);
    ann.unblock(&bob_id).await.unwrap();
    sees(PresenceState::Online).await;
}
