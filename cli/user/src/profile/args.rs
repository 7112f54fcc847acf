//! Options of `stentor profile` and `stentor block`.

use clap::{Args, Subcommand};
use stentor_cli_core::args::{ContextArgs, field};

/// What to do with profiles.
#[derive(Debug, Subcommand)]
pub enum ProfileVerb {
    /// Show user profiles
    Show {
        #[command(flatten)]
        context: ContextArgs,
        /// Whose; default: the acting user's
        #[arg(value_name = "USER")]
        users: Vec<String>,
    },
    /// Change the acting user's profile; an empty text removes a value
    Set {
        #[command(flatten)]
        context: ContextArgs,
        /// The name as people read it
        #[arg(long)]
        name: Option<String>,
        /// The address of a picture, or an id that the application knows
        #[arg(long)]
        picture: Option<String>,
        /// A field of the application; may be repeated
        #[arg(long = "field", value_name = "NAME=VALUE", value_parser = field)]
        fields: Vec<(String, String)>,
        /// Somebody else's profile; needs an admin token
        #[arg(long, value_name = "USER")]
        of: Option<String>,
    },
}

impl ProfileVerb {
    /// Who asks.
    pub(crate) fn context(&self) -> &ContextArgs {
        match self {
            Self::Show { context, .. } | Self::Set { context, .. } => context,
        }
    }
}

/// Options of `block`.
#[derive(Debug, Args)]
pub struct BlockArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// Whom; without a user: list whom the acting user blocks
    #[arg(value_name = "USER")]
    pub(crate) other: Option<String>,
    /// Lift the block
    #[arg(long, requires = "other")]
    pub(crate) remove: bool,
}
