//! Converts Slack's markup with the users and channels of an export.

use std::{collections::HashMap, io};

use stentor_slack::mrkdwn::{Level, Names, Parser};
pub(super) use stentor_slack::{emoji, mrkdwn::unescaped};

use super::user;
use crate::transfer::convert::{text::Text, writer::Writer};

pub(super) struct Markup<'a, 'w> {
    pub(super) writer: &'a mut Writer<'w>,
    /// The names of channels, by id.
    pub(super) channels: &'a HashMap<String, String>,
    pub(super) text: Text,
}

struct Export<'a, 'w> {
    writer: &'a mut Writer<'w>,
    channels: &'a HashMap<String, String>,
    failure: Option<io::Error>,
}

impl Markup<'_, '_> {
    /// Appends markup, beginning on a new line.
    pub(super) fn push_line(&mut self, source: &str) -> io::Result<()> {
        if !source.is_empty() {
            self.text.push_line("");
        }
        let mut export = Export { writer: self.writer, channels: self.channels, failure: None };
        Parser { text: &mut self.text, names: &mut export, links_names: false }.push(source, Level::Styles);
        export.failure.map_or(Ok(()), Err)
    }
}

impl Names for Export<'_, '_> {
    fn user(&mut self, id: &str) -> String {
        let user = user(self.writer, id).map_err(|error| self.failure = Some(error));
        user.map(|user| user.to_string()).unwrap_or_default()
    }

    fn channel(&self, id: &str) -> String {
        self.channels.get(id).map_or(id, String::as_str).to_owned()
    }
}
