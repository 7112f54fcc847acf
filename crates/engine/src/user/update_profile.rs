//! Updates a user's profile. Unset fields are unchanged.

use bytes::Bytes;
use stentor_content::entities::check_text;
use stentor_proto::{
    Message,
    ids::{AppId, ApplyLevel, UserId},
    internal::{Command, ProfileRow, UpdateProfile, command::Op},
    reason::Reason,
    v1::{Profile, Refusal},
};

use super::profile_key;
use crate::{
    apply::Txn,
    avatar, command,
    conversation::{
        change_details::{FIELDS, TEXT_BYTES, change_fields, change_text, check_fields},
        send::crc_of,
    },
    effect::Outcome,
    key::{Entity, Kind, RowKey},
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::{LEVEL_4, LEVEL_5, Rules},
    state,
};

/// Bytes of a whole profile: any answer has room for one. Frozen: another value needs a new apply level.
const BYTES: usize = 32 * 1024;
/// Further bytes for the fields that the policy reserves. Frozen, too.
const BACKEND_BYTES: usize = 16 * 1024;

/// Changes a user's profile.
pub fn update_profile(app: &AppId, user: &UserId, profile: Profile) -> Command {
    update_profile_with(app, user, profile, Vec::new())
}

/// Changes a user's profile in an app whose policy reserves these fields for the backend.
pub fn update_profile_with(app: &AppId, user: &UserId, profile: Profile, backend_fields: Vec<String>) -> Command {
    with_avatar(app, user, (profile, backend_fields), Bytes::new())
}

/// As [`update_profile_with`], and stores the image that the profile's `picture` names.
pub fn with_avatar(app: &AppId, user: &UserId, change: (Profile, Vec<String>), avatar: Bytes) -> Command {
    let (profile, backend_fields) = (Some(change.0), change.1);
    command::of(app, user.as_str(), Op::UpdateProfile(UpdateProfile { profile, backend_fields, avatar }))
}

/// Moves the named fields out of a profile. `@name` and `@picture` name the built-in ones.
pub fn take_fields(profile: &mut Profile, names: &[String]) -> Profile {
    let mut taken = Profile::default();
    for name in names {
        match name.as_str() {
            "@name" if profile.name.is_some() => taken.name = profile.name.take(),
            "@picture" if profile.picture.is_some() => taken.picture = profile.picture.take(),
            _ => {}
        }
        taken.fields.extend(profile.fields.remove_entry(name));
    }
    taken
}

/// Whether a change keeps the user's part and the backend's part within their own limits, so that neither takes the other's
/// room. A part that is over its limit, as it can be after a change of the policy, may still shrink.
fn fits(before: Profile, now: &Profile, backend_fields: &[String]) -> bool {
    let sizes = |mut own: Profile| {
        let (all, backend) = (own.encoded_len(), take_fields(&mut own, backend_fields));
        [own.fields.len(), own.encoded_len(), backend.fields.len(), backend.encoded_len(), all]
    };
    let limits = [FIELDS, BYTES, FIELDS, BACKEND_BYTES, BYTES + BACKEND_BYTES];
    sizes(now.clone()).into_iter().zip(sizes(before)).zip(limits).all(|((now, before), limit)| now <= limit.max(before))
}

impl Operation for UpdateProfile {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_4;

    fn since(&self) -> ApplyLevel {
        if self.backend_fields.is_empty() && self.avatar.is_empty() { Self::SINCE } else { LEVEL_5 }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        let (reason, [name_bytes, _, picture_bytes]) = (Reason::BadProfile, TEXT_BYTES);
        let profile = self.profile.as_ref().filter(|profile| **profile != Profile::default());
        let profile = profile.ok_or_else(|| reason.invalid("profile", "empty", "at least 1 field to change"))?;
        check_text(reason, "name", profile.name(), name_bytes, false)?;
        check_text(reason, "picture", profile.picture(), picture_bytes, false)?;
        avatar::check(&self.avatar, profile.picture())?;
        check_fields(reason, &profile.fields)
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(profile_key(user));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let Some(change) = &self.profile else { return Err(Reason::Malformed.into()) };
        let key = profile_key(&Entity::user(txn.app(), txn.target()));
        let mut row = state::read::<ProfileRow>(txn.rows, &key)?.cloned().unwrap_or_default();
        let before = row.profile.clone();
        let now = row.profile.get_or_insert_default();
        // Below level 5 the limits hold whatever the profile was before.
        let allowed = if txn.ctx.level >= LEVEL_5 { now.clone() } else { Profile::default() };
        change_text(&mut now.name, &change.name);
        change_text(&mut now.picture, &change.picture);
        change_fields(&mut now.fields, &change.fields);
        if !fits(allowed, now, &self.backend_fields) {
            return Err(Reason::BadProfile.into());
        }
        let user = Entity::user(txn.app(), txn.target());
        let pictures = (before.as_ref().map_or("", Profile::picture), now.picture());
        avatar::write(txn, (&user, Kind::UserAvatar), pictures, &self.avatar);
        if before.is_some_and(|before| before != *now) {
            txn.rows.scrub_replaced(&user);
        }
        if *now == Profile::default() {
            txn.rows.remove(&key)
        } else {
            txn.rows.put(key, row.into())
        }
        Ok(Outcome::Done)
    }

