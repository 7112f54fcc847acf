//! The JSON form of details and text entities, shared by `history` and exports. The conversion is lossless.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use stentor_proto::v1::{Details, EntityKind, TextEntity};

use super::short;

/// What people have set in a conversation; an empty text removes one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DetailsLine {
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    picture: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    vanish_after_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    vanish_from_read: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    retention_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    open_to: Option<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    fields: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    conversations: BTreeMap<String, String>,
}

impl From<Details> for DetailsLine {
    fn from(set: Details) -> Self {
        Self {
            title: set.title,
            description: set.description,
            picture: set.picture,
            vanish_after_ms: set.vanish_after_ms,
            vanish_from_read: set.vanish_from_read,
            retention_ms: set.retention_ms,
            open_to: set.open_to,
            fields: set.fields,
            conversations: set.conversations,
        }
    }
}

impl From<DetailsLine> for Details {
    fn from(set: DetailsLine) -> Self {
        Self {
            title: set.title,
            description: set.description,
            picture: set.picture,
            vanish_after_ms: set.vanish_after_ms,
            vanish_from_read: set.vanish_from_read,
            retention_ms: set.retention_ms,
            open_to: set.open_to,
            fields: set.fields,
            conversations: set.conversations,
        }
    }
}

/// A marked part of a text.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EntityLine {
    kind: String,
    start: u32,
    length: u32,
    #[serde(skip_serializing_if = "String::is_empty")]
    value: String,
}

impl From<&TextEntity> for EntityLine {
    fn from(entity: &TextEntity) -> Self {
        let kind = short(entity.kind().as_str_name(), "ENTITY_KIND_");
        Self { kind, start: entity.start, length: entity.length, value: entity.value.clone() }
    }
}

/// An unknown kind becomes the unspecified one, which no text may have.
impl From<EntityLine> for TextEntity {
    fn from(EntityLine { kind, start, length, value }: EntityLine) -> Self {
        let kind = EntityKind::from_str_name(&format!("ENTITY_KIND_{}", kind.to_ascii_uppercase()));
        Self { kind: kind.unwrap_or_default().into(), start, length, value }
    }
}
