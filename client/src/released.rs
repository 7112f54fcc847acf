//! The protobuf types and refusal reasons of release 0.2, generated from the frozen files in `client/released`.
//!
//! They never change. Converting from the live protocol drops newer fields, and a newer enum value reads as
//! `Unspecified`. Newer data is available in the non-exhaustive types of [`crate::rpc`].

use std::convert::identity;

use stentor_proto::{reason, v1};

pub use self::generated::*;

#[allow(missing_docs, clippy::all, clippy::too_many_lines)]
mod generated {
    include!(concat!(env!("OUT_DIR"), "/released.rs"));
}

/// Implements `From` in both directions between a released type and the live type of the same name. Fields are moved.
macro_rules! convert {
    ($kind:tt $name:ident $($fields:tt)?) => {
        convert!(@$kind $name => v1::$name, $($fields)?);
        convert!(@$kind v1::$name => $name, $($fields)?);
    };
    (@enum $from:ty => $to:ty,) => {
        impl From<$from> for $to {
            fn from(value: $from) -> Self {
                Self::try_from(value as i32).unwrap_or_default()
            }
        }
    };
    (@struct $from:ty => $to:ty, { $($field:ident: $convert:ident,)* }) => {
        impl From<$from> for $to {
            fn from(value: $from) -> Self {
                Self { $($field: $convert(value.$field),)* ..Self::default() }
            }
        }
    };
}

include!(concat!(env!("OUT_DIR"), "/conversions.rs"));

pub(crate) fn list<A: Into<B>, B>(values: Vec<A>) -> Vec<B> {
    values.into_iter().map(Into::into).collect()
}

fn optional<A: Into<B>, B>(value: Option<A>) -> Option<B> {
    value.map(Into::into)
}

fn boxed<A: Into<B>, B>(value: Option<Box<A>>) -> Option<Box<B>> {
    value.map(|value| Box::new((*value).into()))
}

impl Reason {
    /// All reasons, ordered by number.
    pub const ALL: &'static [Reason] = REASONS;

    /// The stable code, as in [`Refusal::reason`].
    pub fn code(self) -> &'static str {
        self.as_str_name()
    }

    /// Whether the same request may succeed later.
    pub fn retryable(self) -> bool {
        self.live().retryable()
    }

    /// A description for people.
    pub fn text(self) -> &'static str {
        self.live().text()
    }

    /// The reason with this number, or `None` if release 0.2 had none.
    pub fn from_number(number: u32) -> Option<Self> {
        Self::try_from(number as i32).ok()
    }

    /// The reason with this code, or `None` if release 0.2 had none.
    pub fn from_code(code: &str) -> Option<Self> {
        Self::from_str_name(code)
    }

    /// A refusal with the default message.
    pub fn refusal(self) -> Refusal {
        self.live().refusal().into()
    }

    /// A refusal with this message.
    pub fn with(self, message: impl Into<String>) -> Refusal {
        self.live().with(message).into()
    }

    /// A refusal whose cause expires at `until_ms`. 0 means that it does not expire.
    pub fn until(self, until_ms: u64) -> Refusal {
        self.live().until(until_ms).into()
    }

    fn live(self) -> reason::Reason {
        // Numbers are never retired, so the fallback is not reached.
        reason::Reason::from_number(self as u32).unwrap_or(reason::Reason::Internal)
    }
}
