//! Messages reach those who could not decrypt them. Each command is a device that is online alone.

use serde_json::{Value, json};
use stentor_client::{ConversationId, Seq};

use super::{SECRET, Setup, eventually, sdk::builder};
use crate::support::{processes::Processes, wait_until};

const WAITS: &str = "NOT_A_MEMBER";

impl Setup {
    /// How many participants besides the sender count as having received a message.
    fn received(&self, seq: u64) -> u64 {
        self.says(&format!("message receipts tea {seq}"))[0]["delivered"].as_u64().unwrap()
    }

    fn waiting(&self) -> Vec<(Value, Value)> {
        self.says("encryption waiting tea").iter().map(|it| (it["user"].clone(), it["cause"].clone())).collect()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_newcomer_reads_the_first_messages_and_a_new_key_needs_consent() {
    let setup = Setup::start();
    setup.says("conversation create --id tea --participant bob --encrypted");
    let (first, deleted) = (setup.seq(&format!("message send tea {SECRET}")), setup.seq("message send tea deleted"));
    setup.says(&format!("message edit tea {first} {SECRET}!"));
    assert_eq!(setup.waiting(), [(json!("bob"), json!("no_device"))]);
    assert_eq!(setup.texts("tea --user bob"), [WAITS, WAITS]);
    let later = setup.seq("message send tea later --user bob");
    let reader = Box::pin(builder(&setup, "bob", "reader").connect()).await.unwrap();
    reader.read(&ConversationId::new("tea").unwrap(), Seq(later));
    eventually("the receipt arrives", || (setup.received(later) == 1).then_some(()));
    assert_eq!(setup.received(first), 0);

    // This serves both. The server must not hand out the copy of the message that is deleted next.
    assert_eq!(setup.waiting(), [(json!("bob"), json!("resend"))]);
    setup.says(&format!("message delete tea {deleted}"));
    assert_eq!(setup.texts("tea --user bob"), [format!("{SECRET}!"), "later".into()]);
    assert_eq!((setup.received(first), setup.waiting()), (1, Vec::new()));
    assert!(!setup.device_has("bob", "deleted") && setup.on_servers(SECRET).is_empty());

    setup.says("conversation add tea cat");
    setup.says("message send tea welcome");
    setup.says("encryption replace-key --yes --user bob --device new");
    for user in ["cat", "bob --device new"] {
        assert!(setup.texts(&format!("tea --user {user}")).iter().all(|text| text == WAITS), "{user}");
    }
    assert!(setup.prints("history tea").stderr.contains("encryption verify bob --accept --resend"));
    assert_eq!(setup.texts("tea --user cat"), ["welcome"]);
    assert_eq!(setup.texts("tea --user bob --device new"), [WAITS; 3]);
    setup.says("encryption verify bob --accept --resend");
    assert_eq!(setup.texts("tea --user bob --device new"), [format!("{SECRET}!"), WAITS.into(), "welcome".into()]);
}

#[test]
fn retention_keeps_the_commits_that_a_returning_device_needs() {
    let cluster = Processes::with(&["--brokers", "1", "--shards", "1"]);
    cluster.node("stop", "broker-1");
    cluster.configure("broker-1", "expire_every_ms", 300);
    cluster.node("start", "broker-1");
    for command in ["admin config set encryption.mode=allow", "encryption status --user bob"] {
        wait_until(command, || cluster.run_line(command).code == 0);
    }
    let says = |command: &str| cluster.run_line(&format!("{command} --json")).well().rows();
    let texts = |user| {
        Vec::from_iter(says(&format!("history tea --messages-only --user {user}")).iter().map(|it| it["body"].clone()))
    };
    says("conversation create --id tea --participant bob --encrypted");
    says("send tea old");
    assert_eq!(texts("bob"), ["old"]);
    says("conversation add tea cat");
    says("send tea older");
    says("conversation update tea --retention 5s");
    wait_until("the messages expire", || texts("ann").is_empty());
    says("conversation update tea --retention 30d");
    says("send tea fresh");
    assert_eq!(texts("bob"), ["fresh"]);
}
