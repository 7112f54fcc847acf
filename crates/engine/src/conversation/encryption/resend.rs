//! Stores the requests of devices for events that they cannot decrypt, and the copies that the senders leave for them. The
//! server checks no signature: the sender's device decides whom it serves.

use stentor_proto::{
    encryption::{BATCH_COPIES, WANTED_RANGES, WANTED_SENDERS},
    ids::{AppId, ApplyLevel, ConversationId, DeviceId, UserId},
    internal::{
        AskResend, Command, CopiesRow, DeviceResendRequest, ParticipantRow, PendingCopies, PutCopies,
        ResendRequestsRow, command::Op,
    },
    reason::Reason,
    v1::{EventCopy, Refusal},
};
use twox_hash::XxHash3_64;

use super::{is_encrypted, waiting::check_ranges};
use crate::{
    access,
    apply::Txn,
    command,
    conversation::{load, prefetch_actor},
    dedup::send_no::hash_words,
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor},
    rows::Rows,
    rules::{LEVEL_6, Rules},
    state,
};

/// Devices of one user with a request. The limits of this module are frozen: other values need a new apply level.
pub(super) const DEVICES: usize = 8;
/// Bytes of one batch.
const BATCH_BYTES: usize = 1024 * 1024;
/// Bytes that one sender can leave for one device.
pub(super) const SENDER_BYTES: u64 = 32 * 1024 * 1024;
/// Batches of one sender for one device.
const SENDER_BATCHES: usize = 512;
/// Beyond this many batches for one device, each further sender can leave only one.
const DEVICE_BATCHES: usize = 1_024;
const KEY_BYTES: usize = 32;
const SIGNATURE_BYTES: usize = 64;

/// Replaces the request of a device.
pub fn ask_resend(app: &AppId, conversation: &ConversationId, ask: AskResend) -> Command {
    command::of(app, conversation.as_str(), Op::AskResend(ask))
}

/// Leaves copies for a device.
pub fn put_copies(app: &AppId, conversation: &ConversationId, put: PutCopies) -> Command {
    command::of(app, conversation.as_str(), Op::PutCopies(put))
}

/// The requests of a participant's devices.
fn read<R: Rows>(txn: &mut Txn<'_, R>, user: &str) -> Result<(Entity, ResendRequestsRow), Stop> {
    let (entity, head) = load(txn)?;
    let participant = state::read::<ParticipantRow>(txn.rows, &entity.participant(user))?;
    participant.and_then(access::role).ok_or(Reason::NotAParticipant)?;
    if !is_encrypted(&head) {
        return Err(Reason::NotEncrypted.into());
    }
    let row = state::read::<ResendRequestsRow>(txn.rows, &entity.resend_requests(user))?.cloned();
    Ok((entity, row.unwrap_or_default()))
}

impl Operation for AskResend {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_6;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        if check_actor(self.actor.as_ref())?.device.is_empty() {
            return Err(Reason::UnknownDevice.with("the token names no device"));
        }
        Reason::Malformed.at_most("taken", self.taken.len(), DEVICE_BATCHES, "entries")?;
        Reason::Malformed.at_most("wanted", self.wanted.len(), WANTED_SENDERS, "entries")?;
        let ranges = self.wanted.iter().map(|wanted| wanted.seqs.len()).sum();
        Reason::Malformed.at_most("wanted.seqs", ranges, WANTED_RANGES, "ranges")?;
        for wanted in &self.wanted {
            UserId::check_field("wanted.sender", wanted.sender.as_bytes())?;
            check_ranges("wanted.seqs", &wanted.seqs)?;
        }
        if !self.wanted.is_empty() && (self.key.len(), self.signature.len()) != (KEY_BYTES, SIGNATURE_BYTES) {
            return Err(Reason::Malformed.with("`key` must have 32 bytes, and `signature` 64"));
        }
        Ok(())
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        self.actor.iter().for_each(|actor| visit(entity.resend_requests(command::text(&actor.user))));
        prefetch_actor(entity, self.actor.as_ref(), None, visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        let (user, device) = (command::text(&actor.user), command::text(&actor.device));
        let (entity, mut row) = read(txn, user)?;
        // From here on nothing is read.
        let before = row.devices.extract_if(.., |request| request.device == device).next().unwrap_or_default();
        let continues = !self.wanted.is_empty() && before.key == self.key;
        let (batches, mut gone): (Vec<_>, Vec<_>) =
            before.batches.into_iter().partition(|batch| continues && !self.taken.contains(&batch.id));
        if !self.wanted.is_empty() {
            let (key, signature) = (state::own(&self.key), state::own(&self.signature));
            let wanted = self.wanted.clone();
            row.devices.push(DeviceResendRequest { device: device.into(), key, signature, wanted, batches });
        }
        gone.extend(row.devices.drain(..row.devices.len().saturating_sub(DEVICES)).flat_map(|it| it.batches));
        gone.iter().for_each(|batch| txn.rows.remove(&entity.copies(batch.last_seq, batch.id)));
        match row.devices.is_empty() {
            true => txn.rows.remove(&entity.resend_requests(user)),
            false => txn.rows.put(entity.resend_requests(user), row.into()),
        }
        Ok(Outcome::Done)
    }
}

