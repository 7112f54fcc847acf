//! Splits a `multipart/form-data` body into its parts, without copying their content.

use bytes::Bytes;
use memchr::memmem;
use percent_encoding::percent_decode_str;

use crate::Error;

const MAX_PARTS: usize = 100;
const MAX_HEADER_BYTES: usize = 8 * 1024;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Part {
    pub(crate) name: String,
    /// Set for a file.
    pub(crate) filename: Option<String>,
    pub(crate) content_type: String,
    pub(crate) content: Bytes,
}

/// A parameter of a header such as `form-data; name="a"; filename=b c.txt`.
fn parameter(header: &str, wanted: &str) -> Option<String> {
    let mut rest = header.split_once(';')?.1;
    loop {
        let (name, after) = rest.split_once('=')?;
        let (value, after) = match after.trim_start().strip_prefix('"') {
            Some(quoted) => unquote(quoted)?,
            None => {
                let end = after.find(';').unwrap_or(after.len());
                (after[..end].trim().to_owned(), &after[end..])
            }
        };
        if name.trim().eq_ignore_ascii_case(wanted) {
            return Some(value);
        }
        rest = after.split_once(';')?.1;
    }
}

/// The text up to the closing quote, and what follows it.
fn unquote(text: &str) -> Option<(String, &str)> {
    let (mut value, mut chars) = (String::new(), text.chars());
    loop {
        match chars.next()? {
            '"' => return Some((value, chars.as_str())),
            '\\' => value.push(chars.next()?),
            other => value.push(other),
        }
    }
}

/// The form `filename*=UTF-8''a%C3%A4`, which older libraries use for names beyond ASCII.
fn encoded_filename(disposition: &str) -> Option<String> {
    let value = parameter(disposition, "filename*")?;
    Some(percent_decode_str(value.splitn(3, '\'').nth(2)?).decode_utf8_lossy().into_owned())
}

fn part(bytes: &Bytes) -> Option<Part> {
    let end = memmem::find(&bytes[..bytes.len().min(MAX_HEADER_BYTES)], b"\r\n\r\n")?;
    let headers = String::from_utf8_lossy(&bytes[..end]);
    let header = |wanted: &str| {
        let mut all = headers.split("\r\n").filter_map(|line| line.split_once(':'));
        all.find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, value)| value.trim())
    };
    let disposition = header("content-disposition")?;
    Some(Part {
        name: parameter(disposition, "name")?,
        filename: encoded_filename(disposition).or_else(|| parameter(disposition, "filename")),
        content_type: header("content-type").unwrap_or_default().to_owned(),
        content: bytes.slice(end + 4..),
    })
}

pub(crate) fn parse(content_type: &str, body: &Bytes) -> Result<Vec<Part>, Error> {
    let bad = |what: &str| Error::bad(format!("the multipart body {what}"));
    let boundary = parameter(content_type, "boundary").filter(|it| (1..=200).contains(&it.len()));
    let delimiter = format!("\r\n--{}", boundary.ok_or_else(|| bad("has no boundary"))?);
    let (finder, opening) = (memmem::Finder::new(&delimiter), &delimiter.as_bytes()[2..]);
    let first =
        if body.starts_with(opening) { Some(opening.len()) } else { finder.find(body).map(|at| at + delimiter.len()) };
    let (mut at, mut parts) = (first.ok_or_else(|| bad("lacks its boundary"))?, Vec::new());
    while !body[at..].starts_with(b"--") {
        if parts.len() == MAX_PARTS {
            return Err(bad(&format!("has more than {MAX_PARTS} parts")));
        }
        let end = at + finder.find(&body[at..]).ok_or_else(|| bad("is cut short"))?;
        parts.push(part(&body.slice(at..end)).ok_or_else(|| bad("has a part without a name"))?);
        at = end + delimiter.len();
    }
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const TYPE: &str = "multipart/form-data; charset=utf-8; boundary=\"x\"";
    const BODY: &str = "--x\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n1\r\n\
        --x\r\ncontent-disposition:form-data;filename=\"n;\\\"ame=.png\";name=b\r\ncontent-type:image/png\r\n\r\n\r\n-x\r\n\
        --x\r\nContent-Disposition: form-data; name=c; filename*=utf-8''%C3%A4\r\n\r\n\r\n--x--\r\n";

    #[test]
    fn fields_and_files_are_found() {
        let parts = parse(TYPE, &Bytes::from(BODY)).unwrap();
        let found: Vec<_> =
            parts.iter().map(|it| (it.name.as_str(), it.filename.as_deref(), &it.content[..])).collect();
        assert_eq!(found, [("a", None, &b"1"[..]), ("b", Some("n;\"ame=.png"), b"\r\n-x"), ("c", Some("ä"), b"")]);
    }

    #[test]
    fn a_body_that_is_cut_short_or_has_too_many_parts_is_refused() {
        for length in 0..BODY.len() - 2 {
            assert!(parse(TYPE, &Bytes::from(&BODY[..length])).is_err(), "{length}");
        }
        let many = "--x\r\ncontent-disposition: form-data; name=a\r\n\r\n\r\n".repeat(MAX_PARTS + 1) + "--x--";
        assert!(parse(TYPE, &many.into()).unwrap_err().to_string().contains("more than 100 parts"));
    }

    proptest! {
        #[test]
        fn a_changed_body_causes_no_panic(at in 0..BODY.len(), inserted in "[-x\r\n\"\\\\;=:é]{0,8}") {
            let _ = parse(TYPE, &format!("{}{inserted}{}", &BODY[..at], &BODY[at..]).into());
        }
    }
}
