//! The JSON bodies of task lists, calendar events and invoices (docs/features/cards.md). A message of one of these
//! content types is validated before it is proposed, so that readers can rely on its body. Unknown keys are allowed.

pub(crate) mod ics;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use jiff::tz::TimeZone;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;
use stentor_engine::{
    conversation::relate::card::{TASK_ID_BYTES, TASKS, is_task_id},
    rows::MOST,
};
use stentor_proto::{
    internal::{CardRules, RunItem},
    reason::Reason,
    text::quoted,
    v1::{self, Refusal, event::Content},
};

/// The content type of a task list.
pub const TASK_LIST: &str = "application/vnd.stentor.tasks+json";
/// The content type of a calendar event.
pub const EVENT: &str = "application/vnd.stentor.event+json";
/// The content type of an invoice.
pub const INVOICE: &str = "application/vnd.stentor.invoice+json";

const TITLE_BYTES: usize = 256;
const LINE_BYTES: usize = 1_024;
const DESCRIPTION_BYTES: usize = 4_096;
const PRICES: usize = 20;
const PAYLOAD_BYTES: usize = 128;
/// 9999-01-01. An iCalendar year has four digits.
const LAST_MS: u64 = 253_370_764_800_000;
const REMIND_BEFORE_MS: u64 = 28 * 86_400_000;

/// A valid card.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Card {
    /// Tasks to tick and assign.
    Tasks(TaskList),
    /// An event to accept or decline.
    Event(CalendarEvent),
    /// A request for a payment.
    Invoice(Invoice),
}

/// The body of a task list.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct TaskList {
    /// Not blank.
    pub title: String,
    /// 1 to 100, with different ids.
    pub tasks: Vec<Task>,
}

/// A task of a list.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Task {
    /// Its state is kept under this id, also across edits.
    pub id: String,
    /// Not blank.
    pub text: String,
}

/// The body of a calendar event.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct CalendarEvent {
    /// Not blank.
    pub title: String,
    /// Plain text.
    pub description: String,
    /// Plain text.
    pub location: String,
    /// In milliseconds since 1970.
    pub start_ms: u64,
    /// The first moment after the event; 0: it has no stated end.
    pub end_ms: u64,
    /// The IANA name of the organizer's time zone; empty: UTC.
    pub zone: String,
    /// The event takes the whole days that its times touch in `zone`.
    pub all_day: bool,
    /// How long before the start those who have accepted are reminded; `None`: never.
    pub remind_before_ms: Option<u64>,
}

/// The body of an invoice.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Invoice {
    /// Not blank.
    pub title: String,
    /// Plain text.
    pub description: String,
    /// Three capital letters, as in ISO 4217.
    pub currency: String,
    /// 1 to 20.
    pub prices: Vec<Price>,
    /// The seller's own reference, at most 128 bytes.
    pub payload: String,
    /// The seller confirms each checkout.
    pub confirm: bool,
    /// It can be paid more than once.
    pub repeatable: bool,
}

/// A line of an invoice.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Price {
    /// Not blank.
    pub label: String,
    /// In the currency's smallest unit; negative for a discount.
    pub amount: i64,
}

/// [`TASK_LIST`], [`EVENT`] or [`INVOICE`] if the content type is one of them, in any case and with any parameters.
pub fn type_of(content_type: &[u8]) -> Option<&'static str> {
    let name = content_type.split(|&byte| byte == b';').next()?.trim_ascii();
    [TASK_LIST, EVENT, INVOICE].into_iter().find(|known| name.eq_ignore_ascii_case(known.as_bytes()))
}

