//! Applies the changes of one commit to tantivy's writer. The result does not depend on where commits fall.

use std::{
    collections::{HashMap, HashSet},
    ops::{Bound, RangeInclusive},
};

use stentor_proto::ids::AppId;
use tantivy::{
    IndexWriter, Term,
    query::{BooleanQuery, Query, RangeQuery, TermQuery},
    schema::IndexRecordOption,
};

use super::{
    schema::{Entry, SENDER, SEQ, app_term, conversation_term, message_term},
    snapshot::Snapshot,
};
use crate::{Change, keys};

pub(super) fn apply(writer: &IndexWriter, committed: &Snapshot, changes: &[(AppId, Change)]) -> tantivy::Result<()> {
    let mut batch = Batch {
        writer,
        committed,
        written: HashMap::new(),
        ranges: HashMap::new(),
        replaced: HashSet::new(),
        apps: HashSet::new(),
    };
    for (app, change) in changes {
        match change {
            Change::Put(document) => {
                let conversation = keys::conversation(app, &document.conversation);
                let version = keys::version(document.version, false);
                batch.put(&Entry { app, conversation, seq: document.seq, version, document: Some(document) })?;
            }
            Change::Remove { conversation, seq, version } => {
                let (conversation, version) = (keys::conversation(app, conversation), keys::version(*version, true));
                batch.put(&Entry { app, conversation, seq: *seq, version, document: None })?;
            }
            Change::RemoveRange { conversation, seqs, sender } => {
                let sender = sender.as_ref().map(|sender| keys::sender(app, sender));
                batch.remove(keys::conversation(app, conversation), Removal { seqs: seqs.clone(), sender })?;
            }
            Change::RemoveApp => {
                writer.delete_term(app_term(app));
                batch.written.values_mut().for_each(|messages| messages.retain(|_, known| known.app != *app));
                batch.apps.insert(app.clone());
            }
            Change::State { .. } | Change::PurgeBy(_) => {}
        }
    }
    Ok(())
}

struct Batch<'a> {
    writer: &'a IndexWriter,
    committed: &'a Snapshot,
    /// What this batch has added and not removed, by conversation and seq.
    written: HashMap<u128, HashMap<u64, Written>>,
    /// What this batch has removed from `committed`.
    ranges: HashMap<u128, Vec<Removal>>,
    replaced: HashSet<(u128, u64)>,
    apps: HashSet<AppId>,
}

struct Written {
    app: AppId,
    version: u64,
    sender: u64,
}

struct Removal {
    seqs: RangeInclusive<u64>,
    sender: Option<u64>,
}

impl Removal {
    fn covers(&self, seq: u64, sender: u64) -> bool {
        self.seqs.contains(&seq) && self.sender.is_none_or(|only| only == sender)
    }
}

impl Batch<'_> {
    fn put(&mut self, entry: &Entry<'_>) -> tantivy::Result<()> {
        if let Some(version) = self.version(entry)? {
            if version > entry.version || (version == entry.version && entry.document.is_none()) {
                return Ok(());
            }
            self.writer.delete_term(message_term(entry.conversation, entry.seq));
            self.replaced.insert((entry.conversation, entry.seq));
        }
        self.writer.add_document(entry.to_tantivy())?;
        let written = Written { app: entry.app.clone(), version: entry.version, sender: entry.sender() };
        self.written.entry(entry.conversation).or_default().insert(entry.seq, written);
        Ok(())
    }

    /// The version that the index has of an entry's message.
    fn version(&self, entry: &Entry<'_>) -> tantivy::Result<Option<u64>> {
        if let Some(written) = self.written.get(&entry.conversation).and_then(|messages| messages.get(&entry.seq)) {
            return Ok(Some(written.version));
        }
        let Some((version, sender)) = self.committed.find(entry.conversation, entry.seq)? else { return Ok(None) };
        let mut ranges = self.ranges.get(&entry.conversation).into_iter().flatten();
        let is_removed = self.apps.contains(entry.app)
            || self.replaced.contains(&(entry.conversation, entry.seq))
            || ranges.any(|range| range.covers(entry.seq, sender));
        Ok((!is_removed).then_some(version))
    }

    fn remove(&mut self, conversation: u128, removal: Removal) -> tantivy::Result<()> {
        if removal.seqs.is_empty() {
            return Ok(());
        }
        let between = |field, low: u64, high: u64| -> Box<dyn Query> {
            let bound = |number| Bound::Included(Term::from_field_u64(field, number));
            Box::new(RangeQuery::new(bound(low), bound(high)))
        };
        let mut all: Vec<Box<dyn Query>> =
            vec![Box::new(TermQuery::new(conversation_term(conversation), IndexRecordOption::Basic))];
        all.push(between(SEQ, *removal.seqs.start(), *removal.seqs.end()));
        all.extend(removal.sender.map(|sender| between(SENDER, sender, sender)));
        self.writer.delete_query(Box::new(BooleanQuery::intersection(all)))?;
        if let Some(messages) = self.written.get_mut(&conversation) {
            messages.retain(|&seq, written| !removal.covers(seq, written.sender));
        }
        self.ranges.entry(conversation).or_default().push(removal);
        Ok(())
    }
}
