//! Finds who may read an own event: the users of the tree's leaves, and the participants without a leaf. Every device of the
//! sender sees the tree, and the payload names the others. So no device depends on a later list of the server.

use std::collections::HashSet;

use bytes::Bytes;

use super::{Env, Group};
use crate::{
    Result,
    context::Context,
    identity::Credential,
    ids::{self, Id},
    pb,
    vault::readers::reader,
};

impl Group {
    fn credentials(&self) -> impl Iterator<Item = Credential> {
        self.leaves().into_iter().filter_map(|leaf| Credential::parse(&leaf.credential))
    }

    pub(super) fn leaf_readers(&self) -> impl Iterator<Item = Bytes> {
        self.credentials().map(|credential| reader(&credential.user, &credential.user_key))
    }

    /// The search visits every leaf, so sends use the result of the last audit.
    pub(super) fn left_out(&self, context: &Context) -> Vec<Id> {
        #[cfg(test)]
        if crate::planted::is(crate::planted::Bug::ForgetsNewcomer) {
            return Vec::new();
        }
        if let Some(audit) = &self.memory.audited {
            return audit.left_out.clone();
        }
        let inside: HashSet<Id> = self.credentials().map(|credential| credential.user).collect();
        let participants = self.roster.participants.iter().filter(|user| !self.has_departed(context, user));
        participants.map(|user| ids::user_id(&context.app, user)).filter(|user| !inside.contains(user)).collect()
    }

    /// Asks the server once per epoch if the roster may be incomplete, or if a user without a leaf may have a key. Returns
    /// whether it has asked.
    pub(super) async fn check_left_out(&mut self, env: Env<'_>) -> Result<bool> {
        let Env { context, identity } = env;
        let is_due = self.memory.consulted != Some(self.state.epoch)
            && (!self.roster.participants.contains(&context.user)
                || self.left_out(context).iter().any(|user| identity.pinned_key(user).is_empty()));
        if is_due {
            self.consult(env).await?;
        }
        Ok(is_due)
    }

    pub(super) fn with_left_out(&self, env: Env<'_>, payload: &pb::Payload) -> pb::Payload {
        let left_out = self.left_out(env.context).into_iter();
        let readers = left_out.map(|user| reader(&user, &env.identity.pinned_key(&user))).collect();
        pb::Payload { readers, ..payload.clone() }
    }
}
