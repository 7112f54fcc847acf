//! The cipher of encrypted files: AES-256-GCM in the STREAM construction (docs/internals/encryption.md, "Files").
//!
//! The nonces are fixed, so a secret must never encrypt two different contents or two different thumbnails.

use aes_gcm::{
    Aes256Gcm, KeyInit,
    aead::stream::{NewStream, StreamBE32, StreamPrimitive},
};
use bytes::Bytes;
use openmls_rust_crypto::RustCrypto;
use openmls_traits::random::OpenMlsRand;
use sha2::{Digest, Sha256};
use stentor_proto::v1::FileKey;

use crate::{Error, Result};

/// The plaintext of a segment. Only the last one can be shorter.
pub const SEGMENT_BYTES: usize = 64 * 1024;
/// What encryption adds to each segment.
pub const TAG_BYTES: usize = 16;
/// The ciphertext of a full segment.
pub const ENCRYPTED_SEGMENT_BYTES: usize = SEGMENT_BYTES + TAG_BYTES;

/// One of the two streams of an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Part {
    /// The file itself.
    Content,
    /// The thumbnail, which precedes the content.
    Thumbnail,
}

/// A random secret for one file.
pub fn new_secret() -> Result<Bytes> {
    RustCrypto::default().random_vec(32).map(Bytes::from).map_err(Error::internal)
}

/// The length of the ciphertext of `plain` bytes.
pub fn encrypted_len(plain: u64) -> u64 {
    plain.saturating_add(plain.div_ceil(SEGMENT_BYTES as u64).max(1) * TAG_BYTES as u64)
}

/// The length of the plaintext of `encrypted` bytes; `None` if no plaintext gives that length.
pub fn plain_len(encrypted: u64) -> Option<u64> {
    let plain = encrypted.checked_sub(encrypted.div_ceil(ENCRYPTED_SEGMENT_BYTES as u64) * TAG_BYTES as u64)?;
    (encrypted_len(plain) == encrypted).then_some(plain)
}

/// Encrypts a whole part, and returns the ciphertext and its digest.
pub fn encrypt(secret: &[u8], part: Part, plain: &[u8]) -> Result<(Vec<u8>, Bytes)> {
    let mut encryptor = Encryptor::new(secret, part)?;
    let mut encrypted = encryptor.update(plain)?;
    let (rest, digest) = encryptor.finish()?;
    encrypted.extend(rest);
    Ok((encrypted, digest))
}

/// Decrypts a whole part. Refused with `UNDECRYPTABLE`.
pub fn decrypt(key: &FileKey, part: Part, encrypted: &[u8]) -> Result<Vec<u8>> {
    let mut decryptor = Decryptor::new(key, part)?;
    let mut plain = decryptor.update(encrypted)?;
    plain.extend(decryptor.finish()?);
    Ok(plain)
}

/// Encrypts a part in pieces of any size. The same input gives the same output.
pub struct Encryptor(Segments);

impl Encryptor {
    /// Begins a part. The secret has 32 bytes.
    pub fn new(secret: &[u8], part: Part) -> Result<Self> {
        Segments::new(secret, part).map(Self)
    }

    /// Takes more plaintext, and returns the segments that are complete.
    pub fn update(&mut self, plain: &[u8]) -> Result<Vec<u8>> {
        self.0.update(plain, SEGMENT_BYTES, Segments::encrypt)
    }

    /// Returns the last segment and the digest for [`FileKey`].
    pub fn finish(mut self) -> Result<(Vec<u8>, Bytes)> {
        let last = self.0.encrypt(true)?;
        Ok((last, self.0.digest.finalize().to_vec().into()))
    }
}

/// Decrypts a part in pieces of any size. Everybody who has the key can forge segments, so the output is the sender's file
/// only after [`Decryptor::finish`] has checked the digest. Errors have the reason `UNDECRYPTABLE`.
pub struct Decryptor {
    segments: Segments,
    digest: Bytes,
}

impl Decryptor {
    /// Begins a part.
    pub fn new(key: &FileKey, part: Part) -> Result<Self> {
        let digest = match part {
            Part::Content => key.digest.clone(),
            Part::Thumbnail => key.thumbnail_digest.clone(),
        };
        Ok(Self { segments: Segments::new(&key.secret, part)?, digest })
    }

    /// Takes more ciphertext, and returns the plaintext of the segments that are complete.
    pub fn update(&mut self, encrypted: &[u8]) -> Result<Vec<u8>> {
        self.segments.update(encrypted, ENCRYPTED_SEGMENT_BYTES, Segments::decrypt)
    }

    /// Checks the end and the digest, and returns the rest of the plaintext.
    pub fn finish(mut self) -> Result<Vec<u8>> {
        let last = self.segments.decrypt(true)?;
        if self.segments.digest.finalize()[..] != self.digest[..] {
            return Err(undecryptable("it is not the file that was sent"));
        }
        Ok(last)
    }
}

struct Segments {
    stream: StreamBE32<Aes256Gcm>,
    position: u32,
    /// A full segment waits here until more input shows that it is not the last.
    pending: Vec<u8>,
    digest: Sha256,
}

impl Segments {
    fn new(secret: &[u8], part: Part) -> Result<Self> {
        let cipher = Aes256Gcm::new_from_slice(secret).map_err(|_| undecryptable("its key does not have 32 bytes"))?;
        let prefix = [0, 0, 0, 0, 0, 0, u8::from(part == Part::Thumbnail)];
        let stream = StreamBE32::from_aead(cipher, &prefix.into());
        Ok(Self { stream, position: 0, pending: Vec::new(), digest: Sha256::new() })
    }

