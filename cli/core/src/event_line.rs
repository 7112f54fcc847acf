//! Formats an event, or a range of hidden events, as a line of output. Control characters in user content never reach
//! the terminal.

pub mod bots;
pub mod cards;
pub mod encryption;
pub mod parts;
pub mod rtc;
pub mod words;

use std::collections::BTreeMap;

use base64::{Engine, engine::general_purpose::STANDARD};
use jiff::tz::TimeZone;
use serde::Serialize;
use serde_json::{Value, json};
use stentor_client::{
    About, AccessChange, Client, ConversationId, Event, EventKind, Hidden, Item, Related, Restriction, Role,
};
use stentor_proto::v1::{Details, Permissions, PollResult};

use self::parts::{DetailsLine, EntityLine};
use crate::{
    failure::Failure,
    files::{Descriptions, FileLine},
    output::Output,
    text::{columns, one_line},
};

/// Columns of a sender; a longer name takes what it needs.
const SENDER: usize = 16;

/// The JSON form.
#[derive(Debug, Serialize)]
struct Line<'a> {
    seq: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    app: Option<&'a str>,
    conversation: &'a str,
    kind: &'a str,
    sender: &'a str,
    device: &'a str,
    client_id: &'a str,
    content_type: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    body_base64: Option<String>,
    sent_at_ms: u64,
    time_ms: u64,
    /// The same as `time_ms`.
    stamp_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    edited: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    reactions: BTreeMap<&'a str, u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    replies: Option<u32>,
    #[serde(flatten)]
    about: BTreeMap<&'static str, Value>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    vanishes_ms: Option<u64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pinned: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    poll: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unread_replies: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    vanish_after_read_ms: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    entities: Vec<EntityLine>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    fields: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    silent: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    system: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<FileLine<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    undecryptable: Option<&'a str>,
}

/// What an event does about an earlier one, or its conversation.
fn about(about: &About) -> BTreeMap<&'static str, Value> {
    match about {
        About::Reply(seq) => [("reply_to", json!(seq.0))].into(),
        About::Edit(seq) => [("edits", json!(seq.0))].into(),
        About::Reaction(seq, reaction) => [("reacts_to", json!(seq.0)), ("reaction", json!(reaction))].into(),
        About::ReactionRemoved(seq, reaction) => {
            [("reacts_to", json!(seq.0)), ("reaction", json!(reaction)), ("removed", json!(true))].into()
        }
        About::Deletion(seq) => [("deletes", json!(seq.0))].into(),
        About::Cleared => [("clears", json!(true))].into(),
        About::Pin(seq) => [("pins", json!(seq.0))].into(),
        About::Unpin(seq) => [("unpins", json!(seq.0))].into(),
        About::Vote(seq, choices) => [("votes_in", json!(seq.0)), ("choices", json!(choices))].into(),
        About::PollEnd(seq) => [("ends_poll", json!(seq.0))].into(),
        About::Opened { from, to, vanish } => {
            [("opens", json!({ "from": from.0, "to": to.0, "vanishes_ms": vanish.0 }))].into()
        }
        About::Details(changed) => [("details", details(&(**changed).clone().into()))].into(),
        About::Access(changed) => access(changed),
        About::Call(change) => [("call", rtc::value(change))].into(),
        About::Card(seq, change) => [("card", cards::value(*seq, change))].into(),
        About::EncryptionEnabled => [("enables_encryption", json!(true))].into(),
        About::Commit { reset } => [("commit", json!({ "reset": reset }))].into(),
        About::Encrypted(seq) => [("annotates", json!(seq.0))].into(),
        About::Erasure(erasure) => {
            let lists = [&erasure.contents, &erasure.senders, &erasure.subjects];
            let [contents, senders, subjects] = lists.map(|seqs| seqs.iter().map(|seq| seq.0).collect::<Vec<_>>());
            [("erases", json!({ "contents": contents, "senders": senders, "subjects": subjects }))].into()
        }
        _ => BTreeMap::new(),
    }
}

/// What an event tells of who may do what. Whom it concerns is its subject.
fn access(changed: &AccessChange) -> BTreeMap<&'static str, Value> {
    let restriction = short(changed.restriction().as_str_name(), "RESTRICTION_");
    match (&changed.permissions, &changed.link) {
        (Some(set), _) => [("permissions", permissions(&(*set).into()))].into(),
        (None, Some(link)) => [("link", json!(link.link)), ("revoked", json!(changed.revoked))].into(),
        _ if changed.restriction() == Restriction::Unspecified => [("asks_to_join", json!(!changed.refused))].into(),
        _ if changed.lifted => [("lifts", json!(restriction))].into(),
        _ => [("restricts", json!(restriction)), ("until_ms", json!(changed.until_ms))].into(),
    }
}

