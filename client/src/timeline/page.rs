//! The lines that one load brings, from one or more pages of history.

use stentor_proto::v1;

use super::line::{self, Line};
use crate::{Seq, calls::conversations::verify, error::Result};

/// Lines of history, and the seqs that they stand for.
#[derive(Debug, Default)]
pub(super) struct Page {
    pub(super) lines: Vec<Line>,
    /// `None` if it had no item.
    pub(super) span: Option<(u64, u64)>,
    pub(super) head: u64,
    pub(super) more: bool,
}

impl Page {
    pub(super) fn of(response: v1::HistoryResponse, crc: u32, after: Option<u64>, is_dense: bool) -> Result<Self> {
        let counted = line::counted(&response);
        let page = verify(response, crc, after.map(Seq), is_dense)?;
        let mut lines: Vec<_> = page.items.into_iter().map(|item| Line::loaded(item, page.head.0, &counted)).collect();
        let span = lines.first().zip(lines.last()).map(|(first, last)| (first.first(), last.last()));
        lines.retain(Line::is_shown);
        Ok(Self { lines, span, head: page.head.0, more: page.more })
    }

    /// Adds the lines of the next page, up to `max_lines` in all.
    pub(super) fn join(&mut self, mut next: Self, is_forward: bool, max_lines: usize) {
        let (Some((first, last)), Some(span)) = (self.span, next.span) else {
            self.more = false;
            return;
        };
        self.more = next.more;
        if is_forward {
            self.lines.append(&mut next.lines);
            (self.span, self.head) = (Some((first, span.1)), next.head);
        } else {
            self.lines.splice(..0, next.lines);
            self.span = Some((span.0, last));
        }
        self.truncate(is_forward, max_lines);
    }

    /// Ends the page after `wanted` messages or `max_lines` lines.
    pub(super) fn keep_messages(&mut self, is_forward: bool, wanted: usize, max_lines: usize) {
        let mut messages = self.lines.iter().enumerate().filter(|(_, line)| line.is_message()).map(|(at, _)| at);
        let lines = match is_forward {
            true => messages.nth(wanted.saturating_sub(1)).map(|at| at + 1),
            false => messages.nth_back(wanted.saturating_sub(1)).map(|at| self.lines.len() - at),
        };
        self.truncate(is_forward, lines.unwrap_or(max_lines).min(max_lines));
    }

    /// Drops the lines that were read last.
    fn truncate(&mut self, is_forward: bool, max_lines: usize) {
        let surplus = self.lines.len().saturating_sub(max_lines);
        let Some((first, last)) = self.span.as_mut().filter(|_| surplus > 0) else { return };
        self.more = true;
        if is_forward {
            *last = self.lines.drain(max_lines..).next().map_or(*last, |line| line.first() - 1);
        } else {
            *first = self.lines.drain(..surplus).next_back().map_or(*first, |line| line.last() + 1);
        }
    }
}
