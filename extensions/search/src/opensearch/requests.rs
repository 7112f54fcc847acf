//! The JSON that OpenSearch gets: the index's definition, documents and queries. Texts arrive as tokens of our analyzer.

use std::collections::BTreeMap;

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use stentor_proto::ids::AppId;

use crate::{
    Change, MAX_CONVERSATIONS, Order, Scope, Search,
    analyzer::analyze,
    keys::{self, FORMAT, MAX_NUMBER},
    query::{B, Exclusion, K1, Phrase, TYPICAL_LENGTH},
};

/// A search in more conversations asks all shards.
const MAX_ROUTES: usize = 32;
/// One script serves any number of lowest seqs; a clause for each would exceed the limit of 1,024.
const VISIBLE: &str =
    "def first = params.first[doc['conversation'].value]; return first == null || doc['seq'].value >= first;";

pub(super) fn definition(alias: &str, epoch: u64, shards: u32) -> Value {
    let score = format!(
        "return query.boost * doc.freq / (doc.freq + {K1} * (1 - {B} + {B} * doc.length / {TYPICAL_LENGTH:.1}));"
    );
    json!({
        "aliases": { alias: {} },
        "settings": {
            "number_of_shards": shards,
            "auto_expand_replicas": "0-1",
            // An explicit interval keeps idle shards refreshing.
            "refresh_interval": "1s",
            "max_terms_count": MAX_CONVERSATIONS,
            // A deleted document's version would otherwise refuse the same message for a minute after a restore.
            "gc_deletes": "-1",
            "similarity": { "plain": { "type": "scripted", "discount_overlaps": false, "script": { "source": score } } },
            "analysis": {
                "tokenizer": { "spaces": { "type": "pattern", "pattern": " " } },
                "filter": {
                    "forms": { "type": "pattern_capture", "patterns": ["([^|]+)"], "preserve_original": false },
                    "prefixes": { "type": "edge_ngram", "min_gram": 1, "max_gram": 64 },
                },
                "analyzer": {
                    "prefixes": { "tokenizer": "spaces", "filter": ["forms", "prefixes", "remove_duplicates"] },
                    "terms": { "tokenizer": "spaces" },
                },
            },
        },
        "mappings": {
            "_meta": { "stentor": FORMAT, "epoch": epoch.to_string() },
            "dynamic": "strict",
            "_routing": { "required": true },
            "_source": { "includes": ["name", "state"] },
            "properties": {
                "app": { "type": "keyword" },
                "kind": { "type": "keyword" },
                "conversation": { "type": "keyword" },
                "name": { "type": "keyword", "index": false, "doc_values": false },
                "tie": { "type": "long", "index": false },
                "seq": { "type": "long" },
                "sender": { "type": "keyword", "doc_values": false },
                "time": { "type": "long" },
                "has_file": { "type": "boolean" },
                "text": { "type": "text", "analyzer": "prefixes", "search_analyzer": "terms", "similarity": "plain" },
                "state": { "type": "binary" },
            },
        },
    })
}

fn hex(hash: u128) -> String {
    format!("{hash:032x}")
}

/// The id and the routing of a state's document.
pub(super) fn state_id(app: &AppId, key: &str) -> String {
    hex(keys::hash(&[app.as_str(), key]))
}

/// The lines of a bulk request for a `Put`, a `Remove` or a `State`.
pub(super) fn bulk_lines(app: &AppId, change: &Change) -> Option<String> {
    let (conversation, seq, version, mut source) = match change {
        Change::Put(document) => {
            let tokens = analyze(&document.text, document.languages);
            let forms =
                tokens.iter().map(|token| token.forms().map(|form| &*form.text).collect::<Vec<&str>>().join("|"));
            let source = json!({
                "kind": "message",
                "name": document.conversation.as_str(),
                "sender": document.sender.as_ref().map(|sender| keys::sender(app, sender).to_string()),
                "time": document.time_ms.min(MAX_NUMBER),
                "has_file": document.has_file,
                "text": forms.collect::<Vec<String>>().join(" "),
            });
            (&document.conversation, document.seq, keys::version(document.version, false), source)
        }
        Change::Remove { conversation, seq, version } => {
            (conversation, *seq, keys::version(*version, true), json!({ "kind": "removal" }))
        }
        Change::State { key, value } => {
            let id = state_id(app, key);
            let target = json!({ "_id": id, "routing": id });
            let Some(value) = value else { return Some(format!("{}\n", json!({ "delete": target }))) };
            let source = json!({ "kind": "state", "app": app.as_str(), "state": BASE64_STANDARD.encode(value) });
            return Some(format!("{}\n{source}\n", json!({ "index": target })));
        }
        Change::RemoveRange { .. } | Change::RemoveApp | Change::PurgeBy(_) => return None,
    };
    let hash = keys::conversation(app, conversation);
    let (route, id) = (hex(hash), format!("{}-{seq}", hex(hash)));
    source["app"] = app.as_str().into();
    source["conversation"] = route.as_str().into();
    source["tie"] = keys::tie(hash).into();
    source["seq"] = seq.min(MAX_NUMBER).into();
    let action =
        json!({ "index": { "_id": id, "routing": route, "version": version, "version_type": "external_gte" } });
    Some(format!("{action}\n{source}\n"))
}

