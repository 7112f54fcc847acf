//! The rules for the names of regions (docs/operations/regions.md).

use stentor_proto::ids::ApplyLevel;

use crate::rules::LEVEL_6;

/// The apply level from which the cluster records regions.
pub const SINCE: ApplyLevel = LEVEL_6;
/// The most regions in the list of the preferred ones.
pub const MAX_LEADER_REGIONS: usize = 16;
const MAX_NAME_BYTES: usize = 63;

/// Checks the name of a region, which has the form of a Kubernetes label's value.
///
/// # Errors
/// The rule, for a person.
pub fn check_name(name: &str) -> Result<(), &'static str> {
    let is_valid = (1..=MAX_NAME_BYTES).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    if is_valid { Ok(()) } else { Err("a region's name has 1 to 63 letters, digits, `-`, `_` or `.`") }
}