    fn body_crc(&self) -> u32 {
        let profile: Bytes = self.profile.as_ref().map(Message::encode_to_vec).unwrap_or_default().into();
        crc_of(&profile)
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::{
        apply::LEVEL,
        rows::{MemoryRows, Row},
    };

    fn update(rows: &mut MemoryRows, profile: Profile) -> Outcome {
        update_with(rows, profile, &[])
    }

    fn update_with(rows: &mut MemoryRows, profile: Profile, reserved: &[&str]) -> Outcome {
        let reserved = reserved.iter().map(|name| (*name).to_owned()).collect();
        let (app, ann) = (AppId::new("app").unwrap(), UserId::new("ann").unwrap());
        rows.outcome(5, LEVEL, &update_profile_with(&app, &ann, profile, reserved))
    }

    fn named(name: &str) -> Profile {
        Profile { name: Some(name.into()), ..Profile::default() }
    }

    fn field(name: &str, value: &str) -> Profile {
        Profile { fields: [(name.to_owned(), value.to_owned())].into(), ..Profile::default() }
    }

    #[test]
    fn a_profile_keeps_what_a_change_does_not_name_and_is_gone_when_empty() {
        let mut rows = MemoryRows::default();
        for change in [named("Ann"), field("pronouns", "she"), Profile { picture: Some("p".into()), ..named("Ann B.") }]
        {
            assert_eq!(update(&mut rows, change), Outcome::Done);
        }
        let Some(Row::Profile(row)) = rows.rows.get(&profile_key(&Entity::user("app", "ann"))) else { panic!() };
        let expected = Profile { name: Some("Ann B.".into()), picture: Some("p".into()), ..field("pronouns", "she") };
        assert_eq!(row.profile, Some(expected));
        for change in [Profile { picture: Some(String::new()), ..named("") }, field("pronouns", "")] {
            assert_eq!(update(&mut rows, change), Outcome::Done);
        }
        assert!(rows == MemoryRows::default());
    }

    #[test]
    fn a_full_profile_has_room_for_the_fields_of_the_backend() {
        let (reserved, long) = (["plan", "@picture"], "x".repeat(1_024));
        for value in ["x", long.as_str()] {
            let mut rows = MemoryRows::default();
            let filled = (0..99).take_while(|n| update(&mut rows, field(&n.to_string(), value)) == Outcome::Done);
            assert!(filled.count() <= FIELDS);
            assert_eq!(update(&mut rows, field("plan", &long)), Outcome::refused(Reason::BadProfile));
            let of_backend = Profile { picture: Some(long.clone()), ..field("plan", &long) };
            assert_eq!(update_with(&mut rows, of_backend, &reserved), Outcome::Done);
            let more = update_with(&mut rows, field("more", &long), &reserved);
            assert_eq!(more, Outcome::refused(Reason::BadProfile), "the user's part is still full");
            assert_eq!(update(&mut rows, field("0", "")), Outcome::Done, "it shrinks after the policy has gone");
        }
    }

    #[test]
    fn long_profiles_and_texts_that_steer_are_refused() {
        let mut rows = MemoryRows::default();
        let picture = Profile { picture: Some("x".repeat(1_025)), ..Profile::default() };
        for bad in [Profile::default(), named("two\nlines"), named(&"x".repeat(257)), picture, field("", "x")] {
            assert_eq!(update(&mut rows, bad), Outcome::refused(Reason::BadProfile));
        }
        let full = |n: usize| update(&mut rows, field(&n.to_string(), &"x".repeat(1_024)));
        let outcomes: Vec<Outcome> = (0..40).map(full).collect();
        let fit = outcomes.iter().take_while(|outcome| **outcome == Outcome::Done).count();
        assert_eq!(fit, 31, "32 KiB together");
    }
}
