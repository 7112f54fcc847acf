//! `stentor card`: task lists and calendar events.

pub(crate) mod args;

use std::io::{self, Write};

use jiff::{
    Timestamp,
    civil::{Date, DateTime},
    tz::TimeZone,
};
use serde_json::{Value, json};
use stentor_cli_core::{
    api::{Api, checked},
    context,
    event_line::{
        cards::{self as body, list, text},
        short,
    },
    failure::Failure,
    output::{Output, gone},
    route::Route,
    text::one_line,
};
use stentor_engine::conversation::relate::card::ATTENDEES_AT_ONCE;
use stentor_proto::{
    method::{cards, messages},
    reason::Reason,
    v1::{
        Attendance, CardState, ChangeTaskRequest, EditRequest, GetCalendarFileRequest, GetCardsRequest, HistoryRequest,
        RespondRequest, Send, event::Content,
    },
};

use self::args::{CardVerb, EventArgs};
use crate::message::tell;

/// Calls the verb.
pub(crate) async fn run(verb: CardVerb, output: Output) -> Result<(), Failure> {
    let at = verb.at();
    let (api, conversation) = (Api::new(&context::api(&at.context)?)?, checked(at.conversation.clone())?);
    if matches!(verb, CardVerb::Tasks { .. } | CardVerb::Event(_)) {
        // The server would refuse it too, but only after it has seen the text.
        let route = Route::to(&api, &at.context, &conversation).await?;
        let refused = Failure::Refused(Reason::EncryptionRequired.with("an encrypted conversation takes no cards"));
        let allowed = if route.client().is_some() { Err(refused) } else { Ok(()) };
        route.finish(allowed).await?;
    }
    Box::pin(call(&api, conversation, verb, output)).await
}

async fn call(api: &Api, conversation: String, verb: CardVerb, output: Output) -> Result<(), Failure> {
    let change = |seq, task| ChangeTaskRequest { conversation: conversation.clone(), seq, task, ..Default::default() };
    let seq = match verb {
        CardVerb::Tasks { title, tasks, update, .. } => {
            let before = if let Some(seq) = update { read(api, &conversation, seq).await?.1 } else { Value::Null };
            let list = json!({ "title": title, "tasks": with_ids(&tasks, list(&before, "tasks")) });
            send(api, conversation, ("tasks", &list), update).await?
        }
        CardVerb::Event(args) => send(api, conversation, ("event", &event(&args)?), args.update).await?,
        CardVerb::Tick { card, task, remove } => {
            let request = ChangeTaskRequest { done: Some(!remove), ..change(card.seq, task) };
            api.call::<cards::ChangeTask>(request).await?.seq
        }
        CardVerb::Assign { card, task, assignee } => {
            let request = ChangeTaskRequest { assignee: Some(assignee.unwrap_or_default()), ..change(card.seq, task) };
            api.call::<cards::ChangeTask>(request).await?.seq
        }
        CardVerb::Respond { card, response } => {
            let request =
                RespondRequest { conversation, seq: card.seq, attendance: response as i32, ..Default::default() };
            api.call::<cards::Respond>(request).await?.seq
        }
        CardVerb::Show(card) => return Box::pin(show(api, &conversation, card.seq, output)).await,
        CardVerb::Ics(card) => {
            let file =
                api.call::<cards::GetCalendarFile>(GetCalendarFileRequest { conversation, seq: card.seq }).await?;
            return match output.json() {
                true => output.value(&json!({ "name": file.name, "text": file.text })),
                // With its own line ends. It has no other control characters.
                false => io::stdout().write_all(file.text.as_bytes()).map_err(gone),
            };
        }
    };
    tell(output, seq)
}

/// Sends a card, or puts it in the place of an earlier one. Returns the seq of the new event.
async fn send(
    api: &Api,
    conversation: String,
    (name, card): (&str, &Value),
    update: Option<u64>,
) -> Result<u64, Failure> {
    let (content_type, body) = (format!("application/vnd.stentor.{name}+json"), card.to_string().into());
    let Some(seq) = update else {
        return Ok(api.call::<messages::Send>(Send { conversation, content_type, body, ..Send::default() }).await?.seq);
    };
    Ok(api
        .call::<messages::Edit>(EditRequest { conversation, seq, content_type, body, ..Default::default() })
        .await?
        .seq)
}

async fn read(api: &Api, conversation: &str, seq: u64) -> Result<(&'static str, Value), Failure> {
    let (conversation, after_seq) = (conversation.to_owned(), Some(seq.saturating_sub(1)));
    let request = HistoryRequest { conversation, after_seq, limit: 1, ..HistoryRequest::default() };
    let sent = api.call::<messages::History>(request).await?.events.pop().unwrap_or_default();
    let card = match &sent.content {
        Some(Content::Body(bytes)) if sent.seq == seq && sent.kind != 0 => body::read(&sent.content_type, bytes),
        _ => None,
    };
    card.ok_or_else(|| Failure::misuse(format_args!("event {seq} is no card")))
}

/// A task keeps the id of an earlier one with its text. The others get numbers above all earlier ids.
fn with_ids(texts: &[String], before: &[Value]) -> Vec<Value> {
    let numbers = before.iter().filter_map(|task| text(task, "id").parse::<u32>().ok());
    let (mut last, mut unused) = (u64::from(numbers.max().unwrap_or_default()), Vec::from_iter(before));
    let task = |wanted: &String| {
        let id = match unused.iter().position(|task| text(task, "text") == wanted.as_str()) {
            Some(at) => text(unused.remove(at), "id").to_owned(),
            None => {
                last += 1;
                last.to_string()
            }
        };
        json!({ "id": id, "text": wanted })
    };
    texts.iter().map(task).collect()
}

