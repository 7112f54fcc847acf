//! Payments on rows in memory. Every command is applied with a cold cache.

use std::collections::BTreeMap;

use stentor_proto::{
    ids::key_crc,
    internal::{ChangeParticipant, Create, RunItem, SendRun, change_participant::Change},
    record,
    v1::ConversationKind,
};

use super::*;
use crate::{
    conversation::{cold, deletion::forget},
    rows::{MemoryRows, Row},
};

/// The seq of the message that stands for the invoice.
const INVOICE: u64 = 4;

fn actor(user: &str) -> Option<Actor> {
    Some(Actor { user: user.to_owned().into(), device: "phone".into(), admin: false })
}

fn terms(checkout: u64) -> BeginPayment {
    let (seller, currency) = ("shop".into(), "EUR".into());
    BeginPayment { seq: INVOICE, seller, amount: 250, currency, checkout, ..BeginPayment::default() }
}

fn id_of(user: &str, index: usize) -> String {
    PaymentId { index, ..PaymentId::first(INVOICE, user) }.to_string()
}

fn report(user: &str, index: usize, charge: &str) -> SettlePayment {
    let (currency, charge) = ("EUR".into(), charge.into());
    SettlePayment { payment: id_of(user, index), refund: false, amount: 250, currency, charge }
}

fn refund(user: &str, index: usize, charge: &str) -> SettlePayment {
    SettlePayment { refund: true, ..report(user, index, charge) }
}

/// A group of shop, ann and bob. Steps return `event`, `done` or the reason of their refusal.
struct Shop(MemoryRows);

impl Shop {
    fn new() -> Self {
        let (mut shop, participants) = (Self(MemoryRows::default()), vec!["ann".into(), "bob".into()]);
        let kind = ConversationKind::Group.into();
        shop.op(Op::Create(Create { actor: actor("shop"), kind, participants, ..Create::default() }));
        let items = vec![RunItem { body: "tea".into(), body_crc: crc_of(b"tea"), ..RunItem::default() }];
        assert_eq!(shop.op(Op::SendRun(SendRun { actor: actor("shop"), items, ..SendRun::default() })), "event");
        shop
    }

    fn op(&mut self, op: Op) -> String {
        match cold::apply(&mut self.0, 1_000, &command::wrap("app".into(), "tea".into(), op)) {
            Outcome::Accepted { .. } => "event".into(),
            other => other.refusal().map_or_else(|| "done".into(), |refusal| refusal.reason),
        }
    }

    fn begin(&mut self, user: &str, step: BeginPayment) -> String {
        self.op(Op::ChangePayment(ChangePayment { actor: actor(user), step: Some(Step::Begin(step)) }))
    }

    fn confirm(&mut self, by: &str, refusal: &str) -> String {
        let step = Step::Confirm(ConfirmPayment { payment: id_of("ann", 0), refusal: refusal.into() });
        self.op(Op::ChangePayment(ChangePayment { actor: actor(by), step: Some(step) }))
    }

    fn settle(&mut self, step: SettlePayment) -> String {
        self.op(Op::ChangePayment(ChangePayment { actor: None, step: Some(Step::Settle(step)) }))
    }

    fn row(user: &str) -> RowKey {
        PaymentId::first(INVOICE, user).key(&Entity::conversation("app", "tea"))
    }

    fn statuses(&self, user: &str) -> Vec<PaymentStatus> {
        let Some(Row::Payments(row)) = self.0.rows.get(&Self::row(user)) else { return Vec::new() };
        shown(INVOICE, row).map(|payment| payment.status()).collect()
    }

    /// The payment events, in order.
    fn changes(&self) -> Vec<(String, PaymentStatus)> {
        let decode = |stored| record::decode(&bytes::Bytes::copy_from_slice(stored), key_crc(b"app", b"tea")).unwrap();
        let events = self.0.events.values().map(|stored| decode(&stored[..]));
        let changes = events.filter(|event| event.header.relation() == Relation::Card);
        changes
            .map(|event| CardChange::decode(event.body).unwrap())
            .map(|it| (it.payment.clone(), it.status()))
            .collect()
    }
}

