//! Configuration keys from environment variables: `STENTOR__STORE__CACHE_BYTES` is `cache_bytes` in `[store]`, and
//! `STENTOR__PEERS__0__NAME` is the `name` of the first `[[peers]]`.

use std::{borrow::Cow, ffi::OsString, ops::Range};

use toml::{
    Spanned,
    de::{DeArray, DeTable, DeValue},
};

use super::{ConfigError, Place, Value};

/// What the names of these variables begin with.
pub const PREFIX: &str = "STENTOR__";

/// No key lies deeper; a name could be as long as the kernel allows.
const MAX_DEPTH: usize = 16;

/// A variable that stands for a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Variable {
    name: String,
    value: String,
    /// Keys from the top down, and the places in lists.
    path: Vec<String>,
}

/// Those of this process.
///
/// # Errors
/// One whose value is no text.
pub fn variables() -> Result<Vec<Variable>, ConfigError> {
    of(std::env::vars_os())
}

/// Those of an environment, in the order in which they count: what is said of a whole comes before what is said of its
/// parts, and a list's elements follow each other.
pub(super) fn of(environment: impl Iterator<Item = (OsString, OsString)>) -> Result<Vec<Variable>, ConfigError> {
    let mut variables = Vec::new();
    for (name, value) in environment {
        let name = name.to_string_lossy().into_owned();
        let Some(path) = name.strip_prefix(PREFIX) else { continue };
        let path: Vec<String> = path.split("__").map(str::to_lowercase).collect();
        let wrong = |message: &str| {
            Err(ConfigError::Malformed { place: Place::Variable(name.clone()), message: message.to_owned() })
        };
        if path.len() > MAX_DEPTH {
            return wrong("no key lies so deep");
        }
        let Ok(value) = value.into_string() else { return wrong("its value is no text in UTF-8") };
        variables.push(Variable { name, value, path });
    }
    let order = |part: &String| (part.parse::<usize>().ok(), part.clone());
    variables.sort_by_cached_key(|variable| variable.path.iter().map(order).collect::<Vec<_>>());
    Ok(variables)
}

impl Variable {
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Whether it belongs to a section at the top.
    pub(crate) fn is_in(&self, section: &str) -> bool {
        self.path.first().is_some_and(|first| first == section)
    }

    /// Its value: TOML, or a text if it is none.
    pub(super) fn value(&self) -> DeValue<'_> {
        let value = self.value.trim();
        // The parser takes a value that does not begin at once for a 0.
        let begins = value.chars().next().is_some_and(|first| first != '#');
        let parsed = begins.then(|| DeValue::parse(value).ok()).flatten();
        parsed.map_or_else(|| self.text(), Spanned::into_inner)
    }

    /// Its value as a text, whatever it looks like.
    pub(super) fn text(&self) -> DeValue<'_> {
        DeValue::String(Cow::Borrowed(&self.value))
    }

    /// Puts a value into its place in a document; `span` tells whose it is.
    pub(super) fn put<'i>(
        &'i self,
        document: &mut Value<'i>,
        value: DeValue<'i>,
        span: &Range<usize>,
    ) -> Result<(), ConfigError> {
        put(document, &self.path, marked(value, span))
            .map_err(|message| ConfigError::Malformed { place: Place::Variable(self.name.clone()), message })
    }
}

fn put<'i>(at: &mut Value<'i>, path: &'i [String], value: Value<'i>) -> Result<(), String> {
    let Some((first, rest)) = path.split_first() else {
        *at = value;
        return Ok(());
    };
    let span = value.span();
    let new = || {
        let is_list = rest.first().is_some_and(|next| next.parse::<usize>().is_ok());
        let empty = if is_list { DeValue::Array(DeArray::new()) } else { DeValue::Table(DeTable::new()) };
        Spanned::new(span.clone(), empty)
    };
    let below = match at.get_mut() {
        DeValue::Table(table) => {
            table.entry(Spanned::new(span.clone(), Cow::Borrowed(first.as_str()))).or_insert_with(new)
        }
        DeValue::Array(list) => {
            let count = list.len();
            let place = first.parse().ok().filter(|&place: &usize| place <= count);
            if place == Some(count) {
                list.push(new());
            }
            let element = place.and_then(|place| list.get_mut(place));
            element.ok_or_else(|| format!("`{first}` is no place in a list of {count}, and the next one is {count}"))?
        }
        _ => return Err(format!("there is no `{first}` in a single value")),
    };
    put(below, rest, value)
}

/// The value with all that it has as if it stood at `span`.
pub(super) fn marked<'i>(value: DeValue<'i>, span: &Range<usize>) -> Value<'i> {
    let marked = match value {
        DeValue::Array(list) => {
            DeValue::Array(list.into_iter().map(|element| marked(element.into_inner(), span)).collect())
        }
        DeValue::Table(table) => {
            let entry = |(key, value): (Spanned<_>, Value<'i>)| {
                (Spanned::new(span.clone(), key.into_inner()), marked(value.into_inner(), span))
            };
            DeValue::Table(table.into_iter().map(entry).collect())
        }
        single => single,
    };
    Spanned::new(span.clone(), marked)
}