fn event(args: &EventArgs) -> Result<Value, Failure> {
    let unknown = |_| Failure::misuse(format_args!("there is no time zone {:?}", args.zone));
    let (zone, all_day) = (TimeZone::get(&args.zone).map_err(unknown)?, is_date(&args.start));
    let ms = |option: &str, time: &str, is_end: bool| {
        let invalid = |error| Failure::misuse(format_args!("{option} {time:?}: {error}"));
        instant(time, &zone, is_end).map(Timestamp::as_millisecond).map_err(invalid)
    };
    let mut card = json!({ "title": args.title, "start_ms": ms("--start", &args.start, false)?, "zone": args.zone });
    let end_ms = args.end.as_deref().map(|end| ms("--end", end, true)).transpose()?;
    for (key, value) in [
        ("end_ms", json!(end_ms)),
        ("all_day", json!(all_day.then_some(true))),
        ("location", json!(args.location)),
        ("description", json!(args.description)),
        ("remind_before_ms", json!(args.remind.map(|before| before.as_millis() as u64))),
    ] {
        if !value.is_null() {
            card[key] = value;
        }
    }
    Ok(card)
}

fn is_date(time: &str) -> bool {
    !time.contains(['T', 't', ' '])
}

/// A date as an end means the end of that day. A time that a change of summer time skips or repeats needs its offset.
fn instant(time: &str, zone: &TimeZone, is_end: bool) -> Result<Timestamp, jiff::Error> {
    if is_date(time) {
        let date: Date = time.parse()?;
        let date = if is_end { date.tomorrow()? } else { date };
        return zone.to_ambiguous_timestamp(date.at(0, 0, 0, 0)).compatible();
    }
    time.parse().or_else(|_| zone.to_ambiguous_timestamp(time.parse::<DateTime>()?).unambiguous())
}

/// The state with all its attendees.
async fn state(api: &Api, conversation: &str, seq: u64) -> Result<CardState, Failure> {
    let mut all = Vec::new();
    let mut request = GetCardsRequest { conversation: conversation.into(), seqs: vec![seq], ..Default::default() };
    loop {
        let mut page = api.call::<cards::Get>(request.clone()).await?.cards.pop().unwrap_or_default();
        let next = page.attendees.get(ATTENDEES_AT_ONCE - 1).map(|last| last.user.clone());
        all.append(&mut page.attendees);
        let Some(next) = next else { return Ok(CardState { attendees: all, ..page }) };
        request.attendees_after = next;
    }
}

async fn show(api: &Api, conversation: &str, seq: u64, output: Output) -> Result<(), Failure> {
    let ((name, mut card), state) = (read(api, conversation, seq).await?, state(api, conversation, seq).await?);
    let mut lines = vec![if name == "tasks" { text(&card, "title").to_owned() } else { body::words(name, &card) }];
    if name == "tasks" {
        let mut tasks = Vec::new();
        for task in list(&card, "tasks") {
            let (id, words) = (text(task, "id"), text(task, "text"));
            let known = state.tasks.iter().find(|known| known.task == id).cloned().unwrap_or_default();
            let note =
                |what: &str, user: &str| if user.is_empty() { String::new() } else { format!("  ({what} {user})") };
            let notes = note("for", &known.assignee) + &note("done by", &known.done_by);
            lines.push(format!("[{}] {id}  {words}{notes}", if known.done { 'x' } else { ' ' }));
            tasks.push(json!({ "id": id, "text": words, "done": known.done, "done_by": known.done_by, "assignee": known.assignee }));
        }
        card["tasks"] = tasks.into();
    } else if name == "event" {
        use Attendance::{Accepted, Declined, Tentative};
        for (wanted, count) in [(Accepted, state.accepted), (Tentative, state.tentative), (Declined, state.declined)] {
            let users: Vec<&str> =
                state.attendees.iter().filter(|it| it.attendance() == wanted).map(|it| it.user.as_str()).collect();
            let key = short(wanted.as_str_name(), "ATTENDANCE_");
            lines.push(format!("{key} ({count}): {}", users.join(", ")).trim_end().to_owned());
            card[key] = json!({ "count": count, "users": users });
        }
    }
    (card["seq"], card["type"]) = (seq.into(), name.into());
    output.result(&card, &lines.iter().map(|line| one_line(line)).collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_updated_list_keeps_the_ids_of_its_texts_and_reuses_no_other() {
        let texts = |texts: &[&str]| texts.iter().map(ToString::to_string).collect::<Vec<_>>();
        let before = with_ids(&texts(&["milk", "tea", "tea", "jam"]), &[]);
        let after = with_ids(&texts(&["tea", "bread", "milk", "tea"]), &before);
        assert_eq!(after.iter().map(|task| text(task, "id")).collect::<Vec<_>>(), ["2", "5", "1", "3"]);
    }

    #[test]
    fn a_time_is_in_its_zone_and_must_be_unambiguous() {
        let berlin = TimeZone::get("Europe/Berlin").unwrap();
        let utc = |time: &str, is_end| instant(time, &berlin, is_end).ok().map(|at| at.to_string());
        assert_eq!(utc("2027-07-01T09:30", false).unwrap(), "2027-07-01T07:30:00Z");
        assert_eq!(utc("2027-03-28", false).unwrap(), "2027-03-27T23:00:00Z");
        assert_eq!(utc("2027-03-28", true).unwrap(), "2027-03-28T22:00:00Z");
        assert_eq!(utc("2027-10-31T02:30+01:00", false).unwrap(), "2027-10-31T01:30:00Z");
        for bad in ["2027-03-28T02:30", "2027-10-31T02:30", "tomorrow", "2027-02-30"] {
            assert_eq!(utc(bad, false), None, "{bad}");
        }
    }
}
