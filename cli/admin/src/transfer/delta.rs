//! Finds the events of an input that an existing conversation lacks.
//!
//! Seqs differ as soon as users write, and deletion and erasure remove text, sender and client id. Only the display time
//! survives all of that. Events are therefore paired by their time, and within one time by what is left of them.

use std::collections::{HashMap, HashSet};

use stentor_content::fields::SOURCE_ID;
use stentor_proto::{
    Message,
    v1::{AccessChange, Details, EventHeader, EventKind, Relation, Restriction},
};
use twox_hash::XxHash3_64;

/// A hash of a user id; 0 for an erased user.
pub(super) fn user_hash(user: &[u8]) -> u64 {
    if user.is_empty() { 0 } else { XxHash3_64::oneshot(user) }
}

/// A piece of state that events overwrite. Messages are named by the cluster's seq, and users by their hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Topic {
    Text(u64),
    Pin(u64),
    Membership(u64),
    Vote { poll: u64, user: u64 },
    Restriction(Restriction, u64),
    Title,
    Description,
}

/// What the comparison keeps of an event.
#[derive(Debug, Clone, Copy)]
pub(super) struct Entry {
    pub(super) seq: u64,
    pub(super) time_ms: u64,
    pub(super) about_seq: u64,
    pub(super) sender: u64,
    pub(super) subject: u64,
    content: u64,
    pub(super) kind: EventKind,
    pub(super) relation: Relation,
    pub(super) restriction: Restriction,
    pub(super) is_deleted: bool,
    /// Every API call gives its event a client id. Conversions and repeated imports do not.
    has_client_id: bool,
}

impl Entry {
    pub(super) fn is_message(&self) -> bool {
        matches!(self.kind, EventKind::Message | EventKind::Action)
    }

    /// A reaction, an edit or the like. Other products do not export its time, so its target identifies it.
    pub(super) fn is_annotation(&self) -> bool {
        self.about_seq > 0 && !self.is_message()
    }

    pub(super) fn is_membership(&self) -> bool {
        matches!(self.kind, EventKind::ParticipantAdded | EventKind::ParticipantRemoved | EventKind::RoleChanged)
    }

    fn is_blank(&self) -> bool {
        self.is_deleted || self.sender == 0
    }

    /// Whether a user's change of the same state in the cluster takes precedence, whatever its time.
    pub(super) fn yields_to_users(&self) -> bool {
        matches!(self.relation, Relation::Details | Relation::Voted | Relation::Restricted)
    }

    fn topic(&self, target: u64) -> Option<Topic> {
        match self.relation {
            Relation::Edit => Some(Topic::Text(target)),
            Relation::Pinned | Relation::Unpinned => Some(Topic::Pin(target)),
            Relation::Voted => {
                Some(Topic::Vote { poll: target, user: if self.subject == 0 { self.sender } else { self.subject } })
            }
            Relation::Restricted => Some(Topic::Restriction(self.restriction, self.subject)),
            _ => self.is_membership().then_some(Topic::Membership(self.subject)),
        }
    }
}

/// The events of a conversation, by ascending seq.
#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) entries: Vec<Entry>,
    /// The conversation's id in another product.
    pub(super) source_id: Option<String>,
    /// The changes of details, by seq.
    pub(super) details: HashMap<u64, Details>,
    /// The seqs of each message's edits.
    edits: HashMap<u64, Vec<u64>>,
}

impl History {
    pub(super) fn push(&mut self, header: &EventHeader, body: &[u8]) {
        if header.kind() == EventKind::Created {
            self.source_id = header.fields.get(SOURCE_ID).cloned();
        }
        let subject = user_hash(&header.subject);
        let mut content = [&header.reaction[..], body].into_iter().fold(subject, XxHash3_64::oneshot_with_seed);
        let mut restriction = Restriction::Unspecified;
        match header.relation() {
            Relation::Details => drop(self.details.insert(header.seq, Details::decode(body).unwrap_or_default())),
            Relation::Edit => self.edits.entry(header.about_seq).or_default().push(header.seq),
            Relation::Restricted => restriction = AccessChange::decode(body).unwrap_or_default().restriction(),
            // Only Stentor's format has votes, so their times are exact.
            Relation::Voted => content ^= header.shown_ms(),
            _ => {}
        }
        self.entries.push(Entry {
            seq: header.seq,
            time_ms: header.shown_ms(),
            about_seq: header.about_seq,
            sender: user_hash(&header.sender),
            subject,
            content,
            kind: header.kind(),
            relation: header.relation(),
            restriction,
            is_deleted: header.erased,
            has_client_id: !header.client_id.is_empty(),
        });
    }

