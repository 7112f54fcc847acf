//! Judges one request to a webhook or to a bot's webhook. The retries of both follow from this result.

use stentor_transport::outbound::{OutboundError, Response};

use crate::decisions::{Cause, Failure, MAX_RETRY_AFTER_MS};

/// Returns the metrics' label `result`, and the response if it is a success.
pub fn judge_attempt(sent: Result<Response, OutboundError>, now_ms: u64) -> (&'static str, Result<Response, Failure>) {
    let error = match sent {
        Ok(response) if response.is_success() => return ("delivered", Ok(response)),
        Ok(response) => {
            let wait = response.retry_after(now_ms).unwrap_or_default();
            let retry_after_ms = wait.as_millis().min(MAX_RETRY_AFTER_MS.into()) as u64;
            let (error, cause) = (format!("HTTP status {}", response.status), Cause::of_status(response.status));
            return ("refused", Err(Failure { error, retry_after_ms, cause }));
        }
        Err(error) => error,
    };
    let (result, cause) = match error {
        OutboundError::Timeout => ("timeout", Cause::Unclear),
        OutboundError::Denied => ("denied", Cause::Receiver),
        OutboundError::BadUrl | OutboundError::Failed(_) => ("unreachable", Cause::Unclear),
    };
    (result, Err(Failure { error: error.to_string(), retry_after_ms: 0, cause }))
}
