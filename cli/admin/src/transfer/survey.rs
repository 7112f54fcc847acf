//! Reads a conversation in two passes: the first validates all lines, the second yields the restore parts. Only a few
//! parts are in memory at a time.

use std::{collections::VecDeque, io, sync::Arc};

use stentor_backup::Part;
use stentor_proto::{ids::AppId, internal::ConversationRow};
use twox_hash::XxHash3_64;

use super::{
    conversation::{Conversation, Taken},
    line::{About, Given},
    parts::{self, Cutter},
    plausibility::Plausibility,
    related::Related,
    source::{Line, Lines, Mark, Source},
    warnings::Caveat,
};

/// A line as it is meant.
pub(super) fn given(line: &Line) -> Result<Given, String> {
    if line.is_cut { Err("the line is longer than any line of an export".into()) } else { Given::parse(&line.text) }
}

/// Nobody has to write anything there.
pub(super) fn is_blank(line: &Line) -> bool {
    line.text.trim_ascii().is_empty()
}

/// A conversation that is being read.
pub(super) struct Reading {
    lines: Lines,
    conversation: Conversation,
    /// The participants of its own line.
    first: Option<(u64, Given)>,
}

impl Reading {
    /// Begins behind the conversation's own line, which has this number; and what is wrong with that line.
    fn new(lines: Lines, app: &AppId, number: u64, mut about: Result<About, String>) -> (Self, Result<(), String>) {
        let (mut conversation, is_right) = Conversation::begin(app, &about);
        conversation.media = lines.media();
        let members = about.as_mut().map(|about| std::mem::take(&mut about.participants)).unwrap_or_default();
        (Self { lines, conversation, first: Some((number, Given::Members(members))) }, is_right)
    }

    /// What the next line tells, with its number. `None`: another conversation begins, or nothing is left.
    pub(super) fn next(&mut self) -> io::Result<Option<(u64, Result<Taken, String>)>> {
        if let Some((number, members)) = self.first.take() {
            return Ok(Some((number, self.conversation.take(number, Ok(members)))));
        }
        while let Some(line) = self.lines.next()? {
            if is_blank(&line) {
                continue;
            }
            let given = given(&line);
            if matches!(given, Ok(Given::Head(_) | Given::Conversation(_))) {
                self.lines.put_back(line);
                return Ok(None);
            }
            return Ok(Some((line.number, self.conversation.take(line.number, given))));
        }
        Ok(None)
    }
}

/// A conversation whose lines are all good.
#[derive(Debug)]
pub(super) struct Survey {
    pub(super) file: Arc<Source>,
    /// Its own line.
    from: Mark,
    pub(super) conversation: Conversation,
    /// A hash of all that is imported.
    pub(super) source: u64,
    /// Of its first and its last event.
    pub(super) times: Option<(u64, u64)>,
    /// The rows of its files, once these are stored.
    pub(super) file_rows: Vec<parts::Told>,
}

/// Reads a conversation from its own line up to the next one. `None`: it cannot be imported, and `wrong` was told why, by the
/// numbers of the lines. Gives back the lines that follow.
pub(super) fn survey(
    file: &Arc<Source>,
    lines: Lines,
    app: &AppId,
    (line, about): (&Line, Result<About, String>),
    checks: &mut Plausibility,
    mut wrong: impl FnMut(u64, String),
) -> io::Result<(Lines, Option<Survey>)> {
    let mut is_good = true;
    let mut tell = |number: u64, why: String| {
        is_good = false;
        wrong(number, why);
    };
    let (mut reading, is_right) = Reading::new(lines, app, line.number, about);
    if let Err(why) = is_right {
        tell(line.number, why);
    }
    let (mut source, mut related) = (0, Related::default());
    let (mut times, mut has_wrong_unit) = (None::<(u64, u64)>, false);
    while let Some((number, taken)) = reading.next()? {
        let counted = taken.and_then(|taken| {
            source = hash(source, &taken);
            // One error says it for all lines of the conversation.
            if let (Taken::Event { header, .. }, false) = (&taken, has_wrong_unit) {
                times = Some((times.map_or(header.shown_ms(), |(first, _)| first), header.shown_ms()));
                checks.warnings.line = number;
                checks.check_times(header).inspect_err(|_| has_wrong_unit = true)?;
            }
            count(&mut related, &taken)
        });
        if let Err(why) = counted {
            tell(number, why);
        }
    }
    let Reading { lines, conversation, .. } = reading;
    if let Err((number, why)) = conversation.end() {
        tell(number.unwrap_or(line.number), why);
    }
    let (_, _, head) = parts::head(conversation.head);
    let source = XxHash3_64::oneshot_with_seed(source, &head);
    let survey = Survey { file: file.clone(), from: line.from, conversation, source, times, file_rows: Vec::new() };
    let mut counted = is_good.then_some(related);
    checks.warnings.line = line.number;
    for _ in (0..survey.conversation.lacking_files).filter(|_| is_good) {
        checks.warnings.add(Caveat::Attachment, "a file is not imported; its message names it");
    }
    while let Some(related) = counted {
        for key in related.unfounded() {
            let warning =
                format!("`{key}` of an event is left out: it is a total, and needs the events that it counts");
            checks.warnings.add(Caveat::LeftOut, &warning);
        }
        counted = related.take().1.map(|rest| survey.count(rest)).transpose()?;
    }
    Ok((lines, is_good.then_some(survey)))
}

