//! Options of `stentor card`.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use stentor_cli_core::args::{InArgs, duration};
use stentor_proto::v1::Attendance;

/// What to do with a task list or a calendar event.
#[derive(Debug, Subcommand)]
pub enum CardVerb {
    /// Send a task list; its tasks get the ids 1, 2, 3…
    Tasks {
        #[command(flatten)]
        at: InArgs,
        /// Its title
        title: String,
        /// The tasks
        #[arg(required = true)]
        tasks: Vec<String>,
        /// Replace this earlier list; a task with the same text keeps its id and its state
        #[arg(long, value_name = "SEQ")]
        update: Option<u64>,
    },
    /// Tick a task
    Tick {
        #[command(flatten)]
        card: CardArgs,
        /// The task's id
        task: String,
        /// Take the tick off
        #[arg(long)]
        remove: bool,
    },
    /// Assign a task to a participant
    Assign {
        #[command(flatten)]
        card: CardArgs,
        /// The task's id
        task: String,
        /// The participant [default: nobody]
        assignee: Option<String>,
    },
    /// Send a calendar event
    Event(Box<EventArgs>),
    /// Accept or decline a calendar event
    Respond {
        #[command(flatten)]
        card: CardArgs,
        /// Your response
        response: Response,
    },
    /// Show a card with its ticks or responses
    Show(CardArgs),
    /// Print a calendar event as an iCalendar file
    Ics(CardArgs),
}

/// One card.
#[derive(Debug, Args)]
pub struct CardArgs {
    #[command(flatten)]
    pub(crate) at: InArgs,
    /// The card's message
    pub(crate) seq: u64,
}

/// A calendar event.
#[derive(Debug, Args)]
pub struct EventArgs {
    #[command(flatten)]
    pub(crate) at: InArgs,
    /// Its title
    pub(crate) title: String,
    /// Such as 2027-03-14T09:30 or 2027-03-14T09:30+01:00; a date alone means the whole day
    #[arg(long, value_name = "TIME")]
    pub(crate) start: String,
    /// When it ends, or its last day
    #[arg(long, value_name = "TIME")]
    pub(crate) end: Option<String>,
    /// The time zone of these times, such as Europe/Berlin
    #[arg(long, default_value = "UTC")]
    pub(crate) zone: String,
    /// Where it takes place
    #[arg(long)]
    pub(crate) location: Option<String>,
    /// What it is about
    #[arg(long)]
    pub(crate) description: Option<String>,
    /// Remind those who have accepted this long before the start
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) remind: Option<Duration>,
    /// Replace this earlier event, which keeps its responses
    #[arg(long, value_name = "SEQ")]
    pub(crate) update: Option<u64>,
}

/// A response to a calendar event.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum Response {
    /// You attend, and get the reminder
    Accept = Attendance::Accepted as isize,
    /// You may attend
    Tentative = Attendance::Tentative as isize,
    /// You do not attend
    Decline = Attendance::Declined as isize,
    /// Take your response back
    Withdraw = Attendance::Unspecified as isize,
}

impl CardVerb {
    /// Who acts, and where.
    pub(crate) fn at(&self) -> &InArgs {
        match self {
            Self::Tasks { at, .. } => at,
            Self::Event(event) => &event.at,
            Self::Tick { card, .. } | Self::Assign { card, .. } | Self::Respond { card, .. } => &card.at,
            Self::Show(card) | Self::Ics(card) => &card.at,
        }
    }
}
