//! Tests permissions, restrictions and join links, from the command line and as devices see them.

use std::time::Duration;

use serde_json::{Value, json};
use stentor_client::{
    About, Client, ClientError, Create, From, Incoming, Message, NewLink, Permission, Permissions, Restriction, Role,
    UserId,
};

use crate::support::{Cluster, processes::Processes, soon};

/// A development cluster with a group of ann, bob and carol.
struct Club {
    cluster: Cluster,
    id: String,
}

impl Club {
    fn new() -> Self {
        let cluster = Cluster::start();
        let id = cluster.group(&["bob", "carol"]);
        Self { cluster, id }
    }

    /// `CLUB` stands for the group.
    fn run(&self, user: &str, line: &str) -> crate::support::Ended {
        let args = line.split(' ').map(|arg| if arg == "CLUB" { &self.id } else { arg });
        self.cluster.run(&args.chain(["--user", user, "--json"]).collect::<Vec<_>>(), b"")
    }

    fn rows(&self, user: &str, line: &str) -> Vec<Value> {
        self.run(user, line).well().rows()
    }

    fn told(&self, user: &str, line: &str) -> Value {
        self.rows(user, line).remove(0)
    }

    /// The reason of a refusal, and what it says.
    fn refused(&self, user: &str, line: &str) -> (String, String) {
        let ended = self.run(user, line);
        assert_eq!(ended.code, 3, "{user}: {line}: {} {}", ended.stdout, ended.stderr);
        // A message that is not sent stands among those that are.
        let error = if ended.error().is_null() { ended.rows()[0]["error"].clone() } else { ended.error() };
        let text = |key: &str| error[key].as_str().unwrap_or_default().to_owned();
        (text("reason"), text("message"))
    }

    fn why(&self, user: &str, line: &str) -> String {
        self.refused(user, line).0
    }
}

#[test]
fn a_group_has_rules_of_its_own() {
    let club = Club::new();
    let usual = json!({
        "send": "writer", "react": "reader", "pin": "writer",
        "invite": "admin", "change_details": "admin", "delete_messages": "admin",
    });
    assert_eq!(club.told("bob", "conversation permissions CLUB"), usual);
    assert_eq!(club.why("bob", "conversation permissions CLUB --send reader"), "PERMISSION_DENIED");
    assert_eq!(club.told("ann", "conversation permissions CLUB --send admin --invite writer")["changed"], true);
    assert_eq!(club.told("ann", "conversation permissions CLUB --send admin")["changed"], false);
    assert_eq!(club.why("bob", "send CLUB hello"), "PERMISSION_DENIED");
    let may = club.told("bob", "conversation explain CLUB");
    assert_eq!((&may["role"], &may["may"]["send"]["needed"]), (&json!("writer"), &json!("admin")));
    let allowed = |right: &str| may["may"][right]["allowed"].clone();
    assert_eq!(
        ["send", "react", "invite", "delete_messages"].map(allowed),
        [false, true, true, false].map(Value::from)
    );
    club.told("bob", "conversation add CLUB dave");
    club.told("ann", "conversation permissions CLUB --send default --invite default");
    assert_eq!(club.told("ann", "conversation permissions CLUB"), usual);

    club.told("ann", "conversation slow CLUB 1h");
    club.told("bob", "send CLUB first");
    let (reason, message) = club.refused("bob", "send CLUB second");
    assert!(reason == "SLOW_MODE" && message.contains(" until 2"), "{message}");
    (0..2).for_each(|_| drop(club.told("ann", "send CLUB hello")));
    club.told("ann", "conversation slow CLUB --off");
    club.told("bob", "send CLUB second");
    let history = club.cluster.run(&["history", &club.id, "--user", "ann"], b"").well().stdout;
    assert!(history.contains("-- changed who may do what"), "{history}");
}

#[test]
fn who_disturbs_is_muted_or_banned() {
    let club = Club::new();
    club.told("ann", "conversation silence CLUB bob --for 1h");
    let (reason, message) = club.refused("bob", "send CLUB hello");
    assert!(reason == "MUTED" && message.contains(" until 2"), "{message}");
    assert_eq!(club.told("ann", "conversation show CLUB")["users"][1]["muted"], true);
    let why = club.told("ann", "conversation explain CLUB bob")["may"]["react"]["refusal"].clone();
    assert!(why["reason"] == "MUTED" && why["until_ms"].as_u64() > Some(0), "{why}");
    club.told("ann", "conversation unsilence CLUB bob");
    club.told("bob", "send CLUB sorry");

    assert_eq!(club.why("bob", "conversation ban CLUB carol"), "PERMISSION_DENIED");
    club.told("ann", "conversation ban CLUB carol");
    assert_eq!(club.why("carol", "send CLUB hello"), "NOT_A_PARTICIPANT");
    assert_eq!(club.why("ann", "conversation add CLUB carol"), "BANNED");
    let bans = club.rows("ann", "conversation bans CLUB");
    assert_eq!((bans.len(), &bans[0]["user"], &bans[0]["until_ms"]), (1, &json!("carol"), &Value::Null));
    assert_eq!(club.why("bob", "conversation bans CLUB"), "PERMISSION_DENIED");
    let why = club.told("carol", "conversation explain CLUB")["may"]["send"]["refusal"]["reason"].clone();
    assert_eq!(why, "BANNED");
    for changed in [true, false] {
        assert_eq!(club.told("ann", "conversation unban CLUB carol")["changed"], changed);
    }
    club.told("ann", "conversation add CLUB carol");
}

