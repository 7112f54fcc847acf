//! Restores a user from a backup, keeping existing rows. The user's stream skips ahead, so that positions which devices
//! remember from the lost cluster cannot hide changes.

use stentor_proto::{
    ids::{AppId, ApplyLevel, Seq, UserId},
    internal::{Command, RestoreUser, RestoredRow, UserRow, command::Op},
    reason::Reason,
};

use super::{block, user_key};
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    key::{Class, Entity, Kind, RowKey},
    operation::{Operation, Scope, Stop},
    rows::{Row, Rows, is_restorable},
    rules::{LEVEL_6, Rules},
    state,
};

/// A part of a user; its parts may come in any order, and again.
pub fn restore_user(app: &AppId, user: &UserId, rows: Vec<RestoredRow>) -> Command {
    command::of(app, user.as_str(), Op::RestoreUser(RestoreUser { rows }))
}

impl Operation for RestoreUser {
    const SCOPE: Scope = Scope::User;

    fn since(&self) -> ApplyLevel {
        let level = Kind::level_of(self.rows.iter().map(|row| row.kind));
        // Level 5 has these rows, but refuses to restore them.
        let is_push =
            |row: &RestoredRow| matches!(Kind::from_number(row.kind), Some(Kind::PushTokens | Kind::PushOwners));
        if self.rows.iter().any(is_push) { level.max(LEVEL_6) } else { level }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        if self.rows.iter().all(|row| is_restorable(row, Class::User)) { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
        self.rows.iter().filter_map(|row| Some(user.key(Kind::from_number(row.kind)?, &[&row.sub]))).for_each(visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let entity = Entity::user(txn.app(), txn.target());
        let mut user = state::read::<UserRow>(txn.rows, &user_key(&entity))?.cloned().unwrap_or_default();
        let mut new = Vec::with_capacity(self.rows.len());
        for told in &self.rows {
            let Some((kind, row)) = Row::restored(told) else { return Err(Reason::Malformed.into()) };
            if let Row::User(before) = row {
                // What his devices know of his list is counted in seqs that the lost cluster has given.
                let (head, floor) = (Seq(before.next_seq.saturating_sub(1)), Seq(txn.seq_floor()));
                let next = if floor > head { floor } else { head.next_era() }.next();
                user.next_seq = user.next_seq.max(next.0);
                user.next_session_no = user.next_session_no.max(before.next_session_no);
                user.status = user.status.or(before.status);
                continue;
            }
            let key = entity.key(kind, &[&told.sub]);
            if txn.rows.get(&key)?.is_none() {
                new.push((key, row));
            }
        }
        // From here on nothing is read.
        for (key, mut row) in new {
            row.drop_inbox_fields(txn.ctx.level);
            count(&mut user, &mut row);
            txn.rows.put(key, row);
        }
        block::wake_runner(txn, &user);
        // A bucket of token owners is no user.
        if !matches!(&self.rows[..], [row] if row.kind == Kind::PushOwners as u32) {
            txn.rows.put(user_key(&entity), user.into());
        }
        Ok(Outcome::Done)
    }
}

/// Counts a row with the user's others.
fn count(user: &mut UserRow, row: &mut Row) {
    match row {
        Row::Device(_) => user.devices += 1,
        Row::UserConversation(row) => {
            user.conversations += u32::from(!row.removed);
            user.marked += u32::from(row.view.as_ref().is_some_and(|view| view.unread));
        }
        Row::Cursor(_) => user.cursors += 1,
        Row::Blocked(row) => {
            // The conversation may have come back as it was before.
            row.told = false;
            (user.blocks, user.untold) = (user.blocks + u32::from(!row.lifted), user.untold + 1);
            let status = user.status.get_or_insert_default();
            (status.blocks, status.version) = (user.blocks > 0, status.version + 1);
        }
        // The other user's shard may have been backed up at another moment.
        Row::Contact(row) => row.pending = true,
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use stentor_proto::{
        ids::ConversationId,
        internal::{BlockedRow, CursorRow, DeviceRow, DraftRow, ProfileRow, UserConversationRow, ViewRow},
    };

    use super::*;
    use crate::{apply::LEVEL, rows::MemoryRows, user::head};

    fn apply(rows: &mut MemoryRows, command: &Command) -> Outcome {
        rows.outcome(5, LEVEL, command)
    }

    #[test]
    fn what_a_user_has_stays_and_the_rest_comes_back_once() {
        let (app, ann) = (AppId::new("app").unwrap(), UserId::new("ann").unwrap());
        let row = |kind: Kind, sub: &'static str, row: Row| RestoredRow {
            kind: kind as u32,
            sub: Bytes::from_static(sub.as_bytes()),
            value: row.message().into(),
        };
        let marked = ViewRow { unread: true, draft: true, ..ViewRow::default() };
        let backed_up = vec![
            row(Kind::User, "", UserRow { next_seq: 7, next_session_no: 4, devices: 9, ..UserRow::default() }.into()),
            row(Kind::Device, "phone", DeviceRow { session_no: 3, ..DeviceRow::default() }.into()),
            row(
                Kind::UserConversation,
                "tea",
                UserConversationRow { seq: 2, user_seq: 6, ..Default::default() }.into(),
            ),
            row(Kind::Read, "tea", CursorRow { seq: 9 }.into()),
            row(Kind::Profile, "", ProfileRow::default().into()),
            row(Kind::Draft, "milk", DraftRow { text: "x".into() }.into()),
            row(
                Kind::UserConversation,
                "milk",
                UserConversationRow { view: Some(marked), ..Default::default() }.into(),
            ),
            row(Kind::Blocked, "bob", BlockedRow { seq: 3, lifted: false, told: true }.into()),
        ];
        let mut rows = MemoryRows::default();
        let last = UserRow { next_session_no: u64::MAX, ..UserRow::default() };
        let refused = apply(&mut rows, &restore_user(&app, &ann, vec![row(Kind::User, "", last.into())]));
        assert!(refused == Outcome::refused(Reason::Malformed) && rows == MemoryRows::default());
        let joined = command::user_conversation(&app, &ann, &ConversationId::new("tea").unwrap(), Seq(5), false);
        apply(&mut rows, &joined);
        for _ in 0..2 {
            assert_eq!(apply(&mut rows, &restore_user(&app, &ann, backed_up.clone())), Outcome::Done);
        }
        let entity = Entity::user("app", "ann");
        let Some(Row::User(user)) = rows.rows.get(&user_key(&entity)).cloned() else { panic!("no user") };
        assert_eq!((user.devices, user.conversations, user.cursors, user.next_session_no), (1, 2, 1, 4));
        assert_eq!((user.marked, user.blocks, user.untold), (1, 1, 1), "who is blocked is told anew");
        assert!(
            user.status.as_ref().unwrap().blocks && rows.rows.contains_key(&super::super::draft_key(&entity, "milk"))
        );
        assert_eq!(head(&user), Seq(0).next_era());
        let Some(Row::UserConversation(tea)) = rows.rows.get(&super::super::conversation_key(&entity, "tea")) else {
            panic!("no conversation")
        };
        assert_eq!(tea.seq, 5, "what came after the restoration began");
    }
}
