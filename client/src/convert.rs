//! Exports the common types of [`crate::rpc`] at the crate's root, and converts them from and to the types of
//! `stentor-proto`, which the session uses. `build.rs` lists them, and generates a `convert!` call with all fields of each.

use std::convert::identity;

use stentor_proto::v1;

/// Implements `From` in both directions between two types that were generated from the same definition. Fields are moved.
macro_rules! convert {
    ($kind:tt $name:ident $($fields:tt)?) => {
        pub use crate::rpc::$name;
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
                Self { $($field: $convert(value.$field),)* }
            }
        }
    };
}

include!(concat!(env!("OUT_DIR"), "/conversions.rs"));

/// `stentor-proto` boxes these types in a `Conversation`.
macro_rules! convert_boxed {
    ($($name:ident),*) => {$(
        impl From<Box<v1::$name>> for $name {
            fn from(value: Box<v1::$name>) -> Self {
                (*value).into()
            }
        }

        impl From<$name> for Box<v1::$name> {
            fn from(value: $name) -> Self {
                Box::new(value.into())
            }
        }
    )*};
}

convert_boxed!(Details, Permissions);

pub(crate) fn list<A: Into<B>, B>(values: Vec<A>) -> Vec<B> {
    values.into_iter().map(Into::into).collect()
}

fn optional<A: Into<B>, B>(value: Option<A>) -> Option<B> {
    value.map(Into::into)
}

#[cfg(test)]
mod tests {
    use prost::Message as _;
    use stentor_proto::record;

    use super::*;
    use crate::Event;

    #[test]
    fn a_conversion_keeps_nested_and_boxed_fields() {
        let conversation = v1::Conversation {
            details: Some(Box::new(v1::Details { title: Some("tea".into()), ..Default::default() })),
            permissions: Some(Box::new(v1::Permissions { public: Some(true), ..Default::default() })),
            view: Some(v1::ConversationView { cleared_seq: 3, ..Default::default() }),
            encrypted: true,
            ..Default::default()
        };
        let wire = v1::ListResponse { conversations: vec![conversation], next: "tea".into(), partial: true };
        let page = ListResponse::from(wire.clone());
        assert_eq!(page.encode_to_vec(), wire.encode_to_vec());
        assert_eq!(v1::ListResponse::from(page), wire);
    }

    #[test]
    fn values_of_a_later_release_read_as_unspecified() {
        let entities = vec![v1::TextEntity { kind: 999, length: 1, ..Default::default() }];
        let header = v1::EventHeader { kind: 999, role: 999, conversation_kind: 999, entities, ..Default::default() };
        let event = Event::from(record::Event { header, body: Default::default() });
        assert_eq!((event.kind, event.role), (EventKind::Unspecified, Role::Unspecified));
        assert_eq!(event.conversation_kind, ConversationKind::Unspecified);
        assert_eq!((event.entities[0].kind(), event.entities[0].kind), (EntityKind::Unspecified, 999));
    }
}
