//! Valid settings of the Kafka sink, and the partition of a record.

use stentor_proto::{
    reason::Reason,
    text::quoted,
    v1::{KafkaCompression, KafkaSink, Refusal, SaslMechanism},
};

use super::{OFFLINE, ONLINE, filter, settings::within, wants_type};

/// The feed's consumer for the sink.
pub const CONSUMER: &str = "kafka";
/// Below Kafka's default limit of about 1 MiB per batch.
const DEFAULT_BATCH_BYTES: usize = 900_000;
const MAX_BROKERS: usize = 16;
const MAX_NAME_BYTES: usize = 249;
const MAX_PASSWORD_BYTES: usize = 1_024;
const MAX_PEM_BYTES: usize = 16 << 10;

/// The most bytes in one batch.
pub fn batch_bytes(sink: &KafkaSink) -> usize {
    if sink.max_batch_bytes == 0 { DEFAULT_BATCH_BYTES } else { sink.max_batch_bytes as usize }
}

/// Whether the sink has settings that nodes below apply level 6 would drop.
pub fn needs_level_6(sink: &KafkaSink) -> bool {
    sink.compression != 0 || !sink.client_certificate.is_empty() || !sink.client_key.is_empty()
}

/// Checks the settings without connecting.
pub fn check(sink: &KafkaSink) -> Result<(), Refusal> {
    let bad = Reason::Malformed;
    if sink.brokers.is_empty() {
        return Err(bad.with("`brokers` is required"));
    }
    bad.at_most("brokers", sink.brokers.len(), MAX_BROKERS, "entries")?;
    if let Some(broker) = sink.brokers.iter().find(|broker| !is_address(broker)) {
        return Err(bad.invalid("brokers", quoted(broker), "HOST:PORT"));
    }
    if !is_name(&sink.topic, b"._-") || matches!(sink.topic.as_str(), "." | "..") {
        return Err(bad.invalid(
            "topic",
            quoted(&sink.topic),
            "1 to 249 letters, digits, dots, underscores or hyphens",
        ));
    }
    let sasl = SaslMechanism::try_from(sink.sasl).map_err(|_| bad.invalid("sasl", sink.sasl, "a SaslMechanism"))?;
    let needs_credentials = sasl != SaslMechanism::Unspecified;
    if [&sink.username, &sink.password].iter().any(|text| text.is_empty() == needs_credentials) {
        return Err(bad.with("`sasl`, `username` and `password` must be set together"));
    }
    bad.at_most("username", sink.username.len(), MAX_NAME_BYTES, "bytes")?;
    bad.at_most("password", sink.password.len(), MAX_PASSWORD_BYTES, "bytes")?;
    KafkaCompression::try_from(sink.compression)
        .map_err(|_| bad.invalid("compression", sink.compression, "a KafkaCompression"))?;
    if sink.client_certificate.is_empty() != sink.client_key.is_empty() {
        return Err(bad.with("`clientCertificate` and `clientKey` must be set together"));
    }
    if !sink.client_certificate.is_empty() && !sink.tls {
        return Err(bad.with("`clientCertificate` needs `tls`"));
    }
    // The certificate is returned to the app's admins.
    if sink.client_certificate.contains("PRIVATE KEY") {
        return Err(bad.with("`clientCertificate` must not contain a private key"));
    }
    bad.at_most("clientCertificate", sink.client_certificate.len(), MAX_PEM_BYTES, "bytes")?;
    bad.at_most("clientKey", sink.client_key.len(), MAX_PEM_BYTES, "bytes")?;
    within("maxBatchBytes", batch_bytes(sink) as u64, 4_096..=16 << 20)?;
    let Some(selection) = &sink.filter else { return Ok(()) };
    if wants_type(selection, ONLINE) || wants_type(selection, OFFLINE) {
        return Err(bad.with("`filter.types` cannot name presence, which only webhooks deliver"));
    }
    filter::check(selection)
}

fn is_name(text: &str, signs: &[u8]) -> bool {
    (1..=MAX_NAME_BYTES).contains(&text.len())
        && text.bytes().all(|it| it.is_ascii_alphanumeric() || signs.contains(&it))
}

fn is_address(text: &str) -> bool {
    let is_port = |port: &str| port.len() <= 5 && port.parse::<u16>().is_ok_and(|port| port > 0);
    text.rsplit_once(':').is_some_and(|(host, port)| is_name(host, b"._-[]:") && is_port(port))
}

/// The partition that Kafka's default partitioner chooses for a key. `partitions` is above 0.
pub fn partition(key: &[u8], partitions: usize) -> usize {
    (murmur2(key) & 0x7fff_ffff) as usize % partitions
}

/// MurmurHash2 with Kafka's seed.
pub(super) fn murmur2(key: &[u8]) -> u32 {
    const FACTOR: u32 = 0x5bd1_e995;
    let little_endian = |bytes: &[u8]| bytes.iter().rev().fold(0, |word, &byte| (word << 8) | u32::from(byte));
    let mut hash = 0x9747_b28c ^ key.len() as u32;
    for bytes in key.chunks(4) {
        let word = little_endian(bytes);
        hash = if bytes.len() == 4 {
            let word = word.wrapping_mul(FACTOR);
            hash.wrapping_mul(FACTOR) ^ (word ^ (word >> 24)).wrapping_mul(FACTOR)
        } else {
            (hash ^ word).wrapping_mul(FACTOR)
        };
    }
    let hash = (hash ^ (hash >> 13)).wrapping_mul(FACTOR);
    hash ^ (hash >> 15)
}
