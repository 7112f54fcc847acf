//! The conversation of the tests that need only one, and who acts in it.

use stentor_engine::{key::Entity, rows::Row};
use stentor_proto::internal::{Actor, ConversationRow};

use super::{naive::bytes, replicas::Replicas, seen::APP};

pub(super) const ID: &str = "general";

/// The user `admin` has an admin token.
pub(super) fn actor(user: &str) -> Option<Actor> {
    Some(Actor { user: bytes(user), device: bytes("desk"), admin: user == "admin" })
}

pub(super) fn entity() -> Entity {
    Entity::conversation(APP, ID)
}

pub(super) async fn head_of(replicas: &Replicas) -> ConversationRow {
    let head = replicas.reader().row(&entity().head()).await.unwrap();
    if let Some(Row::Conversation(head)) = head { *head } else { panic!("no head") }
}
