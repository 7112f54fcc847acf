//! Builds the lists of revocations and suspensions that gateways up to 0.3.0 need. Revocations travel app by app, when they
//! have changed.

use std::collections::BTreeMap;

use stentor_engine::limits::PEER_MESSAGE_BYTES;
use stentor_proto::{
    Bytes, Message,
    internal::{PlacementView, Revoke, Revoked},
    v1::{Refusal, Suspension},
};
use stentor_transport::suspended;

use crate::node::{Node, user_access};

/// Pages of 1,000 rows that are read for one view.
const MAX_PAGES: usize = 250;

/// Adds the rows of level 6 to a view's lists. A gateway that cannot take them all gets a view that refuses every token.
pub(super) async fn with_rows(node: &Node, view: PlacementView, by_app: bool) -> Result<PlacementView, Refusal> {
    let (mut complete, mut after) = (view.clone(), Bytes::new());
    let mut suspensions = BTreeMap::<String, Vec<Suspension>>::new();
    for _ in 0..MAX_PAGES {
        let page = user_access::page(node, None, &after).await?;
        complete.revoked.get_or_insert_default().tokens.extend(page.revoked);
        page.suspensions.into_iter().for_each(|(app, suspension)| suspensions.entry(app).or_default().push(suspension));
        after = page.next;
        if after.is_empty() {
            break;
        }
    }
    // An app that the view still has a list of was migrated since, perhaps in the middle of these pages.
    for app in complete.apps.iter_mut().filter(|app| app.suspended.is_empty()) {
        app.suspended = suspensions.get(&app.app).map(|all| suspended::pack(all)).unwrap_or_default();
    }
    if after.is_empty()
        && messages(None, complete.clone(), by_app).iter().all(|it| it.encoded_len() <= PEER_MESSAGE_BYTES)
    {
        return Ok(complete);
    }
    tracing::warn!(
        event = "gateway_outdated",
        "a gateway of 0.3.0 or older cannot hold all settings, so it serves no app; upgrade it"
    );
    // Without an instance it runs no consumers and removes no files, as during a restore.
    Ok(PlacementView { apps: Vec::new(), revoked: Some(Revoked::default()), instance: 0, ..view })
}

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
