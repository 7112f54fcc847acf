//! Retires a data directory that a newer one has replaced. The broker keeps running while it is a voter in any shard,
//! because it may hold the only other copy of that data.

use std::{collections::BTreeSet, sync::Arc};

use stentor_proto::ids::{Incarnation, ReplicaId};

use crate::{network::replaced::Told, node::Node};

/// Why a broker stops on a directory that a rescue has given up.
pub(crate) const FENCED: &str = "FENCED: `stentor admin rescue` has declared this data directory lost, and the cluster has \
                                 continued without it; move it away and start this broker with an empty one";

/// Why a directory takes part no more; `by`: its broker's newest directory, as far as known.
fn verdict(own: ReplicaId, by: Incarnation) -> String {
    let by = if by > own.incarnation { format!("incarnation {by}") } else { "a newer one".into() };
    format!(
        "REPLACED: this directory is incarnation {} of broker {}, and {by} took its place in every shard; keep it until \
         `stentor admin verify` is clean, and only then delete it; where no newer one runs, put it aside and start this \
         broker without a directory: it joins empty",
        own.incarnation, own.broker
    )
}

/// Says that the cluster wants a newer directory in this one's place.
pub(crate) fn warn(own: ReplicaId, by: Incarnation) {
    tracing::error!(
        event = "replaced",
        broker = %own.broker, own = %own.incarnation, newer = %by,
        "REPLACED: a newer directory of this broker was given its places; this one stays in the shards where it still \
         votes, and stops when it votes in none"
    );
}

/// Leaves the shards where others have its place, and stops the broker when none is left; runs until then.
pub(crate) async fn leave(node: Arc<Node>, own: ReplicaId) {
    let mut told = node.links.replaced.0.subscribe();
    let mut left = BTreeSet::new();
    loop {
        let Told { shards, newest, fenced } = told.borrow_and_update().clone();
        if fenced {
            return node.fail(FENCED);
        }
        for shard in shards.difference(&left) {
            tracing::error!(
                event = "replaced",
                %shard,
                "REPLACED: a newer directory of this broker has this one's place in the shard"
            );
        }
        for hosted in shards.iter().filter_map(|shard| node.replicas.get(*shard)) {
            hosted.idle.allow_elections(false);
        }
        left = shards;
        if !left.is_empty() {
            let store = node.store.clone();
            match node.environment.blocking(move || store.shards_on_disk()).await {
                Ok(Ok(held)) if held.iter().all(|(shard, _)| left.contains(shard)) => {
                    let known = node.meta.view().map_or(Incarnation(0), |view| view.incarnation(own.broker));
                    return node.fail(&verdict(own, newest.max(known)));
                }
                Ok(Ok(_)) => {}
                Ok(Err(error)) => return node.fail(&format!("cannot read which shards are here: {error}")),
                Err(_) => return,
            }
        }
        let Ok(()) = told.changed().await else { return };
    }
}
