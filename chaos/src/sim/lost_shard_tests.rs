//! Some shards lose their majority. Reads and sessions return what the others have, and never omit anything silently.

use std::{collections::BTreeSet, time::Duration};

use futures_util::StreamExt;
use stentor_client::{Client, ConversationId, Create, Incoming, Message};
use stentor_gateway::Handlers;
use stentor_proto::{
    ids::Slot,
    method::{Method, conversations, presence, users},
    v1::{self, response},
};
use stentor_transport::{
    sim::{Death, Transcript},
    token::Claims,
};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{Cluster, Plan, background::user, run::simulate};
use crate::oracle::Device;

const SETTLE: Duration = Duration::from_secs(10);
const MAX_BYTES: usize = 60_000;

/// Each id names a user, and a public group with that user and one message that Ann has not read.
struct Setup {
    cluster: Cluster,
    handlers: Handlers,
    ann: Claims,
    ids: Vec<String>,
    /// Without these brokers, Ann's shard and those of `working` keep their majority.
    victims: [usize; 2],
    working: BTreeSet<String>,
}

async fn connect(cluster: &Cluster, name: &str) -> Client {
    cluster.client(&Device::new(name, "phone"), 0).unwrap().follow_all().inbox_bytes(1_024).connect().await.unwrap()
}

fn survivors(cluster: &Cluster, ids: &[String], victims: [usize; 2]) -> BTreeSet<String> {
    let mut lost = cluster.placement();
    lost.retain(|shard| victims.iter().all(|&n| shard.replicas.iter().any(|id| id >> 32 == n as u64 + 1)));
    let slot = |id: &str| u32::from(Slot::of(Cluster::app().as_str(), id).0);
    ids.iter().filter(|id| !lost.iter().any(|it| (it.first_slot..it.end_slot).contains(&slot(id)))).cloned().collect()
}

fn inbox(allow_partial: Option<bool>) -> v1::InboxRequest {
    v1::InboxRequest { allow_partial, ..Default::default() }
}

fn ids_of(entries: Vec<v1::InboxEntry>) -> BTreeSet<String> {
    entries.into_iter().map(|entry| entry.conversation.unwrap().conversation).collect()
}

impl Setup {
    async fn start() -> Self {
        let plan = Plan { brokers: 5, shards: 5, gateways: 1, ..Plan::default() };
        let cluster = Cluster::start(1, &plan, Transcript::new(false)).await.unwrap();
        let (handlers, bob) = (cluster.handlers(0).unwrap(), connect(&cluster, "bob").await);
        let ann = Claims { app: Cluster::app(), user: user("ann"), device: None, admin: false, expires_s: 0 };
        let ids: Vec<String> = (0..20).map(|n| format!("id-{n}")).collect();
        for id in &ids {
            let group = ConversationId::new(id).unwrap();
            bob.create_conversation(Create::group([user("ann"), user(id)]).id(group.clone())).await.unwrap();
            bob.send(&group, Message::text("hello")).await.unwrap();
            let admin = Claims { user: user("bob"), admin: true, ..ann.clone() };
            let profile = Some(v1::Profile { name: Some("Somebody".into()), ..Default::default() });
            handlers.update_profile(&admin, v1::UpdateProfileRequest { user: id.clone(), profile }).await.unwrap();
            let mut update = v1::SetPermissionsRequest { conversation: id.clone(), ..Default::default() };
            update.permissions.get_or_insert_default().public = Some(true);
            handlers.set_permissions(&admin, update).await.unwrap();
        }
        sleep(SETTLE).await;
        let pairs = (0..5).flat_map(|a| (0..a).map(move |b| [a, b]));
        let pairs = pairs.filter(|&pair| !survivors(&cluster, &["ann".into()], pair).is_empty());
        let victims = pairs.min_by_key(|&pair| survivors(&cluster, &ids, pair).len()).unwrap();
        let working = survivors(&cluster, &ids, victims);
        assert!((1..ids.len()).contains(&working.len()));
        Self { cluster, handlers, ann, ids, victims, working }
    }

    fn crash(&self) {
        self.victims.iter().for_each(|&broker| self.cluster.crash_broker(broker, Death::Power));
    }

    async fn heal(&self) {
        for broker in self.victims {
            self.cluster.start_broker(broker).await;
        }
        sleep(SETTLE).await;
    }

    /// A call as it arrives on a device's connection.
    async fn call<M: Method>(&self, request: M::Request) -> Result<M::Response, String> {
        match self.handlers.request(&self.ann, Some(M::into_call(request)), MAX_BYTES).await {
            response::Result::Refusal(refusal) => Err(refusal.reason),
            result => Ok(M::from_result(result).unwrap()),
        }
    }

    /// The ids and the mark of each kind of list.
    async fn lists(&self, allow_partial: bool) -> Vec<Result<(BTreeSet<String>, bool), String>> {
        let mut all = Vec::new();
        for conversations in [Vec::new(), self.ids.clone()] {
            let request = v1::InboxRequest { conversations, ..inbox(allow_partial.then_some(true)) };
            all.push(self.call::<conversations::Inbox>(request).await.map(|page| (ids_of(page.entries), page.partial)));
        }
        let page = self.call::<conversations::List>(v1::ListRequest { allow_partial, ..Default::default() }).await;
        all.push(page.map(|page| (page.conversations.into_iter().map(|it| it.conversation).collect(), page.partial)));
        let request = v1::ListPublicRequest { allow_partial, ..Default::default() };
        let page = self.call::<conversations::ListPublic>(request).await;
        all.push(page.map(|page| (page.conversations.into_iter().map(|it| it.conversation).collect(), page.partial)));
        let request = v1::GetProfilesRequest { users: self.ids.clone(), allow_partial };
        let page = self.call::<users::GetProfiles>(request).await;
        all.push(page.map(|page| (page.profiles.into_iter().map(|it| it.user).collect(), page.partial)));
        let request = v1::SearchUsersRequest { query: "Somebody".into(), allow_partial, ..Default::default() };
        let page = self.call::<users::Search>(request).await;
        all.push(page.map(|page| (page.users.into_iter().map(|it| it.user).collect(), page.partial)));
        all
    }
}

