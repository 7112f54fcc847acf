//! Tests the inboxes of bots on real processes. A test shows that something was not delivered by reading up to a later
//! message of the same conversation.

mod buttons;
mod faults;
mod updates;

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::{
    api::ways::{Answer, Way},
    support::{DEADLINE, Ended, processes::Processes},
};

/// A caller in one conversation.
struct Member {
    way: Way,
    conversation: String,
}

impl Member {
    async fn try_call(&self, method: &str, mut request: Value) -> Answer {
        request["conversation"] = self.conversation.as_str().into();
        self.way.call(method, &request).await
    }

    async fn call(&self, method: &str, request: Value) -> Value {
        self.try_call(method, request.clone()).await.unwrap_or_else(|reason| panic!("{method} {request}: {reason}"))
    }

    async fn refusal(&self, method: &str, request: Value) -> String {
        self.try_call(method, request).await.unwrap_err()
    }

    /// Returns the seq.
    async fn send(&self, request: Value) -> Value {
        self.call("Messages/Send", request).await["seq"].clone()
    }

    async fn say(&self, text: &str) -> Value {
        self.send(json!({ "text": text })).await
    }
}

/// A bot that polls.
struct Bot {
    token: String,
    way: Way,
    after: Value,
}

impl Bot {
    /// Reads and confirms updates up to the one that [`summary`] shows as `last`, and returns them all.
    async fn until(&mut self, last: &str) -> Vec<Value> {
        let (deadline, mut all) = (Instant::now() + DEADLINE, Vec::new());
        loop {
            let request = json!({ "after": self.after, "waitMs": 20_000 });
            let response = self.way.call("Bots/GetUpdates", &request).await.unwrap();
            for update in response["updates"].as_array().into_iter().flatten() {
                self.after = update["number"].clone();
                all.push(update.clone());
                if summary(update) == last {
                    return all;
                }
            }
            assert!(Instant::now() < deadline, "no {last:?} after {all:?}");
        }
    }

    async fn summaries(&mut self, last: &str) -> Vec<String> {
        self.until(last).await.iter().map(summary).collect()
    }

    /// Confirms what was read, and waits until so many updates are pending.
    async fn until_pending(&self, count: u64) {
        self.way.call("Bots/GetUpdates", &json!({ "after": self.after })).await.unwrap();
        until(async || {
            let me = self.way.call("Bots/GetMe", &json!({})).await.unwrap();
            me["inbox"]["pending"].as_str().unwrap_or("0") == count.to_string()
        })
        .await;
    }
}

/// A message's text; for other updates their kind, and their text, data or subject.
fn summary(update: &Value) -> String {
    let kind = update["kind"].as_str().unwrap().trim_start_matches("BOT_UPDATE_KIND_").to_lowercase();
    let parts = [&update["event"]["text"], &update["data"], &update["event"]["subject"], &update["user"]];
    let text = parts.into_iter().find_map(Value::as_str).unwrap_or_default();
    if kind == "message" { text.to_owned() } else { format!("{kind} {text}") }
}

async fn until(is_true: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + DEADLINE;
    while !is_true().await {
        assert!(Instant::now() < deadline);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

struct Scene(Processes);

impl Scene {
    /// Its words have no blanks.
    fn run(&self, command: &str) -> Ended {
        self.0.run_line(command)
    }

    fn way(&self, token: String) -> Way {
        Way::Http(self.0.channel("gateway-1"), token)
    }

    fn user(&self, user: &str, conversation: &str) -> Member {
        Member { way: self.way(self.0.token(user, "phone")), conversation: conversation.into() }
    }

    fn member(&self, bot: &Bot, conversation: &str) -> Member {
        Member { way: self.way(bot.token.clone()), conversation: conversation.into() }
    }

    /// Creates a group, and returns its owner ann.
    async fn group(&self, id: &str, others: &[&str]) -> Member {
        let ann = self.user("ann", id);
        ann.call("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": others })).await;
        ann
    }

    /// Creates a direct conversation, and returns the user's side.
    async fn direct(&self, user: &str, bot: &str) -> Member {
        let request = json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": [bot] });
        let created = self.user(user, "").call("Conversations/Create", request).await;
        self.user(user, created["conversation"].as_str().unwrap())
    }

    /// Creates a bot at a broker. The gateway may not know it yet.
    async fn create_bot(&self, user: &str, scopes: &[&str]) -> Bot {
        let admin = Way::Grpc(self.0.channel("broker-1"), self.0.admin_token());
        let scopes: Vec<_> = ["SEND", "RECEIVE"].iter().chain(scopes).map(|it| format!("BOT_SCOPE_{it}")).collect();
        let created = admin.call("Admin/CreateBot", &json!({ "user": user, "scopes": scopes })).await.unwrap();
        let token = created["token"].as_str().unwrap().to_owned();
        Bot { way: self.way(token.clone()), token, after: json!(0) }
    }

    async fn until_known(&self, bot: &Bot) {
        until(async || bot.way.call("Bots/GetMe", &json!({})).await.is_ok()).await;
    }

    async fn bot(&self, user: &str, scopes: &[&str]) -> Bot {
        let bot = self.create_bot(user, scopes).await;
        self.until_known(&bot).await;
        bot
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bot_gets_what_concerns_it_and_nothing_else() {
    let scene = &Scene(Processes::with(&["--brokers", "1", "--shards", "2", "--no-search"]));
    Box::pin(updates::a_message_right_after_the_creation_arrives(scene)).await;
    Box::pin(updates::a_group_shows_only_what_addresses_the_bot(scene)).await;
    Box::pin(updates::only_a_known_number_confirms(scene)).await;
    Box::pin(updates::what_is_gone_or_forbidden_by_now_is_skipped(scene)).await;
    Box::pin(updates::files_and_votes_arrive(scene)).await;
    Box::pin(buttons::a_press_needs_a_present_button_and_a_voice(scene)).await;
    Box::pin(buttons::a_released_device_gets_the_buttons_that_fit_its_headers(scene)).await;
    Box::pin(buttons::private_commands_and_answers_reach_nobody_else(scene)).await;
    Box::pin(buttons::an_answer_grows_in_parts_and_a_late_reader_catches_up(scene)).await;
    Box::pin(buttons::an_encrypted_conversation_has_no_bots(scene)).await;
    Box::pin(updates::erasure_and_removal_empty_the_inbox(scene)).await;
}
