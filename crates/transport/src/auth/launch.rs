//! The address of a mini-app with its launch data, in the format and with the signature of Telegram's web apps.

use std::{collections::BTreeMap, fmt::Write};

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use ring::hmac;

use crate::outbound::Url;

/// The version of Telegram's interface whose events the web chat serves.
const VERSION: &str = "6.2";

/// A button's address, if a frame may load it: https, or http on loopback, and without credentials.
pub fn parse(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok().filter(|url| url.username().is_empty() && url.password().is_none())?;
    let is_local = url.scheme() == "http" && url.host_str().is_some_and(crate::origins::is_loopback);
    (url.scheme() == "https" || is_local).then_some(url)
}

/// Whether `url` has the origin of the pages of a gateway at `host:port`. The scheme does not count.
pub fn is_served_by(url: &Url, gateway: &str) -> bool {
    let place = |url: &Url| (url.host_str().map(str::to_owned), url.port_or_known_default());
    Url::parse(&format!("https://{gateway}")).is_ok_and(|gateway| place(&gateway) == place(url))
}

/// The fields as a query string that ends with their `hash`. No value may have a line break.
pub fn sign(fields: &BTreeMap<&str, String>, key: &[u8]) -> String {
    let lines: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let hash = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), lines.join("\n").as_bytes());
    // Writing to a string cannot fail.
    let mut data = String::new();
    for (name, value) in fields {
        let _ = write!(data, "{name}={}&", utf8_percent_encode(value, NON_ALPHANUMERIC));
    }
    data.push_str("hash=");
    for byte in hash.as_ref() {
        let _ = write!(data, "{byte:02x}");
    }
    data
}

/// Adds launch data to the fragment, which browsers send to no server. An app's own route in the fragment stays.
pub fn address(url: &Url, data: &str) -> String {
    let separator = match url.fragment() {
        None => "#",
        Some("") => "",
        Some(own) if own.contains(['=', '?']) => "&",
        Some(_) => "?",
    };
    let data = utf8_percent_encode(data, NON_ALPHANUMERIC);
    format!("{url}{separator}tgWebAppData={data}&tgWebAppVersion={VERSION}&tgWebAppPlatform=web")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_covers_the_sorted_and_decoded_fields() {
        let fields = BTreeMap::from([("user", r#"{"first_name":"三 &+"}"#.to_owned()), ("auth_date", "17".to_owned())]);
        // The hash is that of Python's `hmac`.
        let expected = "auth_date=17&user=%7B%22first%5Fname%22%3A%22%E4%B8%89%20%26%2B%22%7D&hash=\
            fca5abbcbdd15f83c40c6b47fac45c7af1e4ae613e5cd355852cb6da6bb6b184";
        assert_eq!(sign(&fields, b"key"), expected);
    }

    #[test]
    fn a_fragment_of_the_app_stays() {
        for (own, joined) in [("", "#"), ("#", "#"), ("#/cart", "#/cart?"), ("#/a?b", "#/a?b&"), ("#a=1", "#a=1&")] {
            let url = parse(&format!("https://app.example/?q=1{own}")).unwrap();
            assert!(address(&url, "a=b").starts_with(&format!("https://app.example/?q=1{joined}tgWebAppData=a%3Db&")));
        }
    }

    #[test]
    fn only_secure_addresses_are_framed() {
        assert!(
            ["https://app.example", "http://localhost:8080/a", "http://127.0.0.1"]
                .map(parse)
                .iter()
                .all(Option::is_some)
        );
        for refused in ["http://app.example", "javascript:1", "data:,a", "/a", "https://chat.example@app.example"] {
            assert_eq!(parse(refused), None, "{refused}");
        }
    }

    #[test]
    fn a_gateway_is_known_in_every_spelling() {
        let url = parse("https://Chat.Example/app").unwrap();
        assert!(is_served_by(&url, "chat.example:443") && is_served_by(&url, "CHAT.example"));
        assert!(!is_served_by(&url, "chat.example:7443") && !is_served_by(&url, "example") && !is_served_by(&url, ""));
    }
}
