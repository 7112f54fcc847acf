//! Strips the byte-order mark of a chat log file and converts UTF-16 to UTF-8.

use stentor_proto::Bytes;

/// A file without its byte-order mark. One in UTF-16 becomes UTF-8; the bytes of any other stay as they are.
pub fn unmarked(file: Bytes) -> Bytes {
    match &file[..] {
        [0xef, 0xbb, 0xbf, ..] => file.slice(3..),
        [0xff, 0xfe, text @ ..] => utf_8(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] => utf_8(text, u16::from_be_bytes),
        _ => file,
    }
}

fn utf_8(text: &[u8], word: fn([u8; 2]) -> u16) -> Bytes {
    let (words, _) = text.as_chunks::<2>();
    let chars = char::decode_utf16(words.iter().map(|&bytes| word(bytes)));
    chars.map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER)).collect::<String>().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_go_and_utf_16_becomes_utf_8() {
        let text = "[12:00] <ann> caf\u{e9} 👍\r\n";
        let words = || text.encode_utf16();
        let little: Vec<u8> = [0xfeff].into_iter().chain(words()).flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = [0xfeff].into_iter().chain(words()).flat_map(u16::to_be_bytes).collect();
        for file in [text.as_bytes().to_vec(), [b"\xef\xbb\xbf", text.as_bytes()].concat(), little.clone(), big] {
            assert_eq!(unmarked(file.into()), text);
        }
        let cut = Bytes::copy_from_slice(&little[..little.len() - 1]);
        assert_eq!(unmarked(cut), text.trim_end_matches('\n'), "half a character is none");
        assert_eq!(unmarked(Bytes::from_static(b"caf\xe9")), &b"caf\xe9"[..]);
        assert_eq!(unmarked(Bytes::new()), Bytes::new());
    }
}
