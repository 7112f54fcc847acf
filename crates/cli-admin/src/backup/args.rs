//! Options of `stentor admin backup` and `restore`.

use clap::{Args, Subcommand};
use stentor_cli_core::args::ContextArgs;

/// Where backups lie.
#[derive(Debug, Args)]
pub struct PlaceArgs {
    /// A folder, or s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX
    pub(crate) url: String,
    /// Print results as JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
}

/// What to do with backups.
#[derive(Debug, Subcommand)]
pub enum BackupVerb {
    /// Back up all conversations and users while the cluster works; what the backup before has is not stored again
    Create {
        #[command(flatten)]
        context: ContextArgs,
        /// A folder, or s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX
        url: String,
        /// Remove older backups, so that N are left
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
        keep: Option<u32>,
    },
    /// Which backups there are
    List(PlaceArgs),
    /// Read every byte of a backup and check all checksums
    Verify {
        #[command(flatten)]
        place: PlaceArgs,
        /// This one; default: the newest
        #[arg(long, value_name = "ID")]
        backup: Option<String>,
    },
    /// Restore a backup into a cluster of this process, compare, and throw it away
    Drill {
        #[command(flatten)]
        place: PlaceArgs,
        /// This one; default: the newest
        #[arg(long, value_name = "ID")]
        backup: Option<String>,
    },
    /// Remove a conversation, or a user's data other than their messages, from all backups
    Erase {
        #[command(flatten)]
        place: PlaceArgs,
        /// Its app
        #[arg(long)]
        app: String,
        /// The conversation
        #[arg(long, value_name = "ID", conflicts_with = "user", required_unless_present = "user")]
        conversation: Option<String>,
        /// The user
        #[arg(long)]
        user: Option<String>,
    },
}

/// Options of `restore`.
#[derive(Debug, Args)]
pub struct RestoreArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// A folder, or s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX
    pub(crate) url: String,
    /// This backup; default: the newest
    #[arg(long, value_name = "ID")]
    pub(crate) backup: Option<String>,
    /// Only this conversation, as a copy beside the living one
    #[arg(long, value_name = "ID", requires = "copy_to")]
    pub(crate) conversation: Option<String>,
    /// The id of the copy
    #[arg(long, value_name = "ID", requires = "conversation")]
    pub(crate) copy_to: Option<String>,
    /// The copy ends with this event
    #[arg(long, value_name = "SEQ", requires = "conversation")]
    pub(crate) upto_seq: Option<u64>,
    /// The conversation's app; default: --app, or the one of cluster.json
    #[arg(long, value_name = "APP", requires = "conversation")]
    pub(crate) conversation_app: Option<String>,
}
