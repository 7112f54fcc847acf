//! `stentor admin import`: imports each conversation of a file atomically. Existing conversations are never changed.

use std::{collections::HashMap, io, sync::Arc};

use stentor_backup::Part;
use stentor_cli_core::{api::Api, failure::Failure, output::Output};
use stentor_files::Store;
use stentor_files::inspect::{Inspector, InspectorConfig};
use stentor_proto::{
    ids::AppId,
    method::{admin, conversations},
    reason::Reason,
    v1::{Refusal, RetentionRequest, ShowRequest},
};

use super::{
    args::ImportArgs,
    completeness,
    convert::UserMap,
    existing,
    input::{self, Input, Opened},
    line::{Given, Head, VERSION},
    media::Rules,
    plausibility::Plausibility,
    read_cursors,
    report::Report,
    source::{Lines, Mark, Source},
    survey::{Parts, Survey, given, is_blank, survey},
    warnings::{Caveat, Warnings},
};
use crate::{backup::cluster::Cluster, retention, scope::Scope, words};

/// Bytes of the conversations that go together. With one more, they stay below the 1 MiB that a gateway forwards.
const BATCH_BYTES: usize = 512 * 1024;
/// Conversations that go together.
const BATCH: usize = 256;

/// What a line needs that stands before any conversation.
const EXPECTED: &str = "a line with the `id`, `kind` and `participants` of a conversation comes before its events";

/// Imports a file, an archive, or all files of a folder.
pub(crate) async fn run(args: ImportArgs, for_app: Option<&str>, output: Output) -> Result<(), Failure> {
    let users = args.user_map.as_deref().map(UserMap::read).transpose()?.unwrap_or_default();
    let mut warnings = Warnings::default();
    let mut inputs = input::find(&args.path, &mut warnings)?;
    let scope = Scope::open(&args.context, for_app, output).await?;
    let store = args.store.open(&args.context)?;
    let rules = file_rules(&args, store.as_ref()).await;
    inputs.iter_mut().for_each(|input| input.rules = rules.clone());
    if rules.salt.is_some() {
        // A message then warns of its own file.
        warnings.dismiss(Caveat::Attachment);
    }
    let retention_ms = match scope.api.call::<admin::Retention>(RetentionRequest::default()).await {
        // The cluster is held at a level without retention.
        Err(Failure::Refused(refusal)) if refusal.reason == Reason::NotBuilt.code() => 0,
        response => response?.retention_ms,
    };
    let mut import = Import {
        args: &args,
        cluster: scope.cluster("import, with --for-app").await?,
        reader: scope.reader().await?,
        app: scope.app,
        retention_ms,
        store,
        inspector: inspector()?,
        report: Report::new(output, args.dry_run),
        waiting: Vec::new(),
        bytes: 0,
        previewed: HashMap::new(),
    };
    import.report.warn(&args.path.display().to_string(), warnings);
    let outcome = Box::pin(import.inputs(&inputs, &users)).await;
    import.report.finish(&import.app, outcome)
}

/// A store that fails is an error only for an input that needs it.
async fn file_rules(args: &ImportArgs, store: Option<&Store>) -> Rules {
    let salt = match store {
        None => Err("no file store is named by --files URL".to_owned()),
        // A dry run writes nothing, and its ids are never used.
        Some(_) if args.dry_run => Ok(stentor_proto::Bytes::new()),
        Some(store) => store.salt().await.map_err(|error| format!("the file store fails: {error}")),
    };
    let (without_files, allow_incomplete) = (args.store.without_files, args.allow_incomplete);
    Rules { no_store: salt.clone().err().unwrap_or_default(), salt: salt.ok(), without_files, allow_incomplete }
}

/// A short conversation that waits for others.
struct Short {
    survey: Survey,
    content: Part,
    end: Part,
}

struct Import<'a> {
    args: &'a ImportArgs,
    cluster: Cluster,
    /// Reads the app's existing conversations.
    reader: Api,
    app: AppId,
    retention_ms: u64,
    store: Option<Store>,
    /// Checks the types of files and makes thumbnails.
    inspector: Inspector,
    report: Report,
    waiting: Vec<Short>,
    /// Of all that wait.
    bytes: usize,
    /// The content hashes of the conversations that a dry run would have created.
    previewed: HashMap<String, u64>,
}

