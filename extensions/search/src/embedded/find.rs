//! Runs a search on a snapshot, by intersecting posting lists. tantivy's own queries are not used, because their scores
//! depend on the statistics and the order of segments.

use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    io, slice,
    time::{Duration, Instant},
};

use stentor_queue::Job;
use tantivy::{
    DocId, DocSet, TERMINATED, Term,
    postings::{Postings, SegmentPostings},
    schema::IndexRecordOption,
};

use super::{
    schema::{TEXT, app_term, conversation_term},
    snapshot::{Segment, Snapshot},
};
use crate::{
    Cursor, Hit, Order, Page, Scope, Search,
    keys::{self, MAX_NUMBER},
    query::{B, K1, Phrase, TYPICAL_LENGTH},
};

/// Up to this many conversations are looked up in each segment. With more, each match is checked against the set.
const MAX_LOOKUPS: usize = 1_000;
const TIME_LIMIT: Duration = Duration::from_secs(5);
/// The work between two checkpoints, in documents and in their terms.
const CHECKPOINT_WORK: u64 = 4_096;

pub(super) fn find(snapshot: &Snapshot, search: &Search, job: &mut Job) -> tantivy::Result<Page> {
    let mut finder = Finder {
        search,
        visible: match &search.scope {
            Scope::App => None,
            Scope::Conversations(conversations) => Some(keys::visible(&search.app, conversations)),
        },
        sender: search.sender.as_ref().map(|sender| keys::sender(&search.app, sender)),
        preferred: if search.order == Order::Relevance { search.query.preferred() } else { Vec::new() },
        best: BinaryHeap::new(),
        started: Instant::now(),
        job,
        work: 0,
    };
    for (number, segment) in snapshot.segments.iter().enumerate() {
        finder.charge(CHECKPOINT_WORK)?;
        finder.scan(number, segment)?;
    }
    let mut page = Page { hits: Vec::new(), has_more: finder.best.len() > search.limit };
    for Reverse((cursor, number, doc)) in finder.best.into_sorted_vec().into_iter().take(search.limit) {
        let segment = &snapshot.segments[number];
        page.hits.push(Hit { conversation: segment.name(doc)?, seq: segment.seq(doc), cursor });
    }
    Ok(page)
}

struct Finder<'a> {
    search: &'a Search,
    visible: Option<Vec<(u128, u64)>>,
    sender: Option<u64>,
    preferred: Vec<Phrase>,
    /// One hit more than the page holds, with its segment and document; the worst is on top.
    best: BinaryHeap<Reverse<(Cursor, usize, DocId)>>,
    started: Instant,
    job: &'a mut Job,
    /// Since the last checkpoint.
    work: u64,
}

impl Finder<'_> {
    /// Lets other searches run from time to time, and ends this one if it is cancelled or too slow.
    fn charge(&mut self, work: u64) -> io::Result<()> {
        self.work += work;
        if self.work < CHECKPOINT_WORK {
            return Ok(());
        }
        self.work = 0;
        // Another kind of error would count as damage of the index.
        if self.started.elapsed() > TIME_LIMIT {
            return Err(io::Error::new(io::ErrorKind::TimedOut, "the search took more than 5 s"));
        }
        self.job.checkpoint().map_err(|refusal| io::Error::new(io::ErrorKind::TimedOut, refusal.message))
    }

    fn scan(&mut self, number: usize, segment: &Segment) -> tantivy::Result<()> {
        let search = self.search;
        let required = search.query.required.iter().map(|phrases| Matcher::open_all(segment, phrases));
        let mut required = required.collect::<tantivy::Result<Vec<Vec<Matcher>>>>()?;
        if required.iter().any(Vec::is_empty) {
            return Ok(());
        }
        let Some(mut scope) = self.scope(segment)? else { return Ok(()) };
        let mut excluded = Vec::new();
        for exclusion in &search.query.excluded {
            let open = |phrase| Matcher::open_all(segment, slice::from_ref(phrase));
            excluded.push((open(&exclusion.phrase)?, open(&exclusion.unless)?));
        }
        let mut preferred = Matcher::open_all(segment, &self.preferred)?;
        let lengths = segment.reader.get_fieldnorms_reader(TEXT)?;
        let mut next = 0;
        loop {
            self.charge(1)?;
            let doc = scope.seek(next);
            next = required.iter_mut().fold(doc, |target, phrases| seek_any(phrases, target));
            if next == TERMINATED {
                break;
            }
            if next > doc {
                continue;
            }
            next += 1;
            let Some(mut cursor) = self.admit(segment, doc) else { continue };
            let length = lengths.fieldnorm(doc) as f32;
            self.charge(length as u64)?;
            let Some(score) = required.iter_mut().map(|phrases| score_any(phrases, doc, length)).sum::<Option<f32>>()
            else {
                continue;
            };
            let occurs = |phrases: &mut [Matcher]| phrases.iter_mut().any(|phrase| phrase.count(doc) > 0);
            if excluded.iter_mut().any(|(phrase, unless)| occurs(phrase) && !occurs(unless)) {
                continue;
            }
            if search.order == Order::Relevance && search.query.has_words() {
                let bonus = preferred.iter_mut().filter_map(|phrase| phrase.score(doc, length));
                cursor.score = bonus.fold(score, |sum, bonus| sum + bonus).to_bits();
            }
            self.offer(cursor, number, doc);
        }
        Ok(())
    }

    /// The documents of the conversations, or of the whole app.
    fn scope(&self, segment: &Segment) -> tantivy::Result<Option<Candidates>> {
        let Some(visible) = self.visible.as_ref().filter(|visible| visible.len() <= MAX_LOOKUPS) else {
            let postings = segment.postings(&app_term(&self.search.app), IndexRecordOption::Basic)?;
            return Ok(postings.map(|postings| Candidates::App(Box::new(postings))));
        };
        let mut documents = Vec::new();
        for &(conversation, _) in visible {
            documents.extend(segment.documents(&conversation_term(conversation))?);
        }
        documents.sort_unstable_by_key(|&doc| Reverse(doc));
        Ok(Some(Candidates::Listed(documents)))
    }

    /// Applies the filters, and returns the document's cursor without a score.
    fn admit(&self, segment: &Segment, doc: DocId) -> Option<Cursor> {
        let time_ms = segment.time_ms(doc);
        let passes = !segment.reader.is_deleted(doc)
            && self.search.time_ms.contains(&time_ms)
            && self.sender.is_none_or(|sender| sender == segment.sender(doc))
            && self.search.has_file.is_none_or(|has_file| has_file == segment.has_file(doc))
            && segment.version(doc).is_multiple_of(2);
        if !passes {
            return None;
        }
        let (conversation, seq) = (segment.conversation(doc), segment.seq(doc));
        if let Some(visible) = &self.visible {
            let at = visible.binary_search_by_key(&conversation, |&(conversation, _)| conversation).ok()?;
            if seq < visible[at].1 {
                return None;
            }
        }
        Some(Cursor { score: 0, time_ms, seq: seq.min(MAX_NUMBER), conversation: keys::tie(conversation) })
    }

    fn offer(&mut self, cursor: Cursor, number: usize, doc: DocId) {
        let is_full = self.best.len() > self.search.limit;
        let is_worse = is_full && self.best.peek().is_some_and(|Reverse((worst, ..))| cursor <= *worst);
        if is_worse || self.search.after.is_some_and(|after| cursor >= after) {
            return;
        }
        if is_full {
            self.best.pop();
        }
        self.best.push(Reverse((cursor, number, doc)));
    }
}

