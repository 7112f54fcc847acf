//! Stores a chunk compressed, named by the SHA-256 of its rows, or encrypted and named by their HMAC. Opening a chunk
//! verifies its name.

use std::io::Read;

use bytes::Bytes;

use crate::{
    cutter::{MOST_BYTES, Rows},
    encryption::{self, Key},
};

/// A chunk that is not encrypted: this byte, the CRC32 of all that follows (LE), and a zstd frame.
const FORMAT: u8 = 1;
const PREFIX_BYTES: usize = 5;
/// What zstd takes by itself.
const LEVEL: i32 = 3;
/// A single row may be larger than a chunk should be.
const LONGEST_BYTES: u64 = 4 * MOST_BYTES as u64;

/// What a chunk of these rows is called.
pub(crate) fn name(key: Option<&Key>, rows: &[u8]) -> String {
    match key {
        Some(key) => key.name(rows),
        None => hex(ring::digest::digest(&ring::digest::SHA256, rows).as_ref()),
    }
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    let digit = |half: u8| char::from(b"0123456789abcdef"[usize::from(half)]);
    bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect()
}

/// As it is stored.
pub(crate) fn seal(key: Option<&Key>, named: &str, rows: &Rows) -> std::io::Result<Bytes> {
    let mut out = vec![FORMAT, 0, 0, 0, 0];
    zstd::stream::copy_encode(&rows.bytes[..], &mut out, LEVEL)?;
    let crc = crc32fast::hash(&out[PREFIX_BYTES..]);
    out[1..PREFIX_BYTES].copy_from_slice(&crc.to_le_bytes());
    Ok(if let Some(key) = key { key.encrypt(named, &out)? } else { out }.into())
}

/// The rows of a stored chunk.
///
/// # Errors
/// What is wrong with it.
pub(crate) fn open(key: Option<&Key>, named: &str, stored: &[u8]) -> Result<Vec<u8>, String> {
    let key = key.filter(|_| encryption::is_encrypted(stored));
    let decrypted = key.map(|key| key.decrypt(named, stored)).transpose()?;
    let stored = decrypted.as_deref().unwrap_or(stored);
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
    if name(key, &rows) != named {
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
        let secret = Key::new(&[7; 32]).unwrap();
        assert_ne!(name(Some(&secret), &rows.bytes), name(None, &rows.bytes));
        for key in [None, Some(&secret)] {
            let name = name(key, &rows.bytes);
            let stored = seal(key, &name, &rows).unwrap();
            assert_eq!(open(key, &name, &stored).as_ref(), Ok(&rows.bytes));
            for at in 0..stored.len() {
                let mut bytes = stored.to_vec();
                bytes[at] ^= 0x10;
                assert!(open(key, &name, &bytes).is_err(), "byte {at}");
                assert!(open(key, &name, &stored[..at]).is_err(), "cut at {at}");
            }
        }
        let named = name(Some(&secret), &rows.bytes);
        assert!(open(Some(&secret), &named, &seal(None, &named, &rows).unwrap()).is_err(), "a substitute in the clear");
    }
}
