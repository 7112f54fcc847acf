//! Nicknames. A user's nickname is the user id, with every character percent-encoded that a client could reject or
//! normalize in a resource (RFC 6122, RFC 7622). Each id has exactly one nickname. A user with an opaque id is shown
//! by name instead, with a tag after a character that no id's nickname and no alias can have.

use std::fmt::Write;

use ring::digest::{SHA256, digest};
use stentor_proto::{ids::UserId, reason::Reason, v1::Refusal};

use crate::{profiles, session::Session};

const MAX_ALIAS_BYTES: usize = 64;
const MAX_NAME_CHARS: usize = 40;
/// An id with this many digits or characters is taken for a generated one.
const OPAQUE_DIGITS: usize = 4;
const OPAQUE_CHARS: usize = 20;

/// Left-to-right characters of Unicode 3.2 that NFKC keeps, also next to each other.
fn is_plain(character: char) -> bool {
    matches!(character,
        '!'..='$' | '&'..='~'
        | '\u{c0}'..='\u{131}' | '\u{134}'..='\u{13e}' | '\u{141}'..='\u{148}' | '\u{14a}'..='\u{17e}'
        | '\u{391}'..='\u{3a1}' | '\u{3a3}'..='\u{3ce}' | '\u{400}'..='\u{45f}'
        | '\u{3041}'..='\u{3096}' | '\u{30a1}'..='\u{30fc}' | '\u{4e00}'..='\u{9fa5}' | '\u{ac00}'..='\u{d7a3}')
}

pub(super) fn of(user: &str) -> String {
    let mut nick = String::with_capacity(user.len());
    for (at, character) in user.char_indices() {
        let is_inner_space = character == ' ' && at > 0 && at + 1 < user.len() && !nick.ends_with(' ');
        if is_plain(character) || is_inner_space {
            nick.push(character);
        } else {
            for byte in character.encode_utf8(&mut [0; 4]).bytes() {
                let _ = write!(nick, "%{byte:02x}");
            }
        }
    }
    nick
}

/// Further letters of that kind. An id's nickname encodes them, and must stay as it is.
fn is_letter(character: char) -> bool {
    matches!(character,
        '\u{1a0}'..='\u{1b0}' | '\u{218}'..='\u{21b}' | '\u{490}'..='\u{4cd}' | '\u{1ea0}'..='\u{1ef9}'
        | '\u{531}'..='\u{556}' | '\u{561}'..='\u{586}' | '\u{10d0}'..='\u{10f8}'
        | '\u{905}'..='\u{939}' | '\u{901}'..='\u{903}' | '\u{93e}'..='\u{94d}'
        | '\u{e01}'..='\u{e32}' | '\u{e34}'..='\u{e3a}' | '\u{e40}'..='\u{e4e}')
}

pub(super) fn is_opaque(user: &str) -> bool {
    let digits = user.bytes().filter(u8::is_ascii_digit).count();
    let is_long = user.len() >= OPAQUE_CHARS && user.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'@');
    digits >= OPAQUE_DIGITS.min(user.len()) || is_long
}

/// The nickname of a user with this name in the profile. `None`: it is that of the id.
pub(crate) fn of_name(user: &str, name: &str) -> Option<String> {
    if !is_opaque(user) {
        return None;
    }
    let name = stentor_api::clean_user(name).replace(|it| it == '/' || !is_plain(it) && !is_letter(it), " ");
    let name: String = name.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(MAX_NAME_CHARS).collect();
    let tag: String = digest(&SHA256, user.as_bytes()).as_ref()[..3].iter().map(|byte| format!("{byte:02x}")).collect();
    name.contains(char::is_alphanumeric).then(|| format!("{} • {tag}", name.trim_end()))
}

/// The nickname that the server gives a user, by the profile as far as it is loaded.
pub(super) fn assigned(session: &Session, user: &str) -> String {
    profiles::with(session, user, |known| known.nick.clone()).flatten().unwrap_or_else(|| of(user))
}

/// The inverse of [`of`].
pub(super) fn user(nick: &str) -> Option<UserId> {
    UserId::new(crate::jid::percent_decoded(nick)?).ok().filter(|user| of(user.as_str()) == nick)
}

/// Whether an occupant may choose this name for the rest of a visit.
pub(super) fn is_alias(nick: &str) -> bool {
    (1..=MAX_ALIAS_BYTES).contains(&nick.len()) && of(nick) == nick
}

/// Applies the app's policy on names to an alias.
pub(super) fn check_alias(session: &Session, alias: &str) -> Result<(), Refusal> {
    if session.environment.backend_writes_names(&session.app) {
        return Err(Reason::AdminOnly.with("in this app only the backend writes names"));
    }
    session.check_words(alias)
}

#[cfg(test)]
mod tests {
    use proptest::proptest;

    use super::*;

    #[test]
    fn common_ids_stay_readable() {
        for id in ["Ann", "ann lee", "ann@example.com", "Straße", "Юлия", "山田"] {
            assert_eq!(of(id), id);
        }
    }

    #[test]
    fn characters_that_clients_change_are_encoded() {
        let nicks = [" a  b ", "100%", "e\u{301}", "ﬁ", "😀", "א1"].map(of);
        assert_eq!(nicks, ["%20a %20b%20", "100%25", "e%cc%81", "%ef%ac%81", "%f0%9f%98%80", "%d7%901"]);
        assert_eq!((user("%61"), user("100%"), user("a/b")), (None, None, None));
    }

    #[test]
    fn only_an_opaque_id_gives_way_to_the_name() {
        let name = |user, name| of_name(user, name).and_then(|nick| Some(nick.split_once(" • ")?.0.to_owned()));
        for id in ["7", "U024BE7LH", "auth0|507f1f77bcf86cd7", "AAAAbcdeFGhijKLmnopQRs"] {
            assert_eq!(name(id, " Nguye\u{302}\u{303}n\u{202e} 😀 Lee • 1").as_deref(), Some("Nguyễn Lee 1"), "{id}");
        }
        assert_eq!(
            [name("kim", "Kim"), name("kim.lee.junior@example.com", "Kim"), name("7", "😀")],
            [None, None, None]
        );
        assert_ne!(of_name("7", "Kim"), of_name("8", "Kim"));
    }

    proptest! {
        #[test]
        fn a_name_cannot_pose_as_an_id_or_an_alias(name in ".{1,60}") {
            assert!(of_name("1234", &name).is_none_or(|nick| user(&nick).is_none() && !is_alias(&nick)));
        }

        #[test]
        fn a_nickname_names_its_user(id in "[^/\\p{Cc}]{1,32}") {
            assert_eq!(user(&of(&id)), UserId::new(&id).ok());
        }
    }
}
