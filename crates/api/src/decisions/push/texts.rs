//! The title and body of a notification, in English or in an app's translations.

use std::{collections::BTreeMap, iter::successors};

use stentor_engine::user::push::MAX_LANGUAGE_BYTES;
use stentor_proto::{
    Message,
    reason::Reason,
    text::quoted,
    v1::{PushPayload, PushTexts, Refusal},
};

use super::message::REMINDER;

/// An app's texts, by normalized language tag.
pub type Translations = BTreeMap<String, PushTexts>;

const MAX_TEXT_BYTES: usize = 200;
/// Of all languages together.
const MAX_TOTAL_BYTES: usize = 32 * 1024;
/// Takes the place of a language for devices whose own has no texts.
const DEFAULT: &str = "default";

/// The built-in texts. Most keys are a `PushPayload.kind`.
const ENGLISH: &[(&str, &str)] = &[
    ("hidden", "New message"),
    ("deleted", "Message deleted"),
    ("picture", "Photo"),
    ("video", "Video"),
    ("audio", "Audio"),
    ("voice", "Voice message"),
    ("sticker", "Sticker"),
    ("file", "File"),
    ("poll", "Poll"),
    ("location", "Location"),
    ("contact", "Contact"),
    ("tasks", "Task list"),
    ("event", "Event"),
    ("invoice", "Invoice"),
    ("reminder", "Reminder"),
    ("call", "Incoming voice call"),
    ("call_video", "Incoming video call"),
    ("call_missed", "Missed voice call"),
    ("call_missed_video", "Missed video call"),
    ("test", "Notifications work on this device."),
    ("test_title", "Test notification"),
    ("separator", ": "),
];

fn english(key: &str) -> Option<&'static str> {
    ENGLISH.iter().find(|(known, _)| *known == key).map(|(_, text)| *text)
}

/// A BCP 47 tag in lower case and without extensions. It also reads locale names such as `pt_BR.UTF-8`.
pub fn normalize_language(text: &str) -> Option<String> {
    let name = text.split(['.', '@', '#']).next().unwrap_or_default();
    let subtags: Vec<&str> = name.split(['-', '_']).take_while(|it| it.len() > 1).take(MAX_LANGUAGE_BYTES).collect();
    let is_valid = subtags.iter().all(|it| it.len() <= 8 && it.bytes().all(|byte| byte.is_ascii_alphanumeric()));
    let mut tag = subtags.join("-").to_ascii_lowercase();
    // Browsers name the region of Chinese, and phones its script.
    match tag.as_str() {
        "zh-tw" | "zh-hk" | "zh-mo" => tag.insert_str(2, "-hant"),
        "zh-cn" | "zh-sg" => tag.insert_str(2, "-hans"),
        _ => {}
    }
    (is_valid && tag.len() <= MAX_LANGUAGE_BYTES).then_some(tag)
}

/// Replaces the texts of the languages in `changes`. A language without texts is removed.
pub fn change(all: &mut Translations, changes: &Translations) -> Result<(), Refusal> {
    let malformed = Reason::Malformed;
    for (name, new) in changes {
        let language = normalize_language(name).filter(|tag| !tag.is_empty());
        let language = language.ok_or_else(|| {
            malformed.invalid("translations", quoted(name), "a language tag such as pt-BR, or default")
        })?;
        for (key, text) in &new.texts {
            if english(key).is_none() {
                let keys = ENGLISH.iter().map(|(key, _)| *key).collect::<Vec<_>>().join(", ");
                return Err(
                    malformed.with(format!("`translations.{language}` has the key {}; expected {keys}", quoted(key)))
                );
            }
            let field = format!("translations.{language}.{key}");
            malformed.at_most(&field, text.len(), MAX_TEXT_BYTES, "bytes")?;
            if text.is_empty() || text.contains(char::is_control) {
                return Err(malformed.with(format!("`{field}` is empty or has control characters")));
            }
        }
        all.insert(language, new.clone());
    }
    all.retain(|_, it| !it.texts.is_empty());
    let bytes = all.iter().map(|(language, it)| language.len() + it.encoded_len()).sum();
    malformed.at_most("translations", bytes, MAX_TOTAL_BYTES, "bytes")
}

