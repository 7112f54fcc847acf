//! Rebuilds permissions and bans from events, for a restore without rows. Join links are not rebuilt, since their
//! tokens name the original conversation.

use std::collections::BTreeMap;

use bytes::Bytes;
use stentor_proto::{
    Message,
    internal::{BanRow, ConversationRow},
    v1::{AccessChange, EventHeader, EventKind, Permissions, Relation, Restriction},
};

use super::set_permissions::merge;
use crate::{conversation::public, key::Kind, rights::NEVER, rows::Row};

/// Settings and bans, as far as events have told them.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Recount {
    permissions: Permissions,
    public_from: u64,
    bans: BTreeMap<Bytes, BanRow>,
}

impl Recount {
    /// Adds what one more event tells.
    pub fn note(&mut self, event: &EventHeader, body: &Bytes) {
        if event.kind() == EventKind::ParticipantAdded {
            self.bans.remove(&event.subject);
        }
        if !matches!(event.relation(), Relation::Permissions | Relation::Restricted) {
            return;
        }
        let told = AccessChange::decode(body.clone()).unwrap_or_default();
        match event.relation() {
            Relation::Permissions => {
                merge(&mut self.permissions, &told.permissions.unwrap_or_default());
                self.public_from = public::access_row(self.permissions, self.public_from, event.seq).public_from;
            }
            _ if told.restriction() != Restriction::Ban || event.subject.is_empty() => {}
            _ if told.lifted => drop(self.bans.remove(&event.subject)),
            _ => {
                let until_ms = if told.until_ms == 0 { NEVER } else { told.until_ms.min(NEVER) };
                let ban = BanRow { until_ms, since_ms: event.shown_ms(), by: event.sender.clone() };
                self.bans.insert(event.subject.clone(), ban);
            }
        }
    }

    /// The rows that say so, with their kinds and sub keys; the head says that they are there.
    pub fn rows(&self, head: &mut ConversationRow) -> Vec<(Kind, Bytes, Row)> {
        head.ruled = self.permissions != Permissions::default();
        head.gated = !self.bans.is_empty();
        let access = public::access_row(self.permissions, self.public_from, 0);
        let access = head.ruled.then(|| (Kind::Access, Bytes::new(), access.into()));
        let bans = self.bans.iter().map(|(user, ban)| (Kind::Ban, user.clone(), ban.clone().into()));
        access.into_iter().chain(bans).collect()
    }
}
