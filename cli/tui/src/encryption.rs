//! What the chat shows of end-to-end encryption, and its commands `/encrypt`, `/approve`, `/accept`, `/resend` and `/dismiss`.

use std::collections::HashSet;

use stentor_cli_core::event_line::encryption as words;
use stentor_client::{
    Client, ClientError, ConversationId, UserId,
    encryption::{Notice, Warning, WarningKind},
};

use super::{
    model::{Effect, Input, Model},
    text,
};

/// Marks an encrypted conversation.
pub(crate) const LOCK: &str = "🔒";

/// How often the open conversation is asked for whom its messages wait.
const WAITING_EVERY_MS: u64 = 15_000;

/// The state of this device's encryption.
#[derive(Debug, Default)]
pub(crate) struct Encryption {
    pub(crate) conversations: HashSet<ConversationId>,
    pub(crate) keys: Keys,
    /// For whom the messages of a conversation wait, ready for display.
    pub(crate) waiting: Option<(ConversationId, Vec<String>)>,
    /// The conversation that was last asked for that, and when.
    asked: Option<(ConversationId, u64)>,
}

/// What the user must know about the keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Keys {
    /// Set while this device awaits approval.
    pub(crate) approval_code: Option<String>,
    /// Ready for display, each with the command that deals with it.
    pub(crate) warnings: Vec<String>,
}

/// A command about encryption.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Command {
    Encrypt,
    Approve(String),
    /// Accepts a user's changed key.
    Accept(UserId),
    /// Also lets it get the earlier messages.
    Resend(UserId),
    Dismiss,
}

/// A command, or how it is used; `None`: the line is none of these.
pub(crate) fn parse(line: &str) -> Option<Result<Command, String>> {
    let line = line.strip_prefix('/')?;
    let (verb, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    Some(match (verb, rest.trim()) {
        ("encrypt", "") => Ok(Command::Encrypt),
        ("dismiss", "") => Ok(Command::Dismiss),
        ("encrypt" | "dismiss", _) => Err(format!("write /{verb} alone")),
        ("approve", "") => Err("write /approve CODE, with the code that the other device shows".into()),
        ("approve", code) => Ok(Command::Approve(code.into())),
        ("accept", user) => UserId::new(user).map(Command::Accept).map_err(|_| "write /accept USER".into()),
        ("resend", user) => UserId::new(user).map(Command::Resend).map_err(|_| "write /resend USER".into()),
        _ => return None,
    })
}

impl Command {
    /// Carries it out, and returns what to tell the user.
    pub(crate) async fn run(self, client: &Client, id: &ConversationId) -> Result<String, ClientError> {
        let keys = client.keys();
        match self {
            Self::Encrypt => client.enable_encryption(id).await.map(|_| "the conversation is encrypted".into()),
            Self::Approve(code) => keys.approve(&code).await.map(|device| format!("{device} is approved")),
            Self::Accept(user) => {
                let number = keys.safety_number(&user).await?.number;
                keys.trust(&user, &number, false).await?;
                Ok(format!("accepted the key of {user}"))
            }
            Self::Resend(user) => {
                let present = keys.safety_number(&user).await?;
                keys.allow_resend(&user, &present.number, present.verified).await?;
                Ok(format!("{user} gets your earlier messages"))
            }
            Self::Dismiss => {
                // Only the first one is shown.
                let Some(warning) = keys.warnings().await?.into_iter().next() else {
                    return Ok("there is no warning".into());
                };
                keys.dismiss(warning).await?;
                Ok("the warning is dismissed".into())
            }
        }
    }
}

/// Reads the state of the keys. `None` if the client has none, or cannot reach the server.
pub(crate) async fn read_keys(client: &Client) -> Option<Input> {
    let warnings = client.keys().warnings().await.ok()?;
    let status = client.keys().status().await.ok()?;
    let me = client.identity()?.user.as_str();
    Some(Input::Keys(Keys {
        approval_code: (!status.approved).then_some(status.approval_code),
        warnings: warnings.iter().map(|warning| with_remedy(warning, me)).collect(),
    }))
}

/// `None` if the server cannot be reached.
pub(crate) async fn read_waiting(client: &Client, conversation: ConversationId) -> Option<Input> {
    let all = client.keys().waiting(&conversation).await.ok()?;
    Some(Input::Waiting(conversation, all.iter().map(|it| text::one_line(&words::waiting(it))).collect()))
}

pub(crate) fn with_remedy(warning: &Warning, me: &str) -> String {
    let remedy = match warning.kind() {
        WarningKind::KeyChanged if warning.user != me => format!("/accept {}", warning.user),
        WarningKind::ResendAsked => format!("/resend {} or /dismiss", warning.user),
        _ => "/dismiss".into(),
    };
    text::one_line(&format!("{} · {remedy}", words::warning(warning)))
}

impl Model {
    pub(crate) fn is_encrypted(&self, id: &ConversationId) -> bool {
        self.encryption.conversations.contains(id)
    }

    /// Notes encrypted conversations. With the first one, the state of the keys begins to matter.
    pub(super) fn encrypted(&mut self, ids: impl IntoIterator<Item = ConversationId>, effects: &mut Vec<Effect>) {
        let known = &mut self.encryption.conversations;
        let had_none = known.is_empty();
        known.extend(ids);
        if had_none && !known.is_empty() {
            effects.push(Effect::ReadKeys);
        }
    }

    pub(super) fn key_notice(&mut self, notice: Notice, effects: &mut Vec<Effect>) {
        match notice {
            Notice::Warning(_) => effects.push(Effect::ReadKeys),
            Notice::Status(status) => {
                self.encryption.keys.approval_code = (!status.approved).then_some(status.approval_code)
            }
            Notice::Readable(only) => {
                let concerned = self.conversations.values_mut().filter(|c| only.as_ref().is_none_or(|id| *id == c.id));
                concerned.for_each(|c| c.mark_unreadable_stale());
            }
            Notice::Waiting(_) => self.encryption.asked = None,
            _ => {}
        }
    }

    /// Asks for whom the open conversation's messages wait, if that is due.
    pub(super) fn watch_waiting(&mut self, effects: &mut Vec<Effect>) {
        let Some(open) = self.open.clone().filter(|id| self.is_encrypted(id)) else { return };
        let is_fresh =
            |(id, asked_ms): &(ConversationId, u64)| *id == open && self.now_ms < asked_ms + WAITING_EVERY_MS;
        if !self.encryption.asked.as_ref().is_some_and(is_fresh) {
            self.encryption.asked = Some((open.clone(), self.now_ms));
            effects.push(Effect::ReadWaiting(open));
        }
    }

    /// What the title says of the open conversation's waiting messages.
    pub(crate) fn waiting_note(&self) -> String {
        match self.encryption.waiting.as_ref().filter(|(id, _)| self.open.as_ref() == Some(id)).map(|(_, all)| &all[..])
        {
            Some([only]) => only.clone(),
            Some(all @ [_, _, ..]) => format!("messages wait for {} participants", all.len()),
            _ => String::new(),
        }
    }

    /// What stands above the messages of an encrypted conversation until the user has dealt with it.
    pub(crate) fn alert(&self) -> Option<String> {
        self.open.as_ref().filter(|id| self.is_encrypted(id))?;
        let Keys { approval_code, warnings } = &self.encryption.keys;
        // A warning can say why the device needs approval.
        match &warnings[..] {
            [] => approval_code.as_ref().map(|code| format!("approve this device on another one: {code}")),
            [only] => Some(only.clone()),
            [first, rest @ ..] => Some(format!("{first} · {} more", rest.len())),
        }
    }
}
