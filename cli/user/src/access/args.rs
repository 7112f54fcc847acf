//! Options of the `stentor conversation` commands for permissions, bans and join links.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use stentor_cli_core::args::{ContextArgs, InArgs, duration};
use stentor_proto::v1::Role;

/// What to do about it.
#[derive(Debug, Subcommand)]
pub enum AccessVerb {
    /// Show or change which role is needed for what
    Permissions {
        #[command(flatten)]
        at: InArgs,
        #[command(flatten)]
        needed: NeededArgs,
    },
    /// Let everybody below admin send one message in this time
    Slow {
        #[command(flatten)]
        at: InArgs,
        /// 10s, 5m, 1h; a day at most
        #[arg(value_name = "TIME", value_parser = duration, required_unless_present = "off")]
        time: Option<Duration>,
        /// End slow mode
        #[arg(long, conflicts_with = "time")]
        off: bool,
    },
    /// Remove a user and prevent them from rejoining
    Ban {
        #[command(flatten)]
        of: RestrictArgs,
        /// It ends by itself after this time: 30m, 8h, 2d
        #[arg(long = "for", value_name = "TIME", value_parser = duration)]
        lasts: Option<Duration>,
    },
    /// Lift a ban
    Unban(RestrictArgs),
    /// List who is banned
    Bans(InArgs),
    /// Let a participant only read
    #[command(name = "silence")]
    Mute {
        #[command(flatten)]
        of: RestrictArgs,
        /// It ends by itself after this time: 30m, 8h, 2d
        #[arg(long = "for", value_name = "TIME", value_parser = duration)]
        lasts: Option<Duration>,
    },
    /// Let a participant write again
    #[command(name = "unsilence")]
    Unmute(RestrictArgs),
    /// List who may only read, with the viewers of a live room
    #[command(name = "silenced")]
    Mutes(InArgs),
    /// Make, list and revoke links by which users join
    #[command(subcommand)]
    Link(LinkVerb),
    /// Join by a link, or ask to be let in
    Join {
        #[command(flatten)]
        context: ContextArgs,
        /// The link's token
        #[arg(value_name = "TOKEN", allow_hyphen_values = true)]
        link: String,
    },
    /// List the app's public conversations
    ListPublic {
        #[command(flatten)]
        context: ContextArgs,
        /// Only those whose id begins with this
        #[arg(default_value = "", hide_default_value = true)]
        prefix: String,
        /// Only those whose title or id has words that begin with these
        #[arg(long, value_name = "WORDS")]
        search: Option<String>,
    },
    /// Join a public conversation
    JoinPublic(InArgs),
    /// List who has asked to join
    Requests(InArgs),
    /// Let somebody in who has asked to join
    Accept(RestrictArgs),
    /// Do not let somebody in who has asked to join
    Refuse(RestrictArgs),
    /// Show what a user may do, and the reason for each refusal
    Explain {
        #[command(flatten)]
        at: InArgs,
        /// Whose rights; default: the acting user's
        #[arg(value_name = "USER")]
        subject: Option<String>,
    },
}

/// A user of a conversation.
#[derive(Debug, Args)]
pub struct RestrictArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// The conversation
    pub(crate) conversation: String,
    /// The user
    #[arg(value_name = "USER")]
    pub(crate) subject: String,
}

/// The role that is needed at least; what is left out stays.
#[derive(Debug, Args)]
pub struct NeededArgs {
    /// To send messages
    #[arg(long, value_enum, value_name = "ROLE")]
    pub(crate) send: Option<Needed>,
    /// To react to messages
    #[arg(long, value_enum, value_name = "ROLE")]
    pub(crate) react: Option<Needed>,
    /// To pin messages
    #[arg(long, value_enum, value_name = "ROLE")]
    pub(crate) pin: Option<Needed>,
    /// To add users, make links and answer requests
    #[arg(long, value_enum, value_name = "ROLE")]
    pub(crate) invite: Option<Needed>,
    /// To change title, description, picture and fields
    #[arg(long, value_enum, value_name = "ROLE")]
    pub(crate) change_details: Option<Needed>,
    /// To delete messages of others
    #[arg(long, value_enum, value_name = "ROLE")]
    pub(crate) delete_messages: Option<Needed>,
    /// Whether any user of the app can find, read and join the conversation
    #[arg(long, value_name = "BOOL")]
    pub(crate) public: Option<bool>,
    /// Whether a public channel is a live room, in which users send without joining
    #[arg(long, value_name = "BOOL")]
    pub(crate) live: Option<bool>,
    /// The budget of a live room, in events per second; 20 by default
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) live_events_per_s: Option<u32>,
}

/// What can be needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Needed {
    /// What holds without a setting
    Default = Role::Unspecified as isize,
    /// Everybody who takes part
    Reader = Role::Reader as isize,
    /// Writers, admins and owners
    Writer = Role::Writer as isize,
    /// Admins and owners
    Admin = Role::Admin as isize,
    /// Owners alone
    Owner = Role::Owner as isize,
}

/// What to do with links.
#[derive(Debug, Subcommand)]
pub enum LinkVerb {
    /// Make one, and print its token
    Create {
        #[command(flatten)]
        at: InArgs,
        /// It ends after this time: 30m, 8h, 2d
        #[arg(long = "for", value_name = "TIME", value_parser = duration)]
        lasts: Option<Duration>,
        /// The maximum number of users who can join with it
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
        uses: Option<u32>,
        /// Who uses it asks, and is let in by `accept`
        #[arg(long)]
        approval: bool,
        /// Make it only once; a repeat prints the same token. Use a random id
        #[arg(long, value_name = "ID")]
        client_id: Option<String>,
    },
    /// List them, without their tokens
    List(InArgs),
    /// Let nobody in by it any more
    Revoke {
        #[command(flatten)]
        at: InArgs,
        /// Its name, as `link list` prints it
        link: String,
    },
}

impl AccessVerb {
    /// Who asks.
    pub(crate) fn context(&self) -> &ContextArgs {
        match self {
            Self::Permissions { at, .. }
            | Self::Slow { at, .. }
            | Self::Bans(at)
            | Self::Mutes(at)
            | Self::Requests(at)
            | Self::JoinPublic(at)
            | Self::Explain { at, .. }
            | Self::Link(LinkVerb::Create { at, .. } | LinkVerb::List(at) | LinkVerb::Revoke { at, .. }) => &at.context,
            Self::Join { context, .. } | Self::ListPublic { context, .. } => context,
            Self::Ban { of, .. }
            | Self::Unban(of)
            | Self::Mute { of, .. }
            | Self::Unmute(of)
            | Self::Accept(of)
            | Self::Refuse(of) => &of.context,
        }
    }
}
