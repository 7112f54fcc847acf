//! Avatars: small images of users and conversations, each in a row of its owner. The row exists only while the owner's
//! `picture` names it.

use bytes::Bytes;
use stentor_proto::{internal::AvatarRow, reason::Reason, v1::Refusal};
use twox_hash::XxHash3_64;

use crate::{
    apply::Txn,
    key::{Entity, Kind},
    rows::Rows,
    rules::LEVEL_5,
};

/// Bytes of an image. Frozen: another value needs a new apply level.
pub const MAX_BYTES: usize = 32 * 1024;
const PREFIX: &str = "avatar:";

/// The `picture` that names an image; empty without one. The hash tells apart the images of one owner.
pub fn picture(image: &[u8]) -> String {
    if image.is_empty() { String::new() } else { format!("{PREFIX}{:016x}", XxHash3_64::oneshot(image)) }
}

/// Checks the image of a command against the `picture` that the command sets.
pub(crate) fn check(image: &[u8], named: &str) -> Result<(), Refusal> {
    Reason::BadAvatar.at_most("image", image.len(), MAX_BYTES, "bytes")?;
    if image.is_empty() || picture(image) == named { Ok(()) } else { Err(Reason::Malformed.refusal()) }
}

/// Stores a command's image, or removes the old one when `picture` changes. Nothing may be read afterwards.
pub(crate) fn write<R: Rows>(
    txn: &mut Txn<'_, R>,
    (owner, kind): (&Entity, Kind),
    (before, now): (&str, &str),
    image: &Bytes,
) {
    let is_replaced = txn.ctx.level >= LEVEL_5 && before.starts_with(PREFIX) && before != now;
    if is_replaced {
        txn.rows.scrub_replaced(owner);
    }
    if !image.is_empty() {
        // A copy, so that the row does not keep the whole log entry in memory.
        txn.rows.put(owner.key(kind, &[]), AvatarRow { image: Bytes::copy_from_slice(image) }.into());
    } else if is_replaced {
        txn.rows.remove(&owner.key(kind, &[]));
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::{
        ids::{AppId, ApplyLevel, UserId},
        v1::Profile,
    };

    use super::*;
    use crate::{
        effect::Outcome,
        rows::{MemoryRows, Row},
        rules::LEVEL_4,
        user::update_profile::with_avatar,
    };

    fn set(rows: &mut MemoryRows, level: ApplyLevel, named: &str, image: &[u8]) -> bool {
        let (app, ann) = (AppId::new("app").unwrap(), UserId::new("ann").unwrap());
        let profile = Profile { picture: Some(named.into()), ..Profile::default() };
        let made = with_avatar(&app, &ann, (profile, Vec::new()), Bytes::copy_from_slice(image));
        rows.outcome(5, level, &made) == Outcome::Done
    }

    fn stored(rows: &MemoryRows) -> Option<&[u8]> {
        match rows.rows.get(&Entity::user("app", "ann").key(Kind::UserAvatar, &[])) {
            Some(Row::Avatar(row)) => Some(&row.image[..]),
            _ => None,
        }
    }

    #[test]
    fn the_image_stays_exactly_while_the_picture_names_it() {
        let mut rows = MemoryRows::default();
        for other in ["", "https://example.com/a.png", "avatar:0"] {
            assert!(set(&mut rows, LEVEL_5, &picture(b"one"), b"one"));
            assert!(set(&mut rows, LEVEL_5, &picture(b"two"), b"two"));
            assert!(set(&mut rows, LEVEL_5, &picture(b"two"), b""));
            assert_eq!(stored(&rows), Some(&b"two"[..]));
            assert!(set(&mut rows, LEVEL_5, other, b""));
            assert_eq!(stored(&rows), None);
        }
    }

    #[test]
    fn an_image_needs_level_5_its_own_name_and_at_most_32_kib() {
        let (mut rows, large) = (MemoryRows::default(), vec![0; MAX_BYTES + 1]);
        assert!(!set(&mut rows, LEVEL_4, &picture(b"one"), b"one"));
        assert!(!set(&mut rows, LEVEL_5, &picture(b"two"), b"one"));
        assert!(!set(&mut rows, LEVEL_5, &picture(&large), &large));
        assert!(rows.rows.is_empty());
        assert!(set(&mut rows, LEVEL_5, &picture(&large[1..]), &large[1..]));
    }
}
