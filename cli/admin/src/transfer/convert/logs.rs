//! Converts a text file into one conversation: an IRC log or the like, or WhatsApp's export. The first pass finds the
//! order of the dates, the second one writes.

mod entries;
mod whatsapp;

use std::{collections::HashSet, io, sync::Arc};

use jiff::{SignedDuration, civil::Date, tz::TimeZone};
use stentor_cli_core::timestamp;

use self::entries::{Content, Entries, Said};
use super::{
    dates::Dates,
    moment::{self, Calendar, Written},
    writer::{Chat, Message, Writer},
};
use crate::transfer::{
    args::DateOrder,
    file_entry::FileEntry,
    source::{Source, invalid},
    warnings::{Caveat, Warnings},
};

/// What the first pass finds.
#[derive(Default)]
struct Found {
    /// The names under which people have written, as opposed to notices.
    people: HashSet<String>,
    dates: Dates,
    nights: u64,
    /// No line before the first message, nor that message, has a whole date.
    lacks_first_day: bool,
}

/// Converts a log that has this name and was last modified on this day.
pub(in crate::transfer) fn convert(
    file: &Arc<Source>,
    (name, modified): (&str, Date),
    order: Option<DateOrder>,
    writer: &mut Writer<'_>,
) -> io::Result<()> {
    let found = survey(file)?;
    if found.people.is_empty() {
        // A folder may have a README or a licence beside its conversations.
        writer.warnings.add_general(Caveat::LeftOut, "left out, no line of it is a message");
        return Ok(());
    }
    let (order, derived) = order.map_or_else(|| found.dates.order().map_err(invalid), |order| Ok((order, None)))?;
    derived.iter().for_each(|warning| writer.warnings.add_general(Caveat::Time, warning));
    let (first_day, origin) = match moment::day_in(name) {
        Some(day) => (day, "the file's name"),
        None => (
            modified.saturating_sub(SignedDuration::from_hours(24 * found.nights.cast_signed())),
            "its modification time",
        ),
    };
    if found.lacks_first_day {
        let warning = format!("the log does not begin with a whole date; {first_day} is derived from {origin}");
        writer.warnings.add_general(Caveat::Time, &warning);
    }
    let (mut entries, mut calendar) = (Entries::new(file)?, Calendar::new(first_day, order));
    let mut local_ms = None;
    writer.begin()?;
    while let Some(entry) = entries.next(&mut writer.warnings)? {
        writer.warnings.line = entry.line;
        let time_ms = calendar.at(&entry.written);
        match (entry.content, time_ms) {
            (Content::Day(day), _) => calendar.turn_to(day),
            (Content::Unreadable, _) => {
                writer.warn(Caveat::LeftOut, "a line in no known form, such as `[HH:MM] <name> text`, is left out");
            }
            (Content::Said(_), None) => writer.warn(Caveat::LeftOut, "a message with an impossible time is left out"),
            (Content::Said(said), Some(time_ms)) if !said.is_notice || found.people.contains(&said.name) => {
                local_ms = local_ms.or((!entry.written.has_zone()).then_some(time_ms));
                write(writer, said, (&entry.written, order), time_ms)?;
            }
            (Content::System | Content::Said(_), _) => {
                writer.warn(Caveat::LeftOut, "a system line, such as a join or a leave, is left out");
            }
        }
    }
    if let Some(first) = local_ms.and_then(timestamp) {
        let offset = first.to_zoned_datetime(TimeZone::system()).strftime("%:z");
        let warning = format!("times have no zone, and are read as local ones (UTC{offset}); TZ changes this");
        writer.warnings.add_general(Caveat::Time, &warning);
    }
    writer.finish(Chat { name: name.to_owned(), members: writer.speakers().to_vec(), ..Chat::default() })
}

fn write(
    writer: &mut Writer<'_>,
    mut said: Said,
    (written, order): (&Written, DateOrder),
    time_ms: u64,
) -> io::Result<()> {
    if written.has_whole_date() && written.date(order).is_none() {
        writer.warn(Caveat::Time, "a message with an impossible date gets the day of the line before");
    }
    if let Some(caption) = attach(writer, &said) {
        said.text = caption.into();
    } else if said.is_attachment {
        writer.warn(Caveat::Attachment, "an attachment is not imported; the text that stands for it is");
    } else if said.is_notice {
        writer.warn(Caveat::Changed, "a notice of WhatsApp, such as that of a call, becomes a message");
    }
    let sender = writer.user(None, &said.name)?;
    let message = Message { time_ms, body: said.text.into(), is_action: said.is_action, ..Message::default() };
    writer.message(&sender, message).map(drop)
}

/// Gives a message the file that WhatsApp's text names, if the export has it. Returns the rest of the text.
fn attach(writer: &mut Writer<'_>, said: &Said) -> Option<String> {
    let (name, caption) = whatsapp::attached(std::str::from_utf8(&said.text).ok()?)?;
    // Anybody can type such a text, and a folder may have other files than those of the chat.
    let is_generated =
        name.contains("-WA") || name.split_once('-').is_some_and(|(no, _)| no.len() == 8 && no.parse::<u32>().is_ok());
    let is_trusted = writer.media.as_ref()?.is_archive() || is_generated;
    let kind =
        if name.starts_with("PTT-") || name.contains("-AUDIO-") && name.ends_with(".opus") { "voice" } else { "" };
    let entry = FileEntry { kind: kind.into(), path: name.into(), ..FileEntry::default() };
    (is_trusted && !name.contains('/') && writer.attach(entry)).then_some(caption)
}

fn survey(file: &Arc<Source>) -> io::Result<Found> {
    let (mut found, mut entries, mut ignored) = (Found::default(), Entries::new(file)?, Warnings::default());
    let (mut calendar, mut has_day) = (Calendar::new(moment::EPOCH, DateOrder::Dmy), false);
    while let Some(entry) = entries.next(&mut ignored)? {
        found.dates.add(entry.line, &entry.written);
        calendar.at(&entry.written);
        has_day |= entry.written.has_whole_date();
        match entry.content {
            Content::Day(day) => {
                calendar.turn_to(day);
                has_day = true;
            }
            Content::Said(said) if !said.is_notice => {
                found.lacks_first_day |= !has_day;
                found.people.insert(said.name);
            }
            _ => {}
        }
    }
    found.nights = calendar.nights;
    Ok(found)
}
