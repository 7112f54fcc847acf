//! Translates between Stentor's roles and permissions, and Telegram's `ChatMember` and `ChatPermissions`. Telegram has a right
//! for each action and user. A combination that no role stands for is refused.

use serde_json::{Value, json};
use stentor_proto::v1::{ConversationKind, Permissions, Role};

use crate::{
    Error, Params,
    objects::{Scene, int32},
    options::refused,
};

/// What every admin may do, besides pinning in a group and posting in a channel.
const ADMIN: [&str; 5] =
    ["can_delete_messages", "can_restrict_members", "can_promote_members", "can_change_info", "can_invite_users"];
/// What an admin may do too, but a promotion need not name.
const IMPLIED: [&str; 4] = ["can_manage_chat", "can_manage_video_chats", "can_pin_messages", "can_post_messages"];
/// What nobody may do.
const ABSENT: [&str; 8] = [
    "can_post_stories",
    "can_edit_stories",
    "can_delete_stories",
    "can_send_welcome_messages",
    "can_edit_messages",
    "can_manage_topics",
    "can_manage_tags",
    "can_manage_direct_messages",
];
/// These go together with `can_send_messages`. The last is of older libraries.
const CONTENTS: [&str; 9] = [
    "can_send_audios",
    "can_send_documents",
    "can_send_photos",
    "can_send_videos",
    "can_send_video_notes",
    "can_send_voice_notes",
    "can_send_polls",
    "can_send_other_messages",
    "can_send_media_messages",
];

fn set(object: &mut Value, keys: &[&str], value: bool) {
    keys.iter().for_each(|key| object[*key] = value.into());
}

