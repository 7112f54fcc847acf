//! Describes polls, locations, edits, reactions and the like in text. The caller escapes the result for display.

use stentor_client::{
    Event,
    content::{Button, Content},
};

use super::moment;

/// A user as people read it: one who is erased has no name.
pub fn name(user: &str) -> &str {
    if user.is_empty() { "(erased)" } else { user }
}

/// What a message of a known type says.
pub fn content(event: &Event) -> Option<String> {
    if let Some(cause) = event.undecryptable() {
        return Some(super::encryption::undecryptable(cause));
    }
    if let Some((name, card)) = super::cards::read(&event.content_type, &event.body) {
        return Some(super::cards::words(name, &card));
    }
    let mut parts = match Content::read(&event.content_type, &event.body)? {
        Content::Poll { question, options, ends_ms, .. } => {
            let result = event.related.as_ref().and_then(|related| related.poll.clone()).unwrap_or_default();
            let option =
                |(at, option)| format!("{}) {option}: {}", at + 1, result.votes.get::<usize>(at).unwrap_or(&0));
            let end = if result.ended { "ended".into() } else { until("open", ends_ms) };
            [vec![format!("poll: {question}")], options.iter().enumerate().map(option).collect(), vec![end]].concat()
        }
        Content::Location { latitude, longitude, name, live_until_ms } => {
            vec![format!("location: {latitude}, {longitude}"), name, until("live", live_until_ms)]
        }
        Content::Contact { name, user, phone, email } => vec![format!("contact: {name}"), user, phone, email],
        Content::Sticker { picture, emoji } => vec![format!("sticker: {picture}"), emoji],
        Content::Card { title, text, buttons } => {
            let button = |Button { label, id, url }| format!("[{label}: {}]", if url.is_empty() { id } else { url });
            [format!("card: {title}"), text].into_iter().chain(buttons.into_iter().map(button)).collect()
        }
        Content::Press { button } => vec![format!("pressed {button}")],
        Content::Invitation { token, title } => vec![format!("invitation: {title}"), format!("join by {token}")],
        _ => return None,
    };
    parts.retain(|part| !part.is_empty());
    Some(parts.join(" · "))
}

fn until(what: &str, ms: u64) -> String {
    if ms > 0 { format!("{what} until {}", moment(ms)) } else { String::new() }
}

/// What stands behind a message.
pub fn notes(event: &Event) -> String {
    let Some(related) = &event.related else { return String::new() };
    let mut notes = String::new();
    let extras = event.extras();
    notes += if extras.system { " (system)" } else { "" };
    notes += if extras.silent { " (silent)" } else { "" };
    for (name, value) in &extras.fields {
        notes += &super::bots::field(name, value).unwrap_or_else(|| format!("  {name}={value}"));
    }
    notes += if related.edited { " (edited)" } else { "" };
    notes += if related.pinned { " (pinned)" } else { "" };
    related.reactions.iter().for_each(|it| notes += &format!("  {} {}", it.reaction, it.count));
    match (related.replies, related.unread_replies) {
        (0, _) => notes,
        (all, 0) => format!("{notes}  (replies: {all})"),
        (all, unread) => format!("{notes}  (replies: {all}, {unread} unread)"),
    }
}
