//! Lists the users that the admin's own app has in one shard, with their profiles.

use stentor_engine::{key::Entity, rows::Row, user};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::UserId,
    v1::{ListUsersRequest, ListUsersResponse, ListedUser},
};

use crate::query::{Context, Query, access::Admin, paging::limit, reader::NotRead};

/// Users that one query compares with a prefix. Keys are ordered by a hash of the id, so a prefix needs a scan.
const SCAN_USERS: usize = 2_000;

/// `after` and `next` are user ids here. An empty `next` means that the shard has no more users.
impl Query for ListUsersRequest {
    type Response = ListUsersResponse;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<ListUsersResponse, NotRead> {
        let after = (!self.after.is_empty()).then(|| UserId::from_field("after", &self.after)).transpose()?;
        let (app, limit) = (cx.lookup.app.as_str(), limit(self.limit));
        let scan = if self.prefix.is_empty() { limit } else { SCAN_USERS };
        let mut ids = cx.hosted.reader.users(app, after.as_ref(), scan).await?;
        let scanned_to = ids.last().filter(|_| ids.len() == scan).cloned().unwrap_or_default();
        ids.retain(|id| id.starts_with(&self.prefix));
        ids.truncate(limit);
        let keys = ids.iter().map(|id| user::profile_key(&Entity::user(app, id))).collect();
        let rows = cx.hosted.reader.rows(keys).await?;
        let (mut users, mut bytes) = (Vec::new(), 0);
        for (id, row) in ids.into_iter().zip(rows) {
            let profile = if let Some(Row::Profile(row)) = row { row.profile } else { None };
            let listed = ListedUser { user: id.clone(), profile, suspension: None };
            bytes += listed.encoded_len();
            users.push(listed);
            if users.len() == limit || bytes >= limits::PAGE_BYTES {
                return Ok(ListUsersResponse { users, next: id });
            }
        }
        Ok(ListUsersResponse { users, next: scanned_to })
    }
}
