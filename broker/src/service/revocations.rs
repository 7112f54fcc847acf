//! Splits the revocations of a placement by app, for gateways up to 0.3.0. They receive only the apps that have changed, and no
//! message has more than one app's limit.

use std::collections::BTreeMap;

use stentor_proto::{
    Bytes,
    internal::{PlacementView, Revoke, Revoked},
};

/// The messages that bring a gateway from `last` to `view`. A gateway of 0.2.0 does not ask for them `by_app`.
pub(super) fn messages(last: Option<&PlacementView>, mut view: PlacementView, by_app: bool) -> Vec<PlacementView> {
    if last.is_some_and(|last| last.revoked == view.revoked) {
        view.revoked = None;
        return vec![view];
    }
    if !by_app {
        return vec![view];
    }
    let (before, mut now) = (grouped(last.and_then(|last| last.revoked.clone())), grouped(view.revoked.take()));
    for app in before.keys() {
        now.entry(app.clone()).or_default();
    }
    let changed = now.into_iter().filter(|(app, tokens)| before.get(app) != Some(tokens));
    let part = |(only_app, tokens)| PlacementView { revoked: Some(Revoked { tokens, only_app }), ..Default::default() };
    changed.map(part).chain([view]).collect()
}

fn grouped(revoked: Option<Revoked>) -> BTreeMap<Bytes, Vec<Revoke>> {
    let mut apps: BTreeMap<Bytes, Vec<Revoke>> = BTreeMap::new();
    for revoke in revoked.unwrap_or_default().tokens {
        apps.entry(revoke.app.clone()).or_default().push(revoke);
    }
    apps
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(apps: &[&'static str]) -> PlacementView {
        let tokens = apps.iter().map(|&app| Revoke { app: app.into(), ..Revoke::default() }).collect();
        PlacementView { version: 7, revoked: Some(Revoked { tokens, ..Revoked::default() }), ..Default::default() }
    }

    #[test]
    fn only_the_apps_that_changed_are_sent() {
        let (before, now) = (view(&["a", "b", "c"]), view(&["a", "b", "b"]));
        let mut sent = messages(Some(&before), now.clone(), true);
        assert_eq!(sent.pop(), Some(PlacementView { revoked: None, ..now.clone() }));
        let parts = sent.into_iter().map(|part| part.revoked.unwrap()).map(|part| (part.only_app, part.tokens.len()));
        assert_eq!(parts.collect::<Vec<_>>(), [(Bytes::from("b"), 2), (Bytes::from("c"), 0)]);
        assert_eq!(messages(Some(&before), now.clone(), false), [now]);
    }
}
