//! A payment takes one charge and one refund, and an invoice one payment unless it is repeatable. A valid report of the
//! provider is never refused, and has exactly one event.

use std::collections::BTreeMap;

use rand::{RngExt, rngs::StdRng};
use stentor_engine::{
    command,
    conversation::payment::{PaymentId, shown},
    effect::Outcome,
    key::Entity,
    planted::Bug,
    rows::Row,
};
use stentor_proto::{
    Message,
    ids::Seq,
    internal::{
        BeginPayment, ChangePayment, ConfirmPayment, Create, RunItem, SendRun, SettlePayment, change_payment::Step,
        command::Op,
    },
    v1::{CardChange, ConversationKind, PaymentStatus},
};
use stentor_raft_store::ShardReader;

use super::{APP, Model, STEPS, bytes, ensure, verify};
use crate::operations::{naive::text, sandbox::actor, world::decoded};

const PAYERS: [&str; 2] = ["ann", "bob"];
const SELLER: &str = "shop";
const AMOUNT: u64 = 250;
/// Their seqs. They have each combination of `repeatable` and `confirm`.
const INVOICES: std::ops::Range<u64> = 4..8;

fn is_repeatable(seq: u64) -> bool {
    seq >= 6
}

#[derive(Default)]
struct Payment {
    seq: u64,
    status: PaymentStatus,
    checkout: u64,
    /// The provider may have a page for it.
    was_open: bool,
    charge: String,
}

#[derive(Default)]
struct Payments {
    by_id: BTreeMap<String, Payment>,
    events: Vec<(String, i32)>,
}

/// The name of a case, and its outcome: `event`, `done` or the reason of the refusal.
type Case = (&'static str, &'static str);

impl Payments {
    fn is_closed(&self, seq: u64) -> bool {
        !is_repeatable(seq) && self.by_id.values().any(|it| it.seq == seq && !it.charge.is_empty())
    }

    fn first_unpaid(&self, seq: u64, payer: &str) -> PaymentId {
        let mut id = PaymentId::first(seq, payer);
        while self.by_id.get(&id.to_string()).is_some_and(|it| !it.charge.is_empty()) {
            id.index += 1;
        }
        id
    }

    fn begin(&mut self, payer: &str, step: &BeginPayment) -> Case {
        if self.is_closed(step.seq) {
            return ("late checkout", "ALREADY_PAID");
        }
        let id = self.first_unpaid(step.seq, payer);
        let payment = self.by_id.entry(id.to_string()).or_default();
        if payment.checkout != step.checkout {
            (payment.seq, payment.checkout) = (step.seq, step.checkout);
            payment.status = if step.confirm { PaymentStatus::Unconfirmed } else { PaymentStatus::Open };
            payment.was_open |= !step.confirm;
        }
        (if id.index > 0 { "further checkout" } else { "checkout" }, "done")
    }

    fn confirm(&mut self, user: &str, step: &ConfirmPayment) -> Case {
        let Some(payment) = self.by_id.get_mut(&step.payment).filter(|_| user == SELLER) else {
            return ("unknown", "UNKNOWN_PAYMENT");
        };
        if payment.status == PaymentStatus::Unconfirmed {
            payment.status = if step.refusal.is_empty() { PaymentStatus::Open } else { PaymentStatus::Refused };
            payment.was_open |= step.refusal.is_empty();
        }
        ("confirmation", "done")
    }

    fn settle(&mut self, step: &SettlePayment) -> Case {
        let is_closed = self.is_closed(PaymentId::parse(&step.payment).unwrap().seq);
        let Some(payment) = self.by_id.get_mut(&step.payment) else { return ("unknown", "UNKNOWN_PAYMENT") };
        let status = if step.refund { PaymentStatus::Refunded } else { PaymentStatus::Paid };
        let (event, is_same_charge) = ((step.payment.clone(), status as i32), payment.charge == step.charge);
        if step.amount != AMOUNT || !payment.was_open || step.refund && !is_same_charge {
            ("mismatch", "PAYMENT_MISMATCH")
        } else if is_same_charge && self.events.contains(&event) {
            ("retry", "done")
        } else if !step.refund && !payment.charge.is_empty() {
            ("second charge", "ALREADY_PAID")
        } else if !step.refund && is_closed {
            ("second payer", "ALREADY_PAID")
        } else {
            (payment.status, payment.charge) = (status, step.charge.clone());
            self.events.push(event);
            (if step.refund { "refund" } else { "payment" }, "event")
        }
    }
}

