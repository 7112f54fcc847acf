//! Converts chat logs (the formats of `stentor dev --demo`) into export lines. Message bytes stay unchanged.

use std::{
    collections::HashSet,
    fs::File,
    io::{self, BufWriter, Write},
    sync::Arc,
};

use chrono::{Days, NaiveDate};
use serde::Serialize;
use stentor_cli_core::{
    event_line::short,
    failure::Failure,
    output::{Output, json_line},
};
use stentor_demo::{
    parse::{self, Transcript},
    time,
};
use stentor_engine::{apply::LEVEL, rules::Rules};
use stentor_proto::{
    ids::{ConversationId, UserId},
    record::{Event, MAX_BODY_BYTES},
    v1::{ConversationKind, EventHeader, EventKind, Role},
};

use super::{
    line::{About, EventLine, Head, MEMBERS, Member, Members, VERSION},
    moment::{self, Calendar, Written},
    source::{Line, Lines, Mark, Source},
};

/// Lines of one file that are named as unreadable.
const UNREAD_NAMED: usize = 10;

/// A line with a time, and those behind it that have none: a message can be as long.
struct Entry {
    number: u64,
    written: Option<Written>,
    said: Transcript,
    /// A day that begins behind it.
    day: Option<NaiveDate>,
}

fn time_of(line: &Line) -> Option<&[u8]> {
    time::time_of(line.text.strip_suffix(b"\r").unwrap_or(&line.text))
}

fn next(lines: &mut Lines) -> io::Result<Option<Entry>> {
    let Some(first) = lines.next()? else { return Ok(None) };
    let written = time_of(&first).map(moment::read);
    let mut day = if written.is_none() { moment::day(&first.text) } else { None };
    let (number, mut text) = (first.number, first.text);
    while text.len() <= MAX_BODY_BYTES
        && let Some(line) = lines.next()?
    {
        if time_of(&line).is_some() {
            lines.put_back(line);
            break;
        }
        day = moment::day(&line.text).or(day);
        text.push(b'\n');
        text.extend_from_slice(&line.text);
    }
    Ok(Some(Entry { number, written, said: parse::parse(&text.into()), day }))
}

/// What the first reading of a log finds.
#[derive(Default)]
struct Found {
    /// Who speaks, in the order of the first words.
    speakers: Vec<UserId>,
    known: HashSet<UserId>,
    nights: u64,
    is_day_first: Option<bool>,
    is_halved: bool,
    /// The first lines that cannot be read, by their numbers, and how many there are.
    unread: (Vec<(u64, String)>, u64),
}

impl Found {
    fn unread(&mut self, number: u64, problem: &str) {
        self.unread.1 += 1;
        if self.unread.0.len() < UNREAD_NAMED {
            self.unread.0.push((number, problem.to_owned()));
        }
    }
}

/// Turns a log into lines; `None`: no line of it is a message. Where its lines have a clock only, its name has the day, or it
/// was changed on its last day.
pub(super) fn convert(
    file: &Arc<Source>,
    id: &str,
    changed: NaiveDate,
    output: Output,
) -> Result<Option<File>, Failure> {
    let failed = |error: io::Error| Failure::failed(format_args!("cannot convert {}: {error}", file.name));
    let found = look(file).map_err(failed)?;
    if found.speakers.is_empty() {
        return Ok(None);
    }
    let (named, all) = &found.unread;
    named.iter().for_each(|(line, why)| output.notice(&format!("{}:{line}: left out, {why}", file.name)));
    if *all > named.len() as u64 {
        output.notice(&format!("{}: {} more lines left out", file.name, all - named.len() as u64));
    }
    ConversationId::new(id)?;
    let begun = moment::day_in(id).or_else(|| changed.checked_sub_days(Days::new(found.nights))).unwrap_or(changed);
    // Who counts hours to 12 begins a date with the month.
    let calendar = Calendar::new(begun, found.is_day_first.unwrap_or(!found.is_halved));
    write(file, id, &found, calendar).map(Some).map_err(failed)
}

