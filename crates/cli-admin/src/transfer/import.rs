//! `stentor admin import`: imports each conversation of a file atomically. Existing conversations are never changed.

use std::{io, path::Path, sync::Arc};

use indicatif::ProgressBar;
use serde_json::json;
use stentor_backup::Part;
use stentor_cli_core::{
    args::ContextArgs,
    context,
    failure::Failure,
    output::{Output, error_value},
};
use stentor_proto::{ids::AppId, reason::Reason, v1::Refusal};

use super::{
    existing, input,
    line::{Given, Head, VERSION},
    source::{Lines, Mark, Source},
    survey::{Parts, Survey, given, is_blank, survey},
};
use crate::backup::cluster::Cluster;

/// Bytes of the conversations that go together…
const BATCH_BYTES: usize = 1024 * 1024;
/// …and how many go.
const BATCH: usize = 256;

/// What a line needs that stands before any conversation.
const EXPECTED: &str = "a line with the `id`, `kind` and `participants` of a conversation comes before its events";

/// Imports a file, or all files of a folder.
pub(crate) async fn run(args: &ContextArgs, path: &Path, output: Output) -> Result<(), Failure> {
    let app = AppId::new(super::app(args)?)?;
    let files = input::files(path)?;
    let cluster = Cluster::connect(&context::admin(args)?).await?;
    let line = output.spinner();
    let mut import = Import { cluster, app, output, line, waiting: Vec::new(), bytes: 0, done: Done::default() };
    let imported = import.files(files).await;
    import.line.finish_and_clear();
    imported?;
    import.done.tell(output)
}

/// What has become of the conversations.
#[derive(Debug, Default, PartialEq, Eq)]
struct Done {
    conversations: u64,
    events: u64,
    /// They were there already, with the same events.
    unchanged: u64,
    refused: u64,
}

impl Done {
    fn tell(&self, output: Output) -> Result<(), Failure> {
        let Self { conversations, events, unchanged, refused } = self;
        if output.json() {
            output.value(&json!({
                "conversations": conversations, "events": events, "unchanged": unchanged, "refused": refused,
            }))?;
        } else {
            output.text(&format!("{conversations} conversations imported, {events} events"))?;
            if *unchanged > 0 {
                output.text(&format!("{unchanged} conversations were there already and have not changed"))?;
            }
        }
        match refused {
            0 => Ok(()),
            refused => Err(Failure::failed(format_args!("{refused} conversations were not imported"))),
        }
    }
}

/// A short conversation that waits for others.
struct Short {
    survey: Survey,
    content: Part,
    end: Part,
}

struct Import {
    cluster: Cluster,
    app: AppId,
    output: Output,
    line: ProgressBar,
    waiting: Vec<Short>,
    /// Of all that wait.
    bytes: usize,
    done: Done,
}

fn unreadable(file: &Source, error: &io::Error) -> Failure {
    Failure::failed(format_args!("cannot read {}: {error}", file.name))
}

impl Import {
    async fn files(&mut self, files: Vec<input::Named>) -> Result<(), Failure> {
        let is_alone = files.len() == 1;
        let mut found = false;
        for named in files {
            if let Some(file) = input::open(&named, is_alone, self.output)? {
                found = true;
                self.file(&file).await?;
            }
        }
        self.flush().await?;
        if found { Ok(()) } else { Err(input::nothing()) }
    }

    async fn file(&mut self, file: &Arc<Source>) -> Result<(), Failure> {
        let failed = |error: io::Error| unreadable(file, &error);
        let mut lines = Lines::new(file, Mark::default());
        let mut has_strays = false;
        while let Some(line) = lines.next().map_err(failed)? {
            let about = match given(&line) {
                _ if is_blank(&line) => continue,
                Ok(Given::Conversation(about)) => about,
                Ok(Given::Head(head)) if head.stentor_export <= VERSION => continue,
                Ok(Given::Head(Head { stentor_export, .. })) => {
                    let why = format!("{}: only a newer release reads version {stentor_export}", file.name);
                    return Err(Failure::Failed(why));
                }
                // One is enough to tell that the file is another one.
                _ if has_strays => continue,
                told => {
                    has_strays = true;
                    self.wrong(file, line.number, told.err().as_deref().unwrap_or(EXPECTED))?;
                    self.done.refused += 1;
                    continue;
                }
            };
            has_strays = false;
            let mut told = Ok(());
            let wrong = |number, why: String| {
                if told.is_ok() {
                    told = self.wrong(file, number, &why);
                }
            };
            let (rest, found) = survey(file, lines, &self.app, (&line, about), wrong).map_err(failed)?;
            lines = rest;
            told?;
            match found {
                Some(found) => self.conversation(found).await?,
                None => self.done.refused += 1,
            }
        }
        Ok(())
    }

    async fn conversation(&mut self, survey: Survey) -> Result<(), Failure> {
        self.line.set_message(format!("{} events, now `{}`", self.done.events, survey.name()));
        let mut parts = survey.parts().map_err(changed)?;
        let mut next = || parts.next().map_err(changed);
        let (Some(content), Some(end)) = (next()?, next()?) else { return Ok(()) };
        if let Some(third) = next()? {
            return Box::pin(self.long(&survey, vec![content, end, third], parts)).await;
        }
        let is_waiting = self.waiting.iter().any(|short| short.content.id == content.id);
        if is_waiting || self.waiting.len() >= BATCH || self.bytes >= BATCH_BYTES {
            self.flush().await?;
        }
        self.bytes += content.bytes() + end.bytes();
        drop(parts);
        self.waiting.push(Short { survey, content, end });
        Ok(())
    }

