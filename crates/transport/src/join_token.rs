//! Tokens by which users join a conversation: whoever has one may use it, and no node keeps any. Must never tell two of them apart
//! but by their hash.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use stentor_proto::ids::ConversationId;

use crate::signed::Signed;

/// Bytes of the secret, which the conversation's id follows.
const SECRET_BYTES: usize = 16;
/// Longer than that of any id.
const LONGEST: usize = 512;

/// The token of a new link; fit for an address.
pub fn make(conversation: &ConversationId, secret: u128) -> String {
    BASE64_URL_SAFE_NO_PAD.encode([&secret.to_be_bytes()[..], conversation.as_str().as_bytes()].concat())
}

/// The conversation that a token names; `None`: it is none.
pub fn conversation(token: &str) -> Option<ConversationId> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(Some(token).filter(|token| token.len() <= LONGEST)?).ok()?;
    let id = std::str::from_utf8(bytes.get(SECRET_BYTES..)?).ok()?;
    ConversationId::new(id).ok()
}

/// What is kept of a token: its SHA-256.
pub fn hash(token: &str) -> [u8; 32] {
    Signed::digest(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_join_token_names_its_conversation_and_can_be_part_of_an_address() {
        for id in ["tea", "c-1f", "Tee & Käse/3", &"x".repeat(264)] {
            let id = ConversationId::new(id).unwrap();
            let (one, other) = (make(&id, u128::MAX), make(&id, 1));
            assert_eq!((conversation(&one), conversation(&other)), (Some(id.clone()), Some(id)));
            assert_ne!(hash(&one), hash(&other));
            assert!(one.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)), "{one}");
        }
    }

    #[test]
    fn what_is_no_join_token_names_nothing() {
        let (id, long) = (ConversationId::new("tea").unwrap(), "A".repeat(1 << 20));
        let token = make(&id, 7);
        for bad in ["", "tea", "AAAAAAAAAAAAAAAAAAAAAA", &token[1..], &format!("{token}="), &format!("{token}!"), &long]
        {
            assert_eq!(conversation(bad), None, "{bad:.40}");
        }
    }
}
