//! Options of `stentor message`.

use std::time::Duration;

use clap::Subcommand;
use stentor_cli_core::args::{ContextArgs, InArgs, duration, field, timestamp};

use crate::message::content::args::{ContentVerb, EntityArgs};

/// What to do about an event.
#[derive(Debug, Subcommand)]
pub enum MessageVerb {
    /// Answer an event
    Reply {
        #[command(flatten)]
        at: InArgs,
        /// The event
        seq: u64,
        /// The answer
        text: String,
        #[command(flatten)]
        entities: EntityArgs,
    },
    /// Replace the text of your own message
    Edit {
        #[command(flatten)]
        at: InArgs,
        /// The message
        seq: u64,
        /// The new text
        text: String,
        /// A custom field; may be repeated
        #[arg(long = "field", value_name = "NAME=VALUE", value_parser = field)]
        fields: Vec<(String, String)>,
        #[command(flatten)]
        entities: EntityArgs,
    },
    /// React to an event
    React {
        #[command(flatten)]
        at: InArgs,
        /// The event
        seq: u64,
        /// An emoji, or a name that clients know
        reaction: String,
        /// Take the reaction back
        #[arg(long)]
        remove: bool,
        /// Remove this user's reaction, as a moderator
        #[arg(long, value_name = "USER", requires = "remove")]
        of: Option<String>,
    },
    /// Take a message away from everybody
    Delete {
        #[command(flatten)]
        at: InArgs,
        /// The message
        seq: u64,
        /// Only hide it from the user, on all devices
        #[arg(long)]
        for_me: bool,
    },
    /// Report a message, a user or the conversation to the app's admins
    Report(super::report::ReportArgs),
    /// Pin a message
    Pin {
        #[command(flatten)]
        at: InArgs,
        /// The message
        seq: u64,
        /// Take the pin off
        #[arg(long)]
        remove: bool,
    },
    /// Choose in a poll, instead of what was chosen before
    Vote {
        #[command(flatten)]
        at: InArgs,
        /// The poll
        seq: u64,
        /// Its options by their numbers, from 1; none takes the vote back
        options: Vec<u32>,
        /// Remove this user's vote, as a moderator
        #[arg(long, value_name = "USER", conflicts_with = "options")]
        of: Option<String>,
    },
    /// List all pins, including those of hidden messages; for admins and owners
    Pins(InArgs),
    /// Send a message later
    Schedule {
        #[command(flatten)]
        to: InArgs,
        /// The message
        text: String,
        /// A custom field; may be repeated
        #[arg(long = "field", value_name = "NAME=VALUE", value_parser = field)]
        fields: Vec<(String, String)>,
        /// After this time
        #[arg(long = "in", value_name = "TIME", value_parser = duration, required_unless_present = "at")]
        after: Option<Duration>,
        /// At this time in UTC: 2030-01-31T09:00:00Z
        #[arg(long, value_name = "TIME", value_parser = timestamp, conflicts_with = "after")]
        at: Option<u64>,
        /// Schedule it only once; a repeat prints the same id with --at, and is refused with --in
        #[arg(long, value_name = "ID")]
        client_id: Option<String>,
    },
    /// Show what is to be sent later
    Scheduled {
        #[command(flatten)]
        at: InArgs,
        /// Also those of other users, without their content, as a moderator
        #[arg(long)]
        all: bool,
    },
    /// Do not send it
    Unschedule {
        #[command(flatten)]
        at: InArgs,
        /// Its id, as `scheduled` shows it
        #[arg(required_unless_present = "of")]
        id: Option<u64>,
        /// Cancel this user's message as a moderator; without an id, all of them
        #[arg(long, value_name = "USER")]
        of: Option<String>,
    },
    /// Show the user's saved messages, of all conversations
    Saved(ContextArgs),
    /// End a poll
    EndPoll {
        #[command(flatten)]
        at: InArgs,
        /// The poll
        seq: u64,
    },
    #[command(flatten)]
    Content(ContentVerb),
    #[command(flatten)]
    Read(ReadVerb),
}

/// What a reader wants of messages.
#[derive(Debug, Subcommand)]
pub enum ReadVerb {
    /// Show the replies to an event
    Thread {
        #[command(flatten)]
        at: InArgs,
        /// The event
        seq: u64,
        /// Mark them as read
        #[arg(long)]
        read: bool,
    },
    /// Count who has received and read events
    Receipts {
        #[command(flatten)]
        at: InArgs,
        /// The events
        #[arg(required = true)]
        seqs: Vec<u64>,
    },
    /// Save a message, on all devices of the user
    Save {
        #[command(flatten)]
        at: InArgs,
        /// The message
        seq: u64,
        /// Save it no more
        #[arg(long)]
        remove: bool,
    },
}

impl ReadVerb {
    /// Who asks, and where.
    pub(crate) fn at(&self) -> &InArgs {
        let (Self::Thread { at, .. } | Self::Receipts { at, .. } | Self::Save { at, .. }) = self;
        at
    }
}

impl MessageVerb {
    /// Who asks.
    pub(crate) fn context(&self) -> &ContextArgs {
        match self {
            Self::Reply { at, .. }
            | Self::Edit { at, .. }
            | Self::React { at, .. }
            | Self::Delete { at, .. }
            | Self::Pin { at, .. }
            | Self::Vote { at, .. }
            | Self::Schedule { to: at, .. }
            | Self::Scheduled { at, .. }
            | Self::Pins(at)
            | Self::Unschedule { at, .. }
            | Self::EndPoll { at, .. } => &at.context,
            Self::Report(args) => &args.at.context,
            Self::Saved(context) => context,
            Self::Content(verb) => &verb.at().context,
            Self::Read(verb) => &verb.at().context,
        }
    }
}