async fn read_lists() {
    let setup = Setup::start().await;
    let all: BTreeSet<String> = setup.ids.iter().cloned().collect();
    setup.cluster.crash_broker(setup.victims[0], Death::Process);
    assert_eq!(setup.lists(true).await, vec![Ok((all.clone(), false)); 6], "during an election");
    setup.cluster.start_broker(setup.victims[0]).await;
    sleep(SETTLE).await;

    setup.crash();
    // Ann's own shard may need an election first.
    let first = timeout(Duration::from_secs(8), setup.call::<conversations::Inbox>(inbox(Some(true)))).await;
    assert!(first.unwrap().unwrap().partial);
    sleep(SETTLE).await;
    let lists = timeout(Duration::from_secs(5), setup.lists(true)).await.unwrap();
    assert_eq!(lists, vec![Ok((setup.working.clone(), true)); 6]);
    let total = setup.call::<users::CountUnread>(v1::CountUnreadRequest { allow_partial: true }).await.unwrap();
    assert_eq!((total.messages as usize, total.partial, total.more_messages), (setup.working.len(), true, true));

    // What released clients get: a refusal, or in JSON an inbox that lacks no id.
    assert_eq!(setup.lists(false).await, vec![Err("UNAVAILABLE".to_owned()); 6]);
    let mut page = setup.handlers.inbox(&setup.ann, inbox(None), MAX_BYTES).await.unwrap();
    assert_eq!(ids_of(page.entries.clone()), all);
    page.entries.retain(|entry| !entry.unavailable);
    assert_eq!((ids_of(page.entries), page.partial), (setup.working.clone(), true));

    setup.heal().await;
    assert_eq!(setup.lists(true).await, vec![Ok((all, false)); 6]);
}

#[test]
fn lists_have_the_working_shards_and_a_mark_or_fail() {
    simulate(1, Box::pin(read_lists()));
}

async fn resume_and_watch() {
    let setup = Setup::start().await;
    setup.crash();
    sleep(SETTLE).await;
    let (ann, mut streaming) = (connect(&setup.cluster, "ann").await, BTreeSet::new());
    let delayed = loop {
        match timeout(SETTLE, ann.next()).await.unwrap().unwrap() {
            Incoming::Event { conversation, .. } => _ = streaming.insert(conversation.to_string()),
            Incoming::StreamsDelayed { conversations, .. } => break conversations,
            other => assert!(!matches!(other, Incoming::UpToDate | Incoming::Ended { .. }), "{other:?}"),
        }
    };
    assert_eq!(streaming, setup.working);
    assert_eq!(delayed.len() + streaming.len(), setup.ids.len());
    assert!(delayed.iter().all(|id| !streaming.contains(id.as_str())));

    // Ann's right to see this user is stored in a lost shard.
    let hidden = vec![delayed[0].to_string()];
    let request = v1::GetPresenceRequest { conversations: hidden.clone(), users: hidden, ..Default::default() };
    assert_eq!(setup.call::<presence::Get>(request.clone()).await, Err("UNAVAILABLE".to_owned()));
    let found = setup.call::<presence::Get>(v1::GetPresenceRequest { allow_partial: true, ..request }).await;
    assert_eq!(found, Ok(v1::GetPresenceResponse { users: Vec::new(), partial: true }));

    let request = v1::GetPresenceRequest { users: setup.ids.clone(), ..Default::default() };
    let mut watch = setup.handlers.watch_presence(&Claims { admin: true, ..setup.ann.clone() }, request);
    let first = watch.next().await.unwrap().unwrap();
    let mut seen: BTreeSet<String> = first.users.into_iter().map(|it| it.user).collect();
    assert_eq!((&seen, first.partial), (&setup.working, true));

    setup.heal().await;
    while seen.len() < setup.ids.len() {
        let changed = timeout(SETTLE, watch.next()).await.unwrap().unwrap().unwrap();
        seen.extend(changed.users.into_iter().map(|it| it.user));
    }
    while !matches!(timeout(SETTLE, ann.next()).await.unwrap().unwrap(), Incoming::UpToDate) {}
}

#[test]
fn sessions_and_watches_get_the_working_shards_first_and_the_rest_later() {
    simulate(1, Box::pin(resume_and_watch()));
}

async fn catch_up() {
    let setup = Setup::start().await;
    // Ann takes no events yet, so her streams fall behind by many pages.
    let (ann, bob) = (connect(&setup.cluster, "ann").await, connect(&setup.cluster, "bob").await);
    for text in std::iter::repeat_n("x".repeat(1_024), 8).chain(["last".to_owned()]) {
        for id in &setup.ids {
            bob.send(&ConversationId::new(id).unwrap(), Message::text(text.clone())).await.unwrap();
        }
    }
    setup.crash();
    sleep(2 * SETTLE).await;
    let (mut behind, deadline) = (setup.working.clone(), Instant::now() + Duration::from_secs(6));
    while !behind.is_empty() {
        if let Incoming::Event { conversation, event } = timeout_at(deadline, ann.next()).await.unwrap().unwrap()
            && event.body.ends_with(b"last")
        {
            behind.remove(conversation.as_str());
        }
    }
}

#[test]
fn the_backlog_of_a_lost_shard_does_not_hold_up_other_streams() {
    simulate(1, Box::pin(catch_up()));
}
