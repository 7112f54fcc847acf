//! Search. An encrypted conversation is searched on the device, and its query is not sent. A search of all conversations
//! returns the device's hits first, and then the server's, unless the user has only encrypted conversations.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering,
};

use stentor_proto::{method::search, reason::Reason, record, v1};

use crate::{
    Device, Result,
    device::{PLAIN_MS, unless_final},
    vault::{self, Found, Rank},
};

/// Begins the `next` of a page of the device's hits.
const LOCAL_PAGE: &str = "device:";
const DEFAULT_HITS: u32 = 20;
const MAX_HITS: u32 = 100;

impl Device {
    pub(super) async fn search(&self, mut request: v1::SearchRequest) -> Result<v1::SearchResponse> {
        let is_global = request.conversation.is_empty();
        let is_local = match is_global {
            true => request.after.is_empty() || request.after.starts_with(LOCAL_PAGE),
            false => unless_final(self.encrypted(&request.conversation).await)?.flatten().is_some(),
        };
        let has_filter = !request.sender.is_empty() || request.has_file || request.from_ms > 0 || request.before_ms > 0;
        if !is_local || request.query.trim().is_empty() && !has_filter {
            return self.context.call::<search::Messages>(request).await;
        }
        let after = rank_of(&std::mem::take(&mut request.after))?;
        if !is_global && after.is_none() && self.is_online.load(Ordering::Relaxed) {
            unless_final(self.sync(&request.conversation).await)?;
        }
        let limit = if request.limit == 0 { DEFAULT_HITS } else { request.limit.min(MAX_HITS) } as usize;
        let mut found = vault::search(&self.context, &request, after.as_ref(), limit + 1).await?;
        let has_more = found.len() > limit;
        found.truncate(limit);
        let last = found.last().filter(|_| has_more).map(|it| &it.rank);
        let next = last.map(|(time_ms, seq, conversation)| format!("{LOCAL_PAGE}{time_ms}:{seq}:{conversation}"));
        let mut page = v1::SearchResponse { next: next.unwrap_or_default(), ..<_>::default() };
        // By conversation: whether the device has seen all of its deletions. It has not after the user has left.
        let mut current = BTreeMap::new();
        for Found { hit, is_imported, .. } in found {
            let conversation = hit.conversation.clone();
            let is_current = match current.get(&conversation) {
                Some(&is_current) => is_current,
                None if !self.is_online.load(Ordering::Relaxed) => true,
                None => self.forget_if_deleted(&conversation, self.sync(&conversation).await).await?,
            };
            current.insert(conversation, is_current);
            let seq = hit.event.as_ref().map_or(0, |event| event.seq);
            let is_kept =
                vault::entry(&self.context, &hit.conversation, seq).await?.is_some_and(|it| it.payload.is_some());
            let is_certain = is_current && !is_imported || !self.is_online.load(Ordering::Relaxed);
            if is_kept && (is_certain || self.exists(&hit).await?) {
                page.hits.push(hit);
            }
        }
        if is_global && !has_more && !self.has_only_encrypted().await? {
            self.add_server_hits(request, &mut page, after.is_some()).await?;
        }
        Ok(page)
    }

    /// Whether the user has encrypted conversations and no plain one.
    async fn has_only_encrypted(&self) -> Result<bool> {
        let (now_ms, mut has_any) = (self.context.host.now_ms(), false);
        if now_ms.abs_diff(self.only_encrypted_ms.load(Ordering::Relaxed)) < PLAIN_MS {
            return Ok(true);
        }
        // The server's word does not count for a conversation that the device knows as encrypted.
        let known = vault::encrypted_ids(&self.context).await?;
        let is_plain = |listed: v1::Conversation| {
            has_any = true;
            !listed.encrypted && !known.contains(&listed.conversation)
        };
        let only_encrypted = !self.find_listed(is_plain).await? && has_any;
        if only_encrypted {
            self.only_encrypted_ms.store(now_ms, Ordering::Relaxed);
        }
        Ok(only_encrypted)
    }

    /// A server without an index does not hide the device's hits.
    async fn add_server_hits(
        &self,
        request: v1::SearchRequest,
        page: &mut v1::SearchResponse,
        is_later: bool,
    ) -> Result<()> {
        let newest_first = request.newest_first;
        let of_server = match self.context.call::<search::Messages>(request).await {
            Err(error)
                if (is_later || !page.hits.is_empty())
                    && (error.is(Reason::NoSearchIndex) || error.is(Reason::SearchOff)) =>
            {
                return Ok(());
            }
            result => result?,
        };
        let place = |hit: &v1::SearchHit| (hit.conversation.clone(), hit.event.as_ref().map_or(0, |event| event.seq));
        let known: BTreeSet<_> = page.hits.iter().map(place).collect();
        for hit in of_server.hits {
            let (conversation, seq) = place(&hit);
            let is_plain = vault::find(&self.context, &conversation).await?.is_none_or(|row| seq < row.from_seq);
            page.hits.extend((is_plain && !known.contains(&(conversation, seq))).then_some(hit));
        }
        (page.next, page.building, page.partial) = (of_server.next, of_server.building, of_server.partial);
        if newest_first {
            page.hits.sort_by_key(|hit| Reverse(hit.event.as_ref().map(|event| event.time_ms)));
        }
        Ok(())
    }

    /// Whether the server still has a message's content. Reading it erases the device's copy if not.
    async fn exists(&self, hit: &v1::SearchHit) -> Result<bool> {
        let seqs = hit.event.iter().map(|event| event.seq).collect();
        let request =
            v1::HistoryRequest { conversation: hit.conversation.clone(), seqs, with_deleted: true, ..<_>::default() };
        let items = unless_final(self.history(request).await)?.unwrap_or_default().items;
        let has_content = |item: &v1::Item| matches!(&item.item, Some(v1::item::Item::Record(it)) if record::is_erased(it) == Ok(false));
        Ok(items.iter().any(has_content))
    }
}

fn rank_of(after: &str) -> Result<Option<Rank>> {
    if after.is_empty() {
        return Ok(None);
    }
    let mut parts = after.strip_prefix(LOCAL_PAGE).unwrap_or_default().splitn(3, ':');
    let mut rank = || Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?, parts.next()?.to_owned()));
    rank().map(Some).ok_or_else(|| Reason::Malformed.with("`after` is not the `next` of a page").into())
}
