//! Lists an app's conversations from the rows of its shards, each once, even when a shard has to be read again.

use std::collections::BTreeSet;

use stentor_cli_core::event_line::short;
use stentor_engine::{
    key::{Kind, Parts},
    rows::Row,
};
use stentor_proto::internal::{ConversationRow, ParticipantRow};

use super::line::{About, MEMBERS, Member, Members, Span};

/// What comes next in an export.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    Conversation(About),
    Members(Members),
    /// All events of this conversation up to this one.
    Events(String, u64),
}

/// Takes the rows of all shards in their order.
#[derive(Debug)]
pub(super) struct Listing {
    app: String,
    /// Those that are wanted and were not found yet; `None`: all are.
    wanted: Option<BTreeSet<String>>,
    /// The last row that was taken.
    last: Vec<u8>,
    begun: Option<Begun>,
}

/// A conversation whose participants are being read.
#[derive(Debug)]
struct Begun {
    id: String,
    /// `None`: its line was told.
    about: Option<About>,
    members: Vec<Member>,
    last_seq: u64,
}

impl Listing {
    pub(super) fn new(app: String, wanted: Option<BTreeSet<String>>) -> Self {
        Self { app, wanted, last: Vec::new(), begun: None }
    }

    /// Whether nothing more is wanted.
    pub(super) fn is_done(&self) -> bool {
        self.begun.is_none() && self.wanted.as_ref().is_some_and(BTreeSet::is_empty)
    }

    /// Those that were not there.
    pub(super) fn missing(&self) -> impl Iterator<Item = &str> {
        self.wanted.iter().flatten().map(String::as_str)
    }

    /// Takes a row.
    pub(super) fn row(&mut self, key: &[u8], value: &[u8]) -> Result<Vec<Next>, String> {
        if key <= &self.last[..] {
            return Ok(Vec::new());
        }
        let parts = Parts::of(key).ok_or("a row is under no key")?;
        let mut next = Vec::new();
        if parts.kind != Kind::Participant {
            next = self.end();
        }
        if matches!(parts.kind, Kind::Conversation | Kind::Participant) {
            match Row::decode(key, value).map_err(|error| error.to_string())? {
                Row::Conversation(row) if parts.app == self.app.as_bytes() => self.begin(parts.id, &row),
                Row::Participant(row) => next.extend(self.member(parts.sub, &row)),
                _ => {}
            }
        }
        self.last.clear();
        self.last.extend_from_slice(key);
        Ok(next)
    }

    fn begin(&mut self, id: &[u8], row: &ConversationRow) {
        let id = String::from_utf8_lossy(id).into_owned();
        // One without a kind is just being restored.
        if row.kind == 0 || self.wanted.as_mut().is_some_and(|wanted| !wanted.remove(&id)) {
            return;
        }
        let about = About {
            id: id.clone(),
            kind: short(row.kind().as_str_name(), "CONVERSATION_KIND_"),
            history_full: Some(row.history_full),
            conceal_subscribers: row.conceal_subscribers,
            encrypted: row.encrypted_seq > 0,
            created_ms: Some(row.created_ms),
            participants: Vec::new(),
        };
        let last_seq = row.next_seq.saturating_sub(1);
        self.begun = Some(Begun { id, about: Some(about), members: Vec::new(), last_seq });
    }

    fn member(&mut self, user: &[u8], row: &ParticipantRow) -> Option<Next> {
        // A muted viewer of a live room has no stay, which an import would read as one from the first event.
        let begun = self.begun.as_mut().filter(|_| !row.stays.is_empty())?;
        let full = if begun.members.len() == MEMBERS { Some(begun.line()) } else { None };
        let stay =
            |stay: &stentor_proto::internal::Stay| Span { from: stay.from, to: (stay.to > 0).then_some(stay.to) };
        begun.members.push(Member {
            user: String::from_utf8_lossy(user).into_owned(),
            role: short(row.role().as_str_name(), "ROLE_"),
            stays: row.stays.iter().map(stay).collect(),
        });
        full
    }

