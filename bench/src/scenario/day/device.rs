//! A device of the day: it receives, moves its cursors, and times deliveries and receipts.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_client::{Client, ConversationId, Event, EventKind, Incoming, Seq, UserId};
use tokio::{sync::watch, time::sleep_until};

use super::{CATCH_UP, DELIVERY, RECEIPT, model::Model};
use crate::{BenchError, Target};

/// The device that stays connected, sends and reads.
pub(super) const PHONE: usize = 0;
/// The device that comes and goes.
pub(super) const LAPTOP: usize = 1;
const READ_SHARE: f64 = 0.6;
const RECONNECT_PAUSE: Duration = Duration::from_secs(1);

pub(super) async fn connect(target: &Target, user: &UserId, kind: usize, gateway: usize) -> Result<Client, BenchError> {
    let builder = target.device(user, ["phone", "laptop"][kind], gateway)?.follow_all().follow_reads();
    let client = builder.connect().await.map_err(BenchError::client(format!("connect {user}")))?;
    client.set_foreground(false);
    Ok(client)
}

pub(super) struct Device {
    model: Arc<Model>,
    user: usize,
    kind: usize,
    random: StdRng,
    /// Messages that were due earlier belong to the catch-up, and are not timed.
    live_since: Option<Instant>,
    /// What the user will read, and when.
    to_read: BTreeSet<(Instant, ConversationId, Seq)>,
    moved: BTreeSet<ConversationId>,
}

impl Device {
    pub(super) fn new(model: &Arc<Model>, user: usize, kind: usize, seed: u64) -> Self {
        let random = StdRng::seed_from_u64(seed.rotate_left(32) ^ (2 * user + kind) as u64);
        let (to_read, moved) = Default::default();
        Self { model: Arc::clone(model), user, kind, random, live_since: None, to_read, moved }
    }

    pub(super) async fn stay(mut self) {
        self.receive(&self.model.phones[self.user].clone(), Instant::now()).await;
    }

    /// Is connected whenever `wanted` is true, until its sender is dropped.
    pub(super) async fn come_and_go(mut self, target: Arc<Target>, mut wanted: watch::Receiver<bool>) {
        let model = Arc::clone(&self.model);
        let user = &model.users[self.user];
        while wanted.wait_for(|is_wanted| *is_wanted).await.is_ok() && wanted.has_changed().is_ok() {
            let (began, gateway) = (Instant::now(), self.random.random::<u16>().into());
            let client = match connect(&target, user, self.kind, gateway).await {
                Ok(client) => client,
                Err(error) => {
                    model.meters.other(CATCH_UP).fail(self.user, &error);
                    tokio::time::sleep(RECONNECT_PAUSE).await;
                    continue;
                }
            };
            tokio::select! {
                () = self.receive(&client, began) => {}
                () = async { drop(wanted.wait_for(|is_wanted| !is_wanted).await) } => {}
            }
            client.close().await;
            // A move that is lost now brings its events again, and with them another move.
            for member in std::mem::take(&mut self.moved).iter().filter_map(|id| model.member(id, user.as_str())) {
                member.lock().devices[self.kind].unconfirmed = None;
            }
        }
    }

    /// Runs until the session ends.
    async fn receive(&mut self, client: &Client, began: Instant) {
        self.live_since = None;
        loop {
            let read_at = self.to_read.first().map(|(at, ..)| *at);
            tokio::select! {
                incoming = client.next() => match incoming {
                    Some(incoming) => self.handle(client, incoming, began),
                    None => return self.model.meters.units.fail(self.user, &"a session ended"),
                },
                () = sleep_until(read_at.unwrap_or(began).into()), if read_at.is_some() => self.read(client),
            }
        }
    }

    fn handle(&mut self, client: &Client, incoming: Incoming, began: Instant) {
        let (model, n) = (&self.model, self.user);
        let user = model.users[n].as_str();
        match incoming {
            Incoming::Event { conversation, event } => self.event(client, conversation, &event),
            Incoming::UpToDate if self.live_since.is_none() => {
                self.live_since = Some(Instant::now());
                model.meters.other(CATCH_UP).note_one(n, began.elapsed());
            }
            Incoming::State { conversation, delivered, .. } => self.confirmed(&conversation, delivered),
            Incoming::CursorsMoved { delivered, refused, .. } => {
                delivered.iter().for_each(|(conversation, seq)| self.confirmed(conversation, *seq));
                refused.iter().for_each(|(_, refusal)| model.meters.units.fail(n, &refusal.message));
            }
            Incoming::Received { conversation, positions } => {
                for position in positions.iter().filter(|position| position.user != user) {
                    let Some(member) = model.member(&conversation, &position.user) else { continue };
                    let member = &mut *member.lock();
                    let seen = member.delivered.seen(position.delivered).chain(member.read.seen(position.read));
                    seen.for_each(|took| model.meters.other(RECEIPT).note_one(n, took));
                }
            }
            Incoming::Ended { refusal, .. } | Incoming::PresenceEnded { refusal } => {
                model.meters.units.fail(n, &refusal.message);
            }
            _ => {}
        }
    }

    fn confirmed(&self, conversation: &ConversationId, seq: Seq) {
        if let Some(member) = self.model.member(conversation, self.model.users[self.user].as_str()) {
            member.lock().devices[self.kind].unconfirmed.take_if(|moved| *moved <= seq.0);
        }
    }

    fn event(&mut self, client: &Client, conversation: ConversationId, event: &Event) {
        let (model, seq) = (&self.model, event.seq.0);
        let user = model.users[self.user].as_str();
        let Some(member) = model.member(&conversation, user) else { return };
        let sender = model.member(&conversation, &event.sender);
        let due = sender.and_then(|sender| sender.lock().sent.get(event.send_no.0.checked_sub(1)? as usize).copied());
        let member = &mut *member.lock();
        let device = &mut member.devices[self.kind];
        let is_new = seq > device.last;
        (device.last, device.unconfirmed) = (device.last.max(seq), Some(seq));
        client.delivered(&conversation, event.seq);
        self.moved.insert(conversation.clone());
        if !is_new || event.kind != EventKind::Message {
            return;
        }
        device.messages += 1;
        member.delivered.moved(seq);
        if self.kind == PHONE && &*event.sender == user {
            return;
        }
        if let Some(due) = due.filter(|due| self.live_since.is_some_and(|since| since <= *due)) {
            model.meters.other(DELIVERY).note_one(self.user, due.elapsed());
        }
        if self.kind == PHONE && self.random.random_bool(READ_SHARE) {
            let delay = Duration::from_millis(self.random.random_range(1_000..=5_000));
            self.to_read.insert((Instant::now() + delay, conversation, event.seq));
        }
    }

    fn read(&mut self, client: &Client) {
        let Some((_, conversation, seq)) = self.to_read.pop_first() else { return };
        if let Some(member) = self.model.member(&conversation, self.model.users[self.user].as_str()) {
            member.lock().read.moved(seq.0);
            client.read(&conversation, seq);
        }
    }
}
