//! The commands that act as a user: conversations, messages, history, presence, profiles, and the canary.

mod access;
pub mod canary;
mod card;
mod contact;
mod conversation;
mod device;
mod directory;
#[cfg(feature = "encryption")]
mod encryption;
mod file;
mod history;
mod inbox;
mod message;
mod presence;
mod profile;
mod push;
mod search;
mod send;
mod tail;
mod view;

use clap::Subcommand;
use stentor_cli_core::{VerbFuture, output::Output};

use crate::{
    card::args::CardVerb,
    contact::args::{ContactVerb, InvitationVerb, RequestVerb},
    conversation::args::ConversationVerb,
    device::DeviceVerb,
    directory::{AvatarVerb, DirectoryArgs},
    file::FileVerb,
    history::HistoryArgs,
    inbox::InboxArgs,
    message::args::MessageVerb,
    presence::PresenceArgs,
    profile::args::{BlockArgs, ProfileVerb},
    push::PushVerb,
    search::SearchArgs,
    send::SendArgs,
    tail::TailArgs,
};

/// The user commands, in the order of `stentor --help`.
#[derive(Debug, Subcommand)]
pub enum UserVerb {
    /// Create and show conversations, add and remove participants
    #[command(subcommand)]
    Conversation(ConversationVerb),
    /// Reply to messages, edit them, react to them
    #[command(subcommand)]
    Message(MessageVerb),
    /// Send task lists and calendar events, tick tasks, respond to events
    #[command(subcommand)]
    Card(CardVerb),
    /// Send messages to a conversation, one a line
    Send(SendArgs),
    /// Download, list and forward the files of messages
    #[command(subcommand)]
    File(FileVerb),
    /// Follow a conversation
    Tail(TailArgs),
    /// Read a conversation's events
    History(HistoryArgs),
    /// Find messages by their words, sender and time
    Search(SearchArgs),
    /// List conversations by last activity, with last message and unread count
    Inbox(InboxArgs),
    /// Show who is online, and set your own presence
    Presence(Box<PresenceArgs>),
    /// Show user profiles, and change your own
    #[command(subcommand)]
    Profile(ProfileVerb),
    /// Find users by name or id
    Directory(DirectoryArgs),
    /// Set, save and remove the picture of a user or a conversation
    #[command(subcommand)]
    Avatar(AvatarVerb),
    /// Block a user, or list who is blocked
    Block(BlockArgs),
    /// Request, accept, remove and list contacts
    #[command(subcommand)]
    Contact(ContactVerb),
    /// List and answer invitations to groups and channels
    #[command(subcommand)]
    Invitation(InvitationVerb),
    /// List and answer message requests
    #[command(subcommand)]
    Request(RequestVerb),
    /// List and remove devices, and create passwords for XMPP clients
    #[command(subcommand)]
    Device(DeviceVerb),
    /// Register push tokens, set preferences, and explain notifications
    #[command(subcommand)]
    Push(PushVerb),
    /// Approve devices, recover keys and verify users for end-to-end encryption
    #[cfg(feature = "encryption")]
    #[command(subcommand)]
    Encryption(encryption::EncryptionVerb),
}

/// Runs the command.
pub fn run(verb: UserVerb, output: Output) -> VerbFuture<'static> {
    match verb {
        UserVerb::Conversation(verb) => Box::pin(conversation::run(verb, output)),
        UserVerb::Message(verb) => Box::pin(message::run(verb, output)),
        UserVerb::Card(verb) => Box::pin(card::run(verb, output)),
        UserVerb::Send(args) => Box::pin(send::run(args, output)),
        UserVerb::File(verb) => Box::pin(file::run(verb, output)),
        UserVerb::Tail(args) => Box::pin(tail::run(args, output)),
        UserVerb::History(args) => Box::pin(history::run(args, output)),
        UserVerb::Search(args) => Box::pin(search::run(args, output)),
        UserVerb::Inbox(args) => Box::pin(inbox::run(args, output)),
        UserVerb::Presence(args) => Box::pin(presence::run(*args, output)),
        UserVerb::Profile(verb) => Box::pin(profile::run(verb, output)),
        UserVerb::Directory(args) => Box::pin(directory::search(args, output)),
        UserVerb::Avatar(verb) => Box::pin(directory::avatar(verb, output)),
        UserVerb::Block(args) => Box::pin(profile::block(args, output)),
        UserVerb::Contact(verb) => Box::pin(contact::contacts(verb, output)),
        UserVerb::Invitation(verb) => Box::pin(contact::invitations(verb, output)),
        UserVerb::Device(verb) => Box::pin(device::run(verb, output)),
        UserVerb::Push(verb) => Box::pin(push::run(verb, output)),
        #[cfg(feature = "encryption")]
        UserVerb::Encryption(verb) => Box::pin(encryption::run(verb, output)),
        UserVerb::Request(verb) => Box::pin(contact::requests(verb, output)),
    }
}
