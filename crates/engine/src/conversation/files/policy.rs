//! An app's limits on the size and the media type of uploads. The proposer applies them, since `apply` cannot see the policy.

use stentor_proto::{
    encryption::FILE_TYPE,
    reason::Reason,
    text::quoted,
    v1::{Policy, Refusal},
};

const MAX_TYPES: usize = 64;
/// What an empty media type means.
const UNKNOWN_TYPE: &str = "application/octet-stream";

/// Validates `Policy.file_types`.
pub(crate) fn check_types(types: &[String]) -> Result<(), Refusal> {
    Reason::Malformed.at_most("policy.fileTypes", types.len(), MAX_TYPES, "entries")?;
    let is_name = |name: &str| {
        !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"!#$&^_.+-".contains(&it))
    };
    let is_valid = |pattern: &str| {
        pattern.len() <= super::TYPE_BYTES
            && pattern.split_once('/').is_some_and(|(main, sub)| is_name(main) && (sub == "*" || is_name(sub)))
    };
    match types.iter().find(|pattern| !is_valid(pattern)) {
        Some(bad) => Err(Reason::Malformed.invalid("policy.fileTypes", quoted(bad), "types like image/png or image/*")),
        None => Ok(()),
    }
}

/// Refuses a file that the policy does not allow. `content_type` is `None` while it is not known.
pub fn admit(policy: &Policy, size: u64, content_type: Option<&str>) -> Result<(), Refusal> {
    if (1..size).contains(&policy.max_file_bytes) {
        let expected = format!("at most {} bytes, by the app's policy", policy.max_file_bytes);
        return Err(Reason::FileTooLarge.invalid("size", size, expected));
    }
    // Nobody can tell the type of an encrypted file.
    let Some(content_type) = content_type.filter(|&it| !policy.file_types.is_empty() && it != FILE_TYPE) else {
        return Ok(());
    };
    let essence = content_type.split(';').next().map(str::trim).filter(|it| !it.is_empty()).unwrap_or(UNKNOWN_TYPE);
    let allows = |pattern: &String| match pattern.strip_suffix("/*") {
        Some(main) => essence.split_once('/').is_some_and(|(own, _)| own.eq_ignore_ascii_case(main)),
        None => essence.eq_ignore_ascii_case(pattern),
    };
    match policy.file_types.iter().any(allows) {
        true => Ok(()),
        false => Err(Reason::FileTypeDenied.invalid("filetype", quoted(essence), policy.file_types.join(", "))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_match_without_case_and_parameters() {
        let file_types = vec!["image/*".to_owned(), "audio/webm".to_owned()];
        let policy = Policy { file_types, max_file_bytes: 10, ..Policy::default() };
        let reason = |size, content_type| admit(&policy, size, content_type).err().map(Reason::from);
        for allowed in [Some("image/png"), Some("IMAGE/x"), Some("audio/WebM ; codecs=opus"), None] {
            assert_eq!(reason(10, allowed), None, "{allowed:?}");
        }
        for denied in ["", "image", "imagex/png", "audio/webmx", "text/html;image/png"] {
            assert_eq!(reason(1, Some(denied)), Some(Reason::FileTypeDenied), "{denied}");
        }
        assert_eq!(reason(11, None), Some(Reason::FileTooLarge));
        assert_eq!(admit(&Policy::default(), u64::MAX, Some("")), Ok(()));
    }

    #[test]
    fn a_pattern_is_a_type_or_a_family_of_types() {
        assert_eq!(check_types(&["image/*".into(), "image/svg+xml".into()]), Ok(()));
        for bad in ["", "image", "*/*", "image/", "image/p*", "a/b/c", "text/plain; charset=utf-8", ".png"] {
            assert!(check_types(&[bad.into()]).is_err(), "{bad}");
        }
    }
}