/// Which role is needed for what, as far as it is told.
pub fn permissions(told: &Permissions) -> Value {
    let mut value = json!({});
    for (name, role) in [
        ("send", told.send),
        ("react", told.react),
        ("pin", told.pin),
        ("invite", told.invite),
        ("change_details", told.change_details),
        ("delete_messages", told.delete_messages),
    ] {
        if let Some(role) = role {
            let role = Role::try_from(role).unwrap_or_default();
            value[name] = match role {
                Role::Unspecified => json!("default"),
                _ => json!(short(role.as_str_name(), "ROLE_")),
            };
        }
    }
    if let Some(is_public) = told.public {
        value["public"] = json!(is_public);
    }
    if let Some(is_live) = told.live {
        value["live"] = json!(is_live);
    }
    if told.live_events_per_s > 0 {
        value["live_events_per_s"] = json!(told.live_events_per_s);
    }
    if let Some(seconds) = told.slow_mode_s {
        value["slow_mode_s"] = json!(seconds);
    }
    value
}

/// What people have set in a conversation.
pub fn details(details: &Details) -> Value {
    json!(DetailsLine::from(details.clone()))
}

/// `message`, `action`, `created`…
pub fn kind_name(kind: EventKind) -> String {
    short(kind.as_str_name(), "EVENT_KIND_")
}

/// The kind of a `--kind` option.
pub fn kind_from_name(name: &str) -> Result<EventKind, Failure> {
    let kind = EventKind::from_str_name(&format!("EVENT_KIND_{}", name.to_ascii_uppercase()));
    kind.filter(|&kind| kind != EventKind::Unspecified)
        .ok_or_else(|| Failure::misuse(format_args!("there is no kind {name:?} of events")))
}

/// A number that a sender has declared, within the integers that every JSON parser reads exactly.
pub fn json_number(number: u64) -> u64 {
    number.min(stentor_engine::rows::MOST - 1)
}

/// An enum's value without its enum's name, in lower case.
pub fn short(name: &str, prefix: &str) -> String {
    name.strip_prefix(prefix).unwrap_or(name).to_ascii_lowercase()
}

/// Prints items of a history page, with the names of their files.
pub async fn print_items(
    output: Output,
    client: &Client,
    conversation: &ConversationId,
    items: &[Item],
) -> Result<(), Failure> {
    let files = Descriptions::of_items(client, conversation, items).await;
    items.iter().try_for_each(|item| match item {
        Item::Event(event) => print_of_app(output, None, conversation.as_str(), event, &files),
        Item::Hidden(hidden) => print_hidden(output, hidden),
    })
}

/// Prints one event, with the names of its files.
pub async fn print(
    output: Output,
    client: &Client,
    conversation: &ConversationId,
    event: &Event,
) -> Result<(), Failure> {
    let files = Descriptions::fetch(client, conversation, &event.extras().files).await;
    print_of_app(output, None, conversation.as_str(), event, &files)
}

/// Prints one event; its JSON names the app, if one is given.
pub fn print_of_app(
    output: Output,
    app: Option<&str>,
    conversation: &str,
    event: &Event,
    files: &Descriptions,
) -> Result<(), Failure> {
    if !output.json() {
        return if event.is_bookkeeping() { Ok(()) } else { output.text(&human(event, files)) };
    }
    // A script must not take the cause for what the sender wrote.
    let has_body = matches!(event.undecryptable(), None | Some("ENCRYPTION_OFF"));
    let body = std::str::from_utf8(if has_body { &event.body[..] } else { &[] }).ok();
    let related = event.related.as_deref();
    let some = |text| Some(text).filter(|text: &&str| !text.is_empty());
    output.value(&Line {
        seq: event.seq.0,
        app,
        conversation,
        kind: &kind_name(event.kind),
        sender: &event.sender,
        device: &event.device,
        client_id: &event.client_id,
        content_type: &event.content_type,
        body,
        body_base64: body.is_none().then(|| STANDARD.encode(&event.body)),
        sent_at_ms: json_number(event.sent_at_ms),
        time_ms: event.stamp_ms.0,
        stamp_ms: event.stamp_ms.0,
        subject: some(&event.subject),
        role: (event.role != Role::Unspecified).then(|| short(event.role.as_str_name(), "ROLE_")),
        edited: related.is_some_and(|related| related.edited),
        reactions: related.into_iter().flat_map(counts).collect(),
        replies: related.map(|related| related.replies).filter(|&replies| replies > 0),
        about: event.about.as_ref().map(about).unwrap_or_default(),
        deleted: event.deleted,
        vanishes_ms: event.vanishes.map(|at| at.0),
        pinned: related.is_some_and(|related| related.pinned),
        poll: related.and_then(|related| related.poll.clone()).map(|votes| poll(&votes.into())),
        unread_replies: related.map(|related| related.unread_replies).filter(|&unread| unread > 0),
        vanish_after_read_ms: event.vanishes_after_read.map(|after| after.as_millis() as u64),
        entities: event.entities.iter().map(|entity| EntityLine::from(&entity.clone().into())).collect(),
        fields: event.extras().fields.clone(),
        silent: event.extras().silent,
        system: event.extras().system,
        files: files.lines(event),
        undecryptable: event.undecryptable(),
    })
}

