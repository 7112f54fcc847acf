//! Builds a message's text with its entities from the markup of other products, and makes both fit a message's limits.

use stentor_proto::{
    Message,
    v1::{EntityKind, TextEntity},
};

use crate::entities::{self, is_link};

/// The longest start of a text that has at most so many bytes.
pub fn prefix(text: &str, max_bytes: usize) -> &str {
    (0..=max_bytes.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}

/// A text with its entities.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Text {
    /// The text without markup.
    pub body: String,
    /// They can exceed the limits of a message until [`Text::fit`] is called.
    pub entities: Vec<TextEntity>,
}

impl Text {
    /// Appends plain text.
    pub fn push(&mut self, text: &str) {
        self.body.push_str(text);
    }

    /// Appends text on a line of its own.
    pub fn push_line(&mut self, text: &str) {
        if !self.body.is_empty() && !self.body.ends_with('\n') {
            self.body.push('\n');
        }
        self.push(text);
    }

    /// Appends text that is one entity.
    pub fn push_marked(&mut self, text: &str, kind: EntityKind, value: &str) {
        let start = self.body.len();
        self.push(text);
        self.mark(start, kind, value);
    }

    /// Makes the text from byte `start` on an entity.
    pub fn mark(&mut self, start: usize, kind: EntityKind, value: &str) {
        let (start, length) = (start as u32, self.body.len().saturating_sub(start) as u32);
        if length > 0 {
            self.entities.push(TextEntity { kind: kind.into(), start, length, value: value.to_owned() });
        }
    }

    /// Appends a link. An address that a reader may not open stays visible as plain text.
    pub fn push_link(&mut self, label: &str, address: &str) {
        if is_link(address) {
            self.push_marked(label, EntityKind::Link, address);
        } else if label == address {
            self.push(label);
        } else {
            self.push(&format!("{label} ({address})"));
        }
    }

    /// Removes white space at both ends. Code keeps the indentation of its first line.
    pub fn trim(&mut self) {
        let end = self.body.trim_end().len();
        let code = self.entities.iter().filter(|it| it.kind() == EntityKind::Code).map(|it| it.start as usize);
        let start = code.fold(self.body.len() - self.body.trim_start().len(), usize::min);
        self.keep(start.min(end), end);
    }

    /// Cuts a text of more than `max_bytes`, and ends it with an ellipsis.
    pub fn shorten(&mut self, max_bytes: usize) {
        if self.body.len() > max_bytes {
            let room = max_bytes.saturating_sub('…'.len_utf8());
            self.keep(0, prefix(&self.body, room).len());
            self.body.push('…');
        }
    }

    fn keep(&mut self, start: usize, end: usize) {
        self.body.truncate(end);
        self.body.drain(..start);
        let moved = |at: usize| (at.clamp(start, end) - start) as u32;
        self.entities.retain_mut(|entity| {
            let (from, to) = (moved(entity.start as usize), moved(end_of(entity)));
            (entity.start, entity.length) = (from, to - from);
            to > from
        });
    }

    /// Drops invalid entities, and the least important ones beyond a message's limits. `reserved` bytes stay free for its
    /// fields. A link that loses its entity gets its address in brackets, so the text can grow.
    pub fn fit(&mut self, reserved: usize) {
        let mut all = std::mem::take(&mut self.entities);
        all.retain(|entity| entities::check_one(0, entity, &self.body).is_ok());
        // A rank compares a link with its label, which takes too long for each comparison.
        all.sort_by_cached_key(|entity| (self.rank(entity), entity.start, entity.length, entity.kind));
        all.dedup();
        let (mut room, mut addresses) = (entities::BYTES.saturating_sub(reserved), Vec::new());
        for entity in all {
            // Shifted offsets can take more bytes.
            let bytes = entity.encoded_len() + if entity.start == 0 { 4 } else { 3 };
            if self.entities.len() < entities::ENTITIES && bytes <= room {
                room -= bytes;
                self.entities.push(entity);
            } else if entity.kind() == EntityKind::Link && !self.shows_address(&entity) {
                addresses.push((end_of(&entity), format!(" ({})", entity.value)));
            }
        }
        self.insert(addresses);
        self.entities.sort_by_key(|entity| (entity.start, u32::MAX - entity.length));
    }