#[test]
fn users_join_by_links() {
    let club = Club::new();
    assert_eq!(club.why("bob", "conversation link create CLUB"), "PERMISSION_DENIED");
    let link = club.told("ann", "conversation link create CLUB --uses 1 --for 2d");
    let join = format!("conversation join {}", link["token"].as_str().unwrap());
    assert_eq!(club.told("eve", &join), json!({ "conversation": club.id, "waiting": false }));
    assert_eq!(club.told("eve", &join)["waiting"], false, "she is in");
    club.told("eve", "send CLUB hello");
    assert_eq!(club.why("dave", &join), "LINK_ENDED");
    let listed = club.told("ann", "conversation link list CLUB");
    assert_eq!((&listed["link"], &listed["uses"], &listed["token"]), (&link["link"], &json!(1), &Value::Null));
    let revoke = format!("conversation link revoke CLUB {}", link["link"].as_str().unwrap());
    for changed in [true, false] {
        assert_eq!(club.told("ann", &revoke)["changed"], changed);
    }
    assert_eq!(club.why("dave", &join), "UNKNOWN_LINK");
    assert_eq!(club.why("dave", "conversation join nonsense"), "UNKNOWN_LINK");
    assert_eq!(club.why("dave", "conversation join -_begins-like-a-flag"), "UNKNOWN_LINK");

    let link = club.told("ann", "conversation link create CLUB --approval");
    let join = format!("conversation join {}", link["token"].as_str().unwrap());
    assert_eq!(club.told("dave", &join)["waiting"], true);
    assert_eq!(club.why("dave", "send CLUB hello"), "NOT_A_PARTICIPANT");
    let asked = club.rows("ann", "conversation requests CLUB");
    assert_eq!((asked.len(), &asked[0]["user"], &asked[0]["link"]), (1, &json!("dave"), &link["link"]));
    assert_eq!(club.why("bob", "conversation requests CLUB"), "PERMISSION_DENIED");
    club.told("ann", "conversation refuse CLUB dave");
    assert_eq!(club.rows("ann", "conversation requests CLUB"), [] as [Value; 0]);
    club.told("dave", &join);
    club.told("ann", "conversation accept CLUB dave");
    club.told("dave", "send CLUB hello");
    let history = club.cluster.run(&["history", &club.id, "--user", "ann"], b"").well().stdout;
    for line in ["-- joined", "-- asks to join", "-- did not let dave join", "-- added dave"] {
        assert!(history.contains(line), "{line}: {history}");
    }
    assert!(!history.contains(link["token"].as_str().unwrap()));
}

fn reason<T: std::fmt::Debug>(told: Result<T, ClientError>) -> String {
    told.unwrap_err().refusal().unwrap().reason.clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn devices_hear_of_it_and_are_told_why_not() {
    let cluster = Processes::up(1, 4);
    let user = |name: &str| UserId::new(name).unwrap();
    let client = async |name: &str| -> Client { cluster.client(name, "phone").connect().await.unwrap() };
    let (ann, bob, eve) = (client("ann").await, client("bob").await, client("eve").await);
    let club = ann.create_conversation(Create::group([user("bob")])).await.unwrap().conversation;
    bob.subscribe(&club, From::Cursor).await.unwrap();
    let mut slow = Permissions::default();
    slow.slow_mode_s = Some(3_600);
    assert!(ann.set_permissions(&club, slow, None).await.unwrap().is_some());
    bob.send(&club, Message::text("one")).await.unwrap();
    let refused = bob.send(&club, Message::text("two")).await.unwrap_err();
    let refusal = refused.refusal().unwrap();
    assert!(refusal.reason == "SLOW_MODE" && refusal.until_ms > 0 && !refusal.retryable, "{refusal:?}");

    let link = ann.create_link(&club, NewLink { max_uses: 1, ..NewLink::default() }).await.unwrap();
    let joined = eve.join(&link.token).await.unwrap();
    assert_eq!((joined.conversation.as_str(), joined.waiting), (club.as_str(), false));
    assert_eq!(ann.links(&club).await.unwrap()[0].uses, 1);
    assert_eq!(reason(eve.explain(&club, Some(&user("bob"))).await), "PERMISSION_DENIED");
    let told = ann.explain(&club, Some(&user("eve"))).await.unwrap();
    let may: Vec<_> = told.explanations.iter().filter(|told| told.allowed).map(|told| told.permission()).collect();
    assert_eq!((told.role(), may), (Role::Writer, vec![Permission::Send, Permission::React, Permission::Pin]));

    ann.mute(&club, &user("eve"), None).await.unwrap();
    assert_eq!(reason(eve.send(&club, Message::text("hello")).await), "MUTED");
    ann.ban(&club, &user("bob"), Some(Duration::from_secs(3_600))).await.unwrap();
    assert_eq!(reason(bob.join(&link.token).await), "BANNED");
    assert_eq!(ann.bans(&club, "", 0).await.unwrap().bans[0].user, "bob");
    let restricted = soon("his end", async {
        let mut restricted = Vec::new();
        loop {
            match bob.next().await.expect("the session ended") {
                Incoming::Event { event, .. } => {
                    if let Some(About::Access(change)) = &event.about {
                        restricted.push((event.subject.to_string(), change.restriction()));
                    }
                }
                Incoming::Ended { .. } => return restricted,
                _ => {}
            }
        }
    })
    .await;
    let of = |user: &str, restriction| (user.to_owned(), restriction);
    let expected = [
        of("", Restriction::Unspecified),
        of("", Restriction::Unspecified),
        of("eve", Restriction::Mute),
        of("bob", Restriction::Ban),
    ];
    assert!(expected.ends_with(&restricted) && restricted.len() >= 3, "{restricted:?}");
}