/// The rights that are a permission of their own, each with the role that it needs.
fn single_rights(needed: &Permissions) -> [(&'static str, Role); 4] {
    [
        ("can_react_to_messages", needed.react()),
        ("can_pin_messages", needed.pin()),
        ("can_invite_users", needed.invite()),
        ("can_change_info", needed.change_details()),
    ]
}

/// The `ChatPermissions` of a role.
pub(crate) fn rights_of(role: Role, needed: &Permissions) -> Value {
    let (mut rights, has) = (json!({}), |needed: Role| needed != Role::Unspecified && role >= needed);
    set(&mut rights, &["can_add_web_page_previews", "can_edit_tag", "can_manage_topics"], false);
    set(&mut rights, &["can_send_messages"], has(needed.send()));
    set(&mut rights, &CONTENTS[..CONTENTS.len() - 1], has(needed.send()));
    single_rights(needed).into_iter().for_each(|(key, needed)| rights[key] = has(needed).into());
    rights
}

/// Whether `ChatPermissions` allow sending. A kind of content that they leave out follows that.
pub(crate) fn may_send(given: &Params) -> Result<bool, Error> {
    let may_send = given.flag("can_send_messages");
    match CONTENTS.iter().find(|key| given.optional_flag(key) == Some(!may_send)) {
        Some(key) => Err(refused(key, "it cannot differ from can_send_messages")),
        None => Ok(may_send),
    }
}

/// Refuses `ChatPermissions` that withhold from one member what the chat allows all.
pub(crate) fn check_unrestricted(given: &Params, needed: &Permissions) -> Result<(), Error> {
    let is_withheld = |(key, role): &(&str, Role)| *role <= Role::Writer && given.optional_flag(key) == Some(false);
    let reason = "all members have this right; setChatPermissions withholds it from all";
    single_rights(needed).into_iter().find(is_withheld).map_or(Ok(()), |(key, _)| Err(refused(key, reason)))
}

/// The permissions of a chat whose members have these `ChatPermissions`.
pub(crate) fn permissions_for(given: &Params) -> Result<Permissions, Error> {
    let (may_send, needs) =
        (may_send(given)?, |may: bool, role: Role| Some(if may { role } else { Role::Admin } as i32));
    Ok(Permissions {
        send: needs(may_send, Role::Writer),
        react: needs(given.optional_flag("can_react_to_messages").unwrap_or(may_send), Role::Reader),
        pin: needs(given.flag("can_pin_messages"), Role::Writer),
        invite: needs(given.flag("can_invite_users"), Role::Writer),
        change_details: needs(given.flag("can_change_info"), Role::Writer),
        ..Permissions::default()
    })
}

/// The role with the rights of a promotion; `None` if it grants none.
pub(crate) fn role_for(given: &Params, kind: ConversationKind) -> Result<Option<Role>, Error> {
    if given.flag("is_anonymous") {
        return Err(refused("is_anonymous", "every message names its sender"));
    }
    let is_channel = kind == ConversationKind::Channel;
    let own = if is_channel { "can_post_messages" } else { "can_pin_messages" };
    let granted = ADMIN.iter().filter(|key| given.flag(key)).count();
    if granted > 0 && given.optional_flag("can_manage_video_chats") == Some(false) {
        return Err(refused("can_manage_video_chats", "every administrator moderates calls"));
    }
    match (granted, given.flag(own)) {
        (granted, true) if granted == ADMIN.len() => Ok(Some(Role::Admin)),
        (0, true) if is_channel => Ok(Some(Role::Writer)),
        (0, false) if !IMPLIED.iter().chain(&ABSENT).any(|key| given.flag(key)) => Ok(None),
        _ => Err(refused("a choice of rights", &format!("an administrator has all of {}, {own}", ADMIN.join(", ")))),
    }
}

impl Scene<'_> {
    /// A user with this role; without one, a user who has left.
    pub(crate) fn member(&self, user: &str, role: Role) -> Value {
        let mut member = json!({"user": self.user(user), "status": "member"});
        match (role, self.kind) {
            (Role::Unspecified, _) => member["status"] = "left".into(),
            (Role::Reader, ConversationKind::Group) => return self.restricted(user, 0),
            (Role::Reader | Role::Writer, _) => {}
            (Role::Admin, _) => {
                member["status"] = "administrator".into();
                set(&mut member, &[&ADMIN[..], &IMPLIED].concat(), true);
                set(&mut member, &[&ABSENT[..], &["is_anonymous", "can_be_edited"]].concat(), false);
            }
            (Role::Owner, _) => (member["status"], member["is_anonymous"]) = ("creator".into(), false.into()),
        }
        member
    }

    /// A member who cannot write. `until_ms` is 0 if that has no end.
    pub(crate) fn restricted(&self, user: &str, until_ms: u64) -> Value {
        let mut member = rights_of(Role::Unspecified, &Permissions::default());
        (member["status"], member["user"]) = ("restricted".into(), self.user(user));
        (member["is_member"], member["until_date"]) = (true.into(), int32(until_ms / 1_000));
        member
    }

    pub(crate) fn banned(&self, user: &str, until_ms: u64) -> Value {
        json!({"status": "kicked", "user": self.user(user), "until_date": int32(until_ms / 1_000)})
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn granted(keys: &[&str]) -> Params {
        Params::of(keys.iter().map(|key| (*key, true)).collect())
    }

    #[test]
    fn a_promotion_grants_no_more_than_it_names() {
        let role = |keys: &[&str], kind| role_for(&granted(keys), kind).map_err(drop);
        let (group, channel) = (ConversationKind::Group, ConversationKind::Channel);
        let all = [&ADMIN[..], &["can_pin_messages"]].concat();
        assert_eq!([role(&all, group), role(&[], group)], [Ok(Some(Role::Admin)), Ok(None)]);
        assert_eq!(role(&["can_post_messages"], channel), Ok(Some(Role::Writer)));
        for some in [&all[1..], &all[..5], &all[5..], &["can_manage_chat"], &[&all[..], &["is_anonymous"]].concat()] {
            assert_eq!(role(some, group), Err(()), "{some:?}");
        }
    }

    #[test]
    fn permissions_come_back_as_they_were_set() {
        let needed = permissions_for(&granted(&["can_send_messages", "can_invite_users"])).unwrap();
        let rights = rights_of(Role::Writer, &needed);
        assert_eq!(permissions_for(&Params::of(rights.clone())), Ok(needed));
        assert_eq!([&rights["can_send_photos"], &rights["can_pin_messages"]], [true, false]);
        assert_eq!(check_unrestricted(&Params::of(rights), &needed), Ok(()));
        assert!(check_unrestricted(&Params::of(json!({"can_invite_users": false})), &needed).is_err());
        assert!(may_send(&Params::of(json!({"can_send_messages": true, "can_send_photos": false}))).is_err());
    }
}
