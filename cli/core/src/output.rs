//! Prints results to stdout and everything else to stderr. Colours and progress bars appear only on a terminal. Text is
//! escaped so that user content cannot control the terminal; JSON is exact.

use std::io::{self, IsTerminal, Write};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde::Serialize;
use serde_json::json;
use stentor_proto::v1::Refusal;

use crate::{
    failure::Failure,
    text::{columns, one_line, printable},
};

/// Where results and news go.
#[derive(Debug, Clone, Copy)]
pub struct Output {
    json: bool,
}

impl Output {
    /// For people, or as JSON lines.
    pub fn new(json: bool) -> Self {
        Self { json }
    }

    /// Whether results are JSON.
    pub fn json(self) -> bool {
        self.json
    }

    /// One result as a JSON line.
    pub fn value(self, value: &impl Serialize) -> Result<(), Failure> {
        self.line(&json_line(value)?)
    }

    /// Results for people.
    pub fn text(self, line: &str) -> Result<(), Failure> {
        self.line(&printable(line))
    }

    /// Prints one result: the value with `--json`, and the text otherwise.
    pub fn result(self, value: &impl Serialize, text: &str) -> Result<(), Failure> {
        if self.json { self.value(value) } else { self.text(text) }
    }

    fn line(self, line: &str) -> Result<(), Failure> {
        let mut stdout = io::stdout().lock();
        stdout.write_all(line.as_bytes()).and_then(|()| stdout.write_all(b"\n")).map_err(gone)
    }

    /// Pushes out what is buffered: before waiting for something that may take long.
    pub fn flush(self) -> Result<(), Failure> {
        io::stdout().flush().map_err(gone)
    }

    /// Good or bad news, coloured on a terminal only.
    pub fn verdict(self, good: bool, text: &str) -> Result<(), Failure> {
        self.line(&Cell::verdict(good, text).drawn(io::stdout().is_terminal()))
    }

    /// Prints rows in aligned columns, below the names of the columns.
    pub fn table<C: Into<Cell>>(self, names: &[&str], rows: impl IntoIterator<Item = Vec<C>>) -> Result<(), Failure> {
        let mut cells: Vec<Vec<Cell>> = vec![names.iter().copied().map(Cell::from).collect()];
        cells.extend(rows.into_iter().map(|row| row.into_iter().map(Into::<Cell>::into).collect::<Vec<_>>()));
        let coloured = io::stdout().is_terminal();
        for (n, line) in align(&cells, coloured).into_iter().enumerate() {
            self.line(&if n == 0 && coloured { format!("\x1b[1m{line}\x1b[0m") } else { line })?;
        }
        Ok(())
    }

    /// News for people, on stderr; nothing when results are JSON.
    pub fn news(self, line: &str) {
        if !self.json {
            self.notice(line);
        }
    }

    /// What the caller must know in any case, on stderr. Nobody to tell is no failure.
    pub fn notice(self, line: &str) {
        let _ = writeln!(io::stderr().lock(), "{}", printable(line));
    }

    /// A progress bar on stderr, hidden unless a person looks at it.
    pub fn progress(self, total: u64, what: &str) -> ProgressBar {
        self.bar(Some(total), "{msg:20} {wide_bar} {human_pos}/{human_len} {elapsed_precise}", what)
    }

    /// A progress bar for the bytes of a file, hidden unless stderr is a terminal.
    pub fn transfer(self, bytes: u64, name: &str) -> ProgressBar {
        let template = "{msg} {wide_bar} {decimal_bytes}/{decimal_total_bytes} {decimal_bytes_per_sec} {eta}";
        self.bar(Some(bytes), template, &crate::text::fit(&one_line(name), 20))
    }

    /// A line on stderr that lives while something goes on, hidden unless a person looks at it.
    pub fn spinner(self, what: &str) -> ProgressBar {
        let line = self.bar(None, "{spinner} {msg}", what);
        line.enable_steady_tick(std::time::Duration::from_millis(200));
        line
    }