fn bytes_of(put: &PutCopies) -> usize {
    put.copies.iter().map(|copy| copy.sealed.len()).sum()
}

/// The last seq and the id of a batch. A repeat has the same. The formula is frozen.
fn name_of(put: &PutCopies) -> (u64, u64) {
    let sender = put.actor.iter().map(|actor| &actor.user);
    let parts = sender.chain([&put.user, &put.device]).chain(put.copies.iter().map(|copy| &copy.sealed));
    let id = parts.fold(0, |hash, part| hash_words([hash, XxHash3_64::oneshot(part)]));
    (put.copies.last().map_or(0, |copy| copy.seq), id)
}

impl Operation for PutCopies {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_6;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        UserId::check_field("user", &self.user)?;
        DeviceId::check_field("device", &self.device)?;
        Reason::Malformed.at_most("key", self.key.len(), KEY_BYTES, "bytes")?;
        if !(1..=BATCH_COPIES).contains(&self.copies.len()) || !self.copies.is_sorted_by(|a, b| a.seq < b.seq) {
            return Err(Reason::Malformed.with("`copies` must have 1 to 256 entries, by ascending seq"));
        }
        Reason::BodyTooLarge.at_most("copies", bytes_of(self), BATCH_BYTES, "bytes")
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        let (user, (last_seq, id)) = (command::text(&self.user), name_of(self));
        let keys = [entity.head(), entity.participant(user), entity.resend_requests(user), entity.copies(last_seq, id)];
        keys.into_iter().for_each(visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let sender = command::text(&self.actor.as_ref().ok_or(Reason::Malformed)?.user);
        let (user, (last_seq, id), bytes) = (command::text(&self.user), name_of(self), bytes_of(self) as u64);
        let (entity, mut row) = match read(txn, user) {
            // A stranger learns nothing about the participants.
            Err(Stop::Answer(_)) => return Err(Reason::UnknownDevice.into()),
            result => result?,
        };
        let request = row.devices.iter_mut().find(|it| it.device.as_bytes() == self.device && it.key == self.key);
        let request = request.filter(|it| it.wanted.iter().any(|wanted| wanted.sender == sender));
        let request = request.ok_or(Reason::UnknownDevice)?;
        if txn.rows.get(&entity.copies(last_seq, id))?.is_some() {
            return Ok(Outcome::Done);
        }
        let own = request.batches.iter().filter(|batch| batch.sender == sender);
        let (count, stored) = own.fold((0, bytes), |(count, stored), batch| (count + 1, stored + batch.bytes));
        let allowed = if request.batches.len() < DEVICE_BATCHES { SENDER_BATCHES } else { 1 };
        if count >= allowed || stored > SENDER_BYTES || request.batches.len() >= DEVICE_BATCHES + WANTED_SENDERS {
            return Err(Reason::BodyTooLarge.into());
        }
        // From here on nothing is read.
        request.batches.push(PendingCopies { id, last_seq, sender: sender.into(), bytes });
        let copies = self.copies.iter().map(|copy| EventCopy { seq: copy.seq, sealed: state::own(&copy.sealed) });
        let batch = CopiesRow { user: user.into(), sender: sender.into(), copies: copies.collect() };
        txn.rows.put(entity.copies(last_seq, id), batch.into());
        txn.rows.put(entity.resend_requests(user), row.into());
        Ok(Outcome::Done)
    }
}
