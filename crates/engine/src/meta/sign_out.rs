//! Sign-outs: tokens that their own users have revoked. They have a row and a limit of their own, so that users cannot use up
//! the revocations of admins. Making room never lets a token become valid again.

use std::collections::BTreeMap;

use bytes::Bytes;
use stentor_proto::{
    ids::SIGNED_OUT,
    internal::{Revoke, RevokedRow},
    reason::Reason,
};

use super::{revoke::DIGEST_BYTES, signed_out_key};
use crate::{apply::Txn, command, effect::Outcome, operation::Stop, rows::Rows, state};

/// Sign-outs in an app's list, below level 6.
const PER_APP: usize = 10_000;
/// Sign-outs of one user.
const PER_USER: usize = 100;
/// The longest hash of a user, as text.
const MAX_NAME_BYTES: usize = 32;

/// Whether a revocation is a sign-out.
pub(super) fn is_one(revoke: &Revoke) -> bool {
    revoke.user.starts_with(SIGNED_OUT.as_bytes())
}

pub(super) fn check(new: &Revoke) -> Result<(), Reason> {
    // A backup has merged sign-outs, which name no token.
    let is_well = [0, DIGEST_BYTES].contains(&new.token.len())
        && new.user.len() <= MAX_NAME_BYTES
        && new.user.is_ascii()
        && new.device.is_empty();
    if is_well { Ok(()) } else { Err(Reason::Malformed) }
}

pub(super) fn apply<R: Rows>(new: &Revoke, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
    let (key, now_ms) = (signed_out_key(command::text(&new.app)), txn.ctx.shown().0);
    let mut row = state::read::<RevokedRow>(txn.rows, &key)?.cloned().unwrap_or_default();
    if add(&mut row.revoked, new, now_ms)? {
        txn.rows.put(key, row.into());
    }
    Ok(Outcome::Done)
}

/// False: it is there already.
pub(super) fn add(all: &mut Vec<Revoke>, new: &Revoke, now_ms: u64) -> Result<bool, Reason> {
    let is_repeat = |old: &Revoke| if new.token.is_empty() { old == new } else { old.token == new.token };
    if all.iter().any(is_repeat) {
        return Ok(false);
    }
    all.retain(|old| old.until_ms > now_ms);
    all.push(Revoke {
        app: state::own(&new.app),
        token: state::own(&new.token),
        user: state::own(&new.user),
        issued_ms: new.issued_ms,
        until_ms: new.until_ms,
        ..Revoke::default()
    });
    if all.iter().filter(|it| it.user == new.user).count() > PER_USER {
        merge_oldest(all, &new.user)?;
    } else if all.len() > PER_APP {
        let mut counts: BTreeMap<&Bytes, usize> = BTreeMap::new();
        all.iter().for_each(|it| *counts.entry(&it.user).or_default() += 1);
        let heaviest = counts.into_iter().max_by_key(|(_, count)| *count).map(|(user, _)| user.clone());
        merge_oldest(all, &heaviest.unwrap_or_default())?;
    }
    Ok(true)
}

/// The two oldest sign-outs of a user become one that covers all tokens of the user that are no newer than these two.
fn merge_oldest(all: &mut Vec<Revoke>, user: &Bytes) -> Result<(), Reason> {
    let own: Vec<usize> = (0..all.len()).filter(|&at| all[at].user == *user).take(2).collect();
    let [first, second] = own[..] else { return Err(Reason::TooManySignOuts) };
    let later = all.remove(second);
    let merged = &mut all[first];
    merged.token = Bytes::new();
    merged.issued_ms = merged.issued_ms.max(later.issued_ms);
    merged.until_ms = merged.until_ms.max(later.until_ms);
    Ok(())
}

#[cfg(test)]
mod tests {
    use stentor_proto::ids::AppId;

    use super::*;
    use crate::{rows::MemoryRows, rules::LEVEL_5};

    fn sign_out(user: usize, n: usize) -> Revoke {
        let (token, user) = (format!("{user:016}{n:016}").into(), format!("{SIGNED_OUT}{user}").into());
        Revoke { app: "a".into(), token, user, issued_ms: n as u64, until_ms: 1_000 + n as u64, ..Revoke::default() }
    }

    #[test]
    fn a_user_who_signs_out_without_end_takes_no_room_from_others() {
        let mut all = vec![sign_out(2, 1)];
        for n in 1..=3 * PER_USER {
            assert_eq!(add(&mut all, &sign_out(1, n), 0), Ok(true));
            assert_eq!(add(&mut all, &sign_out(1, n), 0), Ok(false), "a repeat");
        }
        assert_eq!(all.len(), 1 + PER_USER);
        assert_eq!(all[..2], [sign_out(2, 1), Revoke { token: Bytes::new(), ..sign_out(1, 2 * PER_USER + 1) }]);
        assert_eq!(all[2], sign_out(1, 2 * PER_USER + 2));
    }

    #[test]
    fn a_full_app_merges_then_refuses_and_recovers_when_tokens_expire() {
        let mut all: Vec<_> = (1..PER_APP).map(|user| sign_out(user, 1)).chain([sign_out(7, 2)]).collect();
        assert_eq!(add(&mut all, &sign_out(0, 3), 0), Ok(true));
        assert!(all.len() == PER_APP && all.contains(&Revoke { token: Bytes::new(), ..sign_out(7, 2) }));
        assert_eq!(add(&mut all.clone(), &sign_out(PER_APP, 4), 0), Err(Reason::TooManySignOuts));
        assert_eq!(add(&mut all, &sign_out(PER_APP, 4), 1_002), Ok(true));
        assert_eq!(all, [sign_out(0, 3), sign_out(PER_APP, 4)]);
    }

    #[test]
    fn sign_outs_have_their_own_row_which_goes_with_the_app() {
        let (mut rows, made) = (MemoryRows::default(), command::revoke(sign_out(1, 1)));
        assert_eq!(command::since(&made), LEVEL_5);
        assert!(command::check(&command::revoke(Revoke { token: "short".into(), ..sign_out(1, 1) })).is_err());
        let removal = command::remove_app(&AppId::new("a").unwrap());
        for (made, left) in [(made, vec![signed_out_key("a")]), (removal, vec![])] {
            rows.applied(5, LEVEL_5, &made);
            assert_eq!(rows.rows.keys().cloned().collect::<Vec<_>>(), left);
        }
    }
}
