//! The tokens of join links. Anyone with a token can use it. Nodes store and compare only its hash.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use stentor_proto::{ids::ConversationId, internal::Salt};

use super::signed::Signed;

/// Bytes of the secret, which the conversation's id follows.
const SECRET_BYTES: usize = 16;
/// Longer than that of any id.
const LONGEST: usize = 512;

/// The token of a link; safe to put into a URL. The cluster stores the random salt and only the [`key`] of the client
/// id. So a caller who repeats the request gets the same token, nobody can guess it from the client id, and the stored data
/// does not reveal it unless the client id can be guessed.
pub fn make(conversation: &ConversationId, Salt { high, low }: Salt, client_id: &str) -> String {
    let secret = hash(&format!("{high:016x}{low:016x}{client_id}"));
    BASE64_URL_SAFE_NO_PAD.encode([&secret[..SECRET_BYTES], conversation.as_str().as_bytes()].concat())
}

/// What the log, the rows and the link's event contain instead of the caller's client id.
pub fn key(client_id: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(&hash(client_id)[..SECRET_BYTES])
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
            let (one, other) = (make(&id, Salt::default(), "k"), make(&id, Salt { high: 0, low: 1 }, "k"));
            assert_ne!(one, make(&id, Salt::default(), &key("k")), "what the cluster stores is not enough");
            assert_eq!((conversation(&one), conversation(&other)), (Some(id.clone()), Some(id)));
            assert_ne!(hash(&one), hash(&other));
            assert!(one.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)), "{one}");
        }
    }

    #[test]
    fn what_is_no_join_token_names_nothing() {
        let (id, long) = (ConversationId::new("tea").unwrap(), "A".repeat(1 << 20));
        let token = make(&id, Salt::default(), "k");
        for bad in ["", "tea", "AAAAAAAAAAAAAAAAAAAAAA", &token[1..], &format!("{token}="), &format!("{token}!"), &long]
        {
            assert_eq!(conversation(bad), None, "{bad:.40}");
        }
    }
}
