//! Describes a bot's buttons and private answers in text. The caller escapes the result for display.

use serde::Deserialize;
use stentor_client::Signal;

/// The message field with the buttons under a bot's message.
pub const BUTTONS: &str = "stentor.buttons";
const KEYBOARD: &str = "stentor.keyboard";
const STREAM: &str = "stentor.stream";
const ANSWER: &str = "application/vnd.stentor.bot-answer+json";

#[derive(Deserialize)]
struct Rows {
    #[serde(default)]
    rows: Vec<Vec<Button>>,
}

#[derive(Deserialize)]
struct Button {
    text: String,
    data: Option<String>,
    url: Option<String>,
    app: Option<String>,
}

impl Button {
    fn words(self) -> String {
        let mini_app = self.app.map(|_| "mini-app".to_owned());
        match self.data.or(self.url).or(mini_app) {
            Some(action) => format!(" [{}: {action}]", self.text),
            None => format!(" [{}]", self.text),
        }
    }
}

fn buttons(json: &str) -> Option<Vec<Button>> {
    Some(serde_json::from_str::<Rows>(json).ok()?.rows.into_iter().flatten().collect())
}

/// What stands behind a message for one of a bot's fields. `None` for any other field, and for invalid JSON.
pub fn field(name: &str, value: &str) -> Option<String> {
    let lead = match name {
        BUTTONS => " ",
        KEYBOARD => "  answers:",
        STREAM => return Some(String::new()),
        _ => return None,
    };
    let words: String = buttons(value)?.into_iter().map(Button::words).collect();
    Some(if words.is_empty() { words } else { format!("{lead}{words}") })
}

/// The data of the button that `choice` names by its data or else by its text. `json` is the value of [`BUTTONS`].
/// A choice that names no button is returned as it is, for the server to refuse.
pub fn chosen(json: &str, choice: &str) -> String {
    let buttons = buttons(json).unwrap_or_default();
    let by_data = buttons.iter().find(|button| button.data.as_deref() == Some(choice));
    let button = by_data.or_else(|| buttons.iter().find(|button| button.text == choice && button.data.is_some()));
    button.and_then(|button| button.data.clone()).unwrap_or_else(|| choice.to_owned())
}

/// A private answer in words. `None` for other signals, and for an answer that only acknowledges a press.
pub fn answer(signal: &Signal) -> Option<String> {
    #[derive(Deserialize)]
    struct Answer {
        #[serde(default)]
        text: String,
        #[serde(default)]
        url: String,
    }
    if signal.content_type != ANSWER {
        return None;
    }
    let Answer { text, url } = serde_json::from_slice(&signal.body).ok()?;
    let said = format!("{text} {url}");
    (!said.trim().is_empty()).then(|| format!("{}, only to you: {}", signal.sender, said.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROWS: &str = r#"{"rows":[[{"text":"Yes","data":"No"},{"text":"No","data":"n"},{"text":"Later","data":"l"}],
        [{"text":"Log","url":"https://a.b/"},{"text":"Play","app":"https://c.d/"}]]}"#;

    #[test]
    fn buttons_and_keyboards_are_described() {
        let words = "  [Yes: No] [No: n] [Later: l] [Log: https://a.b/] [Play: mini-app]";
        assert_eq!(field(BUTTONS, ROWS).unwrap(), words);
        assert_eq!(field(KEYBOARD, r#"{"rows":[[{"text":"Tea"}]]}"#).unwrap(), "  answers: [Tea]");
        assert_eq!(field(KEYBOARD, r#"{"remove":true}"#).unwrap(), "");
        assert_eq!(field(BUTTONS, "{"), None);
        assert_eq!(field("order", ROWS), None);
    }

    #[test]
    fn a_button_is_chosen_by_its_data_before_its_text() {
        assert_eq!(["No", "n", "Later", "Log"].map(|choice| chosen(ROWS, choice)), ["No", "n", "l", "Log"]);
    }

    #[test]
    fn only_an_answer_that_says_something_is_shown() {
        let said = |content_type: &str, body: &'static str| {
            let (sender, content_type) = ("shop".to_owned(), content_type.to_owned());
            answer(&Signal { sender, device: String::new(), content_type, body: body.into() })
        };
        assert_eq!(said(ANSWER, r#"{"update":1,"text":"Sold"}"#).unwrap(), "shop, only to you: Sold");
        assert_eq!(said(ANSWER, r#"{"update":1,"text":""}"#), None);
        assert_eq!(said("application/json", r#"{"text":"Sold"}"#), None);
    }
}
