//! One-time sign-in codes. The user's shard decides who redeems a code, so it works once in the whole cluster.

use stentor_proto::{
    ids::{AppId, ApplyLevel, UserId},
    internal::{Command, PutSignInCode, SignInCode, SignInCodesRow, UseSignInCode, command::Op},
    reason::Reason,
};

use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    key::{Entity, Kind, RowKey},
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// The longest lifetime of a code.
pub const MAX_LIFETIME_S: u32 = 86_400;
/// Codes of one user. A further one replaces the oldest.
const MAX_CODES: usize = 16;
const HASH_BYTES: usize = 32;
/// The longest token, and the tag of its encryption.
const MAX_SEALED_BYTES: usize = 12 * 1024 + 16;

/// The row of a user's codes.
pub fn codes_key(user: &Entity) -> RowKey {
    user.key(Kind::SignInCodes, &[])
}

/// Stores a code.
pub fn put(app: &AppId, user: &UserId, code: PutSignInCode) -> Command {
    command::of(app, user.as_str(), Op::PutSignInCode(code))
}

/// Uses a code up.
pub fn redeem(app: &AppId, user: &UserId, code: UseSignInCode) -> Command {
    command::of(app, user.as_str(), Op::UseSignInCode(code))
}

impl Operation for PutSignInCode {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        let fits = self.sealed_token.len() <= MAX_SEALED_BYTES && self.lifetime_s <= MAX_LIFETIME_S;
        if fits && self.hash.len() == HASH_BYTES { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(codes_key(user));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (key, now_ms) = (codes_key(&Entity::user(txn.app(), txn.target())), txn.ctx.shown().0);
        let mut codes = state::read::<SignInCodesRow>(txn.rows, &key)?.cloned().unwrap_or_default().codes;
        #[cfg(feature = "planted")]
        codes.retain(|code| {
            code.hash != self.hash || !crate::planted::is_planted(crate::planted::Bug::RetryRevivesCode)
        });
        // A repeat must not make a used code new.
        if codes.iter().any(|code| code.hash == self.hash) {
            return Ok(Outcome::Done);
        }
        codes.retain(|code| code.expires_ms > now_ms);
        if codes.len() >= MAX_CODES {
            codes.remove(codes.iter().position(|code| !code.redeemer.is_empty()).unwrap_or(0));
        }
        codes.push(SignInCode {
            hash: state::own(&self.hash),
            sealed_token: state::own(&self.sealed_token),
            expires_ms: now_ms.saturating_add(u64::from(self.lifetime_s) * 1_000),
            ..SignInCode::default()
        });
        txn.rows.put(key, SignInCodesRow { codes }.into());
        Ok(Outcome::Done)
    }
}

impl Operation for UseSignInCode {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        if self.hash.len() == HASH_BYTES && self.redeemer.len() == HASH_BYTES { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(codes_key(user));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (key, now_ms) = (codes_key(&Entity::user(txn.app(), txn.target())), txn.ctx.shown().0);
        let mut row = state::read::<SignInCodesRow>(txn.rows, &key)?.cloned().unwrap_or_default();
        let is_free = |code: &SignInCode| code.redeemer.is_empty() || code.redeemer == self.redeemer;
        let found = row.codes.iter_mut().find(|it| it.hash == self.hash && it.expires_ms > now_ms && is_free(it));
        found.ok_or(Reason::UnknownCode)?.redeemer = state::own(&self.redeemer);
        txn.rows.put(key, row.into());
        Ok(Outcome::Done)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::{apply::LEVEL, rows::MemoryRows};

    fn hash(byte: u8) -> Bytes {
        vec![byte; HASH_BYTES].into()
    }

    /// Stores a code of 1 s, or with a redeemer uses it. True: it was not refused.
    fn step(rows: &mut MemoryRows, at_ms: u64, code: u8, redeemer: Option<u8>) -> bool {
        let (app, ann) = (AppId::new("app").unwrap(), UserId::new("ann").unwrap());
        let made = match redeemer {
            None => put(&app, &ann, PutSignInCode { hash: hash(code), sealed_token: "x".into(), lifetime_s: 1 }),
            Some(redeemer) => redeem(&app, &ann, UseSignInCode { hash: hash(code), redeemer: hash(redeemer) }),
        };
        rows.applied(at_ms, LEVEL, &made).outcomes == [Outcome::Done]
    }

    #[test]
    fn a_code_works_for_one_redeemer_until_it_expires() {
        let rows = &mut MemoryRows::default();
        assert!(step(rows, 1, 1, None) && step(rows, 1, 2, None));
        assert!(step(rows, 2, 1, Some(7)) && step(rows, 3, 1, Some(7)));
        assert!(step(rows, 4, 1, None) && !step(rows, 5, 1, Some(8)), "a repeated creation revives nothing");
        assert!(!step(rows, 6, 3, Some(7)) && !step(rows, 1_001, 2, Some(7)));
    }

    #[test]
    fn a_further_code_replaces_a_used_one_or_else_the_oldest() {
        let (rows, most) = (&mut MemoryRows::default(), MAX_CODES as u8);
        assert!((0..most).all(|code| step(rows, 1, code, None)) && step(rows, 1, 5, Some(7)));
        assert!(step(rows, 2, most, None) && step(rows, 2, most + 1, None));
        let left: Vec<u8> = (0..most + 2).filter(|&code| !step(rows, 3, code, Some(7))).collect();
        assert_eq!(left, [0, 5]);
    }
}