/// Validates a send that `command::try_item` has checked. An invalid card only consumes the send's number, and so does
/// an invoice unless the sender `may_sell`.
pub fn checked(
    (item, refusal): (RunItem, Option<Refusal>),
    may_sell: impl FnOnce() -> bool,
) -> (RunItem, Option<Refusal>) {
    let checked = match Card::parse(&item.content_type, &item.body) {
        Ok(Some(Card::Invoice(_))) if !may_sell() => {
            Err(Reason::PermissionDenied.with("only admin tokens and bots with the scope PAYMENTS send invoices"))
        }
        checked => checked,
    };
    match checked {
        Ok(_) => (item, refusal),
        Err(refusal) => {
            let refused = Reason::from(refusal.clone()) as u32;
            (RunItem { sent_at_ms: item.sent_at_ms, refused, ..RunItem::default() }, Some(refusal))
        }
    }
}

impl Card {
    /// The card of a message; `None` for another content type.
    ///
    /// # Errors
    /// `BAD_CARD`, with the key that is wrong.
    pub fn parse(content_type: &[u8], body: &[u8]) -> Result<Option<Self>, Refusal> {
        let card = match type_of(content_type) {
            Some(TASK_LIST) => Self::Tasks(json(body, "tasks")?),
            Some(EVENT) => Self::Event(json(body, "")?),
            Some(_) => Self::Invoice(json(body, "prices")?),
            None => return Ok(None),
        };
        check_text("title", card.title(), TITLE_BYTES)?;
        match &card {
            Self::Tasks(list) => list.check()?,
            Self::Event(event) => event.check()?,
            Self::Invoice(invoice) => invoice.check()?,
        }
        Ok(Some(card))
    }

    /// The card of an event with named fields; `None` unless it is a valid one.
    pub fn of_event(event: &v1::Event) -> Option<Self> {
        let Some(Content::Body(body)) = &event.content else { return None };
        Self::parse(event.content_type.as_bytes(), body).ok()?
    }

    /// What notifications and search show.
    pub fn title(&self) -> &str {
        match self {
            Self::Tasks(TaskList { title, .. })
            | Self::Event(CalendarEvent { title, .. })
            | Self::Invoice(Invoice { title, .. }) => title,
        }
    }

    /// The title, and below it the other words by which search finds the card.
    pub(crate) fn words(&self) -> String {
        let more: Vec<&str> = match self {
            Self::Tasks(list) => list.tasks.iter().map(|task| task.text.as_str()).collect(),
            Self::Event(event) => vec![event.location.as_str(), event.description.as_str()],
            Self::Invoice(invoice) => vec![invoice.description.as_str()],
        };
        [self.title()].into_iter().chain(more).filter(|text| !text.is_empty()).collect::<Vec<_>>().join("\n")
    }

    /// What `apply` needs of it; `None` for an invoice.
    pub(crate) fn rules(&self) -> Option<Box<CardRules>> {
        let mut rules = Box::<CardRules>::default();
        match self {
            Self::Tasks(list) => rules.tasks = list.tasks.iter().map(|task| task.id.clone()).collect(),
            Self::Event(event) => {
                rules.start_ms = event.start_ms;
                rules.remind_ms = event.remind_before_ms.map_or(0, |before| event.start_ms.saturating_sub(before));
            }
            Self::Invoice(_) => return None,
        }
        Some(rules)
    }
}

/// Parses an object whose key `list` has objects. Serde alone would take arrays in their place, which no client reads.
fn json<T: DeserializeOwned>(body: &[u8], list: &str) -> Result<T, Refusal> {
    let invalid = |error: serde_json::Error| Reason::BadCard.with(format!("`body`: {:.200}", error.to_string()));
    let value: Value = serde_json::from_slice(body).map_err(invalid)?;
    if !value.is_object() {
        return Err(Reason::BadCard.with("`body` must be a JSON object"));
    }
    if !list.is_empty() && value[list].as_array().is_some_and(|entries| !entries.iter().all(Value::is_object)) {
        return Err(Reason::BadCard.with(format!("the entries of `{list}` must be JSON objects")));
    }
    // From the bytes again, which refuses a key that stands twice.
    serde_json::from_slice(body).map_err(invalid)
}

