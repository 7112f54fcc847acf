//! Options of `stentor admin backup` and `restore`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use stentor_cli_core::args::ContextArgs;

use crate::file_store::StoreArgs;

/// The key of encrypted backups.
#[derive(Debug, Args)]
pub(crate) struct KeyArgs {
    /// Encrypt and decrypt backups with the secret in this file, at least 32 bytes
    #[arg(long, value_name = "FILE", env = "STENTOR_BACKUP_KEY_FILE")]
    pub(crate) encryption_key: Option<PathBuf>,
}

/// Options of `backup create`.
#[derive(Debug, Args)]
pub struct CreateArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// A folder, or s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX
    pub(crate) url: String,
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    #[command(flatten)]
    pub(crate) store: StoreArgs,
    /// Remove this cluster's older backups, so that N are left
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) keep: Option<u32>,
    /// Read all data from the brokers, not only what has changed
    #[arg(long)]
    pub(crate) full: bool,
    /// Leave out the shards that have no leader
    #[arg(long)]
    pub(crate) partial: bool,
    /// Only say which backups --keep would remove
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// Where backups lie.
#[derive(Debug, Args)]
pub struct PlaceArgs {
    /// A folder, or s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX
    pub(crate) url: String,
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    /// Print results as JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
}

/// What to do with backups.
#[derive(Debug, Subcommand)]
pub enum BackupVerb {
    /// Back up all conversations, users and settings while the cluster works; it reads only what has changed
    Create(Box<CreateArgs>),
    /// Which backups there are
    List(PlaceArgs),
    /// Read every byte of a backup and check all checksums
    Verify {
        #[command(flatten)]
        place: PlaceArgs,
        /// This one; default: the newest complete one
        #[arg(long, value_name = "ID")]
        backup: Option<String>,
    },
    /// Restore a backup into a cluster of this process, compare, and throw it away
    Drill {
        #[command(flatten)]
        place: PlaceArgs,
        /// This one; default: the newest complete one
        #[arg(long, value_name = "ID")]
        backup: Option<String>,
    },
    /// Remove an app, a conversation, or a user and everything they wrote, from all backups
    Erase {
        #[command(flatten)]
        place: PlaceArgs,
        /// Its app
        #[arg(long)]
        app: String,
        /// The conversation
        #[arg(long, value_name = "ID", conflicts_with = "user", required_unless_present_any = ["user", "whole_app"])]
        conversation: Option<String>,
        /// The user
        #[arg(long)]
        user: Option<String>,
        /// The app itself, with all its data and settings
        #[arg(long, conflicts_with_all = ["conversation", "user"])]
        whole_app: bool,
        /// Only say what would be removed
        #[arg(long)]
        dry_run: bool,
    },
    /// Remove one backup, also one of another cluster
    Remove {
        #[command(flatten)]
        place: PlaceArgs,
        /// The backup
        #[arg(long, value_name = "ID")]
        backup: String,
        /// Only say what would be removed
        #[arg(long)]
        dry_run: bool,
    },
}

/// Options of `restore`.
#[derive(Debug, Args)]
pub struct RestoreArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// A folder, or s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX
    pub(crate) url: String,
    /// This backup; default: the newest complete one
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
    #[command(flatten)]
    pub(crate) key: KeyArgs,
    #[command(flatten)]
    pub(crate) store: StoreArgs,
    /// Only put the bytes of the backup's files into the file store
    #[arg(long, conflicts_with_all = ["conversation", "merge", "without_files", "dry_run"])]
    pub(crate) files_only: bool,
    /// Restore into a cluster that already has conversations of the backup: add what it lacks, even if that was removed since
    #[arg(long, conflicts_with = "conversation")]
    pub(crate) merge: bool,
    /// Only say what would be added
    #[arg(long)]
    pub(crate) dry_run: bool,
}
