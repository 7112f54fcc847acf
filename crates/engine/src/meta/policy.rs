//! Validates an app's policy before it is proposed.

use stentor_proto::{
    reason::Reason,
    text::quoted,
    v1::{Directory, Policy, Reach, Refusal, Role},
};

use crate::{rules::Rules, user::password::MAX_DAYS};

/// As many as a profile has fields.
const MAX_FIELDS: usize = 64;
const MAX_DEVICE_KINDS: usize = 32;
/// Of a profile field or a device kind.
const MAX_NAME_BYTES: usize = 64;

/// Refuses unknown enum values, and names and numbers out of bounds.
pub(super) fn check(policy: &Policy, rules: &Rules) -> Result<(), Refusal> {
    check_enum::<Reach>("policy.addUsers", policy.add_users, "a value of Reach")?;
    check_enum::<Reach>("policy.directMessages", policy.direct_messages, "a value of Reach")?;
    check_enum::<Directory>("policy.directory", policy.directory, "a value of Directory")?;
    check_enum::<Role>("policy.listSubscribers", policy.list_subscribers, "a value of Role")?;
    check_enum::<Role>("policy.mentionEverybody", policy.mention_everybody, "a value of Role")?;
    check_names("policy.backendWrittenFields", policy.backend_written_fields.iter(), MAX_FIELDS)?;
    check_names("policy.backendOnlyFields", policy.backend_only_fields.iter(), MAX_FIELDS)?;
    check_names("policy.devicesPerKind", policy.devices_per_kind.keys(), MAX_DEVICE_KINDS)?;
    if policy.device_password_days > MAX_DAYS {
        let (field, days) = ("policy.devicePasswordDays", policy.device_password_days);
        return Err(Reason::Malformed.invalid(field, days, format!("at most {MAX_DAYS}")));
    }
    crate::conversation::files::policy::check_types(&policy.file_types)?;
    match policy.devices_per_kind.iter().find(|(_, count)| **count > rules.devices) {
        Some((kind, count)) => Err(Reason::Malformed.invalid(
            "policy.devicesPerKind",
            format!("{count} for {}", quoted(kind)),
            format!("at most {}", rules.devices),
        )),
        None => Ok(()),
    }
}

fn check_enum<E: TryFrom<i32>>(field: &str, value: i32, expected: &str) -> Result<(), Refusal> {
    E::try_from(value).map(drop).map_err(|_| Reason::Malformed.invalid(field, value, expected))
}

fn check_names<'a>(
    field: &str,
    mut names: impl ExactSizeIterator<Item = &'a String>,
    max: usize,
) -> Result<(), Refusal> {
    Reason::Malformed.at_most(field, names.len(), max, "entries")?;
    match names.find(|name| name.is_empty() || name.len() > MAX_NAME_BYTES || name.contains(char::is_control)) {
        Some(name) => Err(Reason::Malformed.with(format!(
            "`{field}` has the name {}; expected 1 to {MAX_NAME_BYTES} bytes without control characters",
            quoted(name)
        ))),
        None => Ok(()),
    }
}
