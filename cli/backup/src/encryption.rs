//! Encrypts a backup's objects with the operator's key. Each object has its own AES-256-GCM key, derived from a random
//! salt, so the constant nonce is never used twice with a key. The object's name is authenticated with it.
//!
//! ```text
//! u8 0xe1 │ 8 bytes key id │ 32 bytes salt │ ciphertext │ 16 bytes tag
//! ```

use std::{
    fmt,
    fs::File,
    io::{self, Read},
    path::Path,
};

use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce},
    error::Unspecified,
    hkdf::{HKDF_SHA256, Prk, Salt},
    hmac::{self, HMAC_SHA256},
    rand::{SecureRandom, SystemRandom},
};

use crate::{chunk::hex, place::BackupError};

/// Neither a chunk's format byte nor the start of JSON.
const FORMAT: u8 = 0xe1;
const ID_BYTES: usize = 8;
const SALT_BYTES: usize = 32;
const HEADER_BYTES: usize = 1 + ID_BYTES + SALT_BYTES;
const MIN_SECRET_BYTES: usize = 32;
const MAX_SECRET_BYTES: usize = 64 * 1024;

/// The operator's key.
pub struct Key {
    root: Prk,
    /// Names chunks, so that a name reveals nothing about the content.
    names: hmac::Key,
    /// Distinguishes a wrong key from damage.
    id: Vec<u8>,
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({})", hex(&self.id))
    }
}

pub(crate) fn is_encrypted(stored: &[u8]) -> bool {
    stored.first() == Some(&FORMAT)
}

impl Key {
    /// Reads a file with the secret.
    ///
    /// # Errors
    /// [`BackupError::Place`] when the file cannot be read, or is too short or too long.
    pub fn read(path: &Path) -> Result<Self, BackupError> {
        let bad = |why: &dyn fmt::Display| BackupError::Place(format!("encryption key {}: {why}", path.display()));
        let mut secret = Vec::new();
        let read = File::open(path).and_then(|file| file.take(MAX_SECRET_BYTES as u64 + 1).read_to_end(&mut secret));
        read.map_err(|error| bad(&error))?;
        Self::new(&secret).map_err(|why| bad(&why))
    }

    /// Line ends at the end of a text do not count: editors and secret stores add and remove them.
    pub(crate) fn new(secret: &[u8]) -> Result<Self, String> {
        let secret = std::str::from_utf8(secret).map_or(secret, |text| text.trim_end_matches(['\r', '\n']).as_bytes());
        if !(MIN_SECRET_BYTES..=MAX_SECRET_BYTES).contains(&secret.len()) {
            return Err(format!("expected {MIN_SECRET_BYTES} to {MAX_SECRET_BYTES} bytes of secret"));
        }
        let root = Salt::new(HKDF_SHA256, b"stentor backup").extract(secret);
        let derive = |purpose: &[u8]| {
            root.expand(&[purpose], HMAC_SHA256).map(hmac::Key::from).map_err(|_| "no key can be derived".to_owned())
        };
        let (names, id) = (derive(b"names")?, hmac::sign(&derive(b"id")?, &[]).as_ref()[..ID_BYTES].to_vec());
        Ok(Self { root, names, id })
    }

    pub(crate) fn name(&self, rows: &[u8]) -> String {
        hex(hmac::sign(&self.names, rows).as_ref())
    }

    /// Whether an encrypted object was made with this key.
    pub(crate) fn fits(&self, stored: &[u8]) -> bool {
        stored.get(1..=ID_BYTES) == Some(&self.id[..])
    }

    fn cipher(&self, header: &[u8]) -> Result<(LessSafeKey, Nonce), Unspecified> {
        let info = [b"object", header];
        let key = self.root.expand(&info, &AES_256_GCM)?.into();
        Ok((LessSafeKey::new(key), Nonce::assume_unique_for_key([0; NONCE_LEN])))
    }

    pub(crate) fn encrypt(&self, name: &str, plain: &[u8]) -> io::Result<Vec<u8>> {
        let encrypt = || {
            let mut out = [&[FORMAT][..], &self.id, &[0; SALT_BYTES], plain].concat();
            let (header, body) = out.split_at_mut(HEADER_BYTES);
            SystemRandom::new().fill(&mut header[1 + ID_BYTES..])?;
            let (cipher, nonce) = self.cipher(header)?;
            let tag = cipher.seal_in_place_separate_tag(nonce, Aad::from(name), body)?;
            out.extend_from_slice(tag.as_ref());
            Ok(out)
        };
        encrypt().map_err(|Unspecified| io::Error::other("the system has no random numbers"))
    }

    pub(crate) fn decrypt(&self, name: &str, stored: &[u8]) -> Result<Vec<u8>, String> {
        let decrypt = || {
            let (header, body) = stored.split_at_checked(HEADER_BYTES).ok_or(Unspecified)?;
            let ((cipher, nonce), mut body) = (self.cipher(header)?, body.to_vec());
            let length = cipher.open_in_place(nonce, Aad::from(name), &mut body)?.len();
            body.truncate(length);
            Ok(body)
        };
        decrypt().map_err(|Unspecified| "its bytes are not those that were encrypted".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_key_and_name_decrypt() {
        let secret = "0123456789abcdef0123456789abcdef";
        let [key, with_newline, other] =
            ["", "\r\n", "x"].map(|end| Key::new(format!("{secret}{end}").as_bytes()).unwrap());
        let stored = key.encrypt("a", b"text").unwrap();
        assert_ne!(stored, key.encrypt("a", b"text").unwrap());
        assert_eq!(with_newline.decrypt("a", &stored).unwrap(), b"text");
        assert!(key.decrypt("b", &stored).is_err() && other.decrypt("a", &stored).is_err());
        assert!(key.fits(&stored) && !other.fits(&stored));
        assert!(Key::new(format!("{}\n", &secret[1..]).as_bytes()).is_err());
    }
}
