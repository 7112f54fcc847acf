//! Decides who may download a file, and names the positions in a conversation's list of files.

use std::fmt;

use stentor_proto::{
    ids::Seq,
    internal::{AttachedRow, ChangedFiles, FileCursor, FileRow},
    method::{Method, Retry},
};

use super::{is_id, is_upload_of};
use crate::access::View;

/// Files in one response.
pub const PAGE: usize = 50;

/// The sweeper's query for the changed files of a shard. It covers all apps, so the API's method table must never have it.
#[derive(Debug, Clone, Copy)]
pub struct Changes;

impl Method for Changes {
    type Request = FileCursor;
    type Response = ChangedFiles;
    const PATH: &'static str = "/stentor.internal.v1.Files/Changes";
    const RETRY: Retry = Retry::Read;
}

/// One who may read a conversation.
#[derive(Debug, Clone, Copy)]
pub struct Downloader<'a> {
    /// The events that the reader gets.
    pub view: &'a View,
    /// The reader's id; empty for a guest.
    pub user: &'a str,
    /// An admin token asks for what a legal hold keeps, and there is such a hold.
    pub held: bool,
}

impl Downloader<'_> {
    /// Whether the reader may download a file. `message` is the row under the file's seq.
    pub fn may_open(&self, row: &FileRow, message: Option<&AttachedRow>) -> bool {
        match row.file.as_ref().map_or(0, |file| file.seq) {
            _ if !row.complete || self.view.may_read().is_err() => false,
            0 => !self.view.is_outsider() && is_upload_of(row, self.user.as_bytes()),
            seq => self.view.sees(Seq(seq)) && message.is_some_and(|message| self.held || !message.deleted),
        }
    }
}

/// A position in the list of files, which runs from the newest to the oldest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cursor<'a> {
    /// The message that was visited last.
    pub seq: u64,
    /// The file of that message that was visited last; empty: all of them were.
    pub id: &'a str,
}

impl<'a> Cursor<'a> {
    /// From the `after` of a request. An empty one lies before the newest file.
    pub fn parse(after: &'a str) -> Option<Self> {
        if after.is_empty() {
            return Some(Self { seq: u64::MAX, id: "" });
        }
        let (seq, id) = after.split_once('.').filter(|(_, id)| id.is_empty() || is_id(id))?;
        Some(Self { seq: seq.parse().ok()?, id })
    }
}

impl fmt::Display for Cursor<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.seq, self.id)
    }
}
