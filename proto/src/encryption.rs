//! The names and sizes of end-to-end encryption on which servers and devices agree (docs/internals/encryption.md).

/// The content type of an encrypted message, edit or annotation.
pub const MESSAGE_TYPE: &str = "message/mls";
/// The content type that a device gives to a message which it cannot decrypt. The body is the cause.
pub const UNDECRYPTABLE_TYPE: &str = "application/vnd.stentor.undecryptable";
/// The media type of an encrypted upload.
pub const FILE_TYPE: &str = "application/vnd.stentor.encrypted";
/// The name of an encrypted upload.
pub const FILE_NAME: &str = "encrypted";
/// The start of the paths of the service whose requests may exceed a gateway's frame limit.
pub const SERVICE_PATH: &str = "/stentor.v1.Encryption/";
/// The limit of a frame with such a request: 1 MiB, and room for its ids.
pub const MAX_FRAME_BYTES: usize = (1024 + 4) * 1024;
/// Bytes of the hashed id of a device.
pub const MEMBER_ID_BYTES: usize = 16;
/// Ranges of one `ReportMissingRequest`. This and the next three are frozen: another value needs a new apply level.
pub const MISSING_RANGES: usize = 64;
/// Senders of one `AskResendRequest`.
pub const WANTED_SENDERS: usize = 1_000;
/// Its ranges, over all senders.
pub const WANTED_RANGES: usize = 2_000;
/// Copies of one `PutCopiesRequest`.
pub const BATCH_COPIES: usize = 256;

/// What the user key signs of the secrets for the recovery key.
pub fn recovery_statement(no: u64, sealed: &[u8]) -> Vec<u8> {
    [&b"stentor recovery secrets\0"[..], &no.to_be_bytes(), sealed].concat()
}
