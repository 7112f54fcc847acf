//! Presence and typing indicators, shown only while the information is recent.

use std::collections::{BTreeSet, HashMap};

use ratatui::style::{Color, Style};
use stentor_client::{ConversationId, PresenceState, UserPresence};

use super::lines::DIM;

/// What a signal carries whose sender is typing. Its body is empty.
pub(crate) const TYPING: &str = "application/x-typing";
/// Somebody who types says so this often, in ms.
pub(crate) const SAY_TYPING_MS: u64 = 3_000;
/// For so long it is believed, in ms.
const TYPING_MS: u64 = 5_000;
/// Partners of direct conversations that are watched: those who wrote last.
const PARTNERS: usize = 200;

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct People {
    seen: HashMap<String, UserPresence>,
    typing: Vec<(ConversationId, String, u64)>,
    /// Who is watched.
    pub(super) watched: BTreeSet<String>,
}

impl People {
    pub(crate) fn told(&mut self, users: Vec<UserPresence>) {
        self.seen.extend(users.into_iter().map(|user| (user.user.clone(), user)));
    }

    /// Nothing that was told before holds without a connection.
    pub(crate) fn forget(&mut self) {
        self.seen.clear();
        self.typing.clear();
    }

    pub(crate) fn types(&mut self, conversation: ConversationId, user: String, now_ms: u64) {
        self.stops(&conversation, &user);
        self.typing.push((conversation, user, now_ms + TYPING_MS));
    }

    /// Has written, or pauses.
    pub(crate) fn stops(&mut self, conversation: &ConversationId, user: &str) {
        self.typing.retain(|(of, who, _)| of != conversation || who != user);
    }

    /// "bob is typing…", if somebody is.
    pub(crate) fn typing(&self, conversation: &ConversationId, now_ms: u64) -> Option<String> {
        let here = self.typing.iter().filter(|(of, _, until)| of == conversation && *until > now_ms);
        let names: Vec<&str> = here.map(|(_, who, _)| who.as_str()).collect();
        match names[..] {
            [] => None,
            [one] => Some(format!("{one} is typing…")),
            [one, other] => Some(format!("{one} and {other} are typing…")),
            _ => Some(format!("{} people are typing…", names.len())),
        }
    }

    pub(crate) fn get(&self, user: &str) -> Option<&UserPresence> {
        self.seen.get(user)
    }

    /// The mark of somebody's state.
    pub(crate) fn dot(&self, user: &str) -> Option<(&'static str, Style)> {
        Some(match self.get(user)?.state() {
            PresenceState::Online => ("● ", Style::new().fg(Color::Green)),
            PresenceState::Away => ("◐ ", Style::new().fg(Color::Yellow)),
            PresenceState::Busy => ("● ", Style::new().fg(Color::Red)),
            _ => ("○ ", DIM),
        })
    }
}

/// The other user of a direct conversation.
pub(crate) fn partner<'c>(conversation: &'c ConversationId, me: &str) -> Option<&'c str> {
    let (one, other) = conversation.direct_users()?;
    Some(if one == me { other } else { one })
}

/// Whom to watch: partners of direct conversations, in the order in which those are shown.
pub(super) fn partners<'c>(order: impl Iterator<Item = &'c ConversationId>, me: &str) -> BTreeSet<String> {
    order.filter_map(|id| partner(id, me)).take(PARTNERS).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(text: &str) -> ConversationId {
        ConversationId::new(text).unwrap()
    }

    #[test]
    fn typing_ends_by_itself_or_with_a_message() {
        let mut people = People::default();
        people.types(id("c"), "bob".into(), 1_000);
        people.types(id("c"), "bob".into(), 2_000);
        people.types(id("d"), "eve".into(), 2_000);
        assert_eq!(people.typing(&id("c"), 6_000).unwrap(), "bob is typing…");
        assert_eq!(people.typing(&id("c"), 7_000), None);
        people.stops(&id("d"), "eve");
        assert_eq!(people.typing(&id("d"), 3_000), None);
    }

    #[test]
    fn partners_of_direct_conversations_are_watched() {
        let order = [id("direct/ann/bob"), id("g"), id("direct/bob/cid")];
        assert_eq!(partners(order.iter(), "bob"), BTreeSet::from(["ann".to_owned(), "cid".to_owned()]));
    }
}
