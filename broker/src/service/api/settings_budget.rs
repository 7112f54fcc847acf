//! Bounds the keys, configuration and suspensions of all apps together, at apply level 5 only: nodes of 0.3.0 exchange them
//! in one message. The check reads this broker's view, so concurrent calls can exceed the bound a little.

use stentor_engine::rules::LEVEL_5;
use stentor_proto::{
    Message,
    internal::{AppPart, Command, SigningKey, command::Op},
    reason::Reason,
    v1::{AppConfig, Refusal, Suspension},
};

use crate::{
    base::text,
    node::{Node, meta_view::MetaView},
};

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
    if view.level != LEVEL_5 {
        return Ok(());
    }
    let Some((app, added, reason)) = growth(&view, command, node.wall_ms()) else { return Ok(()) };
    if fits(added, used(&view, &text(app)), view.settings.names().into_iter().map(|app| used(&view, app)).sum()) {
        return Ok(());
    }
    Err(reason.with(
        "the cluster has no space for further keys, configuration or suspensions of this app; finish the upgrade",
    ))
}

fn fits(added: usize, of_app: usize, total: usize) -> bool {
    let limit = if of_app + added <= SMALL_APP_BYTES { TOTAL_BYTES } else { LARGE_APPS_BYTES };
    added == 0 || total + added <= limit
}

/// The command's app, the bytes that it adds beyond those that it frees, and the reason of its refusal.
fn growth<'a>(view: &MetaView, command: &'a Command, now_ms: u64) -> Option<(&'a [u8], usize, Reason)> {
    let (app, new, freed, reason) = match command.op.as_ref()? {
        Op::PutApp(put) => {
            let old = view.settings.keys(&text(&put.name));
            (&put.name[..], keys_bytes(&put.keys), old.map_or(0, |old| keys_bytes(&old)), Reason::Malformed)
        }
        Op::PutAppConfig(put) => {
            let (new, old) = (put.config.as_deref()?, view.settings.config(&text(&put.app)).unwrap_or_default());
            let replaced = AppConfig {
                policy: old.policy.filter(|_| new.policy.is_some()),
                tokens: old.tokens.filter(|_| new.tokens.is_some()),
                limits: old.limits.filter(|_| new.limits.is_some()),
                encryption: old.encryption.filter(|_| new.encryption.is_some()),
            };
            (&put.app[..], new.encoded_len(), replaced.encoded_len(), Reason::Malformed)
        }
        Op::PutIntegrations(put) => {
            let old = view.settings.integrations(&text(&put.app)).as_ref().map_or(0, Message::encoded_len);
            // The version may take a byte more, which must not refuse a removal.
            (&put.app[..], put.integrations.as_deref()?.encoded_len(), old + 1, Reason::Malformed)
        }
        Op::Suspend(put) if !put.lift => {
            let (new, old) = (put.suspension.as_ref()?, suspensions(view, &text(&put.app)).iter());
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

/// The size of an app's settings.
fn used(view: &MetaView, app: &str) -> usize {
    let parts = [AppPart::Keys, AppPart::Config, AppPart::Integrations, AppPart::WordFilters].into_iter();
    let parts = parts.filter_map(|part| view.settings.bytes(app, part)).map(|bytes| bytes.len() + FRAMING_BYTES);
    app.len() + parts.chain(suspensions(view, app).iter().map(suspension_bytes)).sum::<usize>()
}

fn suspensions<'a>(view: &'a MetaView, app: &str) -> &'a [Suspension] {
    view.suspensions.get(app).map(|all| all.as_slice()).unwrap_or_default()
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
