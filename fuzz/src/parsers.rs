//! The targets of markup, translations, search and imports. A crate whose parser is private has a module `fuzz` for it.

use std::{fs, io};

use bytes::Bytes;
use serde_json::Value;
use stentor_content::entities;
use stentor_proto::{
    Message,
    ids::AppId,
    internal::StoredBot,
    v1::{Bot, BotUpdate, event::Content},
};
use stentor_search::{Languages, Query};
use stentor_telegram::{Params, markup, updates_json};

const MAX_BODY_BYTES: usize = 60 * 1024;
/// The files of a Slack export, in the order in which an input has them.
const SLACK_FILES: [&str; 4] = ["channels.json", "tea/2023-11-14.json", "users.json", "dms.json"];

/// The first line, and the rest.
fn first_line(data: &[u8]) -> (String, String) {
    let text = String::from_utf8_lossy(data);
    let (first, rest) = text.split_once('\n').unwrap_or((&text, ""));
    (first.into(), rest.into())
}

/// The body of an incoming webhook is refused, or becomes a valid message.
pub fn slack(data: &[u8]) {
    let Ok(send) = stentor_slack::message(data, MAX_BODY_BYTES) else { return };
    assert!((1..=MAX_BODY_BYTES).contains(&send.text.len()));
    assert_eq!(entities::check(&send.entities, send.text.as_bytes()), Ok(()));
}

/// A line with a parse mode or with entities, and a text. It is refused, or valid in both directions.
pub fn telegram_markup(data: &[u8]) {
    let (first, source) = first_line(data);
    let given = serde_json::from_str::<Value>(&first).ok();
    let Ok(parsed) = markup::parse(&source, given.is_none().then_some(&first), given.as_ref()) else { return };
    let numbers = parsed.user_numbers();
    let text = parsed.into_text(|number| numbers.contains(&number).then(|| "ann".into()));
    assert_eq!(entities::check(&text.entities, text.body.as_bytes()), Ok(()));
    // An invalid byte becomes three, as does a space in an address, which can stand beside its label.
    assert!(text.body.len() <= 8 * data.len(), "{} bytes become {}", data.len(), text.body.len());
    let units = markup::utf16_len(&text.body) as u64;
    for entity in markup::entities_json(&text.body, &text.entities, |user| user.into()) {
        let range = entity["offset"].as_u64().zip(entity["length"].as_u64());
        assert!(range.is_some_and(|(offset, length)| length > 0 && offset + length <= units), "{entity}");
    }
}

/// A line with a content type, which is also the query, and a body.
pub fn telegram_request(data: &[u8]) {
    let (first, body) = first_line(data);
    let _ = Params::parse(&first, &first, &body.into());
}

/// A length-delimited update, and the body of its event. What a user declares stays within Telegram's types.
pub fn telegram_update(mut data: &[u8]) {
    let Ok(mut update) = BotUpdate::decode_length_delimited(&mut data) else { return };
    if let Some(event) = &mut update.event {
        event.content.get_or_insert_with(|| match event.content_type.is_empty() {
            true => Content::Text(String::from_utf8_lossy(data).into()),
            false => Content::Body(Bytes::copy_from_slice(data)),
        });
        // The bot's own amounts are exact.
        event.sender = "ann".into();
    }
    update.about.clone_from(&update.event);
    let bot = StoredBot { bot: Some(Bot { user: "shop".into(), ..Bot::default() }), ..StoredBot::default() };
    updates_json(&AppId::new("app").expect("a valid id"), &bot, &update).iter().for_each(check_ranges);
}

fn check_ranges(value: &Value) {
    let integers = ["width", "height", "duration", "total_amount", "date"].map(|key| (key, f64::from(i32::MAX)));
    for (key, most) in integers.into_iter().chain([("latitude", 90.0), ("longitude", 180.0)]) {
        assert!(value[key].as_f64().is_none_or(|number| number.abs() <= most), "`{key}` of {value}");
    }
    assert!(value["options"].as_array().map_or(0, Vec::len) <= entities::POLL_OPTIONS as usize, "too many options");
    match value {
        Value::Array(items) => items.iter().for_each(check_ranges),
        Value::Object(members) => members.values().for_each(check_ranges),
        _ => {}
    }
}

/// What an XMPP client sends after its login.
pub fn xmpp_stanzas(data: &[u8]) {
    stentor_xmpp::fuzz::stanzas(data);
}

/// An event on its way to an XMPP client.
pub fn xmpp_event(data: &[u8]) {
    stentor_xmpp::fuzz::event(data);
}

/// A line with a query, and a text to match. Highlights are whole characters, ascending and disjoint.
pub fn search_query(data: &[u8]) {
    let (query, text) = first_line(data);
    let languages = Languages::new(&stentor_api::SEARCH_LANGUAGES);
    let query = Query::parse(&query, query.ends_with(char::is_lowercase), languages);
    let highlights = query.highlights(&text);
    assert!(!(query.matches(&text) && query.has_words() && highlights.is_empty()));
    assert!(highlights.iter().all(|range| text.get(range.clone()).is_some()), "{highlights:?}");
    assert!(highlights.is_sorted_by(|a, b| a.end <= b.start), "{highlights:?}");
}

/// A file of any format. After a first form feed, it is the files of a Slack export with form feeds between them.
pub fn import(data: &[u8]) {
    importable(data).expect("what has passed the validation can be read again");
}

/// The number of conversations that [`import`] finds valid.
pub fn importable(data: &[u8]) -> io::Result<usize> {
    let folder = tempfile::tempdir()?;
    let path = folder.path().join("2023-11-14");
    if let Some(files) = data.strip_prefix(b"\x0c") {
        fs::create_dir_all(path.join("tea"))?;
        for (name, content) in SLACK_FILES.iter().zip(files.split(|&byte| byte == 0x0c)) {
            fs::write(path.join(name), content)?;
        }
    } else {
        fs::write(&path, data)?;
    }
    stentor_cli_admin::fuzz::import(&path)
}