    pub(super) fn get(&self, seq: u64) -> Option<&Entry> {
        self.entries.get(self.entries.binary_search_by_key(&seq, |entry| entry.seq).ok()?)
    }

    /// Events before this time may have expired or been cleared; 0 if none has.
    pub(super) fn cutoff_ms(&self) -> u64 {
        self.entries.first().map_or(u64::MAX, |first| if first.seq > 1 { first.time_ms } else { 0 })
    }
}

/// What two events must share, besides their type and their time or target. Each rule pairs what the earlier ones left.
#[derive(Clone, Copy)]
enum Rule {
    Exact,
    Sender,
    Content,
    BlankInCluster,
    BlankInInput,
}

impl Rule {
    const ALL: [Self; 5] = [Self::Exact, Self::Sender, Self::Content, Self::BlankInCluster, Self::BlankInInput];

    fn key(self, entry: &Entry, is_input: bool) -> Option<u64> {
        let is_per_user =
            matches!(entry.relation, Relation::ReactionAdded | Relation::ReactionRemoved | Relation::Voted);
        match self {
            Self::Exact => Some(entry.sender.rotate_left(1) ^ entry.content),
            Self::Sender => (!entry.is_annotation()).then_some(entry.sender),
            Self::Content => (!is_per_user).then_some(entry.content),
            Self::BlankInCluster => (is_input || entry.is_blank()).then_some(entry.time_ms),
            Self::BlankInInput => (!is_input || entry.is_blank()).then_some(entry.time_ms),
        }
    }
}

/// An input, paired with the conversation in the cluster.
pub(super) struct Delta<'a> {
    pub(super) input: &'a History,
    pub(super) existing: History,
    /// The cluster's seq for each seq of the input that it has.
    pub(super) seqs: HashMap<u64, u64>,
    /// Senders of the input whom the cluster has erased.
    pub(super) erased_users: HashSet<u64>,
    /// The time of the cluster's last change of each topic; `u64::MAX` if no import may overwrite it.
    changed_ms: HashMap<Topic, u64>,
}

impl<'a> Delta<'a> {
    pub(super) fn new(input: &'a History, existing: History) -> Self {
        let mut delta =
            Self { input, existing, seqs: HashMap::new(), erased_users: HashSet::new(), changed_ms: HashMap::new() };
        let mut is_paired = vec![false; delta.existing.entries.len()];
        for annotations in [false, true] {
            Rule::ALL.into_iter().for_each(|rule| delta.pair(rule, annotations, &mut is_paired));
        }
        is_paired.into_iter().enumerate().for_each(|(index, is_paired)| delta.note_change(index, is_paired));
        let erased = delta.messages().filter(|(_, known)| known.sender == 0).map(|(given, _)| given.sender).collect();
        Self { erased_users: erased, ..delta }
    }

    /// Takes account of the cluster's events from this index on, which were read after the comparison.
    pub(super) fn note_changes(&mut self, from: usize) {
        (from..self.existing.entries.len()).for_each(|index| self.note_change(index, false));
    }

