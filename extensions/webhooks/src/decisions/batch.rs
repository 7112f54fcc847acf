//! The body of a request with several entries.

use stentor_api::decisions::webhook::payload;
use stentor_proto::v1::FeedEntry;
use twox_hash::XxHash3_64;

/// The payloads in one batch. With the envelope it stays below 100 kB, a common limit of web frameworks.
pub(super) const MAX_BYTES: usize = 99_000;

/// One request.
#[derive(Debug)]
pub struct Batch {
    /// Depends on all entries, so that a receiver that drops repeats by it loses none when a retry has more.
    pub id: String,
    /// The JSON.
    pub body: String,
    /// How many entries it has.
    pub count: usize,
}

/// Encodes the first entry, and the following ones while they fit.
///
/// # Errors
/// That of `payload_of`.
pub fn encode<E>(entries: &[FeedEntry], payload_of: impl Fn(&FeedEntry) -> Result<String, E>) -> Result<Batch, E> {
    let (mut payloads, mut ids, mut bytes, mut time_ms) = (Vec::new(), Vec::new(), 0, 0);
    for entry in entries {
        let payload = payload_of(entry)?;
        bytes += payload.len() + 1;
        if bytes > MAX_BYTES && !payloads.is_empty() {
            break;
        }
        payloads.push(payload);
        ids.push(entry.id.as_str());
        time_ms = entry.time_ms;
    }
    let id = format!("batch_{}_{:016x}", ids.first().unwrap_or(&""), XxHash3_64::oneshot(ids.join(" ").as_bytes()));
    let data = format!(r#"{{"id":"{id}","events":[{}]}}"#, payloads.join(","));
    Ok(Batch { id, body: payload("webhook.batch", time_ms, &data), count: ids.len() })
}
