//! Maps the access control RPCs and events to the SDK, for the case table.

use std::time::Duration;

use serde_json::Value;
use stentor_client::{AccessChange, Client, NewLink, Restriction, UserId};
use stentor_proto::{
    ids::Version,
    v1::{self, Relation},
};

use super::ways::{Answer, checked, id, list_of, named, read, refused};

/// The calls that it has.
pub(super) const CALLS: [&str; 9] = [
    "SetPermissions",
    "Restrict",
    "ListBans",
    "CreateLink",
    "ListLinks",
    "RevokeLink",
    "Join",
    "ListApplicants",
    "AnswerApplicant",
];

/// Which relation an event has that tells this.
pub(super) fn relation(change: &AccessChange) -> Relation {
    match change {
        AccessChange { permissions: Some(_), .. } => Relation::Permissions,
        AccessChange { link: Some(_), .. } => Relation::Link,
        _ if change.restriction() == Restriction::Unspecified => Relation::AskedToJoin,
        _ => Relation::Restricted,
    }
}

/// Calls one of them.
pub(super) async fn call(client: &Client, call: &str, request: &Value) -> Answer {
    let lasts = |for_ms: u64| (for_ms > 0).then(|| Duration::from_millis(for_ms));
    let text = |field: &str| request[field].as_str().unwrap_or_default().to_owned();
    if call == "Join" && !request["space"].is_null() {
        let joined = client.join_from_space(&id(&text("space"))?, &id(&text("conversation"))?).await;
        return refused(joined).map(|joined| named(&joined));
    }
    if call == "Join" {
        return refused(client.join(&text("token")).await).map(|joined| named(&joined));
    }
    let (conversation, after) = (id(&text("conversation"))?, text("after"));
    let limit = request["limit"].as_u64().unwrap_or_default() as u32;
    let user = || checked(UserId::new(text("user")));
    let told = match call {
        "ListBans" => return refused(client.bans(&conversation, &after, limit).await).map(|page| named(&page)),
        "ListApplicants" => {
            return refused(client.applicants(&conversation, &after, limit).await).map(|page| named(&page));
        }
        "ListLinks" => {
            let links = refused(client.links(&conversation).await)?;
            return Ok(named(&v1::ListLinksResponse { links: list_of(links) }));
        }
        "CreateLink" => {
            let v1::CreateLinkRequest { for_ms, max_uses, approval, .. } = read(request);
            let link = NewLink { lasts: lasts(for_ms), max_uses, approval };
            return refused(client.create_link(&conversation, link).await).map(|made| named(&made));
        }
        "SetPermissions" => {
            let v1::SetPermissionsRequest { permissions, expect_version, .. } = read(request);
            client
                .set_permissions(&conversation, permissions.unwrap_or_default().into(), expect_version.map(Version))
                .await
        }
        "Restrict" => {
            let asked: v1::RestrictRequest = read(request);
            match (Restriction::from(asked.restriction()), asked.lift) {
                (Restriction::Ban, false) => client.ban(&conversation, &user()?, lasts(asked.for_ms)).await,
                (Restriction::Ban, true) => client.unban(&conversation, &user()?).await,
                (_, false) => client.mute(&conversation, &user()?, lasts(asked.for_ms)).await,
                (_, true) => client.unmute(&conversation, &user()?).await,
            }
        }
        "RevokeLink" => client.revoke_link(&conversation, &text("link")).await,
        _ => client.answer_applicant(&conversation, &user()?, request["refuse"] != true).await,
    };
    Ok(named(&v1::UpdateResponse { seq: refused(told)?.map_or(0, |seq| seq.0), ..Default::default() }))
}
