//! Random secrets that people type, and encryption under keys derived from a secret.

use bytes::Bytes;
use openmls_traits::{
    crypto::OpenMlsCrypto,
    types::{AeadType, HashType},
};

use crate::{Error, Result, context::Context};

/// Crockford's base 32.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const NONCE_BYTES: usize = 12;

/// Writes a secret in groups of four characters.
pub(super) fn format(secret: &[u8]) -> String {
    let bit = |at: usize| secret.get(at / 8).map_or(0, |byte| usize::from((byte >> (7 - at % 8)) & 1));
    let mut text = String::new();
    for digit in 0..(secret.len() * 8).div_ceil(5) {
        if digit > 0 && digit % 4 == 0 {
            text.push('-');
        }
        text.push(ALPHABET[(0..5).fold(0, |value, at| (value << 1) | bit(digit * 5 + at))].into());
    }
    text
}

/// Reads a secret of `N` bytes. It ignores case, spaces and dashes, and takes O for 0, and I and L for 1.
pub(super) fn parse<const N: usize>(text: &str) -> Option<[u8; N]> {
    let digits = (N * 8).div_ceil(5);
    let mut characters = text.chars().filter(|c| !c.is_whitespace() && !matches!(c, '-' | '\u{2010}'..='\u{2015}'));
    let mut secret = [0; N];
    for digit in 0..digits {
        let character = match characters.next()?.to_ascii_uppercase() {
            'O' => '0',
            'I' | 'L' => '1',
            other => other,
        };
        let value = ALPHABET.iter().position(|&letter| char::from(letter) == character)?;
        for at in (0..5).filter(|at| (value >> (4 - at)) & 1 == 1).map(|at| digit * 5 + at) {
            *secret.get_mut(at / 8)? |= 0x80 >> (at % 8);
        }
    }
    characters.next().is_none().then_some(secret)
}

/// HKDF-SHA256 with the label as its salt; 32 bytes.
pub(crate) fn derive(context: &Context, secret: &[u8], label: &str, info: &[u8]) -> Result<Bytes> {
    let key = context.crypto.hkdf_extract(HashType::Sha2_256, label.as_bytes(), secret).map_err(Error::internal)?;
    let output = context.crypto.hkdf_expand(HashType::Sha2_256, key.as_slice(), info, 32).map_err(Error::internal)?;
    Ok(Bytes::copy_from_slice(output.as_slice()))
}

/// AES-256-GCM under a key from [`derive`]. The random nonce precedes the ciphertext.
pub(crate) fn seal(context: &Context, key: &[u8], plain: &[u8]) -> Result<Bytes> {
    let nonce = context.random::<NONCE_BYTES>()?;
    let sealed = context.crypto.aead_encrypt(AeadType::Aes256Gcm, key, plain, &nonce, &[]).map_err(Error::internal)?;
    Ok([&nonce[..], &sealed].concat().into())
}

pub(crate) fn open(context: &Context, key: &[u8], sealed: &[u8]) -> Option<Bytes> {
    let (nonce, sealed) = sealed.split_at_checked(NONCE_BYTES)?;
    context.crypto.aead_decrypt(AeadType::Aes256Gcm, key, sealed, nonce, &[]).ok().map(Bytes::from)
}