    fn note_change(&mut self, index: usize, is_paired: bool) {
        let entry = self.existing.entries[index];
        let is_local =
            !is_paired && (entry.has_client_id || entry.is_blank()) && entry.time_ms >= self.input.cutoff_ms();
        let is_final = is_local && entry.yields_to_users();
        let details = self.existing.details.get(&entry.seq);
        let is_admitted = matches!(entry.kind, EventKind::ParticipantAdded | EventKind::RoleChanged);
        let topics = [
            entry.topic(entry.about_seq),
            details.filter(|it| it.title.is_some()).map(|_| Topic::Title),
            details.filter(|it| it.description.is_some()).map(|_| Topic::Description),
            is_admitted.then_some(Topic::Restriction(Restriction::Ban, entry.subject)),
        ];
        for topic in topics.into_iter().flatten() {
            let changed_ms = self.changed_ms.entry(topic).or_default();
            *changed_ms = if is_final { u64::MAX } else { entry.time_ms.max(*changed_ms) };
        }
    }

    fn pair(&mut self, rule: Rule, annotations: bool, is_paired: &mut [bool]) {
        let key = |entry: &Entry, is_input: bool| {
            let class = (!entry.is_message()).then_some((entry.kind, entry.relation));
            let place = match (entry.is_annotation(), is_input) {
                (is_annotation, _) if is_annotation != annotations => return None,
                (false, _) => entry.time_ms,
                (true, false) => entry.about_seq,
                (true, true) => *self.seqs.get(&entry.about_seq)?,
            };
            Some((place, class, rule.key(entry, is_input)?))
        };
        let given = self.input.entries.iter().filter(|entry| !self.seqs.contains_key(&entry.seq));
        let mut given: Vec<_> = given.filter_map(|entry| Some((key(entry, true)?, entry.seq))).collect();
        let known = self.existing.entries.iter().enumerate().filter(|(index, _)| !is_paired[*index]);
        let mut known: Vec<_> = known.filter_map(|(index, entry)| Some((key(entry, false)?, index))).collect();
        given.sort_unstable();
        known.sort_unstable();
        let mut known = known.into_iter().peekable();
        for (wanted, seq) in given {
            while known.next_if(|(key, _)| *key < wanted).is_some() {}
            if let Some((_, index)) = known.next_if(|(key, _)| *key == wanted) {
                is_paired[index] = true;
                self.seqs.insert(seq, self.existing.entries[index].seq);
            }
        }
    }

    /// The cluster's event for a seq of the input, if the cluster had it when it was read.
    pub(super) fn known(&self, seq: u64) -> Option<&Entry> {
        self.existing.get(*self.seqs.get(&seq)?)
    }

    /// The messages that both have: that of the input, and that of the cluster.
    pub(super) fn messages(&self) -> impl Iterator<Item = (&Entry, &Entry)> {
        self.input.entries.iter().filter(|it| it.is_message()).filter_map(|it| Some((it, self.known(it.seq)?)))
    }

    /// The input's messages that have another text or sender in the cluster.
    pub(super) fn differing(&self) -> impl Iterator<Item = &Entry> {
        let both = self.messages().filter(|(given, known)| !given.is_blank() && !known.is_blank());
        both.filter(|(given, known)| !is_same(given, known)).map(|(given, _)| given)
    }

    /// Whether the cluster has the title and the description of this event of the input, now or as the same event.
    pub(super) fn has_details(&self, entry: &Entry, now: &Details) -> bool {
        let Some(given) = self.input.details.get(&entry.seq) else { return true };
        self.known(entry.seq).is_some_and(|known| known.content == entry.content) || contains(now, given)
    }

    /// The title and the description of this event of the input, as far as they may be overwritten.
    pub(super) fn new_details(&self, entry: &Entry) -> Details {
        let Some(given) = self.input.details.get(&entry.seq) else { return Details::default() };
        // A conversion does not know when a title was set, and a user's later change may have expired.
        let is_unknown = self.input.source_id.is_some() && self.existing.cutoff_ms() > 0;
        let is_free = |topic| self.changed_ms.get(&topic).map_or(!is_unknown, |&time_ms| time_ms <= entry.time_ms);
        Details {
            title: given.title.clone().filter(|_| is_free(Topic::Title)),
            description: given.description.clone().filter(|_| is_free(Topic::Description)),
            ..Details::default()
        }
    }

