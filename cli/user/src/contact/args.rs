//! Options of `stentor contact`, `stentor invitation` and `stentor request`.

use clap::{Args, Subcommand};
use stentor_cli_core::args::ContextArgs;

/// What to do with contacts.
#[derive(Debug, Subcommand)]
pub enum ContactVerb {
    /// List contacts and pending requests
    List(OwnerArgs),
    /// Ask a user to become a contact
    Request {
        #[command(flatten)]
        with: ContactArgs,
        /// Make the two users contacts without an answer; needs an admin token
        #[arg(long)]
        accepted: bool,
    },
    /// Accept a contact request
    Accept(ContactArgs),
    /// Decline a contact request
    Decline(ContactArgs),
    /// Remove a contact, or withdraw a request
    Remove(ContactArgs),
}

/// Whose contacts.
#[derive(Debug, Args)]
pub struct OwnerArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// Somebody else's contacts; needs an admin token
    #[arg(long, value_name = "USER")]
    pub(crate) of: Option<String>,
}

/// One entry of a contact list.
#[derive(Debug, Args)]
pub struct ContactArgs {
    #[command(flatten)]
    pub(crate) owner: OwnerArgs,
    /// The other user
    #[arg(value_name = "USER")]
    pub(crate) other: String,
}

/// What to do with invitations.
#[derive(Debug, Subcommand)]
pub enum InvitationVerb {
    /// List the acting user's invitations, or who is invited to a conversation
    List {
        #[command(flatten)]
        context: ContextArgs,
        /// List who is invited to this conversation
        conversation: Option<String>,
    },
    /// Accept an invitation
    Accept(AnswerArgs),
    /// Decline an invitation
    Decline(AnswerArgs),
    /// Withdraw a user's invitation
    Withdraw {
        #[command(flatten)]
        at: AnswerArgs,
        /// The invited user
        #[arg(value_name = "USER")]
        invited: String,
    },
}

/// What to do with message requests.
#[derive(Debug, Subcommand)]
pub enum RequestVerb {
    /// List the message requests to the acting user
    List {
        #[command(flatten)]
        context: ContextArgs,
    },
    /// Accept a message request
    Accept(AnswerArgs),
    /// Decline a message request; its sender is not told
    Decline(AnswerArgs),
}

/// The conversation of an invitation or a message request.
#[derive(Debug, Args)]
pub struct AnswerArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// The conversation
    pub(crate) conversation: String,
}