    /// Restores a conversation part by part.
    async fn long(&mut self, survey: &Survey, first: Vec<Part>, mut parts: Parts<'_>) -> Result<(), Failure> {
        // It may wait there too.
        self.flush().await?;
        let mut first = first.into_iter();
        while let Some(part) = first.next().map_or_else(|| parts.next().map_err(changed), |part| Ok(Some(part)))? {
            let Some(told) = self.put(vec![part]).await?.pop() else { return Ok(()) };
            if !self.goes_on(survey, told).await? {
                return Ok(());
            }
        }
        self.is_there(survey);
        Ok(())
    }

    /// Sends what waits. Who has the content already has the conversation, so that its end is kept back until that is known.
    async fn flush(&mut self) -> Result<(), Failure> {
        self.bytes = 0;
        let waiting = std::mem::take(&mut self.waiting);
        let begun = self.put(waiting.iter().map(|short| short.content.clone()).collect()).await?;
        let mut ends = Vec::with_capacity(waiting.len());
        for (short, begun) in waiting.into_iter().zip(begun) {
            if self.goes_on(&short.survey, begun).await? {
                ends.push(short);
            }
        }
        let ended = self.put(ends.iter().map(|short| short.end.clone()).collect()).await?;
        for (short, ended) in ends.iter().zip(ended) {
            if self.goes_on(&short.survey, ended).await? {
                self.is_there(&short.survey);
            }
        }
        Ok(())
    }

    fn is_there(&mut self, survey: &Survey) {
        self.done.conversations += 1;
        self.done.events += survey.conversation.events;
    }

    /// Whether a part was taken. If not, it is told why the conversation is not imported, unless it is there as it should be.
    async fn goes_on(&mut self, survey: &Survey, told: Result<bool, Refusal>) -> Result<bool, Failure> {
        let refusal = match told {
            Ok(true) => return Ok(true),
            Ok(false) => match existing::differs(self.cluster.api(), survey).await? {
                None => {
                    self.done.unchanged += 1;
                    return Ok(false);
                }
                Some(seq) => {
                    Reason::AlreadyExists.with(format!("it exists already, and event {seq} is another one there"))
                }
            },
            Err(refusal) if refusal.reason == Reason::WrongVersion.code() => {
                Reason::WrongVersion.with("an import of other content under this id broke off: repeat that one first")
            }
            Err(refusal) => refusal,
        };
        self.done.refused += 1;
        if self.output.json() {
            self.output.value(&json!({ "conversation": survey.name(), "error": error_value(&refusal) }))?;
        } else {
            self.say(&format!("`{}` is not imported: {} ({})", survey.name(), refusal.message, refusal.reason));
        }
        Ok(false)
    }

    /// Restores parts of different conversations. For each: whether it was taken, or why it can never be.
    async fn put(&self, parts: Vec<Part>) -> Result<Vec<Result<bool, Refusal>>, Failure> {
        if parts.is_empty() {
            return Ok(Vec::new());
        }
        match self.cluster.restore(parts.clone()).await {
            Ok(taken) => return Ok(taken.into_iter().map(Ok).collect()),
            Err(Failure::Refused(refusal)) if is_of_one(&refusal) => {}
            Err(failure) => return Err(broken_off(failure)),
        }
        // One of them is refused, and nobody says which.
        let mut told = Vec::with_capacity(parts.len());
        for part in parts {
            told.push(match self.cluster.restore(vec![part]).await {
                Ok(taken) => Ok(taken == [true]),
                Err(Failure::Refused(refusal)) if is_of_one(&refusal) => Err(refusal),
                Err(failure) => return Err(broken_off(failure)),
            });
        }
        Ok(told)
    }

    fn wrong(&self, file: &Source, number: u64, why: &str) -> Result<(), Failure> {
        if self.output.json() {
            let error = error_value(&Reason::Malformed.with(why));
            return self.output.value(&json!({ "file": file.name, "line": number, "error": error }));
        }
        self.say(&format!("{}:{number}: {why}", file.name));
        Ok(())
    }

    fn say(&self, what: &str) {
        self.line.suspend(|| self.output.notice(what));
    }
}

/// Whether the others may go on.
fn is_of_one(refusal: &Refusal) -> bool {
    let of_one = [Reason::WrongVersion, Reason::Damaged, Reason::Malformed, Reason::BodyTooLarge, Reason::BadId];
    of_one.iter().any(|reason| refusal.reason == reason.code())
}

/// Whoever repeats an import goes on with it.
fn broken_off(failure: Failure) -> Failure {
    match failure {
        Failure::Failed(why) => Failure::Failed(format!("{why}; the same command goes on from here")),
        failure => failure,
    }
}

fn changed(why: impl std::fmt::Display) -> Failure {
    Failure::failed(format_args!("the file cannot be read again: {why}"))
}