fn look(file: &Arc<Source>) -> io::Result<Found> {
    let (mut found, mut lines) = (Found::default(), Lines::new(file, Mark::default()));
    let mut calendar = Calendar::new(NaiveDate::default(), true);
    while let Some(entry) = next(&mut lines)? {
        if let Some(written) = &entry.written {
            found.is_day_first = found.is_day_first.or(written.is_day_first());
            found.is_halved |= written.is_halved();
            calendar.at(written);
        }
        if let Some(day) = entry.day {
            calendar.turn_to(day);
        }
        let unread = &entry.said.unread;
        unread.iter().for_each(|line| found.unread(entry.number + line.number as u64 - 1, &line.problem));
        found.unread.1 += entry.said.skipped.unreadable - unread.len() as u64;
        if let Some(why) = unfit(&entry) {
            found.unread(entry.number, why);
            continue;
        }
        for line in entry.said.lines {
            if found.known.insert(line.user.clone()) {
                found.speakers.push(line.user);
            }
        }
    }
    found.nights = calendar.nights;
    Ok(found)
}

/// Why something that was said cannot be imported.
fn unfit(entry: &Entry) -> Option<&'static str> {
    if entry.said.lines.iter().any(|line| line.text.len() > MAX_BODY_BYTES) {
        return Some("longer than 1 MiB");
    }
    let is_timed = entry.said.lines.is_empty() || entry.written.is_some_and(|written| written.has_clock());
    if is_timed { None } else { Some("with a time that no clock shows") }
}

/// The second reading: its messages become events behind one that creates the conversation.
fn write(file: &Arc<Source>, id: &str, found: &Found, mut calendar: Calendar) -> io::Result<File> {
    let mut out = Out(BufWriter::new(tempfile::tempfile()?));
    out.line(&Head { stentor_export: VERSION, ..Head::default() })?;
    let is_large = found.speakers.len() > Rules::at(LEVEL).group_participants as usize;
    let kind = if is_large { ConversationKind::Channel } else { ConversationKind::Group };
    let role = |place| if place == 0 { Role::Owner } else { Role::Writer };
    let member = |(place, user): (usize, &UserId)| Member {
        user: user.to_string(),
        role: short(role(place).as_str_name(), "ROLE_"),
        stays: Vec::new(),
    };
    let mut members = found.speakers.iter().enumerate().map(member);
    out.line(&About {
        id: id.to_owned(),
        kind: short(kind.as_str_name(), "CONVERSATION_KIND_"),
        history_full: Some(true),
        created_ms: None,
        participants: members.by_ref().take(MEMBERS).collect(),
    })?;
    let members: Vec<Member> = members.collect();
    members.chunks(MEMBERS).try_for_each(|some| out.line(&Members { participants: some.to_vec() }))?;

    let (mut lines, mut seq) = (Lines::new(file, Mark::default()), 0);
    let mut event = |header: EventHeader, body| {
        seq += 1;
        out.line(&EventLine::of(id, &Event { header: EventHeader { seq, version: 1, ..header }, body }, None))
    };
    let mut is_created = false;
    while let Some(entry) = next(&mut lines)? {
        let stamp_ms = entry.written.and_then(|written| calendar.at(&written));
        if let Some(day) = entry.day {
            calendar.turn_to(day);
        }
        let Some(stamp_ms) = stamp_ms.filter(|_| unfit(&entry).is_none()) else { continue };
        for parse::Line { user, action, text } in entry.said.lines {
            let header = EventHeader { sender: user.to_string().into(), stamp_ms, ..EventHeader::default() };
            if !std::mem::replace(&mut is_created, true) {
                let (role, conversation_kind) = (Role::Owner.into(), kind.into());
                let created =
                    EventHeader { kind: EventKind::Created.into(), role, conversation_kind, ..header.clone() };
                event(created, Default::default())?;
            }
            let kind = if action { EventKind::Action } else { EventKind::Message };
            event(EventHeader { kind: kind.into(), ..header }, text)?;
        }
    }
    out.0.into_inner().map_err(io::IntoInnerError::into_error)
}

struct Out(BufWriter<File>);

impl Out {
    fn line(&mut self, line: &impl Serialize) -> io::Result<()> {
        let line = json_line(line).map_err(|failure| io::Error::other(failure.message()))?;
        writeln!(self.0, "{line}")
    }
}
