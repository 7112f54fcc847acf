//! Payments of invoices: a user's checkout, the seller's confirmation, and the provider's report of a payment or refund.
//!
//! A user has at most one unpaid payment per invoice, and each checkout reuses its id. A provider that keys its charges by
//! that id therefore never charges twice. Money may have moved whatever has happened in the conversation since the
//! checkout, so the provider's report needs only the payment's row.

use std::fmt;

use stentor_proto::{
    Message,
    ids::{AppId, ApplyLevel, ConversationId, Seq, UserId},
    internal::{
        Actor, BeginPayment, ChangePayment, Command, ConfirmPayment, ConversationRow, InvoiceRow, PaymentAttempt,
        PaymentsRow, SettlePayment, change_payment::Step, command::Op,
    },
    reason::Reason,
    v1::{CardChange, EventHeader, Payment, PaymentStatus, Refusal, Relation},
};
use twox_hash::XxHash3_64;

use super::{accepted, deletion::erase, encryption, guard::rights_of, load, next_header, relate::view, send::crc_of};
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    key::{Entity, Kind, RowKey},
    operation::{Operation, Scope, Stop, check_actor, id},
    rows::Rows,
    rules::{LEVEL_5, LEVEL_6, Rules},
    state,
};

/// Payments of one user for one repeatable invoice. Frozen, like the next: another value needs a new apply level.
pub const MAX_PAYMENTS: usize = 100;
/// Bytes of a charge's id, a seller's refusal and an invoice's payload.
const MAX_TEXT_BYTES: usize = 256;

/// The id of a payment. Its text is `SEQ-PAYER-NUMBER`, with the payer as a hash. The number is `100 × salt + index`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PaymentId {
    /// Of the invoice.
    pub seq: u64,
    payer: u64,
    /// The position in the payer's row.
    pub index: usize,
    /// Random, since a position is used again after a restore, a rescue or an erasure. 0 below apply level 6.
    salt: u64,
}

impl PaymentId {
    /// The id of a user's first payment, without a salt.
    pub fn first(seq: u64, user: &str) -> Self {
        Self { seq, payer: XxHash3_64::oneshot_with_seed(seq, user.as_bytes()), index: 0, salt: 0 }
    }

    /// Accepts only the spelling that [`fmt::Display`] gives.
    pub fn parse(text: &str) -> Result<Self, Reason> {
        let parse = || {
            let (seq, rest) = text.split_once('-')?;
            let (payer, number) = rest.split_once('-')?;
            let payer = u64::from_str_radix(payer, 16).ok()?;
            let (number, positions) = (number.parse::<u64>().ok()?, MAX_PAYMENTS as u64);
            Some(Self { seq: seq.parse().ok()?, payer, index: (number % positions) as usize, salt: number / positions })
        };
        parse().filter(|id| id.to_string() == text).ok_or(Reason::UnknownPayment)
    }

    /// The key of the row that has it.
    pub fn key(self, entity: &Entity) -> RowKey {
        entity.key(Kind::Payments, &[&self.seq.to_be_bytes(), &self.payer.to_be_bytes()])
    }
}

impl fmt::Display for PaymentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number = u128::from(self.salt) * MAX_PAYMENTS as u128 + self.index as u128;
        write!(f, "{}-{:016x}-{number}", self.seq, self.payer)
    }
}

/// The key of the row that closes an invoice.
pub fn invoice_key(entity: &Entity, seq: u64) -> RowKey {
    entity.key(Kind::Invoice, &[&seq.to_be_bytes()])
}

/// The payments of a row as callers see them, the oldest first.
pub fn shown(seq: u64, row: &PaymentsRow) -> impl Iterator<Item = Payment> {
    let first = PaymentId::first(seq, &row.payer);
    row.attempts.iter().enumerate().map(move |(index, attempt)| Payment {
        id: PaymentId { index, salt: attempt.salt, ..first }.to_string(),
        seq,
        payer: row.payer.clone(),
        amount: row.amount,
        currency: row.currency.clone(),
        status: attempt.status,
        charge: attempt.charge.clone(),
        changed_ms: attempt.changed_ms,
        refusal: attempt.refusal.clone(),
        payload: row.payload.clone(),
    })
}

/// One step of a payment. The provider's step has no actor.
pub fn change(app: &AppId, conversation: &ConversationId, actor: Option<Actor>, step: Step) -> Command {
    command::of(app, conversation.as_str(), Op::ChangePayment(ChangePayment { actor, step: Some(step) }))
}