/// A poll's result as JSON.
pub fn poll(poll: &PollResult) -> Value {
    json!({ "votes": poll.votes, "own": poll.own, "voters": poll.voters, "ended": poll.ended })
}

fn counts(related: &Related) -> impl Iterator<Item = (&str, u32)> {
    related.reactions.iter().map(|reaction| (reaction.reaction.as_str(), reaction.count))
}

/// Prints a stretch that this reader does not get.
pub fn print_hidden(output: Output, hidden: &Hidden) -> Result<(), Failure> {
    let reason = short(hidden.reason.as_str_name(), "HIDDEN_REASON_");
    if output.json() {
        let hidden = serde_json::json!({ "from": hidden.from.0, "to": hidden.to.0, "reason": reason });
        return output.value(&serde_json::json!({ "hidden": hidden }));
    }
    output.text(&format!("{:>7}  … {} hidden: {reason}", hidden.from.0, hidden.to))
}

fn human(event: &Event, files: &Descriptions) -> String {
    let text = words::content(event).unwrap_or_else(|| String::from_utf8_lossy(&event.body).into_owned());
    let separator = if text.is_empty() || event.files().is_empty() { "" } else { " " };
    let text = one_line(&format!("{text}{separator}{}", files.words(event)));
    let is_anonymous =
        rtc::is_anonymous(event) || event.sender.is_empty() && matches!(event.about, Some(About::Card(..)));
    let sender = if is_anonymous { "" } else { words::name(&event.sender) };
    let (sender, subject) = (one_line(sender), one_line(words::name(&event.subject)));
    let blanks = " ".repeat(SENDER.saturating_sub(columns(&sender)));
    let said = match (event.kind, &event.about) {
        _ if event.deleted => "-- deleted".to_owned(),
        (EventKind::Message, Some(About::Reply(seq))) => format!("(to {seq}) {text}"),
        (EventKind::Message, _) => text,
        (EventKind::Action, _) => format!("* {text}"),
        (EventKind::ParticipantAdded, _) if event.sender == event.subject => "-- joined".to_owned(),
        (EventKind::ParticipantAdded, _) => format!("-- added {subject}"),
        (EventKind::ParticipantRemoved, _) => format!("-- removed {subject}"),
        (_, Some(About::Edit(seq))) => format!("-- edited {seq}: {text}"),
        (_, Some(about)) => format!("-- {}", sentence(event).unwrap_or_else(|| done(about, &event.subject))),
        (kind, _) => format!("-- {} {}", kind_name(kind), one_line(&event.subject)).trim_end().to_owned(),
    };
    let notes = one_line(&words::notes(event));
    format!("{:>7}  {}  {sender}{blanks}  {said}{notes}", event.seq.0, moment(event.stamp_ms.0))
}

/// An event as a sentence of its own, unless it reads as something that its sender did.
pub fn sentence(event: &Event) -> Option<String> {
    rtc::sentence(event).or_else(|| cards::sentence(event))
}

