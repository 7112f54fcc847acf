//! The limits and defaults of a webhook's settings, and the rotation of its secrets.

use std::ops::RangeInclusive;

use stentor_proto::{
    ids::ApplyLevel,
    internal::{WebhookEndpoint, WebhookSecret},
    reason::Reason,
    v1::{DeliveryFilter, Refusal, WebhookSettings},
};

use super::filter;
use crate::rules::{LEVEL_5, LEVEL_6};

/// Webhooks per app.
pub const MAX_WEBHOOKS: usize = 16;
const DAY_MS: u64 = 86_400_000;
const MAX_URL_BYTES: usize = 1_024;
const MAX_DESCRIPTION_BYTES: usize = 128;
/// Secrets that sign at the same time. A further rotation ends the oldest.
const MAX_SECRETS: usize = 4;

/// The settings of a new webhook, without a URL.
pub fn defaults() -> WebhookSettings {
    WebhookSettings {
        url: None,
        description: Some(String::new()),
        filter: Some(DeliveryFilter::default()),
        with_text: Some(true),
        retry_for_ms: Some(3 * DAY_MS),
        timeout_ms: Some(15_000),
        max_in_flight: Some(16),
        max_batch: None,
        strict_order: None,
    }
}

/// Applies the fields of `change` that are set, and checks the result except for the URL's address.
pub fn merged(old: WebhookSettings, change: WebhookSettings) -> Result<WebhookSettings, Refusal> {
    let new = WebhookSettings {
        url: change.url.or(old.url),
        description: change.description.or(old.description),
        filter: change.filter.or(old.filter),
        with_text: change.with_text.or(old.with_text),
        retry_for_ms: change.retry_for_ms.or(old.retry_for_ms),
        timeout_ms: change.timeout_ms.or(old.timeout_ms),
        max_in_flight: change.max_in_flight.or(old.max_in_flight),
        // Their defaults stay unset, since brokers below level 6 would not store them.
        max_batch: change.max_batch.or(old.max_batch).filter(|&max| max != 1),
        strict_order: change.strict_order.or(old.strict_order).filter(|&is_on| is_on),
    };
    if new.url().is_empty() {
        return Err(Reason::Malformed.with("`url` is required"));
    }
    Reason::Malformed.at_most("url", new.url().len(), MAX_URL_BYTES, "bytes")?;
    Reason::Malformed.at_most("description", new.description().len(), MAX_DESCRIPTION_BYTES, "bytes")?;
    for (field, text) in [("url", new.url()), ("description", new.description())] {
        if text.contains(char::is_control) {
            return Err(Reason::Malformed.with(format!("`{field}` cannot contain control characters")));
        }
    }
    within("retryForMs", new.retry_for_ms(), 1_000..=7 * DAY_MS)?;
    within("timeoutMs", new.timeout_ms().into(), 100..=30_000)?;
    within("maxInFlight", new.max_in_flight().into(), 1..=128)?;
    within("maxBatch", new.max_batch.unwrap_or(1).into(), 1..=500)?;
    new.filter.as_ref().map_or(Ok(()), filter::check)?;
    Ok(new)
}

/// The first apply level that can store these settings.
pub fn since(settings: &WebhookSettings) -> ApplyLevel {
    if settings.max_batch() > 1 || settings.strict_order() { LEVEL_6 } else { LEVEL_5 }
}

pub(super) fn within(field: &str, value: u64, range: RangeInclusive<u64>) -> Result<(), Refusal> {
    match range.contains(&value) {
        true => Ok(()),
        false => Err(Reason::Malformed.invalid(field, value, format!("{} to {}", range.start(), range.end()))),
    }
}

/// Makes `new` the current secret. The older ones sign for `overlap_ms` more at most.
pub fn rotate(endpoint: &mut WebhookEndpoint, new: WebhookSecret, overlap_ms: Option<u64>) -> Result<(), Refusal> {
    let overlap_ms = overlap_ms.unwrap_or(DAY_MS);
    within("overlapMs", overlap_ms, 0..=30 * DAY_MS)?;
    let until_ms = new.created_ms + overlap_ms;
    for old in &mut endpoint.secrets {
        old.until_ms = if old.until_ms == 0 { until_ms } else { old.until_ms.min(until_ms) };
    }
    endpoint.secrets.retain(|old| old.until_ms > new.created_ms);
    endpoint.secrets.insert(0, new);
    endpoint.secrets.truncate(MAX_SECRETS);
    Ok(())
}

/// The secrets that sign a request now.
pub fn signing_secrets(endpoint: &WebhookEndpoint, now_ms: u64) -> Vec<&[u8]> {
    endpoint.secrets.iter().filter(|it| it.until_ms == 0 || it.until_ms > now_ms).map(|it| &it.secret[..]).collect()
}
