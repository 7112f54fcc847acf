//! Reads the image of an avatar. The node that asks adds its name and type.

use stentor_engine::{
    key::{Entity, Kind, RowKey},
    rows::Row,
};
use stentor_proto::{
    ids::UserId,
    reason::Reason,
    v1::{Avatar, GetConversationAvatarRequest, GetUserAvatarRequest},
};

use crate::query::{
    Context, Query,
    access::Caller,
    conversation::public::Viewer,
    reader::{NotRead, bad_id},
};

impl Query for GetUserAvatarRequest {
    type Response = Avatar;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<Avatar, NotRead> {
        UserId::check(self.user.as_bytes()).map_err(bad_id)?;
        read(cx, Entity::user(&cx.lookup.app, &self.user).key(Kind::UserAvatar, &[])).await
    }
}

impl Query for GetConversationAvatarRequest {
    type Response = Avatar;
    type Access = Viewer;

    async fn run(&self, cx: Context<'_>, Viewer(caller): Viewer) -> Result<Avatar, NotRead> {
        read(cx, caller.entity.key(Kind::Avatar, &[])).await
    }
}

async fn read(cx: Context<'_>, key: RowKey) -> Result<Avatar, NotRead> {
    match cx.hosted.reader.row(&key).await? {
        Some(Row::Avatar(row)) => Ok(Avatar { image: row.image, ..Avatar::default() }),
        _ => Err(Reason::UnknownAvatar.into()),
    }
}