fn is_settled(attempt: &PaymentAttempt) -> bool {
    matches!(attempt.status(), PaymentStatus::Paid | PaymentStatus::Refunded)
}

fn check_text(field: &str, text: &str) -> Result<(), Refusal> {
    Reason::Malformed.at_most(field, text.len(), MAX_TEXT_BYTES, "bytes")
}

impl Operation for ChangePayment {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn since(&self) -> ApplyLevel {
        if matches!(&self.step, Some(Step::Begin(begin)) if begin.salt != 0) { LEVEL_6 } else { Self::SINCE }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        match self.step.as_ref().ok_or(Reason::Malformed)? {
            Step::Begin(begin) => {
                check_actor(self.actor.as_ref())?;
                id(UserId::check(begin.seller.as_bytes()))?;
                check_text("currency", &begin.currency).and(check_text("payload", &begin.payload))
            }
            Step::Confirm(confirm) => {
                check_actor(self.actor.as_ref())?;
                PaymentId::parse(&confirm.payment)?;
                check_text("refusal", &confirm.refusal)
            }
            Step::Settle(settle) => {
                PaymentId::parse(&settle.payment)?;
                if self.actor.is_some() || settle.charge.is_empty() {
                    return Err(Reason::Malformed.invalid("charge", "empty", "the provider's id of the charge"));
                }
                check_text("currency", &settle.currency).and(check_text("charge", &settle.charge))
            }
        }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        match (&self.step, &self.actor) {
            (Some(Step::Begin(step)), Some(actor)) => begin(txn, actor, step),
            (Some(Step::Confirm(step)), Some(actor)) => confirm(txn, actor, step),
            (Some(Step::Settle(step)), None) => settle(txn, step),
            _ => Err(Reason::Malformed.into()),
        }
    }
}

fn begin<R: Rows>(txn: &mut Txn<'_, R>, actor: &Actor, step: &BeginPayment) -> Result<Outcome, Stop> {
    let (entity, head) = load(txn)?;
    let (payer, seq, now) = (command::text(&actor.user), Seq(step.seq), txn.ctx.shown());
    rights_of(txn, &entity, actor, &head)?.may(stentor_proto::v1::Permission::React, now)?;
    if encryption::is_encrypted(&head) {
        return Err(Reason::EncryptionRequired.into());
    }
    if !view(txn, &entity, actor, &head)?.sees(seq) || head.erased && erase::is_erased(txn, &entity, seq)? {
        return Err(Reason::UnknownEvent.into());
    }
    let key = PaymentId::first(step.seq, payer).key(&entity);
    let is_closed = txn.rows.get(&invoice_key(&entity, step.seq))?.is_some();
    let mut row = state::read::<PaymentsRow>(txn.rows, &key)?.cloned().unwrap_or_else(|| PaymentsRow {
        payer: payer.to_owned(),
        seller: step.seller.clone(),
        amount: step.amount,
        currency: step.currency.clone(),
        payload: step.payload.clone(),
        repeatable: step.repeatable,
        attempts: Vec::new(),
    });
    // Two users' hashes have collided.
    if row.payer != payer {
        return Err(Reason::PermissionDenied.into());
    }
    let unpaid = row.attempts.pop_if(|last| !is_settled(last));
    if is_closed || row.attempts.len() >= MAX_PAYMENTS {
        return Err(Reason::AlreadyPaid.into());
    }
    if unpaid.as_ref().is_some_and(|last| last.checkout == step.checkout) {
        return Ok(Outcome::Done);
    }
    let status = if step.confirm { PaymentStatus::Unconfirmed } else { PaymentStatus::Open };
    let salt = unpaid.as_ref().map_or(step.salt, |last| last.salt);
    let opened = !step.confirm || unpaid.is_some_and(|last| last.opened);
    let (status, changed_ms, checkout) = (status.into(), now.0, step.checkout);
    row.attempts.push(PaymentAttempt { status, changed_ms, checkout, opened, salt, ..PaymentAttempt::default() });
    txn.rows.put(key, row.into());
    Ok(Outcome::Done)
}

