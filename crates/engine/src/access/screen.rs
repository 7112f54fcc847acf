//! Withholds events that lie within a reader's stays but reveal more than the reader may read: changes to hidden
//! messages, links, applicants, bans and payments, anonymous voters, and the subscribers of a channel. History pages and live
//! pushes use the same rule. Messages are never withheld, so that all sessions share their frame.

use std::sync::OnceLock;

use stentor_proto::{
    Bytes, Message,
    ids::Seq,
    record::{self, BadRecord},
    v1::{
        AccessChange, Erasure, EventHeader, EventKind, Hidden, HiddenReason, Item, Relation, Restriction, Role, item,
    },
};

use super::{View, sight::Sight};

/// Who may get an event, besides its sender and its subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Audience {
    Everybody,
    /// Everybody, since devices in a call must learn of its changes. Concealed participants are not named.
    Call,
    /// Those who may see the event with this seq.
    ReadersOf(u64),
    /// Those who may know who takes part.
    Listers,
    /// Those who may list bans.
    Managers,
    /// Those who may list links and applicants.
    Inviters,
    /// Only admin tokens: it is about a payment.
    Parties,
    /// Those who asked for erasures and may see some of these seqs.
    Erasure {
        from: u64,
    },
}

/// An event that is no message, with what decides who gets it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restricted {
    seq: u64,
    audience: Audience,
    sender: Bytes,
    subject: Bytes,
    /// The sender is the author of a message, whom its readers know.
    is_authored: bool,
    is_anonymous_vote: bool,
    changes_subject: bool,
    changes_inviters: bool,
    /// The record without its sender, made once for all sessions.
    anonymous: OnceLock<Option<Bytes>>,
}

/// Who reads.
#[derive(Debug, Clone, Copy)]
pub struct Screen<'a> {
    /// The reader's id.
    pub user: &'a str,
    /// The reader's stay and rights.
    pub sight: Sight,
    /// The app's policy.
    pub list_subscribers: Role,
    /// The reader has asked for events about erasures.
    pub with_erasures: bool,
}

/// How a reader gets an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shown {
    Whole,
    Anonymous,
    Hidden,
    /// An erasure, without the seqs that are hidden from the reader.
    Trimmed,
}

/// How a reader gets a live push.
#[derive(Debug, Clone, PartialEq)]
pub enum Live {
    /// As the frame that all sessions share.
    Shared,
    /// As these items, one per record.
    Own(Vec<Item>),
    /// As a page from the broker, which also renews the reader's sight.
    Pull,
}

impl Restricted {
    /// `None` for a message. `header` is that of `record`.
    pub fn of(header: &EventHeader, record: &Bytes) -> Option<Self> {
        let (kind, relation) = (header.kind(), header.relation());
        if matches!(kind, EventKind::Message | EventKind::Action) {
            return None;
        }
        let change = relation.tells_access().then(|| AccessChange::decode(body(record)).unwrap_or_default());
        let change = change.unwrap_or_default();
        let is_mute = change.restriction() == Restriction::Mute;
        let audience = match relation {
            Relation::Erased => Audience::Erasure { from: header.from_seq },
            Relation::Call => Audience::Call,
            Relation::Card if header.confidential => Audience::Parties,
            // Mutes, and events of earlier releases, which all participants have got.
            Relation::Link | Relation::AskedToJoin | Relation::Restricted if !header.confidential => Audience::Listers,
            Relation::Link | Relation::AskedToJoin => Audience::Inviters,
            Relation::Restricted => Audience::Managers,
            _ if header.about_seq > 0 => Audience::ReadersOf(header.about_seq),
            _ if !matches!(kind, EventKind::Unspecified | EventKind::Created) => Audience::Listers,
            _ => Audience::Everybody,
        };
        Some(Self {
            seq: header.seq,
            audience,
            sender: header.sender.clone(),
            subject: header.subject.clone(),
            is_authored: relation == Relation::Edit,
            is_anonymous_vote: relation == Relation::Voted && header.confidential,
            changes_subject: is_mute || kind == EventKind::RoleChanged,
            changes_inviters: change.permissions.is_some_and(|set| set.invite.is_some()),
            anonymous: OnceLock::new(),
        })
    }