#[test]
fn a_report_takes_effect_once_and_only_with_the_invoices_terms() {
    let mut shop = Shop::new();
    assert_eq!(shop.settle(report("ann", 0, "c1")), "UNKNOWN_PAYMENT");
    assert_eq!([shop.begin("ann", terms(1)), shop.begin("ann", terms(2))], ["done"; 2]);
    assert_eq!(shop.statuses("ann"), [PaymentStatus::Open]);
    for altered in [
        SettlePayment { amount: 1, ..report("ann", 0, "c1") },
        SettlePayment { currency: "JPY".into(), ..report("ann", 0, "c1") },
        refund("ann", 0, "c1"),
    ] {
        assert_eq!(shop.settle(altered), "PAYMENT_MISMATCH");
    }
    assert_eq!([shop.settle(report("ann", 0, "c1")), shop.settle(report("ann", 0, "c1"))], ["event", "done"]);
    assert_eq!(shop.settle(report("ann", 0, "c2")), "ALREADY_PAID");
    assert_eq!(shop.settle(refund("ann", 0, "c2")), "PAYMENT_MISMATCH");
    assert_eq!([shop.settle(refund("ann", 0, "c1")), shop.settle(refund("ann", 0, "c1"))], ["event", "done"]);
    assert_eq!(shop.settle(report("ann", 0, "c1")), "done");
    assert_eq!(shop.changes(), [(id_of("ann", 0), PaymentStatus::Paid), (id_of("ann", 0), PaymentStatus::Refunded)]);
}

#[test]
fn the_first_payment_closes_an_invoice_unless_it_is_repeatable() {
    for (repeatable, second) in [(false, "ALREADY_PAID"), (true, "event")] {
        let (mut shop, terms) = (Shop::new(), |no| BeginPayment { repeatable, ..terms(no) });
        assert_eq!([shop.begin("ann", terms(1)), shop.begin("bob", terms(1))], ["done"; 2]);
        assert_eq!([shop.settle(report("bob", 0, "b")), shop.settle(report("ann", 0, "a"))], ["event", second]);
        assert_eq!(shop.begin("bob", terms(2)), if repeatable { "done" } else { "ALREADY_PAID" });
    }
}

#[test]
fn a_user_has_a_bounded_number_of_payments() {
    let (mut shop, terms) = (Shop::new(), BeginPayment { repeatable: true, ..terms(1) });
    for index in 0..MAX_PAYMENTS {
        assert_eq!([shop.begin("ann", terms.clone()), shop.settle(report("ann", index, "c"))], ["done", "event"]);
    }
    assert_eq!(shop.begin("ann", terms), "ALREADY_PAID");
}

#[test]
fn only_the_seller_confirms_and_a_page_that_was_open_can_still_be_paid() {
    let (mut shop, terms) = (Shop::new(), |no| BeginPayment { confirm: true, ..terms(no) });
    shop.begin("ann", terms(1));
    assert_eq!(shop.confirm("ann", ""), "UNKNOWN_PAYMENT");
    assert_eq!(shop.settle(report("ann", 0, "c")), "PAYMENT_MISMATCH");
    assert_eq!([shop.confirm("shop", ""), shop.confirm("shop", "late"), shop.begin("ann", terms(1))], ["done"; 3]);
    assert_eq!(shop.statuses("ann"), [PaymentStatus::Open]);
    assert_eq!([shop.begin("ann", terms(2)), shop.confirm("shop", "sold out")], ["done"; 2]);
    assert_eq!(shop.statuses("ann"), [PaymentStatus::Refused]);
    assert_eq!(shop.settle(report("ann", 0, "c")), "event");
}

