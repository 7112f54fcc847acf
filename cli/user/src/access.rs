//! The `stentor conversation` commands for permissions, bans and join links. A link's token is printed only on
//! creation.

pub(crate) mod args;
mod public;

use std::time::Duration;

use serde_json::{Value, json};
use stentor_cli_core::{
    api::{Api, checked},
    event_line::{moment, permissions, short},
    failure::Failure,
    output::Output,
};
use stentor_proto::{
    ids::UserId,
    method::conversations,
    v1::{
        AnswerApplicantRequest, CreateLinkRequest, ExplainRequest, JoinLink, JoinRequest, ListApplicantsRequest,
        ListBansRequest, ListLinksRequest, ListMutesRequest, Permissions, Refusal, RestrictRequest, Restriction,
        RevokeLinkRequest, Role, SetPermissionsRequest, ShowRequest,
    },
};

use crate::{
    access::args::{AccessVerb, LinkVerb, Needed, NeededArgs, RestrictArgs},
    message::tell,
};

/// Entries asked for at once.
const PAGE: u32 = 500;

/// Calls the verb.
pub(crate) async fn run(api: &Api, verb: AccessVerb, output: Output) -> Result<(), Failure> {
    match verb {
        AccessVerb::Permissions { at, needed } => {
            let change = change(&needed);
            if change == Permissions::default() {
                return show(api, at.conversation, output).await;
            }
            set(api, at.conversation, change, output).await
        }
        AccessVerb::Slow { at, time, .. } => {
            let seconds = time.map_or(0, |time| u32::try_from(time.as_secs()).unwrap_or(u32::MAX));
            set(api, at.conversation, Permissions { slow_mode_s: Some(seconds), ..Permissions::default() }, output)
                .await
        }
        AccessVerb::Ban { of, lasts } => restrict(api, of, (Restriction::Ban, lasts, false), output).await,
        AccessVerb::Unban(of) => restrict(api, of, (Restriction::Ban, None, true), output).await,
        AccessVerb::Mute { of, lasts } => restrict(api, of, (Restriction::Mute, lasts, false), output).await,
        AccessVerb::Unmute(of) => restrict(api, of, (Restriction::Mute, None, true), output).await,
        AccessVerb::Bans(at) => bans(api, checked(at.conversation)?, output).await,
        AccessVerb::Mutes(at) => mutes(api, checked(at.conversation)?, output).await,
        AccessVerb::Link(verb) => link(api, verb, output).await,
        AccessVerb::Join { link, .. } => join(api, link, output).await,
        AccessVerb::ListPublic { prefix, search, .. } => public::list(api, prefix, search, output).await,
        AccessVerb::JoinPublic(at) => public::join(api, checked(at.conversation)?, output).await,
        AccessVerb::Requests(at) => requests(api, checked(at.conversation)?, output).await,
        AccessVerb::Accept(of) => answer(api, of, false, output).await,
        AccessVerb::Refuse(of) => answer(api, of, true, output).await,
        AccessVerb::Explain { at, subject } => explain(api, at.conversation, subject, output).await,
    }
}

fn change(needed: &NeededArgs) -> Permissions {
    let role = |needed: Option<Needed>| needed.map(|needed| needed as i32);
    Permissions {
        send: role(needed.send),
        react: role(needed.react),
        pin: role(needed.pin),
        invite: role(needed.invite),
        change_details: role(needed.change_details),
        delete_messages: role(needed.delete_messages),
        slow_mode_s: None,
        public: needed.public,
        live: needed.live,
        live_events_per_s: needed.live_events_per_s.unwrap_or(0),
    }
}

async fn show(api: &Api, conversation: String, output: Output) -> Result<(), Failure> {
    let request = ShowRequest { conversation: checked(conversation)?, linearizable: true };
    let shown = api.call::<conversations::Show>(request).await?;
    let told = permissions(&shown.permissions.map(|set| *set).unwrap_or_default());
    if output.json() {
        return output.value(&told);
    }
    let fields = told.as_object().cloned().unwrap_or_default();
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    fields.iter().try_for_each(|(name, value)| output.text(&format!("{name}: {}", text(value))))
}

async fn set(api: &Api, conversation: String, change: Permissions, output: Output) -> Result<(), Failure> {
    let conversation = checked(conversation)?;
    let request = SetPermissionsRequest { conversation, permissions: Some(change), ..Default::default() };
    tell(output, api.call::<conversations::SetPermissions>(request).await?.seq)
}

async fn restrict(
    api: &Api,
    of: RestrictArgs,
    (restriction, lasts, lift): (Restriction, Option<Duration>, bool),
    output: Output,
) -> Result<(), Failure> {
    let RestrictArgs { conversation, subject: user, .. } = of;
    UserId::new(&user)?;
    let (conversation, for_ms) = (checked(conversation)?, ms(lasts));
    let restriction = restriction as i32;
    let request = RestrictRequest { conversation, user, restriction, for_ms, lift, ..Default::default() };
    tell(output, api.call::<conversations::Restrict>(request).await?.seq)
}

fn ms(lasts: Option<Duration>) -> u64 {
    lasts.map_or(0, |lasts| lasts.as_millis() as u64)
}

async fn bans(api: &Api, conversation: String, output: Output) -> Result<(), Failure> {
    let request = |after| ListBansRequest { conversation: conversation.clone(), after, limit: PAGE };
    api.pages::<conversations::ListBans>(request, |page| {
        for ban in page.bans {
            let until_ms = Some(ban.until_ms).filter(|&until_ms| until_ms > 0);
            let value = json!({ "user": ban.user, "by": ban.by, "since_ms": ban.since_ms, "until_ms": until_ms });
            output.result(&value, &format!("{}{}, by {}", ban.user, until(ban.until_ms), ban.by))?;
        }
        Ok(page.next)
    })
    .await
}