    fn bar(self, total: Option<u64>, template: &str, what: &str) -> ProgressBar {
        let target = if self.json { ProgressDrawTarget::hidden() } else { ProgressDrawTarget::stderr() };
        let bar = ProgressBar::with_draw_target(total, target);
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }
        bar.set_message(what.to_owned());
        bar
    }

    /// Tells why the command failed.
    pub fn failure(self, failure: &Failure) {
        let Some(refusal) = failure.refusal() else { return };
        if self.json {
            let _ = writeln!(io::stderr().lock(), "{}", json!({ "error": error_value(&refusal) }));
        } else {
            match failure {
                Failure::Refused(_) => self.notice(&format!("refused: {} ({})", refusal.message, refusal.reason)),
                _ => self.notice(&format!("stentor: {}", refusal.message)),
            }
        }
    }
}

/// A refusal as it stands in JSON output.
pub fn error_value(refusal: &Refusal) -> serde_json::Value {
    json!({ "reason": refusal.reason, "message": refusal.message, "retryable": refusal.retryable })
}

/// What it means that results cannot be written.
pub fn gone(error: io::Error) -> Failure {
    match error.kind() {
        io::ErrorKind::BrokenPipe => Failure::ReaderGone,
        _ => Failure::failed(format_args!("cannot write the results: {error}")),
    }
}

/// What stands in a table, and whether it is good or bad news.
#[derive(Debug, Clone)]
pub struct Cell {
    text: String,
    good: Option<bool>,
}

impl Cell {
    /// Coloured on a terminal.
    pub fn verdict(good: bool, text: &str) -> Self {
        Self { good: Some(good), ..text.into() }
    }

    fn drawn(&self, coloured: bool) -> String {
        match self.good.filter(|_| coloured) {
            Some(true) => format!("\x1b[32m{}\x1b[0m", self.text),
            Some(false) => format!("\x1b[31m{}\x1b[0m", self.text),
            None => self.text.clone(),
        }
    }
}

impl From<&str> for Cell {
    fn from(text: &str) -> Self {
        Self { text: one_line(text), good: None }
    }
}

impl From<String> for Cell {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

fn align(rows: &[Vec<Cell>], coloured: bool) -> Vec<String> {
    let count = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |c: usize| rows.iter().filter_map(|row| row.get(c)).map(|cell| columns(&cell.text)).max().unwrap_or(0);
    let widths: Vec<usize> = (0..count).map(width).collect();
    let line = |row: &Vec<Cell>| {
        let cells = row
            .iter()
            .zip(&widths)
            .map(|(cell, &width)| format!("{}{}", cell.drawn(coloured), " ".repeat(width - columns(&cell.text))));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

/// A value as one line of JSON, without the line's end.
pub fn json_line(value: &impl Serialize) -> Result<String, Failure> {
    serde_json::to_string(value).map(by_number).map_err(Failure::failed)
}

/// JSON in which the characters that could steer a terminal, or that some programs take for the end of a line, stand by their
/// numbers: what it says stays exact.
fn by_number(json: String) -> String {
    let steers = |c: char| matches!(c, '\u{7f}'..='\u{9f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    if !json.contains(steers) {
        return json;
    }
    let mut out = String::with_capacity(json.len() + 8);
    for c in json.chars() {
        match steers(c) {
            true => out += &format!("\\u{:04x}", u32::from(c)),
            false => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_steers_no_terminal_and_is_exact() {
        let text = "a\u{9b}31m\u{202e}b\u{7f}é\u{2028}";
        let line = by_number(json!(text).to_string());
        assert_eq!(line, r#""a\u009b31m\u202eb\u007fé\u2028""#);
        assert_eq!(serde_json::from_str::<String>(&line).unwrap(), text);
    }

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let rows = [vec![Cell::from("a"), "long head".into()], vec!["größer".into(), "x".into()]];
        assert_eq!(align(&rows, true), ["a       long head", "größer  x"]);
        let rows = [vec![Cell::verdict(false, "bad"), "x".into()], vec!["三文字".into(), "y".into()]];
        assert_eq!(align(&rows, true), ["\x1b[31mbad\x1b[0m     x", "三文字  y"]);
        assert_eq!(align(&rows, false), ["bad     x", "三文字  y"]);
    }

    #[test]
    fn a_name_steers_no_table() {
        let rows = [vec![Cell::from("eve\u{202e}nna\x1b[31m\nroot"), "x".into()]];
        assert_eq!(align(&rows, true), ["eve\\u{202e}nna␛[31m ⏎ root  x"]);
    }
}