#[test]
fn a_removed_user_cannot_begin_but_the_money_is_still_recorded() {
    let mut shop = Shop::new();
    assert_eq!(shop.begin("eve", terms(1)), "NOT_A_PARTICIPANT");
    assert_eq!(shop.begin("ann", BeginPayment { seq: 99, ..terms(1) }), "UNKNOWN_EVENT");
    shop.begin("ann", terms(1));
    let remove = ChangeParticipant { change: Change::Remove.into(), user: "ann".into(), ..Default::default() };
    assert_eq!(shop.op(Op::ChangeParticipant(ChangeParticipant { actor: actor("shop"), ..remove })), "event");
    assert_eq!([shop.begin("ann", terms(2)), shop.settle(report("ann", 0, "c"))], ["NOT_A_PARTICIPANT", "event"]);
}

#[test]
fn erasure_removes_a_payers_row_and_a_sellers_name() {
    let mut shop = Shop::new();
    shop.begin("ann", terms(1));
    let (key, row) = (Shop::row("ann"), shop.0.rows[&Shop::row("ann")].clone());
    assert_eq!(forget::without(&key, row.clone(), "ann"), None);
    assert_eq!(forget::without(&key, row.clone(), "bob"), Some(row.clone()));
    assert!(matches!(forget::without(&key, row, "shop"), Some(Row::Payments(row)) if row.seller.is_empty()));
}

#[test]
fn an_id_has_one_spelling() {
    let id = PaymentId::first(7, "ann");
    assert_eq!(PaymentId::parse(&id.to_string()), Ok(id));
    for other in [format!("0{id}"), format!("+{id}"), format!("{id}-"), "7-a-0".into(), String::new()] {
        assert_eq!(PaymentId::parse(&other), Err(Reason::UnknownPayment), "{other}");
    }
}

#[test]
fn no_order_of_steps_pays_or_refunds_twice() {
    for seed in 0..300_u64 {
        let (mut shop, repeatable) = (Shop::new(), seed % 2 == 0);
        for step in 0..60_u64 {
            let [kind, user, index, charge, ..] =
                XxHash3_64::oneshot_with_seed(seed, &step.to_le_bytes()).to_le_bytes();
            let (user, index) = (["ann", "bob"][usize::from(user % 2)], usize::from(index % 3));
            let charge = ["a", "b"][usize::from(charge % 2)];
            match kind % 5 {
                0 => shop.begin(user, BeginPayment { repeatable, confirm: seed % 3 == 0, ..terms(step) }),
                1 => shop.confirm("shop", if index == 0 { "no" } else { "" }),
                2 => shop.settle(refund(user, index, charge)),
                _ => shop.settle(report(user, index, charge)),
            };
        }
        let mut histories: BTreeMap<String, Vec<PaymentStatus>> = BTreeMap::new();
        shop.changes().into_iter().for_each(|(id, status)| histories.entry(id).or_default().push(status));
        assert!(repeatable || histories.len() <= 1, "seed {seed}");
        for user in ["ann", "bob"] {
            for (index, status) in shop.statuses(user).into_iter().enumerate() {
                let expected = match status {
                    PaymentStatus::Paid => vec![status],
                    PaymentStatus::Refunded => vec![PaymentStatus::Paid, status],
                    _ => Vec::new(),
                };
                assert_eq!(histories.remove(&id_of(user, index)).unwrap_or_default(), expected, "seed {seed}");
            }
        }
        assert!(histories.is_empty(), "seed {seed}");
    }
}

#[test]
fn the_callback_of_a_lost_checkout_does_not_pay_a_new_one() {
    let salted = |salt| {
        let payment = PaymentId { salt, ..PaymentId::first(INVOICE, "ann") }.to_string();
        SettlePayment { payment, ..report("ann", 0, "c1") }
    };
    let mut shop = Shop::new();
    assert_eq!(shop.begin("ann", BeginPayment { salt: 8, ..terms(1) }), "done");
    assert_eq!(shop.begin("ann", BeginPayment { salt: 9, ..terms(2) }), "done");
    assert_eq!([0, 7, 9].map(|salt| shop.settle(salted(salt))), ["UNKNOWN_PAYMENT"; 3]);
    assert_eq!(shop.settle(salted(8)), "event", "an unpaid payment keeps its first id");
}
