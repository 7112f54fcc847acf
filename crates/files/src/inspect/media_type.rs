//! Finds a file's media type and kind from its first bytes. A sender's claim never makes a file a picture, audio or video.

use infer::MatcherType;
use stentor_proto::v1::FileKind;

/// Enough for every signature that is looked for.
pub(crate) const HEAD_BYTES: u64 = 8 * 1024;
const UNKNOWN: &str = "application/octet-stream";

/// The media type and the kind of a file that starts with `head`. A picture must still be decoded.
pub(crate) fn classify(head: &[u8], claimed_type: &str, wanted: FileKind) -> (String, FileKind) {
    let is_audio = matches!(wanted, FileKind::Audio | FileKind::Voice) || has_prefix(claimed_type, "audio/");
    let audio = if wanted == FileKind::Voice { FileKind::Voice } else { FileKind::Audio };
    let picture = if wanted == FileKind::Sticker { FileKind::Sticker } else { FileKind::Picture };
    let (media_type, kind) = match signature(head, claimed_type) {
        Some(found @ ("image/jpeg" | "image/png" | "image/gif" | "image/webp")) => (found, picture),
        // These containers do not tell in their first bytes whether they hold video.
        Some("video/webm" | "video/x-matroska") if is_audio => ("audio/webm", audio),
        Some("video/mp4") if is_audio => ("audio/mp4", audio),
        Some("video/x-m4v") => ("video/mp4", FileKind::Video),
        Some(found @ ("video/mp4" | "video/webm" | "video/quicktime" | "video/x-matroska")) => (found, FileKind::Video),
        Some("audio/m4a") => ("audio/mp4", audio),
        Some("audio/opus" | "audio/ogg") => ("audio/ogg", audio),
        Some("audio/x-flac") => ("audio/flac", audio),
        Some("audio/x-wav") => ("audio/wav", audio),
        Some(found @ ("audio/mpeg" | "audio/aac")) => (found, audio),
        Some(found) => (found, FileKind::Unspecified),
        None if claimed_type.is_empty() || claims_media(claimed_type) => (UNKNOWN, FileKind::Unspecified),
        None => (claimed_type, FileKind::Unspecified),
    };
    (media_type.to_owned(), if wanted == FileKind::Unspecified { wanted } else { kind })
}

/// The type of media and of programs. Archives and documents share signatures, so their senders name them better.
fn signature(head: &[u8], claimed_type: &str) -> Option<&'static str> {
    // Some signatures are two letters, with which a text can begin too.
    let is_text =
        std::str::from_utf8(head).map_or_else(|bad| bad.error_len().is_none(), |_| true) && !head.contains(&0);
    if is_text && has_prefix(claimed_type, "text/") {
        return None;
    }
    let found = infer::get(head)?;
    let is_exact =
        matches!(found.matcher_type(), MatcherType::Image | MatcherType::Audio | MatcherType::Video | MatcherType::App);
    (is_exact || claimed_type.is_empty()).then(|| found.mime_type())
}

fn claims_media(claimed_type: &str) -> bool {
    ["image/", "audio/", "video/"].iter().any(|prefix| has_prefix(claimed_type, prefix))
}

fn has_prefix(media_type: &str, prefix: &str) -> bool {
    media_type.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
}

#[cfg(test)]
mod tests {
    use FileKind::{Audio, Picture, Sticker, Unspecified, Video, Voice};

    use super::*;

    const PNG: &[u8] = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR";
    const WEBM: &[u8] = b"\x1a\x45\xdf\xa3\x9f\x42\x86\x81\x01\x42\x82\x84webm";
    const MP4: &[u8] = b"\0\0\0\x20ftypisom\0\0\x02\0isomiso2";

    #[test]
    fn the_content_decides_type_and_kind() {
        let cases: &[(&[u8], &str, FileKind, &str, FileKind)] = &[
            (PNG, "image/jpeg", Video, "image/png", Picture),
            (PNG, "", Sticker, "image/png", Sticker),
            (PNG, "text/html", Unspecified, "image/png", Unspecified),
            (WEBM, "audio/webm;codecs=opus", Voice, "audio/webm", Voice),
            (WEBM, "AUDIO/webm", Picture, "audio/webm", Audio),
            (WEBM, "", Sticker, "video/webm", Video),
            (MP4, "", Picture, "video/mp4", Video),
            (MP4, "", Voice, "audio/mp4", Voice),
            (b"RIFF\x24\0\0\0WAVEfmt ", "", Picture, "audio/wav", Audio),
            (b"<html><script>1</script>", "image/png", Picture, UNKNOWN, Unspecified),
            (b"<svg onload='1'/>", "image/svg+xml", Picture, UNKNOWN, Unspecified),
            (b"<html><script>1</script>", "text/html", Video, "text/html", Unspecified),
            (b"MZ\x90\0\x03\0", "text/plain", Picture, "application/vnd.microsoft.portable-executable", Unspecified),
            (b"BMW,2019\n", "text/csv", Picture, "text/csv", Unspecified),
            (b"%PDF-1.7", "", Picture, "application/pdf", Unspecified),
            (b"", "", Voice, UNKNOWN, Unspecified),
        ];
        for &(head, claimed, wanted, media_type, kind) in cases {
            // Real files are longer than their signatures.
            let head = [head, &[b' '; 300]].concat();
            assert_eq!(classify(&head, claimed, wanted), (media_type.to_owned(), kind), "{claimed} {wanted:?}");
        }
    }
}