    /// Whether the event has this user as its sender or subject. All others with one sight get it alike.
    pub fn names(&self, user: &str) -> bool {
        self.sender == user || self.subject == user
    }

    /// `covers` says whether the reader took part at a seq. `None`: the sight cannot tell.
    fn shown(&self, screen: &Screen<'_>, covers: impl Fn(u64) -> Option<bool>) -> Option<Shown> {
        let (is_sender, is_subject) = (self.sender == screen.user, self.subject == screen.user);
        let (is_own, conceals) = (is_sender || is_subject, screen.sight.conceals(screen.list_subscribers));
        let is_for_reader = match self.audience {
            Audience::Everybody | Audience::Call => true,
            #[cfg(feature = "planted")]
            Audience::ReadersOf(_) if crate::planted::is_planted(crate::planted::Bug::EditReachesLateJoiner) => true,
            Audience::ReadersOf(seq) => covers(seq)?,
            Audience::Erasure { .. } if !screen.with_erasures => false,
            Audience::Erasure { from } => {
                return Some(if screen.sight.covers(from) == Some(true) { Shown::Whole } else { Shown::Trimmed });
            }
            _ if is_own => true,
            // A sight does not tell an admin token from an admin of the conversation.
            Audience::Parties if screen.sight.manages() => return None,
            Audience::Parties => false,
            _ if conceals => false,
            Audience::Listers => true,
            Audience::Managers => screen.sight.manages(),
            Audience::Inviters => screen.sight.invites()?,
        };
        Some(match is_for_reader {
            false => Shown::Hidden,
            true if (conceals || self.is_anonymous_vote) && !is_sender && !self.is_authored => Shown::Anonymous,
            true => Shown::Whole,
        })
    }

    fn item(&self, shown: Shown, record: &Bytes) -> Item {
        // The subject of a change to a message is the user whose reaction or vote a moderator has removed.
        let hides_subject = matches!(self.audience, Audience::ReadersOf(_) | Audience::Call);
        let anonymous = || {
            let mut nameless = record::without_names(record, true, hides_subject).ok()?;
            // Read receipts could tell who was there at the time of a choice.
            if self.is_anonymous_vote {
                let header = EventHeader { choices: Vec::new(), ..record::header(&nameless).ok()? };
                nameless = record::again(&nameless, &header, &[]).ok()?;
            }
            Some(Bytes::from(nameless))
        };
        let record = match shown {
            Shown::Whole => Some(record.clone()),
            Shown::Anonymous => self.anonymous.get_or_init(anonymous).clone(),
            Shown::Hidden | Shown::Trimmed => None,
        };
        record.map_or_else(|| stretch(Seq(self.seq), Seq(self.seq)), record_item)
    }
}

fn record_item(record: Bytes) -> Item {
    Item { item: Some(item::Item::Record(record)) }
}

/// The body of a record whose length has been checked.
pub fn body(record: &Bytes) -> Bytes {
    let header_len = record.first_chunk().map_or(0, |len| u32::from_le_bytes(*len) as usize);
    record.slice((record::PREFIX_BYTES + header_len).min(record.len())..)
}

