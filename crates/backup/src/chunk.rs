//! Stores a chunk compressed, named by the SHA-256 of its rows. Opening a chunk verifies that hash.

use std::io::Read;

use bytes::Bytes;

use crate::cutter::{MOST_BYTES, Rows};

/// The only format so far: this byte, the CRC32 of all that follows (LE), and a zstd frame.
const FORMAT: u8 = 1;
const PREFIX_BYTES: usize = 5;
/// What zstd takes by itself.
const LEVEL: i32 = 3;
/// A single row may be larger than a chunk should be.
const LONGEST_BYTES: u64 = 4 * MOST_BYTES as u64;

/// What a chunk of these rows is called.
pub(crate) fn name(rows: &Rows) -> String {
    hex(ring::digest::digest(&ring::digest::SHA256, &rows.bytes).as_ref())
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// As it is stored.
pub(crate) fn seal(rows: &Rows) -> std::io::Result<Bytes> {
    let mut out = vec![FORMAT, 0, 0, 0, 0];
    zstd::stream::copy_encode(&rows.bytes[..], &mut out, LEVEL)?;
    let crc = crc32fast::hash(&out[PREFIX_BYTES..]);
    out[1..PREFIX_BYTES].copy_from_slice(&crc.to_le_bytes());
    Ok(out.into())
}

/// The rows of a stored chunk.
///
/// # Errors
/// What is wrong with it.
pub(crate) fn open(named: &str, stored: &[u8]) -> Result<Vec<u8>, String> {
    let (&format, rest) = stored.split_first().ok_or("it is empty")?;
    if format != FORMAT {
        return Err(format!("it has the unknown format {format}"));
    }
    let (crc, frame) = rest.split_first_chunk::<4>().ok_or("it is cut short")?;
    if crc32fast::hash(frame) != u32::from_le_bytes(*crc) {
        return Err("its bytes are not those that were written".into());
    }
    let mut rows = Vec::new();
    let decoder = zstd::stream::Decoder::new(frame).map_err(|error| error.to_string())?;
    decoder.take(LONGEST_BYTES).read_to_end(&mut rows).map_err(|error| format!("it is damaged: {error}"))?;
    if hex(ring::digest::digest(&ring::digest::SHA256, &rows).as_ref()) != named {
        return Err("its bytes are not those that were backed up".into());
    }
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_byte_is_found() {
        let rows = Rows { bytes: b"some rows, and some rows more".repeat(20), count: 1 };
        let (name, stored) = (name(&rows), seal(&rows).unwrap());
        assert_eq!(open(&name, &stored), Ok(rows.bytes));
        for at in 0..stored.len() {
            let mut bytes = stored.to_vec();
            bytes[at] ^= 0x10;
            assert!(open(&name, &bytes).is_err(), "byte {at}");
            assert!(open(&name, &stored[..at]).is_err(), "cut at {at}");
        }
    }
}
