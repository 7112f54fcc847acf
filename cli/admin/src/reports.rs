//! `stentor admin reports`: the review queue.

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value, json};
use stentor_cli_core::{
    args::{ContextArgs, duration, report_category},
    event_line::{moment, short},
    failure::Failure,
    output::Output,
    text::{clip, one_line},
};
use stentor_proto::{
    method::admin,
    v1::{
        Complaint, CountReportsRequest, Event, GetReportRequest, ListReportsRequest, Report, ReportCategory,
        ReportTarget, ReportedState, Resolution, ResolveReportRequest, event::Content,
    },
};

use crate::scope::Scope;

/// What to do with reports.
#[derive(Debug, Subcommand)]
pub enum ReportsVerb {
    /// List the open reports, oldest first
    List(ListArgs),
    /// Print the number of open reports
    Count(ContextArgs),
    /// Show a report with its complaints and the messages around it
    Show(OneArgs),
    /// Close a report without a measure
    Dismiss(OneArgs),
    /// Remove the message, ban or suspend the user, and close the report
    Resolve(ResolveArgs),
}

/// Options of `list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    #[command(flatten)]
    context: ContextArgs,
    /// List the resolved reports instead, newest first
    #[arg(long)]
    resolved: bool,
    /// Only reports with a complaint of this category
    #[arg(long, value_parser = report_category)]
    category: Option<ReportCategory>,
    /// Only reports of this kind of target
    #[arg(long, value_parser = ["message", "user", "conversation"])]
    target: Option<String>,
    /// Only reports from this conversation
    #[arg(long, value_name = "ID")]
    conversation: Option<String>,
    /// Only reports of this user or their messages
    #[arg(long, value_name = "USER")]
    of: Option<String>,
    /// At most this many
    #[arg(long, default_value_t = 100)]
    limit: usize,
}

/// One report.
#[derive(Debug, Args)]
pub struct OneArgs {
    #[command(flatten)]
    context: ContextArgs,
    /// The report's id, as `list` shows it
    id: u64,
}

/// Options of `resolve`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("measure").required(true).multiple(true)))]
pub struct ResolveArgs {
    #[command(flatten)]
    report: OneArgs,
    /// Delete the message for everybody
    #[arg(long, group = "measure")]
    remove_message: bool,
    /// Ban the user from the conversation
    #[arg(long, group = "measure")]
    ban: bool,
    /// Suspend the user in the whole app
    #[arg(long, group = "measure")]
    suspend: bool,
    /// How long the ban or suspension lasts, such as 7d; default: until it is lifted
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    lasts: Option<Duration>,
}

pub(super) async fn run(verb: ReportsVerb, for_app: Option<&str>, output: Output) -> Result<(), Failure> {
    let (context, request) = match verb {
        ReportsVerb::List(args) => return list(args, for_app, output).await,
        ReportsVerb::Show(args) => return show(args, for_app, output).await,
        ReportsVerb::Count(context) => {
            let scope = Scope::open(&context, for_app, output).await?;
            let open = scope.api.call::<admin::CountReports>(CountReportsRequest {}).await?.open;
            return output.result(&json!({ "app": scope.app.as_str(), "open": open }), &open.to_string());
        }
        ReportsVerb::Dismiss(OneArgs { context, id }) => {
            (context, ResolveReportRequest { id, dismiss: true, ..ResolveReportRequest::default() })
        }
        ReportsVerb::Resolve(ResolveArgs { report: OneArgs { context, id }, remove_message, ban, suspend, lasts }) => {
            let for_ms = lasts.unwrap_or_default().as_millis() as u64;
            (context, ResolveReportRequest { id, dismiss: false, remove_message, ban, suspend, for_ms })
        }
    };
    let report = Scope::open(&context, for_app, output).await?.api.call::<admin::ResolveReport>(request).await?;
    output.result(&value(&report), &format!("report {}: {}", report.id, status(&report)))
}

async fn list(args: ListArgs, for_app: Option<&str>, output: Output) -> Result<(), Failure> {
    let scope = Scope::open(&args.context, for_app, output).await?;
    let target =
        args.target.and_then(|it| ReportTarget::from_str_name(&format!("REPORT_TARGET_{}", it.to_uppercase())));
    let mut request = ListReportsRequest {
        resolved: args.resolved,
        target: target.unwrap_or_default().into(),
        category: args.category.unwrap_or_default().into(),
        conversation: args.conversation.unwrap_or_default(),
        user: args.of.unwrap_or_default(),
        ..ListReportsRequest::default()
    };
    let mut reports = Vec::new();
    loop {
        let page = scope.api.call::<admin::ListReports>(request.clone()).await?;
        reports.extend(page.reports);
        request.after = page.next;
        if request.after.is_empty() || reports.len() >= args.limit {
            break;
        }
    }
    if !request.after.is_empty() || reports.len() > args.limit {
        output.news("there may be more: raise --limit");
    }
    reports.truncate(args.limit);
    if output.json() {
        return reports.iter().try_for_each(|report| output.value(&value(report)));
    }
    let rows = reports.iter().map(|report| {
        let first = report.complaints.first().cloned().unwrap_or_default();
        let (id, count, said) = (report.id.to_string(), report.count.to_string(), clip(&said(report), 40));
        vec![id, moment(first.time_ms), category(&first), count, subject(report), status(report), said]
    });
    output.table(&["id", "reported", "category", "complaints", "target", "status", "message"], rows)
}

