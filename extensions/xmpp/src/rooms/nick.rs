//! Nicknames. A user's nickname is the user id, with every character percent-encoded that a client could reject or
//! normalize in a resource (RFC 6122, RFC 7622). Each id has exactly one nickname.

use std::fmt::Write;

use stentor_proto::ids::UserId;

const MAX_ALIAS_BYTES: usize = 64;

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

/// The inverse of [`of`].
pub(super) fn user(nick: &str) -> Option<UserId> {
    UserId::new(crate::jid::percent_decoded(nick)?).ok().filter(|user| of(user.as_str()) == nick)
}

/// Whether an occupant may choose this name for the rest of a visit.
pub(super) fn is_alias(nick: &str) -> bool {
    (1..=MAX_ALIAS_BYTES).contains(&nick.len()) && of(nick) == nick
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

    proptest! {
        #[test]
        fn a_nickname_names_its_user(id in "[^/\\p{Cc}]{1,32}") {
            assert_eq!(user(&of(&id)), UserId::new(&id).ok());
        }
    }
}
