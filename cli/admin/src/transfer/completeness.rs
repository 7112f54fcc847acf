//! Detects an export that lacks lines, before any of it is imported: a conversation that is imported in part cannot be
//! completed later.

use std::{io, sync::Arc};

use super::{
    line::{Given, Head},
    source::{Line, Lines, Mark, Source},
    survey::{given, is_blank},
};

/// No first or last line of an export is longer.
const HEAD_BYTES: usize = 4 * 1024;
const HEAD_KEY: &[u8] = b"\"stentor_export\"";

/// What the first and last lines say about a file, which may be several exports in a row.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Completeness {
    /// `stentor admin export` wrote it.
    pub(super) is_export: bool,
    /// An export in it is of a release that wrote no last line.
    pub(super) is_unverified: bool,
    /// The first sign of missing lines.
    pub(super) defect: Option<String>,
}

pub(super) fn check(file: &Arc<Source>) -> io::Result<Completeness> {
    let (mut found, mut lines) = (Completeness::default(), Lines::new(file, Mark::default()));
    // The lines so far of an export that announced a last line.
    let (mut open, mut last) = (None::<u64>, 0);
    while let Some(line) = lines.next()? {
        let Some(head) = head(&line) else {
            open = open.map(|count| count + u64::from(!is_blank(&line)));
            last = line.number;
            continue;
        };
        found.is_export = true;
        let defect = match (head.end, open.take()) {
            (Some(end), Some(count)) if end.lines != count => Some(format!(
                "the export that ends at line {} had {} lines of content, and {count} are here",
                line.number, end.lines
            )),
            (Some(_), Some(_)) => None,
            (Some(_), None) => Some(format!("the export that ends at line {} lacks its beginning", line.number)),
            (None, unfinished) => {
                open = head.has_end.then_some(0);
                found.is_unverified |= !head.has_end;
                unfinished.map(|_| truncated(last))
            }
        };
        found.defect = found.defect.or(defect);
        last = line.number;
    }
    found.defect = found.defect.or(open.map(|_| truncated(last)));
    Ok(found)
}

fn truncated(line: u64) -> String {
    format!("the export is truncated: it stops at line {line}, without its last line")
}

fn head(line: &Line) -> Option<Head> {
    let is_candidate = line.text.len() <= HEAD_BYTES && line.text.windows(HEAD_KEY.len()).any(|key| key == HEAD_KEY);
    if is_candidate && let Ok(Given::Head(head)) = given(line) { Some(head) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transfer::tests::source;

    const FIRST: &str = "{\"stentor_export\":1,\"app\":\"a\",\"has_end\":true}\n";
    const CONTENT: &str =
        "{\"id\":\"tea\",\"kind\":\"group\"}\n\n{\"sender\":\"ann\",\"body\":\"\\\"stentor_export\\\"\"}\n";
    const LAST: &str = "{\"stentor_export\":1,\"app\":\"a\",\"end\":{\"lines\":2}}";

    fn checked(parts: &[&str]) -> Completeness {
        check(&source(parts.concat().as_bytes())).unwrap()
    }

    #[test]
    fn an_export_is_incomplete_wherever_it_is_cut() {
        let whole = [FIRST, CONTENT, LAST].concat();
        assert_eq!(checked(&[&whole, "\n", &whole]), Completeness { is_export: true, ..Completeness::default() });
        for length in FIRST.len() - 1..whole.len() {
            assert!(checked(&[&whole[..length]]).defect.unwrap().contains("truncated"), "{length}");
        }
        assert!(checked(&[FIRST, CONTENT, &whole]).defect.unwrap().contains("stops at line 4"));
        assert!(checked(&[FIRST, LAST]).defect.unwrap().contains("had 2 lines of content, and 0 are here"));
        assert!(checked(&[CONTENT, LAST]).defect.unwrap().contains("lacks its beginning"));
    }

    #[test]
    fn released_exports_and_files_of_other_programs_have_no_last_line() {
        let released = checked(&["{\"stentor_export\":1,\"app\":\"a\"}\n", CONTENT]);
        assert_eq!(released, Completeness { is_export: true, is_unverified: true, defect: None });
        assert_eq!(checked(&[CONTENT]), Completeness::default());
    }
}
