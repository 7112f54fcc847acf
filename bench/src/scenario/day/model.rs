//! What each participant has sent, received and read, and the comparison with the cluster.

use std::{
    collections::{HashMap, VecDeque},
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use stentor_client::{Client, ConversationId, UserId};

use crate::{BenchError, caller::for_each, meter::Meters, scenario::talk::Talk};

/// The cluster must agree with the model after this long.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(120);
const RECEIPT_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub(super) struct Model {
    pub(super) users: Vec<UserId>,
    /// The first device of each user, which stays connected.
    pub(super) phones: Vec<Client>,
    pub(super) conversations: Vec<Conversation>,
    pub(super) by_id: HashMap<ConversationId, usize>,
    pub(super) meters: Arc<Meters>,
}

#[derive(Debug)]
pub(super) struct Conversation {
    pub(super) talk: Talk,
    /// With the index of each user.
    pub(super) members: Vec<(usize, Mutex<Member>)>,
}

#[derive(Debug, Default)]
pub(super) struct Member {
    /// The due times of the user's messages, in the order of their send numbers.
    pub(super) sent: Vec<Instant>,
    pub(super) devices: [Received; 2],
    pub(super) delivered: Position,
    pub(super) read: Position,
}

/// One device in one conversation.
#[derive(Debug, Default)]
pub(super) struct Received {
    pub(super) last: u64,
    pub(super) messages: u64,
    /// The seq of a move of the delivered cursor that the server has not confirmed.
    pub(super) unconfirmed: Option<u64>,
}

/// A position of a user that others see as a receipt.
#[derive(Debug, Default)]
pub(super) struct Position {
    seq: u64,
    /// The moves that no other participant has seen yet.
    unseen: VecDeque<(u64, Instant)>,
}

impl Position {
    pub(super) fn moved(&mut self, seq: u64) {
        if seq > self.seq {
            self.seq = seq;
            self.unseen.push_back((seq, Instant::now()));
        }
    }

    /// The latencies of the moves that a receipt covers.
    pub(super) fn seen(&mut self, seq: u64) -> impl Iterator<Item = Duration> {
        let covered = self.unseen.partition_point(|(moved, _)| *moved <= seq);
        self.unseen.drain(..covered).map(|(_, at)| at.elapsed())
    }
}

impl Model {
    pub(super) fn member(&self, conversation: &ConversationId, user: &str) -> Option<&Mutex<Member>> {
        let members = &self.conversations[*self.by_id.get(conversation)?].members;
        members.iter().find(|(n, _)| self.users[*n].as_str() == user).map(|(_, member)| member)
    }

    /// Waits until the devices that stay connected have every message.
    pub(super) async fn until_phones_have_all(&self) -> Result<(), BenchError> {
        for Conversation { talk, members } in &self.conversations {
            let has_all = || members.iter().all(|(_, it)| it.lock().devices[super::PHONE].last >= talk.least_head());
            let late = || BenchError::Late(format!("a message of {}", talk.id));
            retry(async || has_all().then_some(()).ok_or_else(late)).await?;
        }
        Ok(())
    }

    /// Waits for the receipts of the moves so far. One that does not come is an error, and counts with its age.
    pub(super) async fn drain_receipts(&self) {
        let (end, meter) = (Instant::now(), self.meters.other(super::RECEIPT));
        let unseen = || {
            self.conversations.iter().flat_map(|it| &it.members).flat_map(|(_, member)| {
                let member = member.lock();
                let moves = member.delivered.unseen.iter().chain(&member.read.unseen);
                moves.map(|(_, at)| *at).filter(|at| *at <= end).collect::<Vec<_>>()
            })
        };
        while unseen().next().is_some() && end.elapsed() < RECEIPT_TIMEOUT {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        for at in unseen() {
            meter.note_one(0, at.elapsed());
            meter.fail(0, &"a receipt did not arrive");
        }
    }

    /// Waits until every device has every message, and all cursors and receipts equal the model's.
    pub(super) async fn verify(&self) -> Result<(), BenchError> {
        let conversation = async |n: usize| retry(async || self.check(&self.conversations[n]).await).await;
        for_each(0..self.conversations.len(), super::AT_ONCE, conversation).await?;
        for_each(0..self.users.len(), super::AT_ONCE, async |n| retry(async || self.check_reads(n).await).await).await
    }

    async fn check(&self, Conversation { talk, members }: &Conversation) -> Result<(), BenchError> {
        let wrong = |what: String| Err(BenchError::Wrong(format!("in {}, {what}", talk.id)));
        let (least, unknown) = (talk.acknowledged.load(Ordering::Relaxed), talk.unknown.load(Ordering::Relaxed));
        let is_complete = |device: &Received| {
            let has_all = device.last >= talk.least_head() && (least..=least + unknown).contains(&device.messages);
            has_all && device.unconfirmed.is_none()
        };
        for (user, member) in members {
            if let Some(device) = member.lock().devices.iter().find(|device| !is_complete(device)) {
                return wrong(format!("{least} messages were sent, and {} has {device:?}", self.users[*user]));
            }
        }
        if least == 0 {
            return Ok(());
        }
        let listed = self.phones[members[0].0].participants(&talk.id, "", 0).await;
        let listed = listed.map_err(BenchError::client("read receipts"))?.participants;
        for (user, member) in members {
            let (user, member) = (&self.users[*user], member.lock());
            let Some(it) = listed.iter().find(|it| it.user == user.as_str()) else {
                return wrong(format!("{user} is missing"));
            };
            let (receipt, expected) =
                ((it.delivered, it.read), (member.delivered.seq, member.read.seq.max(it.since_seq)));
            if receipt != expected {
                return wrong(format!("the receipt of {user} is {receipt:?} instead of {expected:?}"));
            }
        }
        Ok(())
    }

    async fn check_reads(&self, n: usize) -> Result<(), BenchError> {
        let user = &self.users[n];
        for it in self.phones[n].list("", 0).await.map_err(BenchError::client("read cursors"))?.conversations {
            let id = ConversationId::new(&it.conversation).map_err(BenchError::cluster)?;
            let expected = self.member(&id, user.as_str()).map_or(0, |member| member.lock().read.seq);
            if it.read.max(it.since_seq) != expected.max(it.since_seq) {
                return Err(BenchError::Wrong(format!("in {id}, {user} has read {} instead of {expected}", it.read)));
            }
        }
        Ok(())
    }
}

async fn retry(check: impl AsyncFn() -> Result<(), BenchError>) -> Result<(), BenchError> {
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    loop {
        match check().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(POLL_INTERVAL).await,
            result => return result,
        }
    }
}