async fn show(args: OneArgs, for_app: Option<&str>, output: Output) -> Result<(), Failure> {
    let scope = Scope::open(&args.context, for_app, output).await?;
    let found = scope.api.call::<admin::GetReport>(GetReportRequest { id: args.id }).await?;
    let report = found.report.unwrap_or_default();
    if output.json() {
        let mut all = value(&report);
        all["versions"] = found.versions.iter().map(event).collect();
        all["context"] = found.context.iter().map(event).collect();
        return output.value(&all);
    }
    let mut lines = vec![format!("report {}: {}; {}", report.id, subject(&report), status(&report))];
    lines.extend((report.seq > 0).then(|| format!("message: {}", said(&report))));
    lines.extend(found.versions.iter().map(|version| format!("as reported: {}", text(version))));
    for it in &report.complaints {
        lines.push(format!("complaint: {}  {}  {}  {}", moment(it.time_ms), it.reporter, category(it), it.comment));
    }
    lines.extend(found.context.iter().map(|it| format!("context: {}  {}  {}", it.seq, it.sender, text(it))));
    lines.iter().try_for_each(|line| output.text(one_line(line).trim_end()))
}

fn category(complaint: &Complaint) -> String {
    short(complaint.category().as_str_name(), "REPORT_CATEGORY_")
}

fn subject(report: &Report) -> String {
    let user = if report.user.is_empty() { "an erased user" } else { &report.user };
    match report.target() {
        ReportTarget::Message => format!("message {} of {user} in {}", report.seq, report.conversation),
        ReportTarget::User => format!("user {user}"),
        _ => format!("conversation {}", report.conversation),
    }
}

fn status(report: &Report) -> String {
    let Some(Resolution { remove_message, ban, suspend, by, .. }) = &report.resolution else { return "open".into() };
    let measures = [(*remove_message, "message removed"), (*ban, "banned"), (*suspend, "suspended")];
    let taken: Vec<&str> = measures.into_iter().filter(|(is_taken, _)| *is_taken).map(|(_, words)| words).collect();
    format!("{} by {}", if taken.is_empty() { "dismissed".into() } else { taken.join(", ") }, one_line(by))
}

fn text(event: &Event) -> String {
    let files = if event.files.is_empty() { String::new() } else { format!(" [{} files]", event.files.len()) };
    match &event.content {
        Some(Content::Text(text)) => format!("{}{files}", one_line(text)),
        _ => format!("[{}]{files}", one_line(&event.content_type)),
    }
}

/// The reported message as it is now.
fn said(report: &Report) -> String {
    match (report.state(), &report.message) {
        (ReportedState::Edited, Some(message)) => format!("(edited) {}", text(message)),
        (_, Some(message)) => text(message),
        (ReportedState::Deleted, None) => "(deleted)".into(),
        _ if report.seq > 0 => "(unavailable)".into(),
        _ => String::new(),
    }
}

fn event(event: &Event) -> Value {
    let body = if let Some(Content::Text(text)) = &event.content { Some(text) } else { None };
    let files: Vec<_> = event.files.iter().map(|file| &file.id).collect();
    json!({
        "seq": event.seq, "sender": event.sender, "time_ms": event.time_ms, "content_type": event.content_type,
        "body": body, "files": files,
    })
}

fn value(report: &Report) -> Value {
    let complaint = |it: &Complaint| json!({ "reporter": it.reporter, "category": category(it), "comment": it.comment, "time_ms": it.time_ms });
    let resolution = |it: &Resolution| {
        json!({
            "remove_message": it.remove_message, "ban": it.ban, "suspend": it.suspend, "for_ms": it.for_ms, "by": it.by,
            "time_ms": it.time_ms,
        })
    };
    let state = (report.state != 0).then(|| short(report.state().as_str_name(), "REPORTED_STATE_"));
    json!({
        "id": report.id, "target": short(report.target().as_str_name(), "REPORT_TARGET_"),
        "conversation": report.conversation, "seq": report.seq, "user": report.user, "count": report.count,
        "complaints": report.complaints.iter().map(complaint).collect::<Vec<_>>(),
        "resolution": report.resolution.as_ref().map(resolution), "state": state,
        "message": report.message.as_deref().map(event),
    })
}
