//! Messages that are no text: polls, locations, contacts, stickers and cards, each as JSON under a content type of its own
//! (docs/api.md, "Content types"). Must never give an application one that it cannot show, nor a link that a browser would run.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stentor_engine::entities::{POLL_OPTIONS, is_link};

use crate::{ClientError, Message};

/// What stands around the name of a content in its content type.
const AROUND: [&str; 2] = ["application/vnd.stentor.", "+json"];
/// Buttons of a card.
const BUTTONS: usize = 25;

/// What a message of one of these types says. Texts that are left out are empty.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "name", content = "body", rename_all = "lowercase")]
#[non_exhaustive]
pub enum Content {
    /// A question on which participants vote.
    Poll {
        /// The question.
        question: String,
        /// What one may choose, 100 at most.
        options: Vec<String>,
        /// How many of them.
        #[serde(default = "one")]
        choices: u32,
        /// When it ends by itself; 0: it does not.
        #[serde(default)]
        ends_ms: u64,
    },
    /// A place. Its sender moves a live one by editing the message.
    Location {
        /// Degrees north.
        latitude: f64,
        /// Degrees east.
        longitude: f64,
        /// What is there.
        #[serde(default)]
        name: String,
        /// It follows its sender until then; 0: it is not live.
        #[serde(default)]
        live_until_ms: u64,
    },
    /// Somebody's card.
    Contact {
        /// The name.
        name: String,
        /// The id in this app.
        #[serde(default)]
        user: String,
        /// The telephone number.
        #[serde(default)]
        phone: String,
        /// The e-mail address.
        #[serde(default)]
        email: String,
    },
    /// A picture of a set.
    Sticker {
        /// An address, or an id that the application knows.
        picture: String,
        /// What stands for it where it cannot be shown.
        #[serde(default)]
        emoji: String,
    },
    /// A text with buttons.
    Card {
        /// Its title.
        title: String,
        /// What stands below.
        #[serde(default)]
        text: String,
        /// 25 at most.
        #[serde(default)]
        buttons: Vec<Button>,
    },
    /// A way into another conversation; see [`crate::Client::invite`].
    Invitation {
        /// For [`crate::Client::join`].
        token: String,
        /// What its sender calls the conversation.
        #[serde(default)]
        title: String,
    },
    /// A button was pressed; it is sent as a reply to the card.
    Press {
        /// The button's id.
        button: String,
    },
}

/// A button of a card. It has an id or an address.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Button {
    /// What stands on it.
    pub label: String,
    /// What a [`Content::Press`] names.
    pub id: String,
    /// What it opens: http, https, mailto or tel.
    pub url: String,
}

fn one() -> u32 {
    1
}

impl Content {
    /// What an event says; `None` for any other content type, and for a body that is not what its type says.
    pub fn read(content_type: &str, body: &[u8]) -> Option<Self> {
        let content_type = content_type.to_ascii_lowercase();
        let name = content_type.strip_prefix(AROUND[0])?.strip_suffix(AROUND[1])?;
        let body: Value = serde_json::from_slice(body).ok()?;
        Self::deserialize(json!({ "name": name, "body": body })).ok().filter(|content| content.check().is_ok())
    }

    /// The message that says it.
    ///
    /// # Errors
    /// [`ClientError::Config`] with what is wrong.
    pub fn message(&self) -> Result<Message, ClientError> {
        self.check().map_err(|rule| ClientError::Config(rule.into()))?;
        let (told, [before, behind]) = (json!(self), AROUND);
        let name = told["name"].as_str().unwrap_or_default();
        Ok(Message::bytes(format!("{before}{name}{behind}"), told["body"].to_string()))
    }

    fn check(&self) -> Result<(), &'static str> {
        let says = |text: &String| !text.trim().is_empty();
        let is_button =
            |it: &Button| says(&it.label) && if it.url.is_empty() { says(&it.id) } else { is_link(&it.url) };
        let (holds, rule) = match self {
            Self::Poll { question, options, choices, .. } => (
                says(question)
                    && (1..=POLL_OPTIONS as usize).contains(&options.len())
                    && options.iter().all(says)
                    && *choices > 0,
                "a poll has a question, 1 to 100 options that say something, and at least one choice",
            ),
            Self::Location { latitude, longitude, .. } => (
                latitude.abs() <= 90.0 && longitude.abs() <= 180.0,
                "a latitude is -90 to 90 degrees, and a longitude -180 to 180",
            ),
            Self::Contact { name, .. } => (says(name), "a contact has a name"),
            Self::Sticker { picture, .. } => (says(picture), "a sticker has a picture"),
            Self::Card { title, buttons, .. } => (
                says(title) && buttons.len() <= BUTTONS && buttons.iter().all(is_button),
                "a card has a title and up to 25 buttons, each with a label, and an id or a link",
            ),
            Self::Invitation { token, .. } => (says(token), "an invitation has a token"),
            Self::Press { button } => (says(button), "a press names a button"),
        };
        if holds { Ok(()) } else { Err(rule) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(name: &str, body: &str) -> Option<Content> {
        Content::read(&format!("application/vnd.stentor.{name}+json"), body.as_bytes())
    }

    #[test]
    fn each_content_needs_few_keys_and_comes_back_as_it_was() {
        for (name, body) in [
            ("poll", r#"{"question":"tea?","options":["yes"]}"#),
            ("location", r#"{"latitude":-33.5,"longitude":151,"of_a_later_release":1}"#),
            ("contact", r#"{"name":"Bob"}"#),
            ("sticker", r#"{"picture":"cats/7"}"#),
            ("card", r#"{"title":"Deploy?","buttons":[{"label":"Yes","id":"y"},{"label":"Log","url":"https://a.b"}]}"#),
            ("press", r#"{"button":"y"}"#),
        ] {
            let content = read(name, body).expect(name);
            let message = content.message().unwrap();
            assert_eq!(Content::read(&message.content_type, &message.body), Some(content));
        }
    }

    #[test]
    fn what_cannot_be_shown_is_none() {
        for (name, body) in [
            ("location", r#"{"latitude":91,"longitude":0}"#),
            ("location", r#"{"name":"here"}"#),
            ("card", r#"{"title":"x","buttons":[{"label":"Go","id":"go","url":"javascript:alert(1)"}]}"#),
            ("contact", "{"),
            ("hologram", "{}"),
        ] {
            assert_eq!(read(name, body), None, "{body}");
        }
        let nowhere = Content::Location { latitude: f64::NAN, longitude: 0.0, name: String::new(), live_until_ms: 0 };
        assert!(nowhere.message().is_err());
    }
}
