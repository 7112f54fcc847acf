//! Bounds the keys, configuration and suspensions of all apps together. Revocations travel app by app, and do not count.
//!
//! Gateways get them in one message. Without this bound, a few apps at their own limits would cut all
//! gateways off from placements. The check reads this broker's view, so concurrent calls can exceed the bound a little.

use stentor_engine::rules::LEVEL_5;
use stentor_proto::{
    Message,
    internal::{Command, SigningKey, command::Op},
    reason::Reason,
    v1::{AppConfig, Refusal, Suspension},
};

use crate::node::{Node, meta_view::MetaView};

/// All apps together. It is about half of a message between nodes.
const TOTAL_BYTES: usize = 3_840 * 1024;
/// Above this total only small apps may grow, so that large ones cannot use up the space of the others.
const LARGE_APPS_BYTES: usize = 3_072 * 1024;
const SMALL_APP_BYTES: usize = 32 * 1024;
/// The tag and length of an entry in a list.
const FRAMING_BYTES: usize = 3;
/// A suspension as gateways get it.
const PACKED_SUSPENSION_BYTES: usize = 24;

/// Refuses a command of the meta shard that would make the settings too large. One that adds nothing always passes.
pub(super) fn check(node: &Node, command: &Command) -> Result<(), Refusal> {
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let Some((app, added, reason)) = growth(&view, command, node.wall_ms()) else { return Ok(()) };
    if view.level < LEVEL_5 || fits(added, used(&view, |name| name == app), used(&view, |_| true)) {
        return Ok(());
    }
    Err(reason
        .with("the cluster has no space for further keys, configuration or suspensions of this app; lift suspensions"))
}

fn fits(added: usize, of_app: usize, total: usize) -> bool {
    let limit = if of_app + added <= SMALL_APP_BYTES { TOTAL_BYTES } else { LARGE_APPS_BYTES };
    added == 0 || total + added <= limit
}

/// The command's app, the bytes that it adds beyond those that it frees, and the reason of its refusal.
fn growth<'a>(view: &MetaView, command: &'a Command, now_ms: u64) -> Option<(&'a [u8], usize, Reason)> {
    let (app, new, freed, reason) = match command.op.as_ref()? {
        Op::PutApp(put) => {
            let old = view.apps.iter().find(|known| known.app.as_bytes() == &put.name[..]);
            (&put.name[..], keys_bytes(&put.keys), old.map_or(0, |old| keys_bytes(&old.keys)), Reason::Malformed)
        }
        Op::PutAppConfig(put) => {
            let (new, old) = (put.config.as_deref()?, view.configs.get(&put.app).cloned().unwrap_or_default());
            let replaced = AppConfig {
                policy: old.policy.filter(|_| new.policy.is_some()),
                tokens: old.tokens.filter(|_| new.tokens.is_some()),
                limits: old.limits.filter(|_| new.limits.is_some()),
                encryption: old.encryption.filter(|_| new.encryption.is_some()),
            };
            (&put.app[..], new.encoded_len(), replaced.encoded_len(), Reason::Malformed)
        }
        Op::PutIntegrations(put) => {
            let old = view.integrations.get(&put.app).map_or(0, Message::encoded_len);
            // The version may take a byte more, which must not refuse a removal.
            (&put.app[..], put.integrations.as_deref()?.encoded_len(), old + 1, Reason::Malformed)
        }
        Op::Suspend(put) if !put.lift => {
            let (new, old) = (put.suspension.as_ref()?, view.suspensions.get(&put.app).into_iter().flatten());
            let ended = old.filter(|old| old.user == new.user || (1..=now_ms).contains(&old.until_ms));
            (
                &put.app[..],
                suspension_bytes(new),
                ended.map(suspension_bytes).sum::<usize>(),
                Reason::TooManySuspensions,
            )
        }
        _ => return None,
    };
    Some((app, new.saturating_sub(freed), reason))
}

/// The size of the settings of the chosen apps.
fn used(view: &MetaView, is_chosen: impl Fn(&[u8]) -> bool) -> usize {
    let keys = view.apps.iter().filter(|it| is_chosen(it.app.as_bytes())).map(|it| it.app.len() + keys_bytes(&it.keys));
    let configs = view.configs.iter().filter(|(app, _)| is_chosen(&app[..])).map(|(_, config)| entry_bytes(config));
    let suspended = view.suspensions.iter().filter(|(app, _)| is_chosen(&app[..])).flat_map(|(_, all)| all);
    let integrations = view.integrations.iter().filter(|(app, _)| is_chosen(&app[..])).map(|(_, it)| entry_bytes(it));
    keys.chain(configs).chain(integrations).chain(suspended.map(suspension_bytes)).sum()
}

fn entry_bytes<T: Message>(entry: &T) -> usize {
    entry.encoded_len() + FRAMING_BYTES
}

fn keys_bytes(keys: &[SigningKey]) -> usize {
    keys.iter().map(entry_bytes).sum()
}

fn suspension_bytes(suspension: &Suspension) -> usize {
    entry_bytes(suspension).max(PACKED_SUSPENSION_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_apps_leave_space_for_small_ones() {
        assert!(fits(100, LARGE_APPS_BYTES - 100, LARGE_APPS_BYTES - 100));
        assert!(!fits(1, SMALL_APP_BYTES, LARGE_APPS_BYTES));
        assert!(fits(100, SMALL_APP_BYTES - 100, TOTAL_BYTES - 100));
        assert!(!fits(1, 0, TOTAL_BYTES));
        assert!(fits(0, 2 * TOTAL_BYTES, 2 * TOTAL_BYTES), "a change that adds nothing");
    }
}
