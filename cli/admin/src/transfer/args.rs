//! Options of `stentor admin import`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use stentor_cli_core::args::ContextArgs;

use crate::file_store::StoreArgs;

/// Options of `import`.
#[derive(Debug, Default, Args)]
pub struct ImportArgs {
    #[command(flatten)]
    pub(super) context: ContextArgs,
    /// A file, a zip archive, a folder, or - for the standard input
    pub(super) path: PathBuf,
    /// Check everything and list the conversations, but import nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// The order of day, month and year in dates such as 03/04/2023; default: derived from the file
    #[arg(long, value_name = "ORDER")]
    pub(super) date_order: Option<DateOrder>,
    /// A JSON object that maps names or ids of another product's users to user ids
    #[arg(long, value_name = "FILE")]
    pub(super) user_map: Option<PathBuf>,
    /// Put this before the ids of another product's groups and channels
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    pub(super) id_prefix: String,
    /// Import Slack's public channels as private groups
    #[arg(long)]
    pub(super) private: bool,
    #[command(flatten)]
    pub(super) store: StoreArgs,
    /// Import an export although lines or files of it are missing
    #[arg(long)]
    pub(super) allow_incomplete: bool,
}

/// The order of the three numbers of a date.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum DateOrder {
    /// Day, month, year
    Dmy,
    /// Month, day, year
    Mdy,
    /// Year, month, day
    Ymd,
}