    /// The cluster's seq of the edit that a voter of the input saw: 0 for the original, `u64::MAX` if the cluster lacks it.
    pub(super) fn poll_version(&self, vote: &EventHeader) -> u64 {
        let edit = self.input.edits.get(&vote.about_seq).and_then(|edits| edits.iter().rfind(|&&seq| seq < vote.seq));
        edit.map_or(0, |seq| self.seqs.get(seq).copied().unwrap_or(u64::MAX))
    }

    /// Whether a change in the cluster takes precedence over this event of the input.
    pub(super) fn is_outdated(&self, entry: &Entry) -> bool {
        if entry.relation == Relation::Details {
            return self.new_details(entry) == Details::default();
        }
        let topic = entry.topic(self.seqs.get(&entry.about_seq).copied().unwrap_or_default());
        topic.and_then(|topic| self.changed_ms.get(&topic)).is_some_and(|&time_ms| time_ms > entry.time_ms)
    }

    /// Whether both are one conversation: they have the same source id, or the input begins within the existing history.
    /// Users can forge neither.
    pub(super) fn is_same_conversation(&self, is_converted: bool) -> bool {
        if let (Some(given), Some(known)) = (&self.input.source_id, &self.existing.source_id) {
            return given == known;
        }
        // The other events of a chat log are made up.
        let only_messages = is_converted && self.input.source_id.is_none();
        let cutoff_ms = self.existing.cutoff_ms();
        let counts =
            |it: &&Entry| it.time_ms >= cutoff_ms && (it.is_message() || !only_messages && !it.is_annotation());
        let events = || self.input.entries.iter().filter(counts);
        let firsts = [events().next(), events().find(|it| it.is_message())];
        firsts.into_iter().flatten().any(|first| self.seqs.contains_key(&first.seq))
            && events().any(|given| self.known(given.seq).is_some_and(|known| is_same(given, known)))
    }
}

/// Whether a change would leave the title and the description as they are.
pub(super) fn contains(now: &Details, change: &Details) -> bool {
    (change.title.is_none() || change.title == now.title)
        && (change.description.is_none() || change.description == now.description)
}

fn is_same(given: &Entry, known: &Entry) -> bool {
    (given.sender, given.content) == (known.sender, known.content)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Messages as time, sender and text. One without text is deleted.
    fn history(first_seq: u64, messages: &[(u64, &'static str, &str)]) -> History {
        let mut history = History::default();
        for (seq, &(stamp_ms, sender, body)) in (first_seq..).zip(messages) {
            let (kind, sender, erased) = (EventKind::Message.into(), sender.into(), body.is_empty());
            history.push(&EventHeader { seq, kind, sender, stamp_ms, erased, ..Default::default() }, body.as_bytes());
        }
        history
    }

    #[test]
    fn messages_of_one_minute_are_paired_after_deletion_erasure_and_renaming() {
        let existing = [(5, "ann", "ok"), (5, "bob", ""), (5, "", ""), (5, "dan", "hi"), (9, "ann", "live")];
        let input = [(5, "ann", "ok"), (5, "bob", "no"), (5, "cleo", "x"), (5, "danny", "hi"), (5, "ann", "ok")];
        let input = history(1, &[&input[..], &[(9, "bob", "new")]].concat());
        let delta = Delta::new(&input, history(1, &existing));
        assert_eq!(delta.seqs, HashMap::from([(1, 1), (2, 2), (3, 3), (4, 4)]));
        assert_eq!(delta.erased_users, HashSet::from([user_hash(b"cleo")]));
        assert_eq!(delta.differing().map(|entry| entry.seq).collect::<Vec<_>>(), [4]);
    }

    #[test]
    fn an_input_must_begin_within_the_history() {
        let all = [(1, "ann", "ok"), (2, "ann", "ok"), (3, "bob", "new")];
        let input = history(1, &all);
        let is_same = |existing| Delta::new(&input, existing).is_same_conversation(true);
        assert!(is_same(history(1, &all[..2])));
        assert!(is_same(history(2, &all[1..2])), "the first one has expired");
        assert!(!is_same(history(1, &[(2, "ann", "ok"), (3, "ann", "ok")])), "another time zone");
        assert!(!is_same(history(1, &[(1, "ann", "other")])));
        assert!(!is_same(History::default()));
    }
}
