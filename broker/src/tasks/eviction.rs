//! Evicts the least recently used devices and long-left conversations of users at their limits, since `apply` cannot
//! scan. Current conversations and the most recently used device always stay.

use std::sync::Arc;

use futures_util::future::join_all;
use stentor_engine::{
    apply, command,
    effect::Crowd,
    key::{Entity, Kind, Parts, RowKey},
    rows::Row,
    rules::Rules,
};
use stentor_flow::limits;
use stentor_proto::{
    ids::{AppId, ConversationId, DeviceId, UserId},
    internal::Command,
};
use stentor_raft_store::ReadError;

use crate::{node::Node, replica::shard::HostedShard};

/// Rows of one scan of a user's list.
const SCAN_ROWS: usize = 1_000;
/// Conversations whose cursors are looked for at once: each can have as many as the user has devices.
const LOOKED_AT_ONCE: usize = 64;
/// Conversations that are forgotten in one go; twice as many as changes of a list between two looks.
const FORGOTTEN_AT_ONCE: usize = 2_048;

/// Looks at one crowded user after the other, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let crowds = &node.hook.crowds;
    loop {
        let next = crowds.waiting.lock().pop_first();
        let Some((shard, app, user, with)) = next else {
            crowds.come.notified().await;
            continue;
        };
        let (Some(hosted), Ok(app), Ok(user)) = (node.replicas.get(shard), AppId::new(&app), UserId::new(&user)) else {
            continue;
        };
        if !hosted.ready() {
            continue;
        }
        let crowded = CrowdedUser { hosted: &hosted, entity: Entity::user(app.as_str(), user.as_str()), app, user };
        if let Err(error) = crowded.make_room(with).await {
            tracing::debug!(%shard, %error, "no room was made for a user");
        }
    }
}

struct CrowdedUser<'a> {
    hosted: &'a HostedShard,
    entity: Entity,
    app: AppId,
    user: UserId,
}

impl CrowdedUser<'_> {
    async fn make_room(&self, with: Crowd) -> Result<(), ReadError> {
        let devices = self.devices().await?;
        let mut forgotten = if with == Crowd::Devices { 0 } else { self.forget_left(&devices, false).await? };
        if with == Crowd::Cursors && forgotten == 0 {
            // Otherwise a stranger who adds and removes the user often enough would cost the user a device.
            forgotten = self.forget_left(&devices, true).await?;
        }
        let surplus = devices.len().saturating_sub(Rules::at(apply::LEVEL).devices_kept as usize);
        // Cursors of conversations that he is in go only with a device.
        let needed = usize::from(with == Crowd::Cursors && forgotten == 0);
        for device in devices.iter().take(surplus.max(needed).min(devices.len().saturating_sub(1))) {
            self.remove(device).await?;
        }
        Ok(())
    }

    /// His devices, the one that was not used for longest first.
    async fn devices(&self) -> Result<Vec<DeviceId>, ReadError> {
        let of = self.entity.key(Kind::Device, &[]);
        let most = Rules::at(apply::LEVEL).devices as usize;
        let rows = self.hosted.reader.scan(of.as_bytes(), None, most).await?;
        let device = |(key, row): &(RowKey, Row)| Some((last_used(row)?, DeviceId::new(sub(key)?).ok()?));
        let mut devices: Vec<_> = rows.iter().filter_map(device).collect();
        devices.sort_unstable();
        Ok(devices.into_iter().map(|(_, device)| device).collect())
    }

    /// Removes a device as its user would, with all of its cursors.
    async fn remove(&self, device: &DeviceId) -> Result<(), ReadError> {
        let of = self.entity.delivered(device.as_str(), "");
        let mut after: Option<RowKey> = None;
        loop {
            let rows = self.hosted.reader.scan(of.as_bytes(), after.as_ref(), limits::CURSOR_MOVES_PER_COMMAND).await?;
            let conversation =
                |(key, _): &(RowKey, Row)| ConversationId::new(key.as_bytes().strip_prefix(of.as_bytes())?).ok();
            let cursors: Vec<_> = rows.iter().filter_map(conversation).collect();
            self.propose(command::remove_device(&self.app, &self.user, device, &cursors)).await;
            if rows.len() < limits::CURSOR_MOVES_PER_COMMAND {
                return Ok(());
            }
            after = rows.into_iter().last().map(|(key, _)| key);
        }
    }

    /// Forgets conversations that the user left long ago, or only the cursors in all that the user has left; how many.
    async fn forget_left(&self, devices: &[DeviceId], cursors_only: bool) -> Result<usize, ReadError> {
        let of = self.entity.key(Kind::UserConversation, &[]);
        let kept_ms = Rules::at(apply::LEVEL).left_kept_ms;
        let long_ago = self.hosted.reader.last_stamp().0.saturating_sub(kept_ms);
        let (mut after, mut forgotten): (Option<RowKey>, _) = (None, 0);
        while forgotten < FORGOTTEN_AT_ONCE {
            let rows = self.hosted.reader.scan(of.as_bytes(), after.as_ref(), SCAN_ROWS).await?;
            let is_left = |row: &Row| matches!(row, Row::UserConversation(row) if row.removed && (cursors_only || row.left_ms <= long_ago));
            let left = rows.iter().filter(|(_, row)| is_left(row));
            let left: Vec<_> = left.filter_map(|(key, _)| ConversationId::new(sub(key)?).ok()).collect();
            for some in left.chunks(LOOKED_AT_ONCE) {
                forgotten += self.forget(some, devices, cursors_only).await?;
            }
            if rows.len() < SCAN_ROWS {
                break;
            }
            after = rows.into_iter().last().map(|(key, _)| key);
        }
        Ok(forgotten)
    }

    async fn forget(
        &self,
        left: &[ConversationId],
        devices: &[DeviceId],
        cursors_only: bool,
    ) -> Result<usize, ReadError> {
        let cursor = |conversation: &ConversationId, device: &DeviceId| {
            self.entity.delivered(device.as_str(), conversation.as_str())
        };
        let keys = left.iter().flat_map(|of| devices.iter().map(move |device| cursor(of, device)));
        let mut cursors = self.hosted.reader.rows(keys.collect()).await?.into_iter();
        let make = if cursors_only { command::forget_cursors } else { command::forget_conversation };
        let forget = left.iter().filter_map(|conversation| {
            let with_cursor = devices.iter().filter(|_| cursors.next().flatten().is_some());
            let with_cursor: Vec<DeviceId> = with_cursor.cloned().collect();
            let has_work = !cursors_only || !with_cursor.is_empty();
            has_work.then(|| self.propose(make(&self.app, &self.user, conversation, &with_cursor)))
        });
        // They share an entry.
        Ok(join_all(forget).await.len())
    }

    /// What comes of it shows when somebody looks again.
    async fn propose(&self, made: Command) {
        let _ = self.hosted.proposer.call(command::encode(&made), 1).await;
    }
}

/// When a device was used last, and the number of its session: it grows with each login, also where no time was noted.
fn last_used(row: &Row) -> Option<(u64, u64)> {
    match row {
        Row::Device(row) => Some((row.used_ms, row.session_no)),
        _ => None,
    }
}

/// The id that a row's key ends with.
fn sub(key: &RowKey) -> Option<&[u8]> {
    Some(Parts::of(key.as_bytes())?.sub)
}
