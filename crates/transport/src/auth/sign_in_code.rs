//! One-time sign-in codes. The cluster stores a code's hash, and its token encrypted with a key that only the code yields.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use stentor_proto::ids::{AppId, UserId};

use super::signed::Signed;

/// Bytes of the secret, which `app/user` follows.
const SECRET_BYTES: usize = 16;
/// Longer than the code of any app and user.
const MAX_CODE_BYTES: usize = 512;

/// The code for a token; safe to put into a URL. A repeat with the same client id gets the same code, and nobody can compute it
/// without the token.
pub fn make(app: &AppId, user: &UserId, token: &str, client_id: &str) -> String {
    let secret = Signed::digest(&format!("code {token} {client_id}"));
    BASE64_URL_SAFE_NO_PAD.encode([&secret[..SECRET_BYTES], format!("{app}/{user}").as_bytes()].concat())
}

/// The user whose shard has the code; `None`: the text is no code.
pub fn owner(code: &str) -> Option<(AppId, UserId)> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(Some(code).filter(|code| code.len() <= MAX_CODE_BYTES)?).ok()?;
    let (app, user) = std::str::from_utf8(bytes.get(SECRET_BYTES..)?).ok()?.split_once('/')?;
    Some((AppId::new(app).ok()?, UserId::new(user).ok()?))
}

/// What is stored of a code or of its redeemer's client id: the SHA-256.
pub fn hash(secret: &str) -> [u8; 32] {
    Signed::digest(secret)
}

/// Bytes as text, for the string fields of a query.
pub fn to_text(bytes: &[u8]) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

/// Encrypts the token of a code.
pub fn seal(code: &str, token: &str) -> Option<Vec<u8>> {
    let ((key, nonce), mut bytes) = (cipher(code)?, token.as_bytes().to_vec());
    key.seal_in_place_append_tag(nonce, Aad::empty(), &mut bytes).ok()?;
    Some(bytes)
}

/// Decrypts the result of [`seal`], given as by [`to_text`].
pub fn open(code: &str, sealed: &str) -> Option<String> {
    let ((key, nonce), mut bytes) = (cipher(code)?, BASE64_URL_SAFE_NO_PAD.decode(sealed).ok()?);
    String::from_utf8(key.open_in_place(nonce, Aad::empty(), &mut bytes).ok()?.to_vec()).ok()
}

/// A code depends on its token, so a key never encrypts two texts, and the nonce can be constant.
fn cipher(code: &str) -> Option<(LessSafeKey, Nonce)> {
    let key = UnboundKey::new(&AES_256_GCM, &Signed::digest(&format!("key {code}"))).ok()?;
    Some((LessSafeKey::new(key), Nonce::assume_unique_for_key([0; NONCE_LEN])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_code_opens_its_token() {
        let (app, user) = (AppId::new("shop").unwrap(), UserId::new("三 & ann").unwrap());
        let [code, other] = ["k", "l"].map(|client_id| make(&app, &user, "a.b.c", client_id));
        assert_ne!(code, make(&app, &user, "a.b.d", "k"));
        assert_eq!(owner(&code), Some((app, user)));
        let sealed = to_text(&seal(&code, "a.b.c").unwrap());
        assert_eq!(open(&code, &sealed).as_deref(), Some("a.b.c"));
        assert_eq!((open(&other, &sealed), open(&to_text(&hash(&code)), &sealed)), (None, None));
        for bad in ["", "AAAA", &"A".repeat(40), &format!("{code}="), &"A".repeat(1 << 20)] {
            assert_eq!(owner(bad), None, "{bad:.40}");
        }
    }
}
