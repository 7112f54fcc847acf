//! Structured messages: polls, locations, contacts, stickers and cards. Each is JSON with its own content type
//! (docs/sdks/api/messages.md, "Content types"). Parsing rejects invalid content, including links with a scheme that a
//! browser would execute.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stentor_content::entities::{POLL_OPTIONS, is_link};

use crate::{ClientError, Message};

/// The prefix and suffix of a content type, around the content's name.
const AROUND: [&str; 2] = ["application/vnd.stentor.", "+json"];
/// The most buttons of a card.
const BUTTONS: usize = 25;

/// The content of a structured message. Omitted texts are empty.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "name", content = "body", rename_all = "lowercase")]
#[non_exhaustive]
pub enum Content {
    /// A question on which participants vote.
    Poll {
        /// The question.
        question: String,
        /// The options, at most 100.
        options: Vec<String>,
        /// How many options a voter may choose.
        #[serde(default = "one")]
        choices: u32,
        /// When the poll ends automatically; 0 means never.
        #[serde(default)]
        ends_ms: u64,
    },
    /// A place. The sender updates a live location by editing the message.
    Location {
        /// Degrees north.
        latitude: f64,
        /// Degrees east.
        longitude: f64,
        /// The name of the place.
        #[serde(default)]
        name: String,
        /// Until when the location is live; 0 means that it is static.
        #[serde(default)]
        live_until_ms: u64,
    },
    /// A contact card.
    Contact {
        /// The name.
        name: String,
        /// The user id in this app.
        #[serde(default)]
        user: String,
        /// The telephone number.
        #[serde(default)]
        phone: String,
        /// The e-mail address.
        #[serde(default)]
        email: String,
    },
    /// A sticker.
    Sticker {
        /// A URL or an application-defined id.
        picture: String,
        /// A fallback for clients that cannot show the picture.
        #[serde(default)]
        emoji: String,
    },
    /// A text with buttons.
    Card {
        /// The title.
        title: String,
        /// The text below the title.
        #[serde(default)]
        text: String,
        /// The buttons, at most 25.
        #[serde(default)]
        buttons: Vec<Button>,
    },
    /// An invitation to another conversation; see [`crate::Client::invite`].
    Invitation {
        /// The token for [`crate::Client::join`].
        token: String,
        /// The conversation's title, as given by the sender.
        #[serde(default)]
        title: String,
    },
    /// A button press, sent as a reply to the card.
    Press {
        /// The button's id.
        button: String,
    },
}

/// A button of a card. It has an id or a URL.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Button {
    /// The text on the button.
    pub label: String,
    /// The id that [`Content::Press`] reports.
    pub id: String,
    /// The URL that the button opens: http, https, mailto or tel.
    pub url: String,
}

fn one() -> u32 {
    1
}

impl Content {
    /// Parses the content of an event. Returns `None` for other content types and for an invalid body.
    pub fn read(content_type: &str, body: &[u8]) -> Option<Self> {
        let content_type = content_type.to_ascii_lowercase();
        let name = content_type.strip_prefix(AROUND[0])?.strip_suffix(AROUND[1])?;
        let body: Value = serde_json::from_slice(body).ok()?;
        Self::deserialize(json!({ "name": name, "body": body })).ok().filter(|content| content.check().is_ok())
    }

    /// Encodes the content as a message.
    ///
    /// # Errors
    /// [`ClientError::Config`] names the rule that the content breaks.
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
