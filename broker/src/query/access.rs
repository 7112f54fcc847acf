//! Who may run a query. Each type is one rule, and a value of it shows that the caller has passed that rule.

use stentor_engine::{
    access::{self, View, sight},
    key::Entity,
    rights::Rights,
    rows::Row,
};
use stentor_proto::{
    ids::{ConversationId, UserId},
    reason::Reason,
    v1::{ConversationKind, Permission, Role},
};

use super::{
    Context,
    reader::{NotRead, Reader, bad_id},
    screen::check_listing,
};
use crate::replica::shard::HostedShard;

pub(super) trait Access: Sized + Send {
    /// Checks the caller against the query's target.
    fn check(cx: Context<'_>, target: &str) -> impl Future<Output = Result<Self, NotRead>> + Send;
}

/// A current participant of the conversation, or an admin token. The view says which events the caller may see.
pub(super) struct Member {
    pub(super) entity: Entity,
    pub(super) view: View,
}

impl Access for Member {
    async fn check(Context { hosted, lookup, .. }: Context<'_>, target: &str) -> Result<Self, NotRead> {
        ConversationId::check(target.as_bytes()).map_err(bad_id)?;
        let Reader { entity, view, .. } = Reader::open(hosted, &lookup.app, target, &lookup.user, lookup.admin).await?;
        view.may_read()?;
        Ok(Self { entity, view })
    }
}

/// An admin or owner of the conversation, or an admin token.
pub(super) struct Manager(pub(super) Entity);

impl Access for Manager {
    async fn check(cx: Context<'_>, target: &str) -> Result<Self, NotRead> {
        let caller = Standing::check(cx, target).await?;
        caller.check_manager(cx)?;
        Ok(Self(caller.entity))
    }
}

/// A participant who may invite, or an admin token.
pub(super) struct Inviter(pub(super) Entity);

impl Access for Inviter {
    async fn check(cx: Context<'_>, target: &str) -> Result<Self, NotRead> {
        let caller = Standing::check(cx, target).await?;
        caller.rights.may(Permission::Invite, cx.now).map_err(|denied| NotRead::Refused(denied.refusal()))?;
        caller.check_listing(cx)?;
        Ok(Self(caller.entity))
    }
}

/// Any user of the app, with their rights in a conversation that exists.
pub(super) struct Standing {
    conceal_subscribers: bool,
    entity: Entity,
    pub(super) rights: Rights,
    kind: ConversationKind,
    /// When the user's ban ends; 0 if there is none.
    pub(super) banned_until_ms: u64,
}

impl Access for Standing {
    async fn check(Context { hosted, lookup, .. }: Context<'_>, target: &str) -> Result<Self, NotRead> {
        Self::read(hosted, (&lookup.app, target), &lookup.user, lookup.admin).await?.unless_foreign_direct()
    }
}

impl Standing {
    /// The direct conversation of other users looks absent.
    pub(super) fn unless_foreign_direct(self) -> Result<Self, NotRead> {
        let is_foreign = self.kind == ConversationKind::Direct && self.rights.role().is_none();
        if is_foreign { Err(Reason::UnknownConversation.into()) } else { Ok(self) }
    }

    pub(super) async fn read(
        hosted: &HostedShard,
        (app, conversation): (&str, &str),
        user: &str,
        admin: bool,
    ) -> Result<Self, NotRead> {
        ConversationId::check(conversation.as_bytes()).map_err(bad_id)?;
        UserId::check(user.as_bytes()).map_err(bad_id)?;
        let entity = Entity::conversation(app, conversation);
        let keys = vec![entity.head(), entity.participant(user), entity.access(), entity.ban(user)];
        let rows = hosted.reader.rows(keys).await?;
        let [Some(Row::Conversation(head)), participant, access, ban] = &rows[..] else {
            return Err(Reason::UnknownConversation.into());
        };
        if head.kind == 0 {
            // It is just being restored.
            return Err(Reason::UnknownConversation.into());
        }
        let participant = if let Some(Row::Participant(row)) = participant { Some(row) } else { None };
        let access = if let Some(Row::Access(row)) = access { Some(row) } else { None };
        let banned_until_ms = if let Some(Row::Ban(row)) = ban { row.until_ms } else { 0 };
        let (rights, conceal_subscribers) = (Rights::new(head, participant, access, admin), head.conceal_subscribers);
        Ok(Self { rights, kind: head.kind(), conceal_subscribers, entity, banned_until_ms })
    }

    pub(super) fn check_manager(&self, cx: Context<'_>) -> Result<(), NotRead> {
        access::may_change(self.rights.role(), Role::Reader)?;
        self.check_listing(cx)
    }

    pub(super) fn check_listing(&self, cx: Context<'_>) -> Result<(), NotRead> {
        let needed = sight::listing_role(cx.list_subscribers, self.conceal_subscribers);
        check_listing(sight::conceals(self.kind, self.rights.role(), needed))
    }
}

/// Any user of the app. The entity has the caller's own rows.
pub(super) struct Caller(pub(super) Entity);

impl Access for Caller {
    async fn check(Context { lookup, .. }: Context<'_>, _: &str) -> Result<Self, NotRead> {
        Ok(Self(Entity::user(&lookup.app, &lookup.user)))
    }
}

/// An admin token.
pub(super) struct Admin;

impl Access for Admin {
    async fn check(cx: Context<'_>, _: &str) -> Result<Self, NotRead> {
        if cx.lookup.admin { Ok(Self) } else { Err(Reason::AdminOnly.into()) }
    }
}