impl Screen<'_> {
    /// Decides about a live push. `records` are dense from `first` on, and `restricted` are those that are no messages.
    pub fn live(&self, first: Seq, records: &[Bytes], restricted: &[Restricted]) -> Live {
        if self.sight == Sight::UNKNOWN {
            return Live::Pull;
        }
        let mut items: Option<Vec<Item>> = None;
        for event in restricted {
            let is_stale = event.changes_inviters && !self.sight.conceals(Role::Unspecified)
                || event.changes_subject && event.subject == self.user;
            let shown = match event.shown(self, |seq| self.sight.covers(seq)).filter(|_| !is_stale) {
                None => return Live::Pull,
                Some(Shown::Trimmed) if self.sight.covers(0).is_none() => return Live::Pull,
                Some(Shown::Whole) => continue,
                Some(shown) => shown,
            };
            let items = items.get_or_insert_with(|| records.iter().cloned().map(record_item).collect());
            let at = event.seq.saturating_sub(first.0) as usize;
            let (Some(item), Some(record)) = (items.get_mut(at), records.get(at)) else { return Live::Pull };
            let covers = |seq| self.sight.covers(seq) == Some(true);
            let Ok(trimmed) = (if shown == Shown::Trimmed { trim(covers, record) } else { Ok(None) }) else {
                return Live::Pull;
            };
            *item = trimmed.map_or_else(|| event.item(shown, record), record_item);
        }
        items.map_or(Live::Shared, Live::Own)
    }

    /// Screens the items of a page. `self.sight` is the [`View::full_sight`] of `view`.
    ///
    /// # Errors
    /// A record is damaged.
    pub fn page(&self, view: &View, items: Vec<Item>) -> Result<Vec<Item>, BadRecord> {
        let mut screened: Vec<Item> = Vec::with_capacity(items.len());
        for item in items {
            let item = self.item(view, item)?;
            match (screened.last_mut().and_then(|last| last.item.as_mut()), &item.item) {
                (Some(item::Item::Hidden(last)), Some(item::Item::Hidden(next)))
                    if [last.reason(), next.reason()] == [HiddenReason::NotForYou; 2] && last.to + 1 == next.from =>
                {
                    last.to = next.to;
                }
                _ => screened.push(item),
            }
        }
        Ok(screened)
    }

    /// Screens one item, as [`Self::page`] does.
    ///
    /// # Errors
    /// The record is damaged.
    pub fn item(&self, view: &View, item: Item) -> Result<Item, BadRecord> {
        let Some(item::Item::Record(record)) = &item.item else { return Ok(item) };
        let Some(event) = Restricted::of(&header(record)?, record) else { return Ok(item) };
        let shown = match event.audience {
            Audience::Erasure { .. } if !self.with_erasures => Shown::Hidden,
            _ if view.admin => Shown::Whole,
            // A full sight leaves open only whether a muted reader invites.
            _ => event.shown(self, |seq| Some(view.covers(seq))).unwrap_or(Shown::Hidden),
        };
        let trimmed = if shown == Shown::Trimmed { trim(|seq| view.covers(seq), record)? } else { None };
        Ok(trimmed.map_or_else(|| event.item(shown, record), record_item))
    }
}

/// The record of an erasure with only the seqs at which the reader took part; `None` if there are none.
fn trim(covers: impl Fn(u64) -> bool, record: &Bytes) -> Result<Option<Bytes>, BadRecord> {
    let mut erasure = Erasure::decode(body(record)).unwrap_or_default();
    for seqs in [&mut erasure.contents, &mut erasure.senders, &mut erasure.subjects] {
        seqs.retain(|&seq| covers(seq));
    }
    let Some((from_seq, about_seq)) = erasure.span() else { return Ok(None) };
    let header = EventHeader { from_seq, about_seq, ..header(record)? };
    Ok(Some(record::again(record, &header, &erasure.encode_to_vec())?.into()))
}

/// A record's header; its ids share the record's memory.
pub fn header(record: &Bytes) -> Result<EventHeader, BadRecord> {
    record::len(record)?;
    let Some((len, _)) = record.split_first_chunk::<4>() else { return Err(BadRecord::Truncated) };
    let end = record::PREFIX_BYTES + u32::from_le_bytes(*len) as usize;
    EventHeader::decode(record.slice(record::PREFIX_BYTES..end)).map_err(|_| BadRecord::Header)
}

/// Stands for events that a device cannot get.
pub fn stretch(first: Seq, last: Seq) -> Item {
    let hidden = Hidden { from: first.0, to: last.0, reason: HiddenReason::NotForYou.into() };
    Item { item: Some(item::Item::Hidden(hidden)) }
}
