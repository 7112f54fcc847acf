//! Validates the ids of new users, so that two users cannot have ids that look the same.
//!
//! The check applies only to users who do not exist yet. `apply` must not call it, because the Unicode tables change
//! between builds.

use stentor_content::text::is_ignorable;
use unicode_normalization::{UnicodeNormalization, is_nfc};
use unicode_properties::{GeneralCategory, UnicodeGeneralCategory};

/// Whether a new user may have this id, which has been checked as any id is. It must
///
/// - be in Unicode's composed form (NFC): the same name typed on two systems would otherwise be two users;
/// - have no character that cannot be seen (zero-width ones, marks of direction, fillers, selectors of variants). That
///   forbids joiners too, which some scripts write between letters: an id is no display name;
/// - have no white space but the plain space, and none at its ends.
///
/// # Errors
/// What is wrong with it, in words.
pub fn check_new_user(user: &str) -> Result<(), String> {
    let bad = |problem: String| Err(format!("no user has the id {user:?} yet, and a new id {problem}"));
    if let Some(hidden) = user.chars().find(|&c| is_invisible(c)) {
        return bad(format!("cannot have the invisible character U+{:04X}", u32::from(hidden)));
    }
    if let Some(space) = user.chars().find(|&c| c != ' ' && c.is_whitespace()) {
        return bad(format!("can have plain spaces only, not U+{:04X}", u32::from(space)));
    }
    if user.starts_with(' ') || user.ends_with(' ') {
        return bad("cannot begin or end with a space".into());
    }
    if !is_nfc(user) {
        return bad(format!("must be in Unicode's composed form (NFC), {:?}", user.nfc().collect::<String>()));
    }
    Ok(())
}

/// The name that a text shows, as [`check_new_user`] wants it: for names that nobody has typed as an id.
pub fn clean_user(name: &str) -> String {
    let seen = name.nfc().filter(|&c| !is_invisible(c)).map(|c| if c.is_whitespace() { ' ' } else { c });
    // What is left out may have kept others from being composed.
    seen.collect::<String>().trim().nfc().collect()
}

/// Whether a character takes no room of its own, or draws nothing in it.
pub(crate) fn is_invisible(c: char) -> bool {
    is_ignorable(c) || matches!(c.general_category(), GeneralCategory::Format | GeneralCategory::Control)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_as_people_type_them_are_fine() {
        for id in ["ann", "[Mad]Max|away`^{}", "Anna Lena", "j\u{fc}rgen", "三文字", "علی", "हिन्दी", "👍", "+49 170"]
        {
            assert_eq!(check_new_user(id), Ok(()), "{id}");
            assert_eq!(clean_user(id), id);
        }
    }

    #[test]
    fn what_looks_like_another_id_is_refused_and_told_why() {
        for (id, why, clean) in [
            ("ju\u{308}rgen", "(NFC), \"j\u{fc}rgen\"", "j\u{fc}rgen"),
            ("a\u{200b}nn", "U+200B", "ann"),
            ("\u{202a}ann\u{202c}", "U+202A", "ann"),
            ("ann\u{feff}", "U+FEFF", "ann"),
            ("a\u{200d}nn", "U+200D", "ann"),
            ("a\u{ad}nn", "U+00AD", "ann"),
            ("ann\u{fe0f}", "U+FE0F", "ann"),
            ("ann\u{3164}", "U+3164", "ann"),
            ("ann\u{e0041}", "U+E0041", "ann"),
            ("an\u{a0}n", "U+00A0", "an n"),
            (" ann", "begin or end with a space", "ann"),
            ("ann ", "begin or end with a space", "ann"),
            ("ju\u{200b}\u{308}rgen", "U+200B", "j\u{fc}rgen"),
        ] {
            let told = check_new_user(id).unwrap_err();
            assert!(told.contains(why), "{told}");
            assert_eq!((clean_user(id).as_str(), check_new_user(clean)), (clean, Ok(())), "{id:?}");
        }
    }
}