    /// The participants of a conversation were read: its events follow.
    pub(super) fn end(&mut self) -> Vec<Next> {
        let Some(mut begun) = self.begun.take() else { return Vec::new() };
        vec![begun.line(), Next::Events(begun.id, begun.last_seq)]
    }
}

impl Begun {
    fn line(&mut self) -> Next {
        let participants = std::mem::take(&mut self.members);
        match self.about.take() {
            Some(about) => Next::Conversation(About { participants, ..about }),
            None => Next::Members(Members { participants }),
        }
    }
}

#[cfg(test)]
mod tests {
    use stentor_engine::key::{Entity, RowKey};
    use stentor_proto::{
        internal::Stay,
        v1::{ConversationKind, Role},
    };

    use super::*;

    /// `tea` of two apps with some participants, and one that is just being restored.
    fn rows(members: usize) -> Vec<(RowKey, Row)> {
        let mut rows = Vec::new();
        for (app, id, kind) in [("app", "tea", 2), ("app", "new", 0), ("other", "tea", 2)] {
            let entity = Entity::conversation(app, id);
            let head = ConversationRow { kind, next_seq: 8, created_ms: 5, ..ConversationRow::default() };
            rows.push((entity.head(), head.into()));
            for n in 0..members {
                let mut row = ParticipantRow::default();
                row.set_role(Role::Writer);
                row.stays = vec![Stay { from: 1, to: 3 }, Stay { from: 5, to: 0 }];
                rows.push((entity.participant(&format!("user-{n:04}")), row.into()));
            }
            rows.push((entity.key(Kind::Outbox, &[b"x"]), stentor_proto::internal::OutboxRow::default().into()));
        }
        rows.sort_by(|a, b| a.0.cmp(&b.0));
        rows
    }

    fn all(listing: &mut Listing, rows: &[(RowKey, Row)]) -> Vec<Next> {
        let row = |(key, row): &(RowKey, Row)| listing.row(key.as_bytes(), &row.encode(key)).unwrap();
        let mut next: Vec<Next> = rows.iter().flat_map(row).collect();
        next.extend(listing.end());
        next
    }

    #[test]
    fn only_whole_conversations_of_the_app_are_told_each_with_its_participants() {
        let next = all(&mut Listing::new("app".into(), None), &rows(2));
        let [Next::Conversation(about), Next::Events(id, 7)] = &next[..] else { panic!("{next:?}") };
        assert_eq!((&id[..], &about.kind[..], about.participants.len()), ("tea", "group", 2));
        assert_eq!(about.participants[0].stays, [Span { from: 1, to: Some(3) }, Span { from: 5, to: None }]);
        assert_eq!(ConversationKind::Group as i32, 2);
    }

    #[test]
    fn many_participants_take_several_lines_and_a_shard_may_be_read_again() {
        let (rows, mut listing) = (rows(2 * MEMBERS + 1), Listing::new("app".into(), None));
        let mut next = Vec::new();
        for (key, row) in &rows[..rows.len() / 2] {
            next.extend(listing.row(key.as_bytes(), &row.encode(key)).unwrap());
        }
        next.extend(all(&mut listing, &rows));
        let count = |next: &Next| match next {
            Next::Conversation(about) => about.participants.len(),
            Next::Members(members) => members.participants.len(),
            Next::Events(..) => 0,
        };
        assert_eq!(next.iter().map(count).collect::<Vec<_>>(), [MEMBERS, MEMBERS, 1, 0]);
    }

    #[test]
    fn what_is_wanted_and_missing_is_known() {
        let wanted = ["tea", "coffee"].map(str::to_owned).into();
        let mut listing = Listing::new("app".into(), Some(wanted));
        assert_eq!(all(&mut listing, &rows(1)).len(), 2);
        assert_eq!((listing.missing().collect::<Vec<_>>(), listing.is_done()), (vec!["coffee"], false));
    }
}
