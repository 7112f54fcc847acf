//! Reads a broker's files for tests that search them. The end-to-end tests include this file too.

use std::{fs, io::Read, path::Path};

const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// A file's bytes, followed by the content of its zstd frames if it is a table. Empty if the file is gone.
pub(crate) fn decompressed(file: &Path) -> Vec<u8> {
    let (mut bytes, mut blocks) = (fs::read(file).unwrap_or_default(), Vec::new());
    if file.extension().is_some_and(|it| it == "sst" || it == "rows") {
        let mut rest = bytes.as_slice();
        // `skip_until` is fast also in a debug build.
        while std::io::BufRead::skip_until(&mut rest, ZSTD_MAGIC[0]).unwrap() > 0 {
            if rest.starts_with(&ZSTD_MAGIC[1..]) {
                let frame = &bytes[bytes.len() - rest.len() - 1..];
                // Other data can have these bytes by chance.
                let _ = zstd::Decoder::with_buffer(frame).unwrap().single_frame().read_to_end(&mut blocks);
            }
        }
    }
    bytes.append(&mut blocks);
    bytes
}
