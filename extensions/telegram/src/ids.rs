//! The opaque ids of files, polls and queries. Each contains what it stands for, so nothing is stored. They grant no
//! access: the call that uses one is authorized as any other.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};

/// Stentor's ids have no control characters.
const SEPARATOR: &str = "\n";

pub(crate) fn pack(parts: &[&str]) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(parts.join(SEPARATOR))
}

pub(crate) fn unpack<const N: usize>(id: &str) -> Option<[String; N]> {
    let text = String::from_utf8(BASE64_URL_SAFE_NO_PAD.decode(id).ok()?).ok()?;
    text.splitn(N + 1, SEPARATOR).map(str::to_owned).collect::<Vec<_>>().try_into().ok()
}

/// The `file_path` of a file. Libraries save a download under its last part.
pub(crate) fn file_path(conversation: &str, id: &str, name: &str) -> String {
    let is_plain = |it: &&str| (1..=8).contains(&it.len()) && it.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let extension = name.rsplit_once('.').map(|(_, it)| it).filter(is_plain).unwrap_or("bin");
    format!("{}/{id}.{extension}", BASE64_URL_SAFE_NO_PAD.encode(conversation))
}

/// The path under `/files/` that serves the file of a `file_path`.
pub(crate) fn native_file_path(file_path: &str) -> Option<String> {
    let (conversation, name) = file_path.split_once('/')?;
    let parts = [conversation, name.split_once('.')?.0];
    let is_plain = |part: &&str| part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    parts.iter().all(is_plain).then(|| parts.join("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_unpacks_only_into_its_own_parts() {
        let id = pack(&["direct/ann/büro", "7"]);
        assert_eq!(unpack(&id), Some(["direct/ann/büro".to_owned(), "7".to_owned()]));
        assert_eq!((unpack::<1>(&id), unpack::<3>(&id), unpack::<2>("!")), (None, None, None));
    }

    #[test]
    fn a_file_path_has_nothing_of_the_name_but_a_plain_extension() {
        assert_eq!(file_path("tea", "0f", "a.b/../c.png"), "dGVh/0f.png");
        assert_eq!(file_path("tea", "0f", "a./../x"), "dGVh/0f.bin");
        assert_eq!(native_file_path("dGVh/0f.png").as_deref(), Some("dGVh.0f"));
        assert_eq!(native_file_path("dGVh/0f?grant=x.png"), None);
    }
}
