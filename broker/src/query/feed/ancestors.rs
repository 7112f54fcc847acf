//! Reads a feed's pages from before a split. They stay in the shard that wrote them, which can be on other brokers.

use std::time::Duration;

use stentor_engine::{command, feed};
use stentor_proto::{
    Message,
    ids::{AppId, ShardId},
    internal::{FeedAncestor, FeedPages, FeedPagesRead, Lookup, TrimFeed, lookup::What, lookup_done},
    method::Method,
    reason::Reason,
    v1::{Refusal, Rpc},
};
use tokio::time::timeout;

use super::{Feed, PAGES, Pages};
use crate::query::{Context, Query, Router, access::Admin, reader::NotRead};

/// How long a read waits for the ancestor, or for its own trim. The caller's stream has a limited number of open reads.
const PATIENCE: Duration = Duration::from_secs(2);

/// The ancestor's next pages.
pub(super) async fn pages(
    router: &dyn Router,
    app: &AppId,
    ancestor: &FeedAncestor,
    after: u64,
    limit: usize,
) -> Result<Pages, NotRead> {
    let (shard, end) = (ancestor.shard, ancestor.end);
    let request = FeedPagesRead { after, end, limit: limit as u32 }.encode_to_vec().into();
    let what = Some(What::Query(Rpc { method: stentor_proto::feed::Pages::PATH.into(), request }));
    let lookup = Lookup { shard, app: app.to_string(), user: "feed".into(), admin: true, what, ..Lookup::default() };
    let unavailable = |_| Reason::Unavailable.with(format!("shard {shard} has the entries, and does not answer"));
    let found = timeout(PATIENCE, router.lookup(lookup)).await.map_err(unavailable)??;
    let lookup_done::Result::Query(response) = found else { return Err(Reason::Internal.into()) };
    let FeedPages { pages: rows, first } = FeedPages::decode(response).map_err(|_| Reason::Internal)?;
    Ok(Pages { end: (rows.len() < limit).then_some(end), rows, first })
}

/// Records that an ancestor has removed the entries up to `first`, so that consumers learn where to continue.
pub(super) async fn expire(router: &dyn Router, shard: ShardId, app: &AppId, first: u64) -> Result<(), Refusal> {
    let trim = command::encode(&command::trim_feed(app, TrimFeed { first, ..TrimFeed::default() }));
    let trimmed = timeout(PATIENCE, router.propose(shard, trim)).await.ok().and_then(Result::ok);
    trimmed.ok_or_else(|| Reason::Unavailable.refusal())
}

impl Query for FeedPagesRead {
    type Response = FeedPages;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<FeedPages, NotRead> {
        let found = Feed::open(cx.hosted, &cx.lookup.app).await?;
        // The feed was removed with its app.
        if found.head < self.end {
            return Ok(FeedPages { pages: Vec::new(), first: self.end });
        }
        let Pages { mut rows, first, .. } = found.own_pages(self.after, PAGES.min(self.limit as usize)).await?;
        rows.retain(|page| feed::end(page) <= self.end);
        Ok(FeedPages { pages: rows, first: first.min(self.end) })
    }
}
