//! Searches the decrypted history by reading it, the newest message first. A message matches if it contains every word and
//! phrase of the query, regardless of case and accents.

use std::cmp::Reverse;

use stentor_proto::v1::{self, EventKind, event::Content};
use unicode_normalization::char::{decompose_compatible, is_combining_mark};

use super::{Poll, conversations, entry, render};
use crate::{
    Result, Scan,
    context::{Context, decode, end_of, prefix},
    rows::VaultEntry,
};

const PAGE: usize = 256;
const TERMS: usize = 32;
const HIGHLIGHTS: usize = 100;

/// Where a hit stands among the others: time, seq and conversation. The highest comes first.
pub(crate) type Rank = (u64, u64, String);

/// A message that matches.
pub(crate) struct Found {
    pub(crate) rank: Rank,
    pub(crate) hit: v1::SearchHit,
    /// The device may have missed its deletion.
    pub(crate) is_imported: bool,
}

/// The first `limit` hits below `after`.
pub(crate) async fn search(
    context: &Context,
    request: &v1::SearchRequest,
    after: Option<&Rank>,
    limit: usize,
) -> Result<Vec<Found>> {
    let (terms, mut all) = (terms(&request.query), Vec::new());
    let mut rows = conversations(context).await?;
    rows.retain(|row| request.conversation.is_empty() || row.conversation == request.conversation);
    for row in rows {
        let from = prefix("m", &row.conversation);
        let (mut to, mut count) = (end_of(&from), 0);
        while count < limit {
            let page = context.host.scan(Scan { from: from.clone(), to, limit: PAGE, reverse: true }).await?;
            let next = page.get(PAGE - 1).map(|(key, _)| key.clone());
            for (key, value) in page {
                let entry: VaultEntry = decode(&key, value)?;
                let rank = (entry.time_ms, entry.seq, entry.conversation.clone());
                if count < limit
                    && after.is_none_or(|after| rank < *after)
                    && passes(&entry, request, context.host.now_ms())
                {
                    let is_imported = entry.is_imported;
                    let hit = hit(context, entry, &terms).await?;
                    count += usize::from(hit.is_some());
                    all.extend(hit.map(|hit| Found { rank, hit, is_imported }));
                }
            }
            let Some(next) = next else { break };
            to = next;
        }
        all.sort_by_cached_key(|found| Reverse(found.rank.clone()));
        all.truncate(limit);
    }
    Ok(all)
}

fn passes(entry: &VaultEntry, request: &v1::SearchRequest, now_ms: u64) -> bool {
    entry.payload.as_ref().is_some_and(|payload| !request.has_file || !payload.files.is_empty())
        && entry.target() == 0
        && !(1..=now_ms).contains(&entry.vanishes_ms)
        && (request.sender.is_empty() || request.sender == entry.sender)
        && entry.time_ms >= request.from_ms
        && (request.before_ms == 0 || entry.time_ms < request.before_ms)
}

async fn hit(context: &Context, message: VaultEntry, terms: &[String]) -> Result<Option<v1::SearchHit>> {
    let VaultEntry { conversation, seq, payload, sender, time_ms, vanishes_ms, edited_seq, .. } = message;
    let Some(original) = payload else { return Ok(None) };
    let edit = if edited_seq > 0 { entry(context, &conversation, edited_seq).await? } else { None };
    let mut event = v1::Event {
        seq,
        kind: if original.kind == 0 { EventKind::Message.into() } else { original.kind },
        relation: original.relation,
        about_seq: original.about_seq,
        files: render::attachments(&original),
        sender,
        time_ms,
        stamp_ms: time_ms,
        vanishes_ms,
        edited_seq,
        ..v1::Event::default()
    };
    let mut lines: Vec<String> = original.files.iter().map(|file| file.name.clone()).collect();
    let content = edit.and_then(|edit| edit.payload).unwrap_or(original);
    lines.splice(..0, Poll::of(&content).map(|poll| poll.question));
    let label = lines.join("\n");
    render::set_content(&mut event, content);
    let text = if let Some(Content::Text(text)) = &event.content { text.as_str() } else { "" };
    let (text, named) = (Folded::of(text), Folded::of(&label));
    if !terms.iter().all(|term| text.text.contains(term.as_str()) || named.text.contains(term.as_str())) {
        return Ok(None);
    }
    let (highlights, label_highlights) = (text.highlights(terms), named.highlights(terms));
    Ok(Some(v1::SearchHit { conversation, event: Some(event), highlights, label, label_highlights }))
}

fn terms(query: &str) -> Vec<String> {
    let parts = query.split('"').enumerate().flat_map(|(at, part)| match at % 2 {
        0 => part.split_whitespace().map(|word| word.trim_end_matches('*')).collect(),
        _ => vec![part.trim()],
    });
    parts.map(|part| Folded::of(part).text).filter(|term| !term.is_empty()).take(TERMS).collect()
}

/// A text in lower case and without accents.
struct Folded {
    text: String,
    /// For each byte, the range of its character in the original.
    origins: Vec<(u32, u32)>,
}

impl Folded {
    fn of(original: &str) -> Self {
        let mut folded =
            Self { text: String::with_capacity(original.len()), origins: Vec::with_capacity(original.len()) };
        for (at, c) in original.char_indices() {
            decompose_compatible(c, |part| {
                folded.text.extend(part.to_lowercase().filter(|&it| !is_combining_mark(it)))
            });
            folded.origins.resize(folded.text.len(), (at as u32, (at + c.len_utf8()) as u32));
        }
        folded
    }

    /// Ascending, and without overlaps.
    fn highlights(&self, terms: &[String]) -> Vec<v1::Highlight> {
        let matches = terms.iter().flat_map(|term| self.text.match_indices(term.as_str()).take(HIGHLIGHTS));
        let range =
            |(at, found): (usize, &str)| Some((self.origins.get(at)?.0, self.origins.get(at + found.len() - 1)?.1));
        let mut ranges: Vec<(u32, u32)> = matches.filter_map(range).collect();
        ranges.sort_unstable();
        ranges.dedup_by(|next, last| {
            let overlaps = next.0 <= last.1;
            last.1 = if overlaps { last.1.max(next.1) } else { last.1 };
            overlaps
        });
        ranges.into_iter().map(|(start, end)| v1::Highlight { start, length: end - start }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn highlights_are_ranges_of_the_original_text() {
        let text = "Das CAFÉ in Köln: 東京の café";
        let marked = |query| -> Vec<&str> {
            let ranges = Folded::of(text).highlights(&terms(query));
            ranges.iter().map(|it| &text[it.start as usize..][..it.length as usize]).collect()
        };
        assert_eq!(marked("cafe"), ["CAFÉ", "café"]);
        assert_eq!(marked("\"in koln\" kö* 東京"), ["in Köln", "東京"]);
        assert!(marked("\"\" * tea").is_empty());
    }
}