    /// Entities with a lower rank are kept first.
    fn rank(&self, entity: &TextEntity) -> u8 {
        match entity.kind() {
            EntityKind::Spoiler => 0,
            EntityKind::Mention | EntityKind::MentionAll => 1,
            EntityKind::Link if self.shows_address(entity) => 5,
            EntityKind::Link => 2,
            EntityKind::Code | EntityKind::Strikethrough => 3,
            _ => 4,
        }
    }

    fn shows_address(&self, link: &TextEntity) -> bool {
        let label = self.body.get(link.start as usize..end_of(link));
        label.is_some_and(|label| link.value == label || link.value.strip_prefix("http://") == Some(label))
    }

    /// Inserts texts at byte offsets. A spoiler also covers what is inserted at its end.
    fn insert(&mut self, mut texts: Vec<(usize, String)>) {
        texts.sort();
        let moved = |at: usize, is_after: bool| {
            let before = texts.iter().take_while(|(place, _)| *place < at + usize::from(is_after));
            (at + before.map(|(_, text)| text.len()).sum::<usize>()) as u32
        };
        for entity in &mut self.entities {
            let end = moved(end_of(entity), entity.kind() == EntityKind::Spoiler);
            entity.start = moved(entity.start as usize, true);
            entity.length = end - entity.start;
        }
        let (old, mut done) = (std::mem::take(&mut self.body), 0);
        for (place, text) in &texts {
            self.body.extend([&old[done..*place], text.as_str()]);
            done = *place;
        }
        self.body.push_str(&old[done..]);
    }

    /// The text of each entity with its kind and value, for tests and diagnostics.
    pub fn spans(&self) -> Vec<(EntityKind, &str, &str)> {
        let text = |entity: &TextEntity| self.body.get(entity.start as usize..end_of(entity)).unwrap_or_default();
        self.entities.iter().map(|entity| (entity.kind(), text(entity), entity.value.as_str())).collect()
    }
}

/// The byte after an entity.
pub fn end_of(entity: &TextEntity) -> usize {
    entity.start as usize + entity.length as usize
}

/// The length of the user id at the start of `text`, which follows an `@`. A final `.` or `-` belongs to the sentence.
pub fn name_length(text: &str) -> usize {
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_';
    let run = text.bytes().take_while(|byte| is_word(byte) || b".-".contains(byte)).count();
    if text.as_bytes().first().is_some_and(is_word) { text[..run].trim_end_matches(['.', '-']).len() } else { 0 }
}

/// Unicode's Default_Ignorable_Code_Point outside the category of formats, and the blank of Braille. The stored index of
/// the directory depends on this list.
pub fn is_ignorable(c: char) -> bool {
    matches!(c,
        '\u{34f}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{180b}'..='\u{180f}' | '\u{2065}'
        | '\u{2800}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' | '\u{ffa0}' | '\u{fff0}'..='\u{fff8}'
        | '\u{e0000}'..='\u{e0fff}')
}

#[cfg(test)]
mod tests {
    use EntityKind::{Bold, Code, Link, Mention, Spoiler};

    use super::*;

    #[test]
    fn trimming_and_shortening_move_the_entities() {
        let mut text = Text::default();
        text.push_marked(" \n", Bold, "");
        text.push_marked(" äöüäöü ", Bold, "");
        text.trim();
        assert_eq!(text.spans(), [(Bold, "äöüäöü", "")]);
        text.shorten(8);
        assert_eq!((text.body.as_str(), text.spans()), ("äö…", vec![(Bold, "äö", "")]));

        let mut code = Text::default();
        code.push_marked("  a\n  b\n", Code, "");
        code.trim();
        assert_eq!(code.body, "  a\n  b");
    }

    #[test]
    fn styles_give_way_to_mentions_and_a_long_link_shows_its_address() {
        let address = format!("https://example.org/{}", "x".repeat(3_000));
        let mut text = Text::default();
        (0..200).for_each(|_| text.push_marked("b", Bold, ""));
        text.push_link("graph", &address);
        text.mark(200, Spoiler, "");
        text.push_marked("@ann", Mention, "ann");
        text.push_marked("!", Link, "javascript:alert(1)");
        text.fit(0);
        assert_eq!(entities::check(&text.entities, text.body.as_bytes()), Ok(()));
        assert_eq!(text.entities.len(), 100);
        assert_eq!(
            text.spans()[98..],
            [(Spoiler, format!("graph ({address})").as_str(), ""), (Mention, "@ann", "ann")]
        );
    }
}