/// What was done, in words, and to whom.
pub fn done(about: &About, subject: &str) -> String {
    match about {
        About::Reply(seq) => format!("replied to {seq}"),
        About::Edit(seq) => format!("edited {seq}"),
        About::Reaction(seq, reaction) => format!("{} to {seq}", one_line(reaction)),
        About::ReactionRemoved(seq, reaction) => format!("took {} to {seq} back", one_line(reaction)),
        About::Deletion(seq) => format!("deleted {seq}"),
        About::Cleared => "cleared the history".to_owned(),
        About::Pin(seq) => format!("pinned {seq}"),
        About::Unpin(seq) => format!("unpinned {seq}"),
        About::Vote(seq, choices) if choices.is_empty() => format!("took the vote in {seq} back"),
        About::Vote(seq, choices) => {
            let choices: Vec<String> = choices.iter().map(|choice| (u64::from(*choice) + 1).to_string()).collect();
            format!("voted in {seq} for {}", choices.join(", "))
        }
        About::PollEnd(seq) => format!("ended the poll {seq}"),
        About::Opened { to, vanish, .. } => format!("read up to {to}, which vanishes at {}", moment(vanish.0)),
        About::Details(changed) => match &changed.title {
            Some(title) => format!("named the conversation {}", one_line(title)),
            None => "changed the conversation's details".to_owned(),
        },
        About::Access(changed) => access_done(changed, &one_line(words::name(subject))),
        About::Call(change) => rtc::done(change, subject),
        About::Card(seq, change) => cards::done(*seq, change, subject),
        About::EncryptionEnabled => "turned on end-to-end encryption".to_owned(),
        About::Commit { reset: true } => "reset the encryption".to_owned(),
        About::Commit { reset: false } => "renewed the keys".to_owned(),
        About::Encrypted(seq) => format!("reacted to {seq}, which cannot be decrypted"),
        About::Erasure(_) => "was removed from earlier events".to_owned(),
        _ => "did something that this version does not know".to_owned(),
    }
}

fn access_done(changed: &AccessChange, subject: &str) -> String {
    let until = if changed.until_ms > 0 { format!(" until {}", moment(changed.until_ms)) } else { String::new() };
    match (changed.restriction(), &changed.link) {
        _ if changed.permissions.is_some() => "changed who may do what".to_owned(),
        (_, Some(_)) if changed.revoked => "revoked a link to join by".to_owned(),
        (_, Some(_)) => "made a link to join by".to_owned(),
        (Restriction::Unspecified, _) if changed.refused => format!("did not let {subject} join"),
        (Restriction::Ban, _) if changed.lifted => format!("lifted the ban of {subject}"),
        (Restriction::Mute, _) if changed.lifted => format!("lets {subject} write again"),
        (Restriction::Ban, _) => format!("banned {subject}{until}"),
        (Restriction::Mute, _) => format!("muted {subject}{until}"),
        _ => "asks to join".to_owned(),
    }
}

/// A length of time in the largest unit that says it exactly.
pub fn span(ms: u64) -> String {
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1_000, "s")];
    let (size, unit) = units.into_iter().find(|(size, _)| ms.is_multiple_of(*size)).unwrap_or((1, "ms"));
    format!("{} {unit}", ms / size)
}

/// A moment, by this machine's time zone.
pub fn moment(stamp_ms: u64) -> String {
    time(TimeZone::system(), stamp_ms)
}

/// Date, time and offset, as a line of text can have them and as programs read them (RFC 3339).
fn time(zone: TimeZone, stamp_ms: u64) -> String {
    let at = crate::timestamp(stamp_ms).map(|at| at.to_zoned_datetime(zone));
    at.map_or_else(|| format!("{stamp_ms} ms"), |at| at.strftime("%Y-%m-%d %H:%M:%S%:z").to_string())
}

#[cfg(test)]
mod tests {
    use stentor_proto::{record, v1::EventHeader};

    use super::*;

    #[test]
    fn kinds_have_the_names_of_the_public_face() {
        for (name, kind) in [
            ("message", EventKind::Message),
            ("action", EventKind::Action),
            ("created", EventKind::Created),
            ("participant_added", EventKind::ParticipantAdded),
        ] {
            assert_eq!(kind_name(kind), name);
            assert_eq!(kind_from_name(name).unwrap(), kind);
        }
        assert!(kind_from_name("unspecified").is_err() && kind_from_name("dance").is_err());
    }

    #[test]
    fn nothing_that_was_written_steers_a_terminal() {
        let (kind, sender) = (EventKind::Message.into(), "eve\u{202e}nna".into());
        let header = EventHeader { kind, sender, ..EventHeader::default() };
        let line =
            human(&record::Event { header, body: "pay\x1b[2J\n\u{202e}001".into() }.into(), &Descriptions::default());
        assert!(line.contains("eve\\u{202e}nna") && line.ends_with("pay␛[2J ⏎ \\u{202e}001"), "{line}");
    }

    #[test]
    fn times_have_a_date_and_say_their_offset() {
        let tokyo = TimeZone::fixed(jiff::tz::offset(9));
        assert_eq!(time(tokyo.clone(), 1_700_000_000_123), "2023-11-15 07:13:20+09:00");
        assert_eq!(time(TimeZone::UTC, 1_700_000_000_123), "2023-11-14 22:13:20+00:00");
        assert_eq!(time(tokyo, u64::MAX), format!("{} ms", u64::MAX));
    }
}
