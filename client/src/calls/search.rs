//! Message search.

use crate::{Client, error::Result, rpc};

impl Client {
    /// Finds a page of the messages that match a text, in all of the user's conversations, the best match first. `after` is
    /// the `next` of the previous page. For filters, use [`Client::call`] with [`rpc::search::Messages`].
    pub async fn search(&self, query: &str, after: &str) -> Result<rpc::SearchResponse> {
        let request = rpc::SearchRequest { query: query.into(), after: after.into(), ..Default::default() };
        self.call::<rpc::search::Messages>(request).await
    }
}
