//! Parses slash commands such as `/react 7 👍`. A mistyped command is never sent as a message.

use stentor_cli_core::event_line::bots;
use stentor_client::{Client, ClientError, ConversationId, History, Item, Message, Seq, View, content::Content, rpc};

/// What is done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Command {
    Reply(String),
    Edit(String),
    Delete,
    React(String),
    Unreact(String),
    Pin(bool),
    Vote(Vec<u32>),
    Press(String),
    /// Marks its replies as read.
    Read,
    Save,
    /// Uncovers its spoilers.
    Show,
}

/// A command with its message, or how it is used; `None`: the line is no command.
pub(crate) fn parse(line: &str) -> Option<Result<(u64, Command), String>> {
    let (verb, rest) = first_word(line.strip_prefix('/')?);
    let (seq, rest) = first_word(rest);
    let with = |command: fn(String) -> Command| (!rest.is_empty()).then(|| command(rest.to_owned()));
    let alone = |command| rest.is_empty().then_some(command);
    let option = |word: &str| word.parse::<u32>().ok()?.checked_sub(1);
    let (command, usage) = match verb {
        "reply" => (with(Command::Reply), " TEXT"),
        "edit" => (with(Command::Edit), " TEXT"),
        "delete" => (alone(Command::Delete), ""),
        "react" => (with(Command::React), " EMOJI"),
        "unreact" => (with(Command::Unreact), " EMOJI"),
        "pin" | "unpin" => (alone(Command::Pin(verb == "pin")), ""),
        "vote" => (rest.split_whitespace().map(option).collect::<Option<_>>().map(Command::Vote), " OPTION…"),
        "press" => (with(Command::Press), " BUTTON"),
        "show" => (alone(Command::Show), ""),
        "read" => (alone(Command::Read), ""),
        "save" => (alone(Command::Save), ""),
        _ if verb != "me" && verb.chars().all(char::is_alphabetic) && seq.parse::<u64>().is_ok() => {
            return Some(Err("there is no such command; F1 lists them, and a blank before it sends it as text".into()));
        }
        _ => return None,
    };
    let seq = seq.parse().ok().filter(|&seq| seq > 0);
    Some(seq.zip(command).ok_or_else(|| format!("write /{verb} NUMBER{usage}, with the number beside the message")))
}

fn first_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    (word, rest.trim())
}

impl Command {
    /// Does what the server has to know of.
    pub(crate) async fn run(self, client: &Client, id: &ConversationId, seq: Seq) -> Result<(), ClientError> {
        match self {
            Self::Reply(text) => client.reply(id, seq, Message::text(text)).await.map(drop),
            Self::Edit(text) => client.edit(id, seq, Message::text(text)).await.map(drop),
            Self::Delete => client.delete(id, seq).await.map(drop),
            Self::React(reaction) => client.react(id, seq, &reaction).await.map(drop),
            Self::Unreact(reaction) => client.unreact(id, seq, &reaction).await.map(drop),
            Self::Pin(is_pinned) => client.pin(id, seq, is_pinned).await.map(drop),
            Self::Vote(choices) => client.vote(id, seq, &choices).await.map(drop),
            Self::Press(button) => Box::pin(press(client, id, seq, button)).await,
            Self::Read => client.read_thread(id, seq, None).await,
            Self::Save => client.set_view(id, View { save: Some(seq), ..View::default() }).await,
            Self::Show => Ok(()),
        }
    }
}

/// A bot gets the press of its button alone. The press of a card's button is a reply.
async fn press(client: &Client, id: &ConversationId, seq: Seq, button: String) -> Result<(), ClientError> {
    let page = client.history(id, History::after(Seq(seq.0.saturating_sub(1))).limit(1)).await?;
    let data = match page.items.first() {
        Some(Item::Event(event)) => event.extras().fields.get(bots::BUTTONS).map(|json| bots::chosen(json, &button)),
        _ => None,
    };
    let Some(data) = data else {
        return client.reply(id, seq, Content::Press { button }.message()?).await.map(drop);
    };
    let mut request = rpc::PressButtonRequest::default();
    (request.conversation, request.seq, request.data) = (id.to_string(), seq.0, data);
    client.call::<rpc::bots::PressButton>(request).await.map(drop)
}