async fn mutes(api: &Api, conversation: String, output: Output) -> Result<(), Failure> {
    let request = |after| ListMutesRequest { conversation: conversation.clone(), after, limit: PAGE };
    api.pages::<conversations::ListMutes>(request, |page| {
        for mute in page.mutes {
            let value = json!({ "user": mute.user, "until_ms": Some(mute.until_ms).filter(|&until_ms| until_ms > 0) });
            output.result(&value, &format!("{}{}", mute.user, until(mute.until_ms)))?;
        }
        Ok(page.next)
    })
    .await
}

fn until(until_ms: u64) -> String {
    if until_ms > 0 { format!(" until {}", moment(until_ms)) } else { String::new() }
}

async fn link(api: &Api, verb: LinkVerb, output: Output) -> Result<(), Failure> {
    match verb {
        LinkVerb::Create { at, lasts, uses, approval, client_id } => {
            let (conversation, max_uses) = (checked(at.conversation)?, uses.unwrap_or_default());
            let client_id = client_id.unwrap_or_default();
            let request = CreateLinkRequest { conversation, for_ms: ms(lasts), max_uses, approval, client_id };
            let made = api.call::<conversations::CreateLink>(request).await?;
            let mut value = link_value(&made.link.unwrap_or_default());
            value["token"] = json!(made.token);
            output.result(&value, &made.token)
        }
        LinkVerb::List(at) => {
            let request = ListLinksRequest { conversation: checked(at.conversation)? };
            let links = api.call::<conversations::ListLinks>(request).await?.links;
            if output.json() {
                return links.iter().try_for_each(|link| output.value(&link_value(link)));
            }
            let row = |link: &JoinLink| {
                let uses = if link.max_uses > 0 {
                    format!("{} of {}", link.uses, link.max_uses)
                } else {
                    link.uses.to_string()
                };
                let ends = if link.ends_ms > 0 { moment(link.ends_ms) } else { "never".into() };
                let ends = if link.suspended { "suspended".into() } else { ends };
                let approval = if link.approval { "yes" } else { "no" };
                vec![link.link.clone(), link.created_by.clone(), uses, ends, approval.to_owned()]
            };
            output.table(&["link", "by", "uses", "ends", "approval"], links.iter().map(row))
        }
        LinkVerb::Revoke { at, link } => {
            let request = RevokeLinkRequest { conversation: checked(at.conversation)?, link, ..Default::default() };
            tell(output, api.call::<conversations::RevokeLink>(request).await?.seq)
        }
    }
}

/// A link without its token.
fn link_value(link: &JoinLink) -> Value {
    json!({
        "link": link.link, "created_by": link.created_by, "created_ms": link.created_ms, "ends_ms": link.ends_ms,
        "max_uses": link.max_uses, "uses": link.uses, "approval": link.approval, "suspended": link.suspended,
    })
}

async fn join(api: &Api, token: String, output: Output) -> Result<(), Failure> {
    let request = JoinRequest { token, ..JoinRequest::default() };
    let joined = api.call::<conversations::Join>(request).await?;
    let value = json!({ "conversation": joined.conversation, "waiting": joined.waiting });
    let waits = if joined.waiting { ", when somebody lets you in" } else { "" };
    output.result(&value, &format!("{}{waits}", joined.conversation))
}

async fn requests(api: &Api, conversation: String, output: Output) -> Result<(), Failure> {
    let request = |after| ListApplicantsRequest { conversation: conversation.clone(), after, limit: PAGE };
    api.pages::<conversations::ListApplicants>(request, |page| {
        for who in page.applicants {
            let value = json!({ "user": who.user, "asked_ms": who.asked_ms, "link": who.link });
            output.result(&value, &format!("{} since {}, by {}", who.user, moment(who.asked_ms), who.link))?;
        }
        Ok(page.next)
    })
    .await
}

async fn answer(api: &Api, of: RestrictArgs, refuse: bool, output: Output) -> Result<(), Failure> {
    let RestrictArgs { conversation, subject: user, .. } = of;
    UserId::new(&user)?;
    let request = AnswerApplicantRequest { conversation: checked(conversation)?, user, refuse, ..Default::default() };
    tell(output, api.call::<conversations::AnswerApplicant>(request).await?.seq)
}

async fn explain(api: &Api, conversation: String, user: Option<String>, output: Output) -> Result<(), Failure> {
    let request = ExplainRequest { conversation: checked(conversation)?, user: user.unwrap_or_default() };
    let told = api.call::<conversations::Explain>(request).await?;
    let role = |role: Role| short(role.as_str_name(), "ROLE_");
    let entries = told.explanations.iter().map(|entry| {
        (short(entry.permission().as_str_name(), "PERMISSION_"), role(entry.needed()), entry.refusal.as_ref())
    });
    if output.json() {
        let entry = |(permission, needed, refusal): (String, String, Option<&Refusal>)| {
            let why = refusal.map(
                |refusal| json!({ "reason": refusal.reason, "message": refusal.message, "until_ms": refusal.until_ms }),
            );
            (permission, json!({ "allowed": refusal.is_none(), "needed": needed, "refusal": why }))
        };
        let may: serde_json::Map<String, Value> = entries.map(entry).collect();
        return output.value(&json!({ "user": told.user, "role": role(told.role()), "may": may }));
    }
    let rows = entries.map(|(permission, needed, refusal)| {
        let allowed = if refusal.is_none() { "yes" } else { "no" };
        vec![permission, allowed.into(), needed, refusal.map(|refusal| refusal.message.clone()).unwrap_or_default()]
    });
    output.table(&["", "allowed", "needed", "why not"], rows)
}
