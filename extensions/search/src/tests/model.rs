//! Seeded random changes and searches, compared with a map of messages.

use std::collections::BTreeMap;

use super::*;
use crate::{Order, Visible};

pub(crate) const APP: &str = "model";
const WORDS: [&str; 16] =
    ["a", "ab", "abc", "Ab", "b", "aB", "支付", "微信支", "付", "é", "🚀", "a-b", "-b", "abcs", "a_b", "b1"];

pub(crate) struct Random(pub(crate) u64);

impl Random {
    /// SplitMix64.
    pub(crate) fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }

    fn pick<'a>(&mut self, all: &[&'a str]) -> &'a str {
        all[self.below(all.len() as u64) as usize]
    }

    fn text(&mut self, words: u64, separators: &[&str]) -> String {
        (0..=self.below(words)).map(|_| [self.pick(separators), self.pick(&WORDS)].concat()).collect()
    }
}

/// The changes at one position of an imagined feed.
pub(crate) fn changes(position: u64) -> Vec<Change> {
    let mut random = Random(position << 32);
    let change = |_| {
        let (conversation, seq) = (room(random.pick(&["a", "b", "c", "d"])), random.below(30));
        let (version, sender) = (position + random.below(8), user(random.pick(&["ada", "bob", ""])));
        match random.below(400) {
            0 => Change::RemoveApp,
            1..20 => Change::RemoveRange { conversation, seqs: seq..=seq + random.below(10), sender },
            20..70 => Change::Remove { conversation, seq, version },
            kind => {
                let (time_ms, text) = (random.below(20), random.text(6, &[" ", " ", ""]));
                Change::Put(Document {
                    conversation,
                    seq,
                    version,
                    sender,
                    time_ms,
                    has_file: kind % 3 == 0,
                    text,
                    languages: Languages::new(&["en"]),
                })
            }
        }
    };
    (0..25).map(change).collect()
}

/// The version and the message by conversation and seq; no message after a removal.
#[derive(Default)]
pub(crate) struct Model(BTreeMap<(ConversationId, u64), (u64, Option<Document>)>);

impl Model {
    /// After all changes before a position.
    pub(crate) fn at(position: u64) -> Self {
        let mut model = Self::default();
        (0..position).flat_map(changes).for_each(|change| model.apply(change));
        model
    }

    fn apply(&mut self, change: Change) {
        let (key, version, document) = match change {
            Change::Put(it) => ((it.conversation.clone(), it.seq), it.version, Some(it)),
            Change::Remove { conversation, seq, version } => ((conversation, seq), version, None),
            Change::RemoveRange { conversation, seqs, sender } => {
                return self.0.retain(|(of, seq), (_, document)| {
                    let is_sender = sender.is_none() || document.as_ref().is_some_and(|it| it.sender == sender);
                    !(*of == conversation && seqs.contains(seq) && is_sender)
                });
            }
            _ => return self.0.clear(),
        };
        if self.0.get(&key).is_none_or(|(known, old)| version > *known || (version == *known && old.is_some())) {
            self.0.insert(key, (version, document));
        }
    }

    /// Compares the results of a search for everything, and of random ones.
    pub(crate) async fn compare(&self, index: &Index, searches: u64) -> Vec<Vec<Hit>> {
        let mut results = Vec::new();
        for request in std::iter::once(search(APP, "")).chain((0..searches).map(random_search)) {
            let is_visible = |it: &Document| match &request.scope {
                Scope::App => true,
                Scope::Conversations(all) => {
                    all.iter().any(|v| v.conversation == it.conversation && v.first_seq <= it.seq)
                }
            };
            let documents = self.0.values().filter_map(|(_, document)| document.as_ref()).filter(|it| {
                is_visible(it)
                    && request.query.matches(&it.text)
                    && request.time_ms.contains(&it.time_ms)
                    && (request.sender.is_none() || request.sender == it.sender)
                    && request.has_file.is_none_or(|has_file| has_file == it.has_file)
            });
            let expected: Vec<_> = documents.map(|it| (it.conversation.clone(), it.seq, it.time_ms)).collect();
            let hits = all_hits(index, request.clone()).await;
            assert!(hits.is_sorted_by(|a, b| a.cursor > b.cursor), "{request:?}");
            let mut found: Vec<_> =
                hits.iter().map(|it| (it.conversation.clone(), it.seq, it.cursor.time_ms)).collect();
            found.sort();
            assert_eq!(found, expected, "{request:?}");
            results.push(hits);
        }
        results
    }
}

fn random_search(seed: u64) -> Search {
    let mut random = Random(seed);
    let text = random.text(3, &[" ", " ", " ", "", " -", "* ", " \"", "."]);
    let mut request = Search {
        query: Query::parse(&text, random.below(2) == 0, Languages::new(&["en"])),
        limit: 9,
        ..search(APP, "")
    };
    match random.below(8) {
        0 => request.sender = user("ada"),
        1 => request.time_ms = 5..=12,
        2 => request.has_file = Some(true),
        3 => request.order = Order::Newest,
        4 | 5 => {
            let visible = ["a", "c"].map(|name| Visible { conversation: room(name), first_seq: random.below(15) });
            request.scope = Scope::Conversations(visible.to_vec());
        }
        _ => {}
    }
    request
}

pub(super) async fn check(index: &Index) {
    let mut hits = 0;
    for end in [4, 8, 12, 16] {
        apply(index, APP, (end - 4..end).flat_map(changes).collect()).await;
        hits += Model::at(end).compare(index, 40).await.concat().len();
    }
    assert!(hits > 500, "the searches find too little to prove anything: {hits}");
}
