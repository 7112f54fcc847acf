//! The suspended users of an app, in the form in which every node gets them with the app's keys.
//!
//! An entry is 16 bytes of the SHA-256 of the user id, then the end of the suspension in ms as a big-endian `u64` (0: none).
//! Entries are sorted, so the size does not depend on the ids and a lookup needs no index.

use ring::digest::{SHA256, digest};
use stentor_proto::{Bytes, v1::Suspension};

use crate::token::{BadToken, Claims};

const HASH_BYTES: usize = 16;
const ENTRY_BYTES: usize = HASH_BYTES + size_of::<u64>();

/// The value of `AppPart::Suspended`.
pub fn pack(suspensions: &[Suspension]) -> Bytes {
    let entry = |it: &Suspension| [&hash(&it.user)[..], &it.until_ms.to_be_bytes()[..]].concat();
    let mut entries: Vec<Vec<u8>> = suspensions.iter().map(entry).collect();
    entries.sort_unstable();
    entries.concat().into()
}

/// Refuses a caller who is suspended at `now_s`.
pub(crate) fn check(packed: &[u8], caller: &Claims, now_s: u64) -> Result<(), BadToken> {
    if packed.is_empty() {
        return Ok(());
    }
    match until_ms(packed, caller.user.as_str()) {
        Some(until_ms) if until_ms == 0 || now_s.saturating_mul(1_000) < until_ms => Err(BadToken::Suspended(until_ms)),
        _ => Ok(()),
    }
}

fn until_ms(packed: &[u8], user: &str) -> Option<u64> {
    let (entries, wanted) = (packed.as_chunks::<ENTRY_BYTES>().0, hash(user));
    let at = entries.binary_search_by(|entry| entry[..HASH_BYTES].cmp(&wanted[..])).ok()?;
    entries[at].last_chunk().copied().map(u64::from_be_bytes)
}

fn hash(user: &str) -> [u8; HASH_BYTES] {
    digest(&SHA256, user.as_bytes()).as_ref().first_chunk().copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use stentor_proto::ids::{AppId, UserId};

    use super::*;
    use crate::{token::Keys, view::AppInfo};

    #[test]
    fn only_the_named_users_of_the_app_are_refused_until_the_end() {
        let suspension = |n: u64| Suspension { user: format!("user-{n}"), since_ms: 0, until_ms: n * 1_000 };
        let suspended = pack(&(0..100).map(suspension).collect::<Vec<_>>());
        let keys = Keys::new(vec![AppInfo { app: "a".into(), suspended, ..AppInfo::default() }], false);
        let judge = |app: &str, user: &str, now_s: u64| {
            let (app, user) = (AppId::new(app).unwrap(), UserId::new(user).unwrap());
            keys.check_suspension(&Claims { app, user, device: None, admin: false, expires_s: u64::MAX }, now_s)
        };
        for n in 1..100 {
            assert_eq!(judge("a", &format!("user-{n}"), n - 1), Err(BadToken::Suspended(n * 1_000)));
            assert_eq!(judge("a", &format!("user-{n}"), n), Ok(()));
        }
        assert_eq!(judge("a", "user-0", u64::MAX), Err(BadToken::Suspended(0)));
        assert_eq!((judge("b", "user-0", 0), judge("a", "user-100", 0)), (Ok(()), Ok(())));
    }
}
