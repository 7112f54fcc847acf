//! Decodes the text files that commands read: UTF-8 with or without a byte order mark, and UTF-16 with one. No other
//! encoding is guessed, and no byte is replaced.

use std::io::{self, BufRead, BufReader, Read};

use encoding_rs::{DecoderResult, UTF_8};

const BUFFER_BYTES: usize = 64 * 1024;

/// The whole text of a file, without its byte order mark.
///
/// # Errors
/// Those of [`decode`].
pub fn read(file: impl Read) -> io::Result<String> {
    let mut text = String::new();
    decode(file, |piece| {
        text.push_str(piece);
        Ok(())
    })?;
    Ok(text)
}

/// Passes the text of a file to `write`, piece by piece. Returns whether the text has exactly the file's bytes.
///
/// # Errors
/// `InvalidData` names the first line with invalid bytes. `UnexpectedEof`: the file ends inside a character, and `write` has got
/// all text before that.
pub fn decode(file: impl Read, mut write: impl FnMut(&str) -> io::Result<()>) -> io::Result<bool> {
    let (mut file, mut decoder) = (BufReader::with_capacity(BUFFER_BYTES, file), UTF_8.new_decoder());
    let (mut piece, mut line, mut file_bytes, mut text_bytes) = (String::with_capacity(BUFFER_BYTES), 1, 0, 0);
    loop {
        piece.clear();
        let bytes = file.fill_buf()?;
        let is_end = bytes.is_empty();
        let (result, read) = decoder.decode_to_string_without_replacement(bytes, &mut piece, is_end);
        file.consume(read);
        line += memchr::memchr_iter(b'\n', piece.as_bytes()).count();
        if matches!(result, DecoderResult::Malformed(..)) {
            let problem = format!(
                "line {line} is not valid {}: the file is truncated, or has another encoding; convert it to UTF-8, such as \
                 with `iconv -f WINDOWS-1252 -t UTF-8`",
                decoder.encoding().name()
            );
            let kind = if is_end { io::ErrorKind::UnexpectedEof } else { io::ErrorKind::InvalidData };
            return Err(io::Error::new(kind, problem));
        }
        write(&piece)?;
        (file_bytes, text_bytes) = (file_bytes + read, text_bytes + piece.len());
        if is_end {
            return Ok(decoder.encoding() == UTF_8 && file_bytes == text_bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf_16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        [0xfeff].into_iter().chain(text.encode_utf16()).flat_map(bytes).collect()
    }

    #[test]
    fn a_file_is_read_as_editors_save_it() {
        // Some characters of the long one span two buffers.
        for text in [String::new(), "café 👍\r\n".into(), "赌博👍\n".repeat(BUFFER_BYTES)] {
            let marked = format!("\u{feff}{text}").into_bytes();
            for file in [marked, utf_16(&text, u16::to_le_bytes), utf_16(&text, u16::to_be_bytes)] {
                assert_eq!(read(&file[..]).unwrap(), text);
                assert!(!decode(&file[..], |_| Ok(())).unwrap());
            }
            assert_eq!(read(text.as_bytes()).unwrap(), text);
            assert!(decode(text.as_bytes(), |_| Ok(())).unwrap());
        }
    }

    #[test]
    fn invalid_bytes_are_an_error_that_names_their_line() {
        let emoji = utf_16("a\n👍", u16::to_le_bytes);
        for (file, expected) in [
            (&b"tea\ncaf\xe9\ntea\n"[..], "line 2 is not valid UTF-8"),
            (&"👍".as_bytes()[..3], "line 1 is not valid UTF-8"),
            (&emoji[..emoji.len() - 2], "line 2 is not valid UTF-16LE"),
            (&emoji[..3], "line 1 is not valid UTF-16LE"),
        ] {
            let error = read(file).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
