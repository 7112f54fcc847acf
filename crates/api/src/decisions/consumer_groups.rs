//! The rules for an app's consumer groups: their names, their changes, and the shards of each part.

use stentor_proto::{
    ids::ShardId,
    internal::{ChangeGroup, ConsumerGroup, GroupChange, Integrations},
    reason::Reason,
    text::quoted,
    v1::Refusal,
};

/// The most groups of one app.
pub const MAX_GROUPS: usize = 32;
/// The longest name of a group, in bytes.
pub const MAX_NAME_BYTES: usize = 48;
/// The kind of a group's consumer, whose name is `group:NAME`.
pub const KIND: &str = "group";

/// The name of a group's consumer in the shards.
pub fn consumer(group: &str) -> String {
    format!("{KIND}:{group}")
}

/// Refuses a name that no group can have.
pub fn check_name(name: &str) -> Result<(), Refusal> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    if is_plain && (1..=MAX_NAME_BYTES).contains(&name.len()) {
        return Ok(());
    }
    Err(Reason::BadId.invalid("group", quoted(name), format!("1 to {MAX_NAME_BYTES} letters, digits, `-`, `_` or `.`")))
}

/// The refusal for a group that the app does not have.
pub fn unknown(name: &str) -> Refusal {
    Reason::UnknownConsumer.with(format!("the app has no consumer group {}", quoted(name)))
}

/// Whether part `part` of `parts` reads a data shard. Parts count from 0, and data shards from 1.
pub fn is_in_part(shard: ShardId, part: u32, parts: u32) -> bool {
    shard.0.saturating_sub(1).checked_rem(parts) == Some(part)
}

/// Applies a change, and returns the group after it. A deletion returns the deleted group, if there was one. A repeat with
/// the same key changes nothing, so that its caller can derive the first token again.
pub fn change(integrations: &mut Integrations, change: &ChangeGroup) -> Result<Option<ConsumerGroup>, Refusal> {
    let (groups, new) = (&mut integrations.groups, change.group.clone().unwrap_or_default());
    check_name(&new.name)?;
    let found = groups.binary_search_by(|group| group.name.cmp(&new.name));
    let at = match (change.change(), found) {
        (GroupChange::Unspecified, _) => return Err(Reason::Malformed.with("`change` is unknown")),
        (GroupChange::Delete, found) => return Ok(found.ok().map(|at| groups.remove(at))),
        (GroupChange::Create, Err(at)) => {
            Reason::TooManyGroups.at_most("group", groups.len() + 1, MAX_GROUPS, "consumer groups with this one")?;
            groups.insert(at, new.clone());
            at
        }
        (_, Ok(at)) => at,
        (_, Err(_)) => return Err(unknown(&new.name)),
    };
    let group = groups.get_mut(at).ok_or(Reason::Internal)?;
    match change.change() {
        GroupChange::Reset => group.epoch = new.epoch,
        _ if group.key_hash == new.key_hash => {}
        GroupChange::ReplaceToken => {
            (group.token_hash, group.key_hash, group.salt) = (new.token_hash, new.key_hash, new.salt);
        }
        _ => return Err(Reason::AlreadyExists.with(format!("the app has a consumer group {}", quoted(&new.name)))),
    }
    Ok(Some(group.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply(all: &mut Integrations, what: GroupChange, name: &str, key: u8, draw: u8) -> Result<u8, String> {
        let (key_hash, salt) = (vec![key].into(), vec![draw].into());
        let group = ConsumerGroup { name: name.into(), key_hash, salt, epoch: draw.into(), ..Default::default() };
        let made = ChangeGroup { change: what.into(), group: Some(group), ..Default::default() };
        change(all, &made).map(|group| group.map_or(0, |it| it.salt[0])).map_err(|refusal| refusal.reason)
    }

    #[test]
    fn a_repeat_keeps_the_first_token_and_a_reset_changes_only_the_epoch() {
        let all = &mut Integrations::default();
        assert_eq!(apply(all, GroupChange::Create, "b", 1, 7), Ok(7));
        assert_eq!(apply(all, GroupChange::Create, "b", 1, 8), Ok(7));
        assert_eq!(apply(all, GroupChange::Create, "b", 2, 8), Err("ALREADY_EXISTS".into()));
        assert_eq!(apply(all, GroupChange::ReplaceToken, "b", 3, 9), Ok(9));
        assert_eq!(apply(all, GroupChange::ReplaceToken, "b", 3, 10), Ok(9));
        assert_eq!(all.groups[0].epoch, 7);
        assert_eq!((apply(all, GroupChange::Reset, "b", 4, 11), all.groups[0].epoch), (Ok(9), 11));
        assert_eq!(apply(all, GroupChange::Reset, "a", 4, 11), Err("UNKNOWN_CONSUMER".into()));
        assert_eq!(apply(all, GroupChange::Delete, "b", 0, 0), Ok(9));
        assert_eq!(apply(all, GroupChange::Delete, "b", 0, 0), Ok(0));
    }

    #[test]
    fn names_and_the_number_of_groups_are_bounded() {
        let all = &mut Integrations::default();
        for bad in ["", "a:b", "a b", "é", &"x".repeat(MAX_NAME_BYTES + 1)] {
            assert_eq!(apply(all, GroupChange::Create, bad, 1, 1), Err("BAD_ID".into()), "{bad}");
        }
        (0..MAX_GROUPS).for_each(|n| assert_eq!(apply(all, GroupChange::Create, &n.to_string(), 1, 1), Ok(1)));
        assert_eq!(apply(all, GroupChange::Create, "more", 1, 1), Err("TOO_MANY_GROUPS".into()));
        assert!(all.groups.is_sorted_by_key(|group| group.name.clone()));
    }

    #[test]
    fn each_shard_is_in_exactly_one_part() {
        for (parts, shard) in (1..=20).flat_map(|parts| (1..=16).map(move |shard| (parts, ShardId(shard)))) {
            assert_eq!((0..parts).filter(|part| is_in_part(shard, *part, parts)).count(), 1);
        }
    }
}
