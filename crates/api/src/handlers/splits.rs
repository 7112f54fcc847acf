//! Requests that concern several ids or whole shards, and therefore cannot simply be redirected after a split. They get
//! `WRONG_SHARD` once this node has the newer placement, and are divided again here.

use std::collections::BTreeMap;

use futures_util::{StreamExt, stream};
use stentor_engine::slots::{self, ListCursor, Slots, is_wrong_shard};
use stentor_proto::{
    Bytes, Message, feed,
    ids::{AppId, SLOTS, ShardId},
    internal::{Lookup, lookup::What},
    method::Method,
    reason::Reason,
    v1::{Refusal, Rpc},
};
use stentor_transport::token::Claims;

use super::{Handlers, query::decode_response};

/// A range of slots can be halved 14 times.
const ROUNDS: usize = 16;
const SHARDS_AT_ONCE: usize = 32;

/// Repeats a read that groups ids by shard, if a split has divided one of its groups.
pub(super) async fn regrouped<T, F: Future<Output = Result<T, Refusal>>>(read: impl Fn() -> F) -> Result<T, Refusal> {
    for _ in 0..ROUNDS {
        match read().await {
            Err(refusal) if is_wrong_shard(&refusal) => {}
            done => return done,
        }
    }
    Err(Reason::Unavailable.refusal())
}

impl Handlers {
    /// Visits the shards that have these slots, and returns the results in no order. `visit` must state the slots that it
    /// gets in its lookups, or end with [`Self::confirm_slots`]. If a shard is split, both halves are visited again.
    pub async fn each_shard<T, F: Future<Output = Result<T, Refusal>>>(
        &self,
        slots: Slots,
        visit: impl Fn(ShardId, Slots) -> F,
    ) -> Result<Vec<T>, Refusal> {
        let (mut parts, mut found) = (self.cluster.slots().cover(slots), Vec::new());
        for _ in 0..ROUNDS {
            if parts.is_empty() {
                break;
            }
            let mut visits = Vec::with_capacity(parts.len());
            for (shard, slots) in std::mem::take(&mut parts) {
                let visited = Box::pin(visit(shard, slots.clone()));
                visits.push(async move { (slots, visited.await) });
            }
            let mut visits = stream::iter(visits).buffer_unordered(SHARDS_AT_ONCE);
            while let Some((slots, result)) = visits.next().await {
                match result {
                    Err(refusal) if is_wrong_shard(&refusal) => parts.extend(self.cluster.slots().cover(slots)),
                    result => found.push(result?),
                }
            }
            if parts.is_empty() {
                return Ok(found);
            }
        }
        Err(Reason::Unavailable.refusal())
    }

    /// Makes an idempotent change of a whole shard in every shard. A child has only what its parent had at the split, so the
    /// change is repeated in both if the split may have come first.
    pub async fn in_all_shards<F: Future<Output = Result<(), Refusal>>>(
        &self,
        change: impl Fn(ShardId) -> F,
    ) -> Result<(), Refusal> {
        let confirmed = |shard: ShardId, slots: Slots| {
            let changed = change(shard);
            async move {
                changed.await?;
                self.confirm_slots(shard, &slots).await
            }
        };
        self.each_shard(slots::ALL, confirmed).await.map(drop)
    }

    /// Succeeds if a shard still has these slots. Its later children then inherit what it has applied so far.
    pub async fn confirm_slots(&self, shard: ShardId, slots: &Slots) -> Result<(), Refusal> {
        // A lookup needs a user, whom this one does not read.
        let (user, slots) = ("slots".to_owned(), slots::stated(slots));
        let what = Some(What::Query(Rpc { method: feed::Slots::PATH.into(), request: Bytes::new() }));
        self.cluster
            .lookup(Lookup { shard: shard.0, user, admin: true, slots, what, ..Lookup::default() })
            .await
            .map(drop)
    }

    /// The parts of a list of conversations that remain from a cursor on: its own, then one for each further shard.
    pub fn list_parts(&self, from: Option<ListCursor>) -> Result<Vec<ListCursor>, Refusal> {
        if self.cluster.slots().cover(0..1).is_empty() {
            return Err(Reason::Unavailable.refusal());
        }
        // No shard ever had more, so a forged cursor cannot make one call ask the whole cluster.
        let from = from.map(|ListCursor { slots, after }| {
            let end = slots.end.min(self.cluster.slots().origin(slots.start).end);
            ListCursor { slots: slots.start..end, after }
        });
        let rest = self.cluster.slots().cover(from.as_ref().map_or(0, |from| from.slots.end)..SLOTS);
        let rest = rest.into_iter().map(|(_, slots)| ListCursor { slots, after: String::new() });
        Ok(from.into_iter().chain(rest).collect())
    }

    /// Addresses a lookup to the shard that had all these slots when the caller grouped its ids.
    pub(super) fn address(&self, lookup: Lookup, slots: Option<Slots>) -> Lookup {
        let Some(slots) = slots else { return lookup };
        let shard =
            self.cluster.slots().cover(slots.start..slots.start + 1).pop().map_or(lookup.shard, |(shard, _)| shard.0);
        Lookup { shard, slots: slots::stated(&slots), ..lookup }
    }

    /// Runs a query about several ids of one shard. Call it within [`regrouped`].
    pub(super) async fn query_slots<M: Method>(
        &self,
        claims: &Claims,
        slots: Option<Slots>,
        request: &M::Request,
    ) -> Result<M::Response, Refusal> {
        let lookup = self.query_lookup(claims, claims.user.as_str(), M::PATH, request.encode_to_vec().into())?;
        decode_response(self.run_query(self.address(lookup, slots)).await?)
    }

    /// Runs a query in each shard that has some of these slots, and returns the responses in no order.
    pub(super) async fn query_each_shard<M: Method>(
        &self,
        claims: &Claims,
        slots: Slots,
        request: &M::Request,
    ) -> Result<Vec<M::Response>, Refusal> {
        let lookup = self.query_lookup(claims, claims.user.as_str(), M::PATH, request.encode_to_vec().into())?;
        let ask = |shard: ShardId, part: Slots| {
            let lookup = Lookup { shard: shard.0, slots: slots::stated(&part), ..lookup.clone() };
            self.if_available(shard, move || self.run_query(lookup.clone()))
        };
        self.each_shard(slots, ask).await?.into_iter().flatten().map(decode_response).collect()
    }

    /// Divides ids into batches of at most `size` that share a shard. Call it within [`regrouped`].
    pub(super) fn batches<'a>(
        &self,
        app: &AppId,
        ids: impl IntoIterator<Item = &'a String>,
        size: usize,
    ) -> Result<Vec<(ShardId, Vec<String>)>, Refusal> {
        let mut by_shard = BTreeMap::<ShardId, Vec<String>>::new();
        for id in ids {
            by_shard.entry(self.shard_of(app, id)?).or_default().push(id.clone());
        }
        Ok(by_shard.iter().flat_map(|(&shard, ids)| ids.chunks(size).map(move |ids| (shard, ids.to_vec()))).collect())
    }

    /// How many ids at the beginning of a list are in the same shard.
    pub(super) fn in_one_shard(&self, app: &AppId, ids: &[String]) -> usize {
        let first = ids.first().map(|id| self.cluster.shard_of(app, id));
        ids.iter().take_while(|id| Some(self.cluster.shard_of(app, id)) == first).count().max(1).min(ids.len())
    }
}