impl Model for Payments {
    const TARGET: &str = "tea";

    fn setup() -> Vec<Op> {
        let (kind, participants) = (ConversationKind::Group.into(), PAYERS.map(bytes).to_vec());
        let item = command::checked_item(RunItem { body: "invoice".into(), ..RunItem::default() }, usize::MAX);
        let send = Op::SendRun(SendRun { actor: actor(SELLER), items: vec![item], ..SendRun::default() });
        let create = Op::Create(Create { actor: actor(SELLER), kind, participants, ..Create::default() });
        [vec![create], vec![send; INVOICES.count()]].concat()
    }

    fn draw(&mut self, random: &mut StdRng, step: u64) -> Op {
        let seq = INVOICES.start + (step - 1) * (INVOICES.end - INVOICES.start) / STEPS;
        let payer = PAYERS[random.random_range(0..PAYERS.len())];
        let mut id = self.first_unpaid(seq, payer);
        id.index = id.index.saturating_sub(usize::from(random.random_bool(0.6)));
        let (payment, currency, is_wrong) = (id.to_string(), "EUR".to_owned(), random.random_bool(0.1));
        let (actor, step) = match random.random_range(0..10) {
            0..3 => {
                let (seller, repeatable, confirm) = (SELLER.into(), is_repeatable(seq), seq % 2 == 1);
                let terms = BeginPayment { seq, seller, currency, repeatable, confirm, ..BeginPayment::default() };
                (actor(payer), Step::Begin(BeginPayment { amount: AMOUNT, checkout: step, ..terms }))
            }
            3..5 => {
                let refusal = if random.random_bool(0.3) { "sold out" } else { "" }.to_owned();
                (actor(if is_wrong { payer } else { SELLER }), Step::Confirm(ConfirmPayment { payment, refusal }))
            }
            _ => {
                let (refund, amount) = (random.random_bool(0.3), AMOUNT + u64::from(is_wrong));
                let charge = format!("{payment}/{}", random.random_range(0..2));
                (None, Step::Settle(SettlePayment { payment, refund, amount, currency, charge }))
            }
        };
        Op::ChangePayment(ChangePayment { actor, step: Some(step) })
    }

    fn record(&mut self, op: &Op, outcome: &Outcome, _: u64) -> Result<&'static str, String> {
        let Op::ChangePayment(ChangePayment { actor, step: Some(step) }) = op else { unreachable!() };
        let user = actor.as_ref().map(|actor| text(&actor.user)).unwrap_or_default();
        let (case, expected) = match step {
            Step::Begin(step) => self.begin(&user, step),
            Step::Confirm(step) => self.confirm(&user, step),
            Step::Settle(step) => self.settle(step),
        };
        let found = match outcome {
            Outcome::Refused { reason, .. } | Outcome::Barred { reason, .. } => reason.code(),
            Outcome::Accepted { .. } => "event",
            _ => "done",
        };
        ensure(found == expected, &format!("{case} must get {expected}")).map(|()| case)
    }

    async fn check(&self, reader: &ShardReader, _: u64) -> Result<(), String> {
        let (entity, mut stored) = (Entity::conversation(APP, Self::TARGET), BTreeMap::<String, (i32, String)>::new());
        for id in INVOICES.flat_map(|seq| PAYERS.map(|payer| PaymentId::first(seq, payer))) {
            if let Some(Row::Payments(row)) = reader.row(&id.key(&entity)).await.unwrap() {
                stored.extend(shown(id.seq, &row).map(|it| (it.id, (it.status, it.charge))));
            }
        }
        let expected = self.by_id.iter().map(|(id, it)| (id.clone(), (it.status as i32, it.charge.clone())));
        ensure(expected.eq(stored), "the stored payments differ from the acknowledged ones")?;
        let records = reader.events(&entity, Seq(INVOICES.end), Seq(u64::MAX), usize::MAX).await.unwrap();
        let changes = records.iter().map(|record| CardChange::decode(decoded(Self::TARGET, record).body).unwrap());
        let events: Vec<_> = changes.map(|change| (change.payment, change.status)).collect();
        ensure(events == self.events, "the events differ from the acknowledged reports")
    }
}

#[test]
fn nothing_is_paid_or_refunded_twice() {
    let cases = [
        "payment",
        "refund",
        "retry",
        "mismatch",
        "second charge",
        "second payer",
        "late checkout",
        "further checkout",
    ];
    verify::<Payments>(&cases, Bug::InvoicePaidTwice, "second payer");
}
