//! Updates a user's profile. Unset fields are unchanged.

use bytes::Bytes;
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
    command,
    conversation::{
        change_details::{FIELDS, TEXT_BYTES, change_fields, change_text, check_fields},
        send::crc_of,
    },
    effect::Outcome,
    entities::check_text,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::{LEVEL_4, Rules},
    state,
};

/// Bytes of a whole profile: any answer has room for one. Frozen: another value needs a new apply level.
const BYTES: usize = 32 * 1024;

/// Changes a user's profile.
pub fn update_profile(app: &AppId, user: &UserId, profile: Profile) -> Command {
    command::of(app, user.as_str(), Op::UpdateProfile(UpdateProfile { profile: Some(profile) }))
}

impl Operation for UpdateProfile {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_4;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        let (reason, [name_bytes, _, picture_bytes]) = (Reason::BadProfile, TEXT_BYTES);
        let profile = self.profile.as_ref().filter(|profile| **profile != Profile::default());
        let profile = profile.ok_or_else(|| reason.invalid("profile", "empty", "at least 1 field to change"))?;
        check_text(reason, "name", profile.name(), name_bytes, false)?;
        check_text(reason, "picture", profile.picture(), picture_bytes, false)?;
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
        change_text(&mut now.name, &change.name);
        change_text(&mut now.picture, &change.picture);
        change_fields(&mut now.fields, &change.fields);
        if now.fields.len() > FIELDS || now.encoded_len() > BYTES {
            return Err(Reason::BadProfile.into());
        }
        if before.is_some_and(|before| before != *now) {
            let user = Entity::user(txn.app(), txn.target());
            txn.rows.scrub(&user);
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
    use bytes::BytesMut;
    use stentor_proto::ids::StampMs;

    use super::*;
    use crate::{
        apply::{Context, LEVEL, apply_command},
        effect::Applied,
        rows::{MemoryRows, Row},
    };

    fn update(rows: &mut MemoryRows, profile: Profile) -> Outcome {
        let (app, ann) = (AppId::new("app").unwrap(), UserId::new("ann").unwrap());
        let (mut out, mut records) = (Applied::default(), BytesMut::new());
        let (ctx, command) =
            (Context { stamp: StampMs(5), level: LEVEL, time_ms: 0 }, update_profile(&app, &ann, profile));
        apply_command(rows, &ctx, &command::encode(&command), &mut records, &mut out).unwrap();
        out.outcomes.remove(0)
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
