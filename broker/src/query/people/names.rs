//! Searches the users of one shard by name and id.

use stentor_proto::{
    ids::{Slot, UserId},
    internal::{NameMatch, NamesRequest, NamesResponse},
};
use stentor_raft_store::indexes::directory::Rank;

use crate::query::{Context, Query, access::Caller, paging, reader::NotRead};

impl Query for NamesRequest {
    type Response = NamesResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<NamesResponse, NotRead> {
        let (reader, app, id) = (&cx.hosted.reader, cx.lookup.app.as_str(), &self.query);
        let mut found = NamesResponse::default();
        if !self.exact_id_only {
            let request = Self { limit: paging::limit(self.limit) as u32, ..self.clone() };
            found = reader.search_users(app, &request).await?;
        }
        let is_here = UserId::check(id.as_bytes()).is_ok() && cx.hosted.slots().contains(&Slot::of(app, id).0);
        if is_here && self.after.is_none() && reader.is_in_directory(app, id).await? {
            found.matches.insert(0, NameMatch { rank: Rank::ExactId as u32, key: String::new(), user: id.clone() });
        }
        Ok(found)
    }
}