    fn update(
        &mut self,
        mut input: &[u8],
        size: usize,
        step: fn(&mut Self, bool) -> Result<Vec<u8>>,
    ) -> Result<Vec<u8>> {
        let mut output = Vec::new();
        while !input.is_empty() {
            if self.pending.len() == size {
                output.extend(step(self, false)?);
            }
            let (piece, rest) = input.split_at(input.len().min(size - self.pending.len()));
            self.pending.extend_from_slice(piece);
            input = rest;
        }
        Ok(output)
    }

    fn encrypt(&mut self, last: bool) -> Result<Vec<u8>> {
        let segment = self.stream.encrypt(self.position, last, &self.pending[..]).map_err(Error::internal)?;
        self.digest.update(Sha256::digest(&segment));
        self.advance().map(|()| segment)
    }

    fn decrypt(&mut self, last: bool) -> Result<Vec<u8>> {
        let plain = self.stream.decrypt(self.position, last, &self.pending[..]);
        let plain = plain.map_err(|_| undecryptable("it is damaged or incomplete"))?;
        self.digest.update(Sha256::digest(&self.pending));
        self.advance().map(|()| plain)
    }

    fn advance(&mut self) -> Result<()> {
        self.pending.clear();
        self.position = self.position.checked_add(1).ok_or_else(|| undecryptable("it has too many segments"))?;
        Ok(())
    }
}

fn undecryptable(why: &str) -> Error {
    Error::refused("UNDECRYPTABLE", format_args!("the file cannot be decrypted: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::hex;

    const SECRET: [u8; 32] = [7; 32];

    fn plain(bytes: usize) -> Vec<u8> {
        (0..bytes).map(|at| (at % 251) as u8).collect()
    }

    fn key(digest: Bytes) -> FileKey {
        FileKey { secret: SECRET.to_vec().into(), thumbnail_digest: digest.clone(), digest, ..Default::default() }
    }

    /// The digests are those of Node's AES-GCM with the documented nonces.
    #[test]
    fn the_format_is_the_documented_one() {
        let digest = |part, bytes| hex(&encrypt(&SECRET, part, &plain(bytes)).unwrap().1);
        assert_eq!(digest(Part::Content, 0), "1a79ad5675b61daa04ee012b4ac6978b0dceb23df35c8f6e29e8506cf89c22e7");
        assert_eq!(
            digest(Part::Content, 2 * SEGMENT_BYTES),
            "018b0edb03596c817d4446ee964b88b355e4bf22ae62df5fef047f273613b0cf"
        );
        assert_eq!(
            digest(Part::Thumbnail, SEGMENT_BYTES + 1),
            "bcdac3dcd3cca8e0fcca9960bd0473bae2b35f1e82ee11e341abe92467b85ab0"
        );
    }

    #[test]
    fn pieces_of_any_size_give_the_same_file() {
        for bytes in [0, 1, SEGMENT_BYTES - 1, SEGMENT_BYTES, SEGMENT_BYTES + 1, 2 * SEGMENT_BYTES] {
            let (plain, mut encryptor) = (plain(bytes), Encryptor::new(&SECRET, Part::Content).unwrap());
            let mut encrypted = Vec::from_iter(plain.chunks(9973).flat_map(|piece| encryptor.update(piece).unwrap()));
            let (last, digest) = encryptor.finish().unwrap();
            encrypted.extend(last);
            assert_eq!(encrypt(&SECRET, Part::Content, &plain).unwrap(), (encrypted.clone(), digest.clone()));
            assert_eq!(encrypted_len(bytes as u64), encrypted.len() as u64);
            assert_eq!(plain_len(encrypted.len() as u64), Some(bytes as u64));

            let mut decryptor = Decryptor::new(&key(digest), Part::Content).unwrap();
            let mut read = Vec::from_iter(encrypted.chunks(4099).flat_map(|piece| decryptor.update(piece).unwrap()));
            read.extend(decryptor.finish().unwrap());
            assert_eq!(read, plain);
        }
        for impossible in [0, 15, ENCRYPTED_SEGMENT_BYTES + 1, ENCRYPTED_SEGMENT_BYTES + TAG_BYTES] {
            assert_eq!(plain_len(impossible as u64), None);
        }
    }

    #[test]
    fn a_changed_file_is_refused() {
        let (whole, digest) = encrypt(&SECRET, Part::Content, &plain(2 * SEGMENT_BYTES + 5)).unwrap();
        let segments = Vec::from_iter(whole.chunks(ENCRYPTED_SEGMENT_BYTES));
        let mut flipped = whole.clone();
        flipped[100] ^= 1;
        let cases = [
            ("empty", Vec::new()),
            ("flipped", flipped),
            ("cut at a segment", segments[..2].concat()),
            ("reordered", [segments[1], segments[0], segments[2]].concat()),
            ("extended", [&whole[..], &[0]].concat()),
            ("replaced by a recipient", encrypt(&SECRET, Part::Content, b"other").unwrap().0),
        ];
        for (name, encrypted) in cases {
            let error = decrypt(&key(digest.clone()), Part::Content, &encrypted).expect_err(name);
            assert!(error.to_string().starts_with("UNDECRYPTABLE"), "{name}: {error}");
        }
        assert!(decrypt(&key(digest), Part::Thumbnail, &whole).is_err());
        assert!(decrypt(&FileKey::default(), Part::Content, &whole).is_err());
    }
}
