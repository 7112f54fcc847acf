//! Options of the `stentor message` commands that send rich messages.

use std::time::Duration;

use clap::{Args, Subcommand};
use stentor_cli_core::args::{InArgs, duration, field};

/// Parts of a text that are marked, each where it stands first.
#[derive(Debug, Default, Args)]
pub struct EntityArgs {
    /// Mention a user where the text has @USER; may be repeated, as the other marks
    #[arg(long, value_name = "USER")]
    pub(crate) mention: Vec<String>,
    /// Mention everybody where the text has @all
    #[arg(long)]
    pub(crate) mention_all: bool,
    /// Make a part of the text a link
    #[arg(long, value_name = "PART=URL", value_parser = field)]
    pub(crate) link: Vec<(String, String)>,
    /// Mark a part as code
    #[arg(long, value_name = "PART")]
    pub(crate) code: Vec<String>,
    /// Hide a part until the reader asks for it
    #[arg(long, value_name = "PART")]
    pub(crate) spoiler: Vec<String>,
}

/// What to send.
#[derive(Debug, Subcommand)]
pub enum ContentVerb {
    /// Send a text with mentions, links, code or spoilers, or one that vanishes
    Send {
        #[command(flatten)]
        at: InArgs,
        /// The message
        text: String,
        #[command(flatten)]
        entities: EntityArgs,
        /// It is deleted for everybody after this time
        #[arg(long, value_name = "TIME", value_parser = duration)]
        vanish_after: Option<Duration>,
        /// That time counts from when another participant has read it
        #[arg(long, requires = "vanish_after")]
        from_read: bool,
        /// A custom field; may be repeated
        #[arg(long = "field", value_name = "NAME=VALUE", value_parser = field)]
        fields: Vec<(String, String)>,
        /// Do not count it as unread or as a mention
        #[arg(long)]
        silent: bool,
        /// Send it as a system message, with an admin token
        #[arg(long)]
        system: bool,
    },
    /// Ask a question with options to choose from
    Poll {
        #[command(flatten)]
        at: InArgs,
        /// The question
        question: String,
        /// What one may choose
        #[arg(required = true)]
        options: Vec<String>,
        /// How many of them
        #[arg(long, value_name = "N", default_value_t = 1)]
        choices: u32,
        /// It ends by itself after this time
        #[arg(long = "for", value_name = "TIME", value_parser = duration)]
        lasts: Option<Duration>,
    },
    /// Send a place, or move a live one
    #[command(allow_negative_numbers = true)]
    Location {
        #[command(flatten)]
        at: InArgs,
        /// Degrees north
        latitude: f64,
        /// Degrees east
        longitude: f64,
        /// What is there
        #[arg(long)]
        name: Option<String>,
        /// It is live for this time from now on
        #[arg(long, value_name = "TIME", value_parser = duration)]
        live_for: Option<Duration>,
        /// Move this earlier location, which keeps its name and its time
        #[arg(long, value_name = "SEQ")]
        update: Option<u64>,
    },
    /// Send somebody's card
    Contact {
        #[command(flatten)]
        at: InArgs,
        /// The name
        name: String,
        /// The user's id in this app
        #[arg(long)]
        id: Option<String>,
        /// The telephone number
        #[arg(long)]
        phone: Option<String>,
        /// The e-mail address
        #[arg(long)]
        email: Option<String>,
    },
    /// Send a sticker
    Sticker {
        #[command(flatten)]
        at: InArgs,
        /// An address, or an id that the application knows
        picture: String,
        /// The emoji to show where the sticker cannot be displayed
        emoji: Option<String>,
    },
    /// Send a card with buttons
    Card {
        #[command(flatten)]
        at: InArgs,
        /// Its title
        title: String,
        /// The text below the title
        text: Option<String>,
        /// A button; may be repeated
        #[arg(long = "button", value_name = "LABEL=ID|URL", value_parser = field)]
        buttons: Vec<(String, String)>,
    },
    /// Press a button of a card or of a bot's message
    Press {
        #[command(flatten)]
        at: InArgs,
        /// The message
        seq: u64,
        /// The button's id; of a bot's button, its data or its text
        button: String,
    },
}

impl ContentVerb {
    /// Who sends it, and where.
    pub(crate) fn at(&self) -> &InArgs {
        match self {
            Self::Send { at, .. }
            | Self::Poll { at, .. }
            | Self::Location { at, .. }
            | Self::Contact { at, .. }
            | Self::Sticker { at, .. }
            | Self::Card { at, .. }
            | Self::Press { at, .. } => at,
        }
    }
}