fn hash(before: u64, taken: &Taken) -> u64 {
    match taken {
        Taken::Event { record, .. } => XxHash3_64::oneshot_with_seed(before, record),
        Taken::Members(members) => members.iter().fold(before, |before, (user, row)| {
            let (_, sub, message) = parts::participant(user, row.clone());
            XxHash3_64::oneshot_with_seed(XxHash3_64::oneshot_with_seed(before, &sub), &message)
        }),
        Taken::Nothing => before,
    }
}

impl Survey {
    /// Its id.
    pub(super) fn name(&self) -> &str {
        self.conversation.name()
    }

    /// Whether it comes from another product.
    pub(super) fn is_converted(&self) -> bool {
        self.file.orphans.get().is_some()
    }

    /// Begins to read it again.
    pub(super) fn again(&self) -> io::Result<Reading> {
        let mut lines = Lines::new(&self.file, self.from);
        let about = lines.next()?.map(|line| given(&line));
        let Some(Ok(Given::Conversation(about))) = about else {
            return Err(io::Error::other("it has changed since it was read first"));
        };
        Ok(Reading::new(lines, &self.conversation.app, 0, about).0)
    }

    /// Counts what did not fit before.
    fn count(&self, mut related: Related) -> io::Result<Related> {
        let mut reading = self.again()?;
        while let Some((_, taken)) = reading.next()? {
            taken.and_then(|taken| count(&mut related, &taken)).map_err(io::Error::other)?;
        }
        Ok(related)
    }

    /// Its parts, of which only the last one ends it.
    pub(super) fn parts(&self) -> io::Result<Parts<'_>> {
        let head = &self.conversation.head;
        let cutter = Cutter::new(&self.conversation.app, self.name(), head.first_seq, self.source);
        let (reading, related) = (Some(self.again()?), Some(Related::default()));
        Ok(Parts { survey: self, reading, cutter, related, has_related: false, is_over: false, ready: VecDeque::new() })
    }
}

/// Gives the parts of a conversation one after the other.
pub(super) struct Parts<'s> {
    survey: &'s Survey,
    /// `None`: all lines were read for their events and participants.
    reading: Option<Reading>,
    cutter: Cutter,
    /// What later events say of earlier ones, as far as it fits. `None`: all of it was given.
    related: Option<Related>,
    has_related: bool,
    is_over: bool,
    ready: VecDeque<Part>,
}

impl Parts<'_> {
    pub(super) fn next(&mut self) -> io::Result<Option<Part>> {
        while self.ready.is_empty() && !self.is_over {
            self.go_on()?;
        }
        Ok(self.ready.pop_front())
    }

    fn go_on(&mut self) -> io::Result<()> {
        if let Some(reading) = &mut self.reading {
            match (reading.next()?, &mut self.related) {
                (Some((_, taken)), related) => {
                    let mut taken = taken.map_err(io::Error::other)?;
                    if let Taken::Members(members) = &mut taken {
                        for (user, row) in members {
                            self.survey.conversation.activity.complete_participant(user, row);
                        }
                    }
                    related.as_mut().map_or(Ok(()), |related| count(related, &taken)).map_err(io::Error::other)?;
                    self.ready.extend(self.cutter.take(taken));
                }
                (None, _) => self.reading = None,
            }
            return Ok(());
        }
        if let Some(related) = self.related.take() {
            let (rows, rest) = related.take();
            for (seq, row) in rows {
                self.has_related = true;
                self.ready.extend(self.cutter.row(parts::related(seq, row)));
            }
            self.related = rest.map(|rest| self.survey.count(rest)).transpose()?;
            return Ok(());
        }
        self.is_over = true;
        let conversation = &self.survey.conversation;
        let mut head = ConversationRow {
            related: self.has_related,
            files: !self.survey.file_rows.is_empty(),
            ..conversation.head
        };
        conversation.activity.complete_head(&mut head);
        let leaving = conversation.leaving.rows(&conversation.details, &mut head);
        let guard = conversation.guard.rows(&mut head).into_iter().chain(leaving).chain(conversation.strangers());
        let guard = guard.map(|(kind, sub, row)| parts::told(kind, sub, row));
        let rows = parts::gaps(&conversation.gaps).into_iter().chain(parts::details(&conversation.details));
        for row in rows.chain(self.survey.file_rows.iter().cloned()).chain(guard) {
            self.ready.extend(self.cutter.row(row));
        }
        self.ready.extend(self.cutter.rest());
        let last = head.next_seq - 1;
        // Those who take part hear of it, and then it is there.
        let outbox = conversation.present.iter().map(|user| parts::outbox(user, last));
        for row in outbox.chain([parts::head(head)]) {
            self.ready.extend(self.cutter.row(row));
        }
        self.ready.extend(self.cutter.rest());
        Ok(())
    }
}

fn count(related: &mut Related, taken: &Taken) -> Result<(), String> {
    let Taken::Event { header, body, counts, totals, .. } = taken else { return Ok(()) };
    related.claim(header.seq, *totals)?;
    if *counts { related.count(header, body) } else { Ok(()) }
}