/// Rewrites `title` and `body` for a device's language. Each text falls back to shorter tags, as in RFC 4647.
pub fn translate(payload: &mut PushPayload, all: &Translations, language: &str) {
    let tags = successors(Some(language), |&tag| tag.rsplit_once('-').map(|(parent, _)| parent));
    let mut catalogs: Vec<&PushTexts> = tags.filter_map(|tag| all.get(tag)).collect();
    // English is built in, so it needs no fallback.
    if language.split('-').next() != Some("en") {
        catalogs.extend(all.get(DEFAULT));
    }
    if !catalogs.is_empty() {
        compose(payload, &catalogs);
    }
}

/// Sets `title` and `body` from the other fields, unless the kind shows nothing. Each text comes from the first catalog that
/// has it, or is English.
pub fn compose(payload: &mut PushPayload, catalogs: &[&PushTexts]) {
    let text = |key: &str| catalogs.iter().find_map(|it| it.texts.get(key)).map(String::as_str).or(english(key));
    let kind = payload.kind.as_str();
    let label = match kind {
        "text" => Some(""),
        _ if payload.video => text(&format!("{kind}_video")),
        _ => text(kind),
    };
    let Some(label) = label else { return };
    let (title, sender) = match payload.conversation_title.as_str() {
        _ if kind == "test" => (text("test_title").unwrap_or_default(), ""),
        "" => (payload.sender_name.as_str(), ""),
        title if kind == REMINDER => (title, ""),
        title => (title, payload.sender_name.as_str()),
    };
    let parts: Vec<&str> = [sender, label, payload.text.as_str()].into_iter().filter(|it| !it.is_empty()).collect();
    payload.body = parts.join(text("separator").unwrap_or_default());
    payload.title = title.into();
}

#[cfg(test)]
mod tests {
    use super::*;

    fn translations(entries: &[(&str, &str, &str)]) -> Result<Translations, Refusal> {
        let (mut all, mut changes) = (Translations::new(), Translations::new());
        for &(language, key, text) in entries {
            changes.entry(language.into()).or_default().texts.insert(key.into(), text.into());
        }
        change(&mut all, &changes).map(|()| all)
    }

    #[test]
    fn each_text_falls_back_to_shorter_tags_then_to_the_default_and_to_english() {
        let all = translations(&[
            ("zh", "picture", "图片"),
            ("zh", "separator", "："),
            ("zh_Hant", "picture", "圖片"),
            ("default", "picture", "Foto"),
            ("default", "call_missed_video", "Verpasster Videoanruf"),
        ])
        .unwrap();
        for (language, kind, text, expected) in [
            ("zh-Hant-TW", "picture", "Photo", "Ann：圖片：Photo"),
            ("zh_CN.UTF-8", "picture", "", "Ann：图片"),
            ("zh-u-ca-chinese", "text", "a: b", "Ann：a: b"),
            ("zh_TW_#Hant", "picture", "", "Ann：圖片"),
            ("fi", "picture", "", "Ann: Foto"),
            ("", "call_missed", "", "Ann: Verpasster Videoanruf"),
            ("C", "hidden", "", "Ann: New message"),
            ("en-GB", "picture", "", "Ann: Photo"),
            ("zh", "clear", "", ""),
        ] {
            let mut payload = PushPayload {
                kind: kind.into(),
                text: text.into(),
                video: kind == "call_missed",
                sender_name: "Ann".into(),
                conversation_title: "Tea".into(),
                ..Default::default()
            };
            compose(&mut payload, &[]);
            translate(&mut payload, &all, &normalize_language(language).unwrap());
            assert_eq!(payload.body, expected, "{language}");
        }
    }

    #[test]
    fn bad_translations_are_refused_by_field() {
        let long = "x".repeat(MAX_TEXT_BYTES + 1);
        for (entry, expected) in [
            (("de, en", "file", "Datei"), "a language tag"),
            (("", "file", "Datei"), "a language tag"),
            (("de", "photo", "Foto"), "picture, video"),
            (("de", "file", ""), "`translations.de.file` is empty"),
            (("de", "file", long.as_str()), "the limit is 200"),
        ] {
            let message = translations(&[entry]).unwrap_err().message;
            assert!(message.contains(expected), "{message}");
        }
        let languages: Vec<String> = (100..300).map(|region| format!("es-{region}")).collect();
        let many: Vec<_> = languages.iter().map(|language| (language.as_str(), "file", &long[1..])).collect();
        assert!(translations(&many).unwrap_err().message.contains("the limit is 32768"));
    }
}
