//! The table of supported methods.

mod chats;
mod copies;
mod edits;
mod inbox;
mod links;
mod media;
mod participants;
mod profile;
mod queries;
mod sends;

use futures_util::future::BoxFuture;
use serde_json::Value;
use stentor_proto::v1::FileKind;

use crate::{Call, Error};

type Running<'a> = BoxFuture<'a, Result<Value, Error>>;

macro_rules! methods {
    (|$call:ident| $($name:literal => $run:expr,)*) => {
        #[cfg(test)]
        const NAMES: &[&str] = &[$($name,)*];

        /// Starts a method. Its name can be in any case.
        pub(crate) fn find<'a>($call: &'a Call<'_>, name: &str) -> Result<Running<'a>, Error> {
            $(if name.eq_ignore_ascii_case($name) {
                return Ok(Box::pin($run));
            })*
            Err(unsupported(name))
        }
    };
}

methods! { |call|
    "getMe" => inbox::get_me(call),
    "getUpdates" => inbox::get_updates(call),
    "setWebhook" => inbox::set_webhook(call, call.params.text("url")),
    "deleteWebhook" => inbox::set_webhook(call, String::new()),
    "getWebhookInfo" => inbox::get_webhook_info(call),
    "setMyCommands" => inbox::set_commands(call),
    "getMyCommands" => inbox::get_commands(call),
    "deleteMyCommands" => inbox::replace_commands(call, Vec::new()),
    "setMyName" => profile::set_text(call, "name"),
    "getMyName" => profile::get_text(call, "name"),
    "setMyDescription" => profile::set_text(call, "description"),
    "getMyDescription" => profile::get_text(call, "description"),
    "setMyShortDescription" => profile::set_text(call, "short_description"),
    "getMyShortDescription" => profile::get_text(call, "short_description"),
    "setChatMenuButton" => profile::set_menu(call),
    "getChatMenuButton" => profile::get_menu(call),
    "sendMessage" => sends::message(call),
    "sendMessageDraft" => sends::draft(call),
    "sendChatAction" => sends::chat_action(call),
    "sendPoll" => sends::poll(call),
    "sendInvoice" => sends::invoice(call),
    "sendLocation" => sends::location(call),
    "sendVenue" => sends::location(call),
    "sendContact" => sends::contact(call),
    "sendDice" => sends::dice(call),
    "sendPhoto" => media::send(call, "photo", Some(FileKind::Picture)),
    "sendDocument" => media::send(call, "document", Some(FileKind::Unspecified)),
    "sendVideo" => media::send(call, "video", Some(FileKind::Video)),
    "sendVideoNote" => media::send(call, "video_note", Some(FileKind::Video)),
    "sendAudio" => media::send(call, "audio", Some(FileKind::Audio)),
    "sendVoice" => media::send(call, "voice", Some(FileKind::Voice)),
    "sendSticker" => media::send(call, "sticker", Some(FileKind::Sticker)),
    "sendAnimation" => media::send_animation(call),
    "sendMediaGroup" => media::send_group(call),
    "forwardMessage" => copies::one(call, true),
    "forwardMessages" => copies::several(call, true),
    "copyMessage" => copies::one(call, false),
    "copyMessages" => copies::several(call, false),
    "getFile" => media::get_file(call),
    "editMessageText" => edits::edit(call, Some("text")),
    "editMessageCaption" => edits::edit(call, Some("caption")),
    "editMessageReplyMarkup" => edits::edit(call, None),
    "editMessageMedia" => edits::media(call),
    "editMessageLiveLocation" => edits::live_location(call, false),
    "stopMessageLiveLocation" => edits::live_location(call, true),
    "deleteMessage" => edits::delete(call),
    "deleteMessages" => edits::delete_all(call),
    "stopPoll" => edits::stop_poll(call),
    "setMessageReaction" => edits::react(call),
    "deleteMessageReaction" => edits::remove_reactions(call),
    "pinChatMessage" => edits::pin(call, false),
    "unpinChatMessage" => edits::pin(call, true),
    "unpinAllChatMessages" => edits::unpin_all(call),
    "answerCallbackQuery" => queries::answer_press(call),
    "answerPreCheckoutQuery" => queries::answer_checkout(call),
    "getChat" => chats::get(call),
    "getChatMember" => participants::member(call),
    "getChatAdministrators" => participants::administrators(call),
    "getChatMemberCount" => chats::member_count(call),
    "getChatMembersCount" => chats::member_count(call),
    "leaveChat" => participants::leave(call),
    "banChatMember" => participants::ban(call),
    "kickChatMember" => participants::ban(call),
    "unbanChatMember" => participants::unban(call),
    "restrictChatMember" => participants::restrict(call),
    "promoteChatMember" => participants::promote(call),
    "setChatPermissions" => chats::set_permissions(call),
    "createChatInviteLink" => links::create(call),
    "exportChatInviteLink" => links::export(call),
    "revokeChatInviteLink" => links::revoke(call),
    "approveChatJoinRequest" => links::answer(call, false),
    "declineChatJoinRequest" => links::answer(call, true),
    "setChatPhoto" => chats::set_photo(call),
    "deleteChatPhoto" => chats::replace_photo(call, Default::default()),
    "setChatTitle" => chats::set_title(call),
    "setChatDescription" => chats::set_description(call),
}

/// A misplaced token can stand where the name belongs, so only what looks like a name is repeated.
fn unsupported(name: &str) -> Error {
    match (1..=64).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphabetic()) {
        true => Error::not_found(format!("method {name} is not supported")),
        false => Error::not_found("method not found"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_lists_exactly_the_supported_methods() {
        let manual = include_str!("../../../../docs/features/telegram.md");
        let section = manual.split("\n#").find(|section| section.starts_with("# Methods")).unwrap();
        let cells = section.lines().filter_map(|line| line.strip_prefix("| `")?.split(" |").next());
        let mut listed: Vec<_> = cells.flat_map(|cell| cell.split(", ")).map(|name| name.trim_matches('`')).collect();
        let mut names = NAMES.to_vec();
        listed.sort_unstable();
        names.sort_unstable();
        assert_eq!(listed, names);
    }
}
