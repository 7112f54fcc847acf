//! Walks a JSON document of any size. It finds where values begin and end; `serde_json` parses those that are wanted,
//! one at a time and up to a limit.

use std::{
    io::{self, BufRead},
    sync::Arc,
};

use serde::de::DeserializeOwned;

use crate::transfer::source::{Reader, Source, invalid};

/// The largest message, user or channel.
const MAX_VALUE_BYTES: usize = 8 * 1024 * 1024;

pub(super) struct Json {
    from: Reader,
    /// The line that is being read, from 1.
    pub(super) line: u64,
}

impl Json {
    pub(super) fn new(file: &Arc<Source>) -> Self {
        Self { from: file.reader(), line: 1 }
    }

    /// The next byte that is not white space.
    fn peek(&mut self) -> io::Result<Option<u8>> {
        loop {
            match self.from.fill_buf()?.first() {
                Some(byte) if byte.is_ascii_whitespace() => self.line += u64::from(*byte == b'\n'),
                other => return Ok(other.copied()),
            }
            self.from.consume(1);
        }
    }

    fn truncated(&self) -> io::Error {
        invalid(format!("the file is truncated: its JSON stops at line {}", self.line))
    }

    /// Reads a bracket or a colon.
    pub(super) fn expect(&mut self, wanted: u8) -> io::Result<()> {
        if self.peek()?.ok_or_else(|| self.truncated())? != wanted {
            return Err(invalid(format!("line {}: expected `{}`", self.line, char::from(wanted))));
        }
        self.from.consume(1);
        Ok(())
    }

    /// Moves to the next element of an array or object. After the last one, it reads the closing bracket.
    pub(super) fn has_next(&mut self, closing: u8) -> io::Result<bool> {
        if self.peek()? == Some(b',') {
            self.from.consume(1);
        }
        let has_next = self.peek()?.ok_or_else(|| self.truncated())? != closing;
        self.from.consume(usize::from(!has_next));
        Ok(has_next)
    }

    /// The next key of an object.
    pub(super) fn next_key(&mut self) -> io::Result<Option<String>> {
        if !self.has_next(b'}')? {
            return Ok(None);
        }
        let key = self.value()?;
        self.expect(b':')?;
        Ok(Some(key))
    }

    pub(super) fn value<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let line = self.line;
        parse(&self.raw()?, line)
    }

    /// The bytes of the next value.
    pub(super) fn raw(&mut self) -> io::Result<Vec<u8>> {
        let (line, mut raw) = (self.line, Vec::new());
        self.scan(|bytes| {
            raw.extend_from_slice(bytes);
            let too_large = || invalid(format!("line {line}: the value is larger than {MAX_VALUE_BYTES} bytes"));
            if raw.len() > MAX_VALUE_BYTES { Err(too_large()) } else { Ok(()) }
        })?;
        if raw.is_empty() { Err(invalid(format!("line {line}: expected a value"))) } else { Ok(raw) }
    }

    pub(super) fn skip(&mut self) -> io::Result<()> {
        self.scan(|_| Ok(()))
    }

    /// Passes the next value on in pieces. It ends before a separator or closing bracket that is not its own.
    fn scan(&mut self, mut take: impl FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        let (mut depth, mut in_string, mut is_escaped) = (0_u64, false, false);
        loop {
            let buffer = self.from.fill_buf()?;
            if buffer.is_empty() {
                return Err(self.truncated());
            }
            let end = buffer.iter().position(|&byte| {
                match byte {
                    _ if is_escaped => is_escaped = false,
                    b'\\' if in_string => is_escaped = true,
                    b'"' => in_string = !in_string,
                    _ if in_string => {}
                    b',' | b':' | b'}' | b']' if depth == 0 => return true,
                    b'{' | b'[' => depth += 1,
                    b'}' | b']' => depth -= 1,
                    b'\n' => self.line += 1,
                    _ => {}
                }
                false
            });
            let length = end.unwrap_or(buffer.len());
            take(&buffer[..length])?;
            self.from.consume(length);
            if end.is_some() {
                return Ok(());
            }
        }
    }

    /// Checks that nothing follows the document.
    pub(super) fn end(&mut self) -> io::Result<()> {
        match self.peek()? {
            Some(_) => Err(invalid(format!("line {}: more follows the end of the JSON document", self.line))),
            None => Ok(()),
        }
    }
}

/// Parses a value that begins at this line.
pub(super) fn parse<T: DeserializeOwned>(raw: &[u8], line: u64) -> io::Result<T> {
    serde_json::from_slice(raw).map_err(|error| invalid(format!("the value at line {line}: {error}")))
}