fn unreadable(file: &Source, error: &io::Error) -> Failure {
    Failure::failed(format_args!("cannot read {}: {error}", file.name))
}

impl Import<'_> {
    async fn inputs(&mut self, inputs: &[Input], users: &UserMap) -> Result<(), Failure> {
        let mut found = false;
        for input in inputs {
            self.report.working_on(&input.path.display().to_string());
            let Opened { name, files, warnings, errors } = input::open(input, self.args, users)?;
            found |= !files.is_empty() || !errors.is_empty();
            self.report.warn(&name, warnings);
            self.report.refused += errors.len() as u64;
            errors.iter().try_for_each(|why| self.report.wrong(&name, None, why))?;
            for file in &files {
                self.file(file).await?;
            }
        }
        self.flush().await?;
        let nothing = || Failure::misuse(format_args!("{} has no {}", self.args.path.display(), input::EXPECTED));
        if found { Ok(()) } else { Err(nothing()) }
    }

    async fn file(&mut self, file: &Arc<Source>) -> Result<(), Failure> {
        let found = completeness::check(file).map_err(|error| unreadable(file, &error))?;
        let mut checks = Plausibility::new(found.is_export);
        if let Some(defect) = found.defect {
            if !self.args.allow_incomplete {
                self.report.refused += 1;
                let why = format!("{defect}; nothing of it is imported without --allow-incomplete");
                return self.report.wrong(&file.name, None, &why);
            }
            checks.warnings.add(Caveat::Incomplete, &defect);
        }
        if found.is_unverified {
            let warning = "an export of release 0.2.0 has no last line, so a cut between two lines cannot be detected";
            checks.warnings.add(Caveat::Incomplete, warning);
        }
        let outcome = self.conversations(file, &mut checks).await;
        self.report.warn(&file.name, checks.warnings);
        outcome
    }

    async fn conversations(&mut self, file: &Arc<Source>, checks: &mut Plausibility) -> Result<(), Failure> {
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
                    self.report.wrong(&file.name, Some(line.number), told.err().as_deref().unwrap_or(EXPECTED))?;
                    self.report.refused += 1;
                    continue;
                }
            };
            has_strays = false;
            let mut told = Ok(());
            let wrong = |number, why: String| {
                if told.is_ok() {
                    told = self.report.wrong(&file.name, Some(number), &why);
                }
            };
            let (rest, found) = survey(file, lines, &self.app, (&line, about), checks, wrong).map_err(failed)?;
            lines = rest;
            told?;
            match found {
                Some(found) => self.conversation(found, &mut checks.warnings).await?,
                None => self.report.refused += 1,
            }
        }
        Ok(())
    }

    async fn conversation(&mut self, mut survey: Survey, warnings: &mut Warnings) -> Result<(), Failure> {
        self.report.working_on(survey.name());
        let has_expired = |(first_ms, _)| first_ms < retention::cutoff_ms(self.retention_ms);
        if self.retention_ms > 0 && survey.times.is_some_and(has_expired) {
            let age = words::duration(self.retention_ms);
            let warning = format!("a conversation has events older than {age}, which the app's retention will remove");
            warnings.add_general(Caveat::Retention, &warning);
        }
        if self.args.dry_run {
            return self.preview(&survey).await;
        }
        Box::pin(self.store_files(&mut survey)).await?;
        let mut parts = survey.parts().map_err(changed)?;
        let first = std::iter::from_fn(|| parts.next().transpose()).take(3).collect::<io::Result<Vec<Part>>>();
        let [content, end] = match <[Part; 2]>::try_from(first.map_err(changed)?) {
            Ok(both) => both,
            Err(first) => return Box::pin(self.long(&survey, first, parts)).await,
        };
        let is_waiting = self.waiting.iter().any(|short| short.content.id == content.id);
        if is_waiting || self.waiting.len() >= BATCH || self.bytes >= BATCH_BYTES {
            self.flush().await?;
        }
        self.bytes += content.bytes() + end.bytes();
        drop(parts);
        self.waiting.push(Short { survey, content, end });
        Ok(())
    }

    async fn exists(&self, survey: &Survey) -> Result<bool, Failure> {
        let show = ShowRequest { conversation: survey.name().to_owned(), linearizable: true };
        match self.reader.call::<conversations::Show>(show).await {
            Err(Failure::Refused(refusal)) if refusal.reason == Reason::UnknownConversation.code() => Ok(false),
            shown => shown.map(|_| true),
        }
    }

    /// Stores the files of a new conversation before its rows refer to them.
    async fn store_files(&self, survey: &mut Survey) -> Result<(), Failure> {
        let (conversation, mut rows) = (&survey.conversation, Vec::new());
        let (Some(store), Some(media)) = (&self.store, &conversation.media) else { return Ok(()) };
        if conversation.files.values().all(Vec::is_empty) || self.exists(survey).await? {
            return Ok(());
        }
        for planned in conversation.files.values() {
            let stored = media.store((store, &self.inspector), (&self.app, survey.name()), planned).await;
            rows.extend(stored.map_err(|why| broken_off(Failure::Failed(why)))?);
        }
        survey.file_rows = rows;
        Ok(())
    }

    /// Finds out what the cluster would answer, by reading only.
    async fn preview(&mut self, survey: &Survey) -> Result<(), Failure> {
        if self.exists(survey).await? {
            return self.goes_on(survey, Ok(false)).await.map(drop);
        }
        match self.previewed.get(survey.name()) {
            None => {
                self.previewed.insert(survey.name().to_owned(), survey.source);
                self.report.imported(survey)
            }
            Some(&source) if source == survey.source => {
                self.report.unchanged += 1;
                Ok(())
            }
            Some(_) => self.report.refuse(survey.name(), &Reason::AlreadyExists.with("the input has its id twice")),
        }
    }

    /// Restores a conversation part by part.
    async fn long(&mut self, survey: &Survey, first: Vec<Part>, mut parts: Parts<'_>) -> Result<(), Failure> {
        // It may wait there too.
        self.flush().await?;
        let (mut first, mut is_begun) = (first.into_iter(), false);
        while let Some(part) = first.next().map_or_else(|| parts.next().map_err(changed), |part| Ok(Some(part)))? {
            let Some(told) = self.put(vec![part]).await?.pop() else { return Ok(()) };
            if !self.goes_on(survey, told).await? {
                return Ok(());
            }
            if !std::mem::replace(&mut is_begun, true) {
                read_cursors::write(&self.cluster, &self.app, &[survey]).await.map_err(broken_off)?;
            }
        }
        self.report.imported(survey)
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
        let surveys: Vec<&Survey> = ends.iter().map(|short| &short.survey).collect();
        read_cursors::write(&self.cluster, &self.app, &surveys).await.map_err(broken_off)?;
        let ended = self.put(ends.iter().map(|short| short.end.clone()).collect()).await?;
        for (short, ended) in ends.iter().zip(ended) {
            if self.goes_on(&short.survey, ended).await? {
                self.report.imported(&short.survey)?;
            }
        }
        Ok(())
    }

    /// Whether a part was taken. If not, it is told why the conversation is not imported, unless it is there as it should be.
    async fn goes_on(&mut self, survey: &Survey, told: Result<bool, Refusal>) -> Result<bool, Failure> {
        let refusal = match told {
            Ok(true) => return Ok(true),
            Ok(false) => match existing::differs(&self.reader, survey).await? {
                None => {
                    self.report.unchanged += 1;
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
        self.report.refuse(survey.name(), &refusal).map(|()| false)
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

fn inspector() -> Result<Inspector, Failure> {
    let inspector = Inspector::new(&InspectorConfig::default()).map_err(Failure::failed)?;
    #[cfg(feature = "extensions")]
    inspector.set_decoder(stentor_media::preview);
    Ok(inspector)
}
