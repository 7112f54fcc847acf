//! Asks the operator's scanner about a file. Only a clear acceptance lets a file through.

use std::{io, time::Duration};

use futures_util::TryStreamExt;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use stentor_proto::{
    reason::Reason,
    v1::{File, Refusal},
};
use stentor_queue::{Owner, QueueLimits, WorkQueue};
use stentor_transport::client::{Body, Client, Method, Options};

use super::{BadInspectorConfig, Content, ScannerConfig};

/// Each scan holds buffers of the store.
const SCANS: QueueLimits = QueueLimits { capacity: 5, per_app: 4, per_user: 2, waiting: 1_024, waiting_per_user: 128 };
/// So much of a response is logged.
const MAX_VERDICT_BYTES: usize = 1024;

pub(crate) struct Scanner {
    client: Client,
    scans: WorkQueue,
}

impl Scanner {
    pub(crate) fn new(config: &ScannerConfig) -> Result<Self, BadInspectorConfig> {
        if config.timeout_ms == 0 {
            return Err(BadInspectorConfig::ZeroTimeout);
        }
        let (ca, timeout) = (config.ca.as_deref(), Duration::from_millis(config.timeout_ms));
        let options = Options { ca, timeout, max_response_bytes: MAX_VERDICT_BYTES, uses_proxy: false };
        Ok(Self { client: Client::new(&config.url, options)?, scans: WorkQueue::new("scans", SCANS) })
    }

    /// `FILE_REJECTED` is the scanner's verdict. Any other failure is retryable.
    pub(crate) async fn scan(&self, owner: &Owner, file: &File, content: &dyn Content) -> Result<(), Refusal> {
        let _permit = self.scans.acquire(owner, 1).await?;
        let name = utf8_percent_encode(&file.name, NON_ALPHANUMERIC).to_string();
        let length = file.size.to_string();
        let headers = [
            ("content-length", length.as_str()),
            ("content-type", "application/octet-stream"),
            ("stentor-file-id", file.id.as_str()),
            ("stentor-file-name", name.as_str()),
        ];
        let body = content.read(0..file.size).map_err(|refusal| io::Error::other(refusal.message));
        let sent = self.client.send(Method::POST, "", &headers, Body::wrap_stream(body)).await;
        let error = match sent.map(|response| (response.status, response.body)) {
            Ok((200 | 204, _)) => return Ok(()),
            Ok((status @ (406 | 413 | 422), verdict)) => {
                let verdict = String::from_utf8_lossy(&verdict);
                tracing::warn!(event = "file_rejected", file = %file.id, status, ?verdict, "the scanner rejected a file");
                return Err(Reason::FileRejected.refusal());
            }
            Ok((status, _)) => format!("the scanner responded with status {status}"),
            Err(error) => error.to_string(),
        };
        tracing::warn!(event = "scanner_failed", file = %file.id, %error, "a file cannot be scanned");
        Err(Reason::Unavailable.with("the file cannot be scanned right now; try again"))
    }
}