/// The row of a payment. A cleared invoice's rows can wait for their removal.
fn find<R: Rows>(
    txn: &mut Txn<'_, R>,
    (entity, head): (&Entity, &ConversationRow),
    id: PaymentId,
) -> Result<PaymentsRow, Stop> {
    let row = state::read::<PaymentsRow>(txn.rows, &id.key(entity))?;
    let row = row.filter(|row| row.attempts.get(id.index).is_some_and(|attempt| attempt.salt == id.salt));
    Ok(row.filter(|_| id.seq >= head.first_seq).ok_or(Reason::UnknownPayment)?.clone())
}

fn confirm<R: Rows>(txn: &mut Txn<'_, R>, actor: &Actor, step: &ConfirmPayment) -> Result<Outcome, Stop> {
    let (id, (entity, head)) = (PaymentId::parse(&step.payment)?, load(txn)?);
    let mut row = find(txn, (&entity, &head), id)?;
    // Others do not learn that it exists.
    let is_seller = actor.user == row.seller;
    let attempt = row.attempts.get_mut(id.index).filter(|_| is_seller).ok_or(Reason::UnknownPayment)?;
    if attempt.status() == PaymentStatus::Unconfirmed {
        let accepts = step.refusal.is_empty();
        attempt.set_status(if accepts { PaymentStatus::Open } else { PaymentStatus::Refused });
        attempt.opened |= accepts;
        (attempt.refusal, attempt.changed_ms) = (step.refusal.clone(), txn.ctx.shown().0);
        txn.rows.put(id.key(&entity), row.into());
    }
    Ok(Outcome::Done)
}

/// The status that a report gives a payment; `None` if it has had its effect already.
fn reported(
    row: &PaymentsRow,
    attempt: &PaymentAttempt,
    step: &SettlePayment,
    is_closed: bool,
) -> Result<Option<PaymentStatus>, Reason> {
    if (step.amount, &step.currency) != (row.amount, &row.currency) || !attempt.opened {
        return Err(Reason::PaymentMismatch);
    }
    match (is_settled(attempt), attempt.charge == step.charge, step.refund) {
        (true, true, true) if attempt.status() == PaymentStatus::Paid => Ok(Some(PaymentStatus::Refunded)),
        (true, true, _) => Ok(None),
        (_, _, true) => Err(Reason::PaymentMismatch),
        (true, false, false) => Err(Reason::AlreadyPaid),
        (false, _, false) if is_closed => Err(Reason::AlreadyPaid),
        (false, _, false) => Ok(Some(PaymentStatus::Paid)),
    }
}

fn settle<R: Rows>(txn: &mut Txn<'_, R>, step: &SettlePayment) -> Result<Outcome, Stop> {
    let (id, (entity, mut head)) = (PaymentId::parse(&step.payment)?, load(txn)?);
    let mut row = find(txn, (&entity, &head), id)?;
    let is_closed = txn.rows.get(&invoice_key(&entity, id.seq))?.is_some();
    #[cfg(feature = "planted")]
    let is_closed = is_closed && !crate::planted::is_planted(crate::planted::Bug::InvoicePaidTwice);
    let attempt = row.attempts.get(id.index).ok_or(Reason::UnknownPayment)?;
    let Some(status) = reported(&row, attempt, step, is_closed)? else { return Ok(Outcome::Done) };
    if let Some(attempt) = row.attempts.get_mut(id.index) {
        attempt.set_status(status);
        (attempt.charge, attempt.refusal, attempt.changed_ms) = (step.charge.clone(), String::new(), txn.ctx.shown().0);
    }
    let header = EventHeader {
        relation: Relation::Card.into(),
        about_seq: id.seq,
        subject: command::bytes(&row.payer),
        confidential: true,
        ..next_header(txn, &head, &Actor { user: command::bytes(&row.seller), ..Actor::default() })
    };
    let body = CardChange { payment: step.payment.clone(), status: status.into(), ..CardChange::default() };
    let (seq, body) = (Seq(head.next_seq), body.encode_to_vec());
    head.event_bytes += txn.append(&entity, &header, (&body, crc_of(&body))) as u64;
    head.next_seq += 1;
    txn.rows.put(entity.head(), head.into());
    if !row.repeatable && !is_closed {
        txn.rows.put(invoice_key(&entity, id.seq), InvoiceRow { paid_seq: seq.0 }.into());
    }
    txn.rows.put(id.key(&entity), row.into());
    Ok(accepted(txn, seq, head.version))
}

#[cfg(test)]
mod tests;