fn between(field: &str, low: u64, high: u64) -> Value {
    json!({ "range": { field: { "gte": low.min(MAX_NUMBER), "lte": high.min(MAX_NUMBER) } } })
}

pub(super) fn term(field: &str, value: impl Into<Value>) -> Value {
    let value: Value = value.into();
    json!({ "term": { field: value } })
}

/// The query for the documents that a `RemoveRange` or a `RemoveApp` deletes.
pub(super) fn removal(app: &AppId, change: &Change) -> Option<Value> {
    match change {
        Change::RemoveApp => Some(term("app", app.as_str())),
        Change::RemoveRange { conversation, seqs, sender } => {
            let conversation = term("conversation", hex(keys::conversation(app, conversation)));
            let mut all = vec![conversation, between("seq", *seqs.start(), *seqs.end())];
            all.extend(sender.as_ref().map(|sender| term("sender", keys::sender(app, sender).to_string())));
            Some(json!({ "bool": { "filter": all } }))
        }
        _ => None,
    }
}

/// The body of a search, and the routing if it has few conversations.
pub(super) fn search(search: &Search) -> (Value, Option<String>) {
    let (time, mut routing) = (between("time", *search.time_ms.start(), *search.time_ms.end()), None);
    let mut filter = vec![term("app", search.app.as_str()), term("kind", "message"), time];
    filter.extend(search.sender.as_ref().map(|sender| term("sender", keys::sender(&search.app, sender).to_string())));
    filter.extend(search.has_file.map(|has_file| term("has_file", has_file)));
    if let Scope::Conversations(conversations) = &search.scope {
        let visible = keys::visible(&search.app, conversations);
        let all: Vec<String> = visible.iter().map(|&(conversation, _)| hex(conversation)).collect();
        routing = (all.len() <= MAX_ROUTES).then(|| all.join(","));
        filter.push(json!({ "terms": { "conversation": all } }));
        let limited = visible.iter().filter(|(_, first)| *first > 0);
        let first: BTreeMap<String, u64> = limited.map(|&(hash, first)| (hex(hash), first.min(MAX_NUMBER))).collect();
        if !first.is_empty() {
            filter.push(json!({ "script": { "script": { "source": VISIBLE, "params": { "first": first } } } }));
        }
    }
    let phrase = |terms: &Phrase| json!({ "match_phrase": { "text": terms.join(" ") } });
    let phrases = |all: &[Phrase]| -> Vec<Value> { all.iter().map(phrase).collect() };
    let is_ranked = is_ranked(search);
    let preferred = if is_ranked { search.query.preferred() } else { Vec::new() };
    let fields = &["_score", "time", "seq", "tie"][usize::from(!is_ranked)..];
    let sort: Vec<Value> = fields.iter().map(|&field| json!({ field: "desc" })).collect();
    let must: Vec<Value> =
        search.query.required.iter().map(|any| json!({ "bool": { "should": phrases(any) } })).collect();
    let exclusion = |it: &Exclusion| json!({ "bool": { "must": phrase(&it.phrase), "must_not": phrase(&it.unless) } });
    let must_not: Vec<Value> = search.query.excluded.iter().map(exclusion).collect();
    let mut body = json!({
        "size": search.limit + 1,
        "track_total_hits": false,
        "query": { "bool": { "filter": filter, "must": must, "must_not": must_not, "should": phrases(&preferred) } },
        "sort": sort,
    });
    if let Some(after) = search.after {
        let score = is_ranked.then(|| Value::from(f32::from_bits(after.score)));
        let numbers = [after.time_ms, after.seq, after.conversation].map(Value::from);
        body["search_after"] = Value::Array(score.into_iter().chain(numbers).collect());
    }
    (body, routing)
}

fn is_ranked(search: &Search) -> bool {
    search.order == Order::Relevance && search.query.has_words()
}