enum Candidates {
    App(Box<SegmentPostings>),
    /// In descending order.
    Listed(Vec<DocId>),
}

impl Candidates {
    fn seek(&mut self, target: DocId) -> DocId {
        match self {
            Self::App(postings) => seek(postings, target),
            Self::Listed(documents) => {
                while documents.pop_if(|doc| *doc < target).is_some() {}
                documents.last().copied().unwrap_or(TERMINATED)
            }
        }
    }
}

/// The first document at or after `target`.
fn seek(postings: &mut SegmentPostings, target: DocId) -> DocId {
    match postings.doc() {
        doc if doc >= target => doc,
        _ if target == TERMINATED => TERMINATED,
        _ => postings.seek(target),
    }
}

/// As [`Matcher::seek`], for alternatives.
fn seek_any(phrases: &mut [Matcher], target: DocId) -> DocId {
    phrases.iter_mut().map(|phrase| phrase.seek(target)).min().unwrap_or(TERMINATED)
}

/// The sum of the scores; `None` if no alternative occurs.
fn score_any(phrases: &mut [Matcher], doc: DocId, length: f32) -> Option<f32> {
    phrases.iter_mut().filter_map(|phrase| phrase.score(doc, length)).reduce(|sum, score| sum + score)
}

/// A phrase in one segment. It moves only forward.
struct Matcher {
    terms: Vec<SegmentPostings>,
    starts: Vec<u32>,
    positions: Vec<u32>,
}

impl Matcher {
    /// Leaves out the phrases with a term that the segment lacks.
    fn open_all(segment: &Segment, phrases: &[Phrase]) -> tantivy::Result<Vec<Self>> {
        let mut matchers = Vec::new();
        for phrase in phrases {
            let detail =
                if phrase.len() == 1 { IndexRecordOption::WithFreqs } else { IndexRecordOption::WithFreqsAndPositions };
            let terms = phrase.iter().map(|text| segment.postings(&Term::from_field_text(TEXT, text), detail));
            if let Some(terms) = terms.collect::<tantivy::Result<Option<Vec<SegmentPostings>>>>()? {
                matchers.push(Self { terms, starts: Vec::new(), positions: Vec::new() });
            }
        }
        Ok(matchers)
    }

    /// Returns `target` if it has all terms, and otherwise a document before which no match follows.
    fn seek(&mut self, target: DocId) -> DocId {
        self.terms.iter_mut().fold(target, |target, postings| seek(postings, target))
    }

    /// How often the phrase occurs in a document.
    fn count(&mut self, doc: DocId) -> u32 {
        if !self.terms.iter_mut().all(|postings| seek(postings, doc) == doc) {
            return 0;
        }
        let [first, rest @ ..] = &mut self.terms[..] else { return 0 };
        if rest.is_empty() {
            return first.term_freq();
        }
        first.positions(&mut self.starts);
        for (offset, postings) in (1_u32..).zip(rest) {
            postings.positions(&mut self.positions);
            // Both lists ascend, so one pass intersects them.
            let mut at = 0;
            self.starts.retain(|start| {
                while at < self.positions.len() && self.positions[at] < start + offset {
                    at += 1;
                }
                self.positions.get(at) == Some(&(start + offset))
            });
            if self.starts.is_empty() {
                break;
            }
        }
        self.starts.len() as u32
    }

    fn score(&mut self, doc: DocId, length: f32) -> Option<f32> {
        let count = Some(self.count(doc)).filter(|&count| count > 0)? as f32;
        Some(self.terms.len() as f32 * count / (count + K1 * (1.0 - B + B * length / TYPICAL_LENGTH)))
    }
}
