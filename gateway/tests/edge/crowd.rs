//! Tests a user with more conversations than a session can follow. The mock broker takes the letters before a `-` in a
//! conversation's id for the user who added her.

use std::collections::BTreeSet;

use stentor_flow::limits::SESSION_SUBSCRIPTIONS;
use stentor_proto::{frame::ServerFrame, v1};

use super::support::{Cluster, Device};

/// What a device was told.
#[derive(Default)]
struct Told {
    followed: BTreeSet<String>,
    left_out: BTreeSet<String>,
    pages: usize,
}

impl Told {
    async fn until(&mut self, device: &mut Device, is_last: impl Fn(&ServerFrame) -> bool) {
        loop {
            let frame = device.next().await;
            match &frame {
                ServerFrame::ConversationState(v1::ConversationState {
                    conversation, refusal: Some(refusal), ..
                }) => {
                    assert_eq!(refusal.reason, "TOO_MANY_SUBSCRIPTIONS");
                    self.followed.remove(conversation);
                    self.left_out.insert(conversation.clone());
                }
                ServerFrame::ConversationState(state) => {
                    self.left_out.remove(&state.conversation);
                    self.followed.insert(state.conversation.clone());
                }
                ServerFrame::Events(_) => {
                    self.pages += 1;
                    device.send(v1::Credit { bytes: 1_000 }).await;
                }
                _ => {}
            }
            if is_last(&frame) {
                return;
            }
        }
    }

    async fn events_of(&mut self, device: &mut Device, conversation: &str) {
        self.until(device, |frame| matches!(frame, ServerFrame::Events(it) if it.conversation == conversation)).await;
    }
}

#[tokio::test]
async fn a_strangers_groups_crowd_out_only_each_other() {
    let cluster = Cluster::start().await;
    (0..SESSION_SUBSCRIPTIONS + 50).for_each(|n| cluster.world.create(&format!("eve-{n}"), &["ann"], 0));
    cluster.world.create("zoe-old", &["ann"], 1);
    let (mut ann, mut told) = (cluster.device("ann", "phone").await, Told::default());
    ann.send(v1::Resume::default()).await;
    told.until(&mut ann, |frame| matches!(frame, ServerFrame::UpToDate(_))).await;
    assert_eq!((told.followed.len(), told.left_out.len()), (SESSION_SUBSCRIPTIONS, 51));
    cluster.world.append("zoe-old", b"are you there");
    told.events_of(&mut ann, "zoe-old").await;

    cluster.world.create("bob-new", &["bob"], 1);
    cluster.world.add("bob-new", "ann");
    told.events_of(&mut ann, "bob-new").await;
    let wanted = told.left_out.first().unwrap().clone();
    cluster.world.append(&wanted, b"spam");
    ann.send(v1::Subscribe { conversation: wanted.clone(), ..Default::default() }).await;
    told.events_of(&mut ann, &wanted).await;
    assert_eq!((told.followed.len(), told.left_out.len()), (SESSION_SUBSCRIPTIONS, 52));
    assert!(told.left_out.iter().all(|conversation| conversation.starts_with("eve-")));
}

#[tokio::test]
async fn a_friend_does_not_wait_for_the_backlog_of_a_stranger() {
    let cluster = Cluster::start().await;
    (0..SESSION_SUBSCRIPTIONS + 1).for_each(|n| cluster.world.create(&format!("eve-{n}"), &["ann"], 1));
    cluster.world.script(|script| script.hold_reads = true);
    let (mut ann, mut told) = (cluster.device("ann", "phone").await, Told::default());
    ann.send(v1::Resume::default()).await;
    while told.followed.len() < SESSION_SUBSCRIPTIONS {
        told.until(&mut ann, |_| true).await;
    }
    cluster.world.create("bob-new", &["bob"], 1);
    cluster.world.add("bob-new", "ann");
    while !told.followed.contains("bob-new") {
        told.until(&mut ann, |_| true).await;
    }
    cluster.world.script(|script| script.hold_reads = false);
    told.events_of(&mut ann, "bob-new").await;
    assert!(told.pages < 100, "{} pages came first", told.pages);
}
