//! The fuzz target of STUN.

use super::stun::{ALLOCATE, HEADER_BYTES, Login, Message, NONCE, REALM, XOR_MAPPED_ADDRESS, XOR_RELAYED_ADDRESS};

/// Reads a server's response, and signs a request with its challenge.
pub fn stun(data: &[u8]) {
    let (request, response) = (Message::request(ALLOCATE, [b'a'; 12]), Message(data.to_vec()));
    let addresses = [XOR_MAPPED_ADDRESS, XOR_RELAYED_ADDRESS].map(|attribute| response.address(attribute));
    std::hint::black_box((request.response_length(data), response.error(), addresses));
    let (Some(realm), Some(nonce)) = (response.get(REALM), response.get(NONCE)) else { return };
    let signed = request.signed(&Login { username: "ann", password: "secret", realm, nonce });
    assert_eq!((signed.get(REALM), signed.get(NONCE)), (Some(realm), Some(nonce)));
    assert_eq!(usize::from(u16::from_be_bytes([signed.0[2], signed.0[3]])), signed.0.len() - HEADER_BYTES);
}
