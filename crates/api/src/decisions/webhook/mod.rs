//! What brokers and workers both know of a webhook's deliveries: its consumer, its notes and the body of a request.

pub mod notes;

use stentor_proto::text::utc_exact;

/// The feed's consumer for a webhook.
pub fn consumer_name(id: &str) -> String {
    format!("webhook:{id}")
}

/// The body of a request or a Kafka record. `data` is JSON.
pub fn payload(type_name: &str, time_ms: u64, data: &str) -> String {
    format!(r#"{{"type":"{type_name}","timestamp":"{}","data":{data}}}"#, utc_exact(time_ms))
}
