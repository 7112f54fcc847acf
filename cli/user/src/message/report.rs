//! `stentor message report`: reports a message, a user or a conversation to the app's admins.

use clap::Args;
use serde_json::json;
use stentor_cli_core::{
    api::{Api, checked},
    args::{InArgs, report_category},
    failure::Failure,
    output::Output,
};
use stentor_proto::{
    method::moderation,
    v1::{ReportCategory, ReportRequest},
};

/// Options of `report`.
#[derive(Debug, Args)]
pub struct ReportArgs {
    #[command(flatten)]
    pub(crate) at: InArgs,
    /// The message; without it and --of, the conversation is reported
    seq: Option<u64>,
    /// Report this user instead of a message
    #[arg(long, value_name = "USER", conflicts_with = "seq")]
    of: Option<String>,
    /// spam, harassment, hate, violence, sexual, illegal or other
    #[arg(long, default_value = "other", value_parser = report_category)]
    category: ReportCategory,
    /// A comment for the reviewers
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
}

pub(super) async fn run(api: &Api, args: ReportArgs, output: Output) -> Result<(), Failure> {
    let request = ReportRequest {
        conversation: checked(args.at.conversation)?,
        seq: args.seq.map(super::existing).transpose()?.unwrap_or_default(),
        user: args.of.unwrap_or_default(),
        category: args.category.into(),
        comment: args.comment.unwrap_or_default(),
        ..ReportRequest::default()
    };
    api.call::<moderation::Report>(request).await?;
    output.result(&json!({ "reported": true }), "reported")
}
