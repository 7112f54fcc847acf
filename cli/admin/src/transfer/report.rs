//! Prints the errors, warnings and totals of an import.

use indicatif::ProgressBar;
use serde::Serialize;
use serde_json::json;
use stentor_cli_core::{
    event_line::{moment, short},
    failure::Failure,
    output::{Output, error_value},
    text::one_line,
};
use stentor_proto::{ids::AppId, reason::Reason, v1::Refusal};

use super::{
    survey::Survey,
    update::Added,
    warnings::{Warning, Warnings},
};
use crate::words::count;

/// Warnings in the JSON result; stderr has all of them.
const JSON_WARNINGS: usize = 1_000;
/// Participants that a dry run names per conversation.
const LISTED_USERS: usize = 10;

#[derive(Debug, Serialize)]
struct FileWarning {
    file: String,
    #[serde(flatten)]
    warning: Warning,
}

/// What has become of the conversations.
pub(super) struct Report {
    output: Output,
    dry_run: bool,
    progress: ProgressBar,
    warnings: Vec<FileWarning>,
    conversations: u64,
    events: u64,
    files: u64,
    /// They existed, and got new events.
    updated: u64,
    /// They were there already, with the same events.
    pub(super) unchanged: u64,
    pub(super) refused: u64,
}

impl Report {
    pub(super) fn new(output: Output, dry_run: bool) -> Self {
        let (progress, warnings) = (output.spinner(""), Vec::new());
        Self {
            output,
            dry_run,
            progress,
            warnings,
            conversations: 0,
            events: 0,
            files: 0,
            updated: 0,
            unchanged: 0,
            refused: 0,
        }
    }

    /// Shows what is being worked on.
    pub(super) fn working_on(&self, name: &str) {
        self.progress.set_message(format!("{} events, now `{}`", self.events, one_line(name)));
    }

    /// Counts a new conversation. A dry run also shows how it was understood.
    pub(super) fn imported(&mut self, survey: &Survey) -> Result<(), Failure> {
        let (conversation, (first_ms, last_ms)) = (&survey.conversation, survey.times.unwrap_or_default());
        self.conversations += 1;
        self.events += conversation.events;
        self.files += conversation.files.values().map(|files| files.len() as u64).sum::<u64>();
        if !self.dry_run {
            return Ok(());
        }
        let kind = short(conversation.head.kind().as_str_name(), "CONVERSATION_KIND_");
        let users: Vec<&str> = conversation.present.iter().take(LISTED_USERS).map(|user| user.as_str()).collect();
        let participants = conversation.present.len();
        let value = json!({
            "conversation": survey.name(), "kind": kind, "events": conversation.events, "first_ms": first_ms,
            "last_ms": last_ms, "participants": participants, "users": users,
        });
        let text = format!(
            "{}: {kind}, {} from {} to {}, {} ({}{})",
            survey.name(),
            count(conversation.events, "event"),
            moment(first_ms),
            moment(last_ms),
            count(participants as u64, "participant"),
            users.join(", "),
            if participants > users.len() { ", …" } else { "" },
        );
        self.progress.suspend(|| self.output.result(&value, &text))
    }

    /// Counts what was added to an existing conversation. A dry run also lists it.
    pub(super) fn updated(&mut self, survey: &Survey, added: Added) -> Result<(), Failure> {
        let Added { events, files, warnings } = added;
        self.warn(&survey.file.name, warnings);
        self.updated += u64::from(events > 0);
        self.events += events;
        self.files += files;
        if !self.dry_run || events == 0 {
            return Ok(());
        }
        let value = json!({ "conversation": survey.name(), "exists": true, "events": events });
        let text = format!("{}: exists, {}", survey.name(), count(events, "new event"));
        self.progress.suspend(|| self.output.result(&value, &text))
    }

    /// Reports a conversation that the cluster does not take.
    pub(super) fn refuse(&mut self, conversation: &str, refusal: &Refusal) -> Result<(), Failure> {
        self.refused += 1;
        if self.output.json() {
            return self.output.value(&json!({ "conversation": conversation, "error": error_value(refusal) }));
        }
        self.say(&format!("`{conversation}` is not imported: {} ({})", refusal.message, refusal.reason));
        Ok(())
    }

    /// Reports an error in a file, or in one of its lines.
    pub(super) fn wrong(&self, file: &str, line: Option<u64>, why: &str) -> Result<(), Failure> {
        if self.output.json() {
            let error = error_value(&Reason::Malformed.with(why));
            return self.output.value(&json!({ "file": file, "line": line, "error": error }));
        }
        self.say(&line.map_or_else(|| format!("{file}: {why}"), |line| format!("{file}:{line}: {why}")));
        Ok(())
    }

    pub(super) fn warn(&mut self, file: &str, warnings: Warnings) {
        for warning in warnings.finish() {
            let place = match (warning.count, warning.first.as_str()) {
                (1, "") => String::new(),
                (1, first) => format!(" ({first})"),
                (times, "") => format!(" ({times} times)"),
                (times, first) => format!(" ({times} times, first: {first})"),
            };
            self.say(&format!("warning: {file}: {}{place}", warning.message));
            if self.warnings.len() < JSON_WARNINGS {
                self.warnings.push(FileWarning { file: file.to_owned(), warning });
            }
        }
    }

    fn say(&self, what: &str) {
        self.progress.suspend(|| self.output.notice(what));
    }

    /// Prints the totals, unless the import failed. Refused conversations make it a failure.
    pub(super) fn finish(self, app: &AppId, outcome: Result<(), Failure>) -> Result<(), Failure> {
        self.progress.finish_and_clear();
        outcome?;
        let Self { output, dry_run, warnings, conversations, events, files, updated, unchanged, refused, .. } = self;
        if output.json() {
            output.value(&json!({
                "app": app.as_str(), "conversations": conversations, "events": events, "unchanged": unchanged,
                "refused": refused, "dry_run": dry_run, "warnings": warnings, "files": files, "updated": updated,
            }))?;
        } else {
            let imported = if dry_run { "would be imported" } else { "imported" };
            let files = if files > 0 { format!(", {}", count(files, "file")) } else { String::new() };
            output.text(&format!("{conversations} conversations {imported}, {events} events{files}"))?;
            if updated > 0 {
                let verb = if dry_run { "would get" } else { "got" };
                output.text(&format!("{updated} existing conversations {verb} new events"))?;
            }
            if unchanged > 0 {
                output.text(&format!("{unchanged} conversations were there already and have not changed"))?;
            }
        }
        match (refused, dry_run) {
            (0, _) => Ok(()),
            (_, true) => Err(Failure::failed(format_args!("{refused} conversations would not be imported"))),
            (_, false) => Err(Failure::failed(format_args!("{refused} conversations were not imported"))),
        }
    }
}
