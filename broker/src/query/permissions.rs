//! Who may do what in a conversation, as people are told it. Must never name links to who may not invite, nor say to others what a
//! user may do.

use stentor_engine::{
    access::{self, View},
    conversation::guard,
    key::{Entity, Kind},
    rights::{self, Rights},
    rows::Row,
};
use stentor_proto::{
    ids::{ConversationId, StampMs, UserId},
    internal::{AccessTold, AskAccess, Lookup, access_told::Told, ask_access::About},
    reason::Reason,
    v1::{
        Applicant, Ban, Conversation, ConversationKind, ExplainRequest, ExplainResponse, ListApplicantsRequest,
        ListApplicantsResponse, ListBansRequest, ListBansResponse, ListLinksRequest, ListLinksResponse, Permission,
        Role,
    },
};

use super::{
    paging,
    reader::{NotRead, bad_id},
};
use crate::replica::shard::HostedShard;

/// Adds to a description what holds in the conversation, and whether its reader is muted.
pub(crate) async fn add(
    hosted: &HostedShard,
    (entity, view): (&Entity, &View),
    now: StampMs,
    shown: &mut Conversation,
) -> Result<(), NotRead> {
    let access = match view.is_ruled() {
        true => hosted.reader.row(&entity.access()).await?,
        false => None,
    };
    let access = if let Some(Row::Access(access)) = access { Some(access) } else { None };
    let rights = view.rights(access.as_ref());
    if shown.kind() != ConversationKind::Direct {
        shown.permissions = Some(Box::new(rights.permissions()));
    }
    (shown.muted, shown.muted_until_ms) = rights.mute(now);
    Ok(())
}

/// One user in one conversation.
struct Standing {
    entity: Entity,
    rights: Rights,
    /// When his ban ends; 0: he has none.
    banned_until_ms: u64,
}

impl Standing {
    async fn read(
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
        Ok(Self { rights: Rights::new(head, participant, access, admin), entity, banned_until_ms })
    }

    fn check_leads(&self) -> Result<(), Reason> {
        access::may_change(self.rights.role(), Role::Reader)
    }

    fn check_invites(&self, now: StampMs) -> Result<(), NotRead> {
        self.rights.may(Permission::Invite, now).map_err(|denied| NotRead::Refused(denied.refusal()))
    }
}

/// Answers what somebody asks about a conversation.
pub(crate) async fn tell(
    hosted: &HostedShard,
    lookup: &Lookup,
    asked: &AskAccess,
    now: StampMs,
) -> Result<AccessTold, NotRead> {
    let about = asked.about.as_ref().ok_or(Reason::Malformed)?;
    let conversation = match about {
        About::Bans(ListBansRequest { conversation, .. })
        | About::Links(ListLinksRequest { conversation })
        | About::Applicants(ListApplicantsRequest { conversation, .. })
        | About::Explain(ExplainRequest { conversation, .. }) => conversation,
    };
    let asker = Standing::read(hosted, (&lookup.app, conversation), &lookup.user, lookup.admin).await?;
    let told = match about {
        About::Bans(request) => {
            asker.check_leads()?;
            Told::Bans(bans(hosted, &asker.entity, request, now).await?)
        }
        About::Links(_) => {
            asker.check_invites(now)?;
            Told::Links(links(hosted, &asker.entity).await?)
        }
        About::Applicants(request) => {
            asker.check_invites(now)?;
            Told::Applicants(applicants(hosted, &asker.entity, request).await?)
        }
        About::Explain(request) => {
            let is_own = request.user.is_empty() || request.user == lookup.user;
            let user = if is_own { &lookup.user } else { &request.user };
            let subject = if is_own {
                asker
            } else {
                asker.check_leads()?;
                Standing::read(hosted, (&lookup.app, conversation), user, false).await?
            };
            let explained = subject.rights.explain(subject.banned_until_ms, now);
            Told::Explained(ExplainResponse { user: user.clone(), ..explained })
        }
    };
    Ok(AccessTold { told: Some(told) })
}

async fn links(hosted: &HostedShard, entity: &Entity) -> Result<ListLinksResponse, NotRead> {
    match hosted.reader.row(&entity.links()).await? {
        Some(Row::Links(row)) => Ok(ListLinksResponse { links: row.links.iter().map(guard::told).collect() }),
        _ => Ok(ListLinksResponse::default()),
    }
}

async fn bans(
    hosted: &HostedShard,
    entity: &Entity,
    request: &ListBansRequest,
    now: StampMs,
) -> Result<ListBansResponse, NotRead> {
    let (rows, next) = paging::page(hosted, (entity, Kind::Ban), &request.after, request.limit).await?;
    let mut bans = Vec::with_capacity(rows.len());
    for (user, row) in rows {
        let Row::Ban(row) = row else { return Err(Reason::Internal.into()) };
        // One that has ended stays until the user comes again.
        if row.until_ms > now.0 {
            let by = String::from_utf8_lossy(&row.by).into_owned();
            bans.push(Ban { user, since_ms: row.since_ms, until_ms: rights::end(row.until_ms), by });
        }
    }
    Ok(ListBansResponse { bans, next })
}

async fn applicants(
    hosted: &HostedShard,
    entity: &Entity,
    request: &ListApplicantsRequest,
) -> Result<ListApplicantsResponse, NotRead> {
    let (rows, next) = paging::page(hosted, (entity, Kind::Applicant), &request.after, request.limit).await?;
    let applicant = |(user, row)| match row {
        Row::Applicant(row) => Ok(Applicant { user, asked_ms: row.asked_ms, link: guard::link_name(&row.link) }),
        _ => Err(Reason::Internal.into()),
    };
    Ok(ListApplicantsResponse { applicants: rows.into_iter().map(applicant).collect::<Result<_, NotRead>>()?, next })
}
