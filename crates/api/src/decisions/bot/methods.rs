//! Which methods a bot's token can call. This is an allow-list: a method without a line here is refused. A method that
//! returns the content of messages, or lists their files, must need `READ_ALL`.

use stentor_engine::bot::scope;
use stentor_proto::{
    reason::Reason,
    v1::{Bot, BotScope, Refusal},
};

/// What a bot needs to call a method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// Only its token.
    Token,
    /// This scope.
    Scope(BotScope),
    /// The method is for people or admins.
    Never,
}

/// What the method at this path needs; `None` if nobody has decided. Some requests need `MANAGE` as well: those that create
/// a group, remove another participant, or act on another's message.
pub fn need(path: &str) -> Option<Need> {
    use BotScope::{Files, Manage, Payments, ReadAll, Receive, Send};
    let (service, method) = path.strip_prefix("/stentor.v1.")?.split_once('/')?;
    Some(match (service, method) {
        ("Conversations", _) => return of_conversations(method),
        ("Messages", _) => return of_messages(method),
        ("Users", "GetProfiles" | "GetAvatar" | "UpdateProfile" | "SetAvatar" | "Block" | "ListBlocked") => Need::Token,
        ("Users", "Search") => Need::Scope(Manage),
        ("Users", "CountUnread") | ("Presence", "Get" | "Watch") => Need::Scope(ReadAll),
        // These need a device, or concern a person's own contacts and views.
        (
            "Users",
            "MoveCursors" | "ListDevices" | "RemoveDevice" | "SignOut" | "CreateSignInCode" | "WatchProfiles",
        )
        | ("Users", "SetView" | "RequestContact" | "AnswerContact" | "RemoveContact" | "ListContacts")
        | ("Users", "ListInvitations" | "CreateDevicePassword" | "RenewToken") => Need::Never,
        ("Presence", "Set") | ("Gateways", _) => Need::Token,
        // A file's id has 128 random bits, so a bot knows only those of the messages that it has got.
        ("Files", "Get" | "Copy") => Need::Scope(Files),
        ("Files", "List") | ("Search", "Messages") | ("Cards", "Get" | "GetCalendarFile") => Need::Scope(ReadAll),
        ("Cards", "ChangeTask" | "Respond") | ("Bots", "Answer" | "StreamText" | "AppendText") => Need::Scope(Send),
        ("Bots", "GetText") => Need::Scope(ReadAll),
        ("Bots", "GetMe" | "SetCommands" | "ResolveNumber" | "ListInConversation") => Need::Token,
        ("Bots", "GetUpdates" | "SetWebhook") => Need::Scope(Receive),
        // A bot that pressed buttons could loop with another.
        ("Bots", "PressButton" | "Invoke" | "LaunchMiniApp" | "SendMiniAppResult") => Need::Never,
        ("Payments", "Confirm" | "List") => Need::Scope(Payments),
        ("Payments", "Checkout") | ("Admin" | "Feed" | "Push" | "Moderation" | "Calls" | "Encryption", _) => {
            Need::Never
        }
        _ => return None,
    })
}

fn of_conversations(method: &str) -> Option<Need> {
    Some(match method {
        "Show" | "List" | "ListParticipants" | "GetAvatar" | "Explain" | "RemoveParticipant" => Need::Token,
        "Create" => Need::Token,
        "Inbox" => Need::Scope(BotScope::ReadAll),
        "AddParticipant" | "ChangeRole" | "ChangeParticipants" | "ListPublic" | "Delete" | "Clear" | "Update"
        | "SetAvatar" | "SetPermissions" | "Restrict" | "ListBans" | "ListMutes" | "CreateLink" | "ListLinks"
        | "RevokeLink" | "Join" | "ListApplicants" | "AnswerApplicant" | "WithdrawInvitation" | "ListInvited" => {
            Need::Scope(BotScope::Manage)
        }
        // A bot is never invited: whoever may add participants adds it at once.
        "AnswerInvitation" | "AnswerMessageRequest" => Need::Never,
        _ => return None,
    })
}

fn of_messages(method: &str) -> Option<Need> {
    Some(match method {
        "Send" | "SendStream" | "SendBatch" | "React" | "Edit" | "Delete" | "Signal" | "Vote" | "EndPoll"
        | "Schedule" | "Unschedule" | "ListScheduled" => Need::Scope(BotScope::Send),
        "Pin" | "DeleteBatch" => Need::Scope(BotScope::Manage),
        "History" | "Subscribe" | "ListPins" | "ListReactions" | "CountReceipts" => Need::Scope(BotScope::ReadAll),
        "DeleteForMe" | "ReadThread" | "GetSendState" => Need::Never,
        _ => return None,
    })
}

/// Refuses a method that a bot's scopes do not allow, with MISSING_SCOPE.
pub fn admit(bot: &Bot, path: &str) -> Result<(), Refusal> {
    match need(path) {
        Some(Need::Token) => Ok(()),
        Some(Need::Scope(needed)) => scope::require(bot, needed),
        Some(Need::Never) | None => Err(Reason::MissingScope.with("no scope lets a bot call this method")),
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::method::{self, Method, Visitor};

    use super::*;

    fn paths() -> Vec<&'static str> {
        struct Collect(Vec<&'static str>);
        impl Visitor for Collect {
            fn visit<M: Method>(&mut self) {
                self.0.push(M::PATH);
            }
        }
        let streams =
            ["/stentor.v1.Messages/SendStream", "/stentor.v1.Messages/Subscribe", "/stentor.v1.Presence/Watch"];
        let mut all = Collect(streams.to_vec());
        method::visit_all(&mut all);
        all.0
    }

    #[test]
    fn every_method_is_classified() {
        let undecided: Vec<_> = paths().into_iter().filter(|path| need(path).is_none()).collect();
        assert!(undecided.is_empty(), "add these to `bot::methods::need`: {undecided:?}");
    }

    #[test]
    fn an_unknown_method_and_a_missing_scope_are_refused() {
        let bot = Bot { scopes: vec![BotScope::Send.into()], ..Bot::default() };
        assert_eq!(admit(&bot, "/stentor.v1.Messages/Send"), Ok(()));
        assert_eq!(admit(&bot, "/stentor.v1.Messages/Later").unwrap_err().reason, "MISSING_SCOPE");
        let refusal = admit(&bot, "/stentor.v1.Messages/History").unwrap_err();
        assert_eq!(refusal.message, "the bot needs the scope BOT_SCOPE_READ_ALL");
    }
}