fn check_text(key: &str, text: &str, max_bytes: usize) -> Result<(), Refusal> {
    if text.trim().is_empty() {
        return Err(Reason::BadCard.invalid(key, "empty", "a text"));
    }
    Reason::BadCard.at_most(key, text.len(), max_bytes, "bytes")
}

fn check_count(key: &str, count: usize, most: usize) -> Result<(), Refusal> {
    if count == 0 {
        return Err(Reason::BadCard.invalid(key, "empty", "at least one entry"));
    }
    Reason::BadCard.at_most(key, count, most, "entries")
}

impl TaskList {
    fn check(&self) -> Result<(), Refusal> {
        check_count("tasks", self.tasks.len(), TASKS)?;
        let mut ids = BTreeSet::new();
        for Task { id, text } in &self.tasks {
            if !is_task_id(id) || !ids.insert(id) {
                let expected = format!("1 to {TASK_ID_BYTES} of A-Z, a-z, 0-9, - and _, different for each task");
                return Err(Reason::BadCard.invalid("tasks.id", quoted(id), expected));
            }
            check_text("tasks.text", text, LINE_BYTES)?;
        }
        Ok(())
    }
}

impl CalendarEvent {
    fn check(&self) -> Result<(), Refusal> {
        let bad = Reason::BadCard;
        bad.at_most("description", self.description.len(), DESCRIPTION_BYTES, "bytes")?;
        bad.at_most("location", self.location.len(), LINE_BYTES, "bytes")?;
        if !(1..LAST_MS).contains(&self.start_ms) {
            return Err(bad.invalid("start_ms", self.start_ms, "milliseconds since 1970, before the year 9999"));
        }
        if self.end_ms != 0 && !(self.start_ms..LAST_MS).contains(&self.end_ms) {
            return Err(bad.invalid("end_ms", self.end_ms, "a time from `start_ms` on, before the year 9999"));
        }
        if let Some(before) = self.remind_before_ms.filter(|&before| before > REMIND_BEFORE_MS) {
            return Err(bad.invalid("remind_before_ms", before, format!("at most {REMIND_BEFORE_MS} (28 days)")));
        }
        self.time_zone().map(drop)
    }

    fn time_zone(&self) -> Result<TimeZone, Refusal> {
        if self.zone.is_empty() {
            return Ok(TimeZone::UTC);
        }
        let zone = TimeZone::get(&self.zone).ok().filter(|zone| !zone.is_unknown());
        zone.ok_or_else(|| Reason::BadCard.invalid("zone", quoted(&self.zone), "an IANA name such as Europe/Berlin"))
    }
}

impl Invoice {
    /// The sum of the prices, in the currency's smallest unit. That of a valid invoice is positive and below 2^53.
    pub fn total(&self) -> u64 {
        u64::try_from(self.sum()).unwrap_or_default()
    }

    fn sum(&self) -> i128 {
        self.prices.iter().map(|price| i128::from(price.amount)).sum()
    }

    fn check(&self) -> Result<(), Refusal> {
        let bad = Reason::BadCard;
        bad.at_most("description", self.description.len(), DESCRIPTION_BYTES, "bytes")?;
        bad.at_most("payload", self.payload.len(), PAYLOAD_BYTES, "bytes")?;
        if self.currency.len() != 3 || !self.currency.bytes().all(|byte| byte.is_ascii_uppercase()) {
            return Err(bad.invalid("currency", quoted(&self.currency), "three capital letters, such as EUR"));
        }
        check_count("prices", self.prices.len(), PRICES)?;
        for Price { label, amount } in &self.prices {
            check_text("prices.label", label, TITLE_BYTES)?;
            // A browser would round a larger one, and show another total than the one that is charged.
            if amount.unsigned_abs() >= MOST {
                return Err(bad.invalid("prices.amount", amount, "a whole number between -2^53 and 2^53"));
            }
        }
        match (1..i128::from(MOST)).contains(&self.sum()) {
            true => Ok(()),
            false => Err(bad.invalid("prices", format!("{} in total", self.sum()), "a total above 0 and below 2^53")),
        }
    }
}
