//! A cache of the messages that were sent with `stentor.push_silent`. A deletion removes that field, and must still not be
//! announced to devices that never showed the message.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use stentor_api::decisions::push::message::Message;
use stentor_proto::ids::id_hash;

/// Of all apps together.
const MAX_ENTRIES: usize = 65_536;

/// Each message's time, conversation hash and seq.
#[derive(Default)]
pub(super) struct SuppressedCache(Mutex<BTreeSet<(u64, u64, u64)>>);

impl SuppressedCache {
    /// Remembers the suppressed messages, and restores the flag of those that have lost it. The oldest are evicted first.
    pub(super) fn sync(&self, app: &str, conversation: &str, messages: &mut [Message]) {
        let (hash, mut known) = (id_hash(app, conversation), self.0.lock());
        for message in messages {
            let key = (message.time_ms, hash, message.seq);
            if message.is_sent_suppressed {
                known.insert(key);
            } else {
                message.is_sent_suppressed = known.contains(&key);
            }
        }
        while known.len() > MAX_ENTRIES {
            known.pop_first();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sync(cache: &SuppressedCache, app: &str, conversation: &str, seq: u64, is_sent_suppressed: bool) -> bool {
        let mut messages = [Message { seq, time_ms: seq, is_sent_suppressed, ..Message::default() }];
        cache.sync(app, conversation, &mut messages);
        messages[0].is_sent_suppressed
    }

    #[test]
    fn only_the_suppressed_message_gets_its_flag_back() {
        let cache = SuppressedCache::default();
        assert!(sync(&cache, "app", "tea", 1, true));
        assert!(sync(&cache, "app", "tea", 1, false));
        for (app, conversation, seq) in [("other", "tea", 1), ("app", "other", 1), ("app", "tea", 2)] {
            assert!(!sync(&cache, app, conversation, seq, false), "{app} {conversation} {seq}");
        }
    }

    #[test]
    fn the_oldest_message_is_evicted() {
        let cache = SuppressedCache::default();
        for seq in 0..=MAX_ENTRIES as u64 {
            sync(&cache, "app", "tea", seq, true);
        }
        assert_eq!([0, 1].map(|seq| sync(&cache, "app", "tea", seq, false)), [false, true]);
    }
}
