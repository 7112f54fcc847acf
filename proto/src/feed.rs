//! The change feed's queries, and the ids of its entries. The queries travel in `Lookup.query` like public reads. The API's
//! method table must never have them, since they check no access.

use twox_hash::XxHash3_64;

use crate::{
    internal,
    method::{Method, Retry},
    v1::FeedEntryKind,
};

macro_rules! queries {
    ($($(#[$doc:meta])* $name:ident($request:ident) -> $response:ident;)*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy)]
        pub struct $name;

        impl Method for $name {
            type Request = internal::$request;
            type Response = internal::$response;
            const PATH: &'static str = concat!("/stentor.internal.v1.Feeds/", stringify!($name));
            const RETRY: Retry = Retry::Read;
        }
    )*};
}

queries! {
    /// Reads entries from a position on.
    Read(FeedRead) -> FeedBatch;
    /// Reads events of one conversation as entries.
    Events(FeedEventsRead) -> FeedEvents;
    /// Reads pages for a shard that was split off this one.
    Pages(FeedPagesRead) -> FeedPages;
    /// Reads a page of a consumer's notes.
    Notes(FeedNotesRead) -> FeedNotes;
    /// Reads the shard's slots.
    Slots(FeedSlotsRead) -> FeedSlots;
    /// Lists the consumers with their lag.
    Consumers(FeedConsumersRead) -> FeedConsumers;
    /// Lists the apps that have become active.
    Wakeups(FeedWakeupsRead) -> FeedWakeups;
    /// Reads the heads and the consumers of several apps.
    States(FeedStatesRead) -> FeedStates;
}

/// The id of an event's entry. A conversation id never uses a seq twice, also after a deletion, a restore or a rescue.
pub fn event_id(app: &str, conversation: &str, seq: u64) -> String {
    id("evt_", app, conversation, &[seq])
}

/// The id of an entry without an event. `position` is the one after the entry.
pub fn notice_id(app: &str, conversation: &str, kind: FeedEntryKind, position: u64, time_ms: u64) -> String {
    id("chg_", app, conversation, &[kind as u64, position, time_ms])
}

fn id(prefix: &str, app: &str, conversation: &str, numbers: &[u64]) -> String {
    let mut input = [app.as_bytes(), &[0], conversation.as_bytes(), &[0]].concat();
    numbers.iter().for_each(|number| input.extend_from_slice(&number.to_be_bytes()));
    let [high, low] = [1, 2].map(|seed| XxHash3_64::oneshot_with_seed(seed, &input));
    format!("{prefix}{high:016x}{low:016x}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_differ_with_each_part() {
        let ids = [
            event_id("a", "bc", 1),
            event_id("ab", "c", 1),
            event_id("a", "bc", 2),
            notice_id("a", "bc", FeedEntryKind::Erased, 1, 5),
            notice_id("a", "bc", FeedEntryKind::Expired, 1, 5),
            notice_id("a", "bc", FeedEntryKind::Erased, 2, 5),
            notice_id("a", "bc", FeedEntryKind::Erased, 1, 6),
        ];
        assert_eq!(std::collections::BTreeSet::from(ids.clone()).len(), ids.len());
        assert_eq!(ids[0].len(), 36);
    }
}
