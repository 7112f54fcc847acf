//! Searches the users of one shard by name and id.

use std::collections::BTreeSet;

use stentor_api::search::{Rank, Search};
use stentor_proto::{
    ids::{Slot, UserId},
    internal::{NameMatch, NamesRequest, NamesResponse},
    reason::Reason,
};

use super::{Context, Query, access::Caller, paging, reader::NotRead};
use crate::replica::names::{self, Table};

/// Users that are compared before other tasks get their turn.
const USERS_PER_TURN: usize = 2_048;

impl Query for NamesRequest {
    type Response = NamesResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<NamesResponse, NotRead> {
        let (reader, app, id) = (&cx.hosted.reader, cx.lookup.app.as_str(), &self.query);
        let mut found = NamesResponse::default();
        let is_here = UserId::check(id.as_bytes()).is_ok() && cx.hosted.slots().contains(&Slot::of(app, id).0);
        if is_here && self.after.is_none() && names::read(reader, app, std::slice::from_ref(id)).await? != [None] {
            found.matches.push(NameMatch { rank: Rank::ExactId as u32, key: String::new(), user: id.clone() });
        }
        if !self.exact_id_only {
            let app_names = cx.hosted.names.lock().await.open(reader, app);
            let table = app_names.current(reader, app).await?;
            let table = table.ok_or_else(|| Reason::Unavailable.with("the directory is loading; try again shortly"))?;
            found.matches.extend(best(&table, self).await);
        }
        Ok(found)
    }
}

/// The first matches after the request's cursor, without that of the exact id.
async fn best(table: &Table, request: &NamesRequest) -> Vec<NameMatch> {
    let (search, limit) = (Search::new(&request.query), paging::limit(request.limit));
    let after = request.after.as_ref().map(|last| (last.rank, last.key.as_str(), last.user.as_str()));
    let mut best: BTreeSet<(u32, &str, &str)> = BTreeSet::new();
    for (at, (user, folded)) in table.users.iter().enumerate() {
        if (at + 1).is_multiple_of(USERS_PER_TURN) {
            tokio::task::yield_now().await;
        }
        if !search.may_match(folded.prefixes) {
            continue;
        }
        let (user, id): (&str, &str) = (user, &folded.id);
        let name: &str = if request.without_names { "" } else { &folded.name };
        let Some(rank) = search.rank(name, id) else { continue };
        let entry = (rank as u32, if name.is_empty() { id } else { name }, user);
        let is_good = best.len() < limit || best.last().is_some_and(|worst| entry < *worst);
        if is_good && after < Some(entry) && user != request.query.as_str() {
            best.insert(entry);
        }
        if best.len() > limit {
            best.pop_last();
        }
    }
    best.into_iter().map(|(rank, key, user)| NameMatch { rank, key: key.into(), user: user.into() }).collect()
}
