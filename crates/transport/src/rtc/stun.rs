//! The few STUN and TURN messages that a check of a server needs (RFC 8489, RFC 8656).

use std::net::{IpAddr, SocketAddr};

use md5::{Digest, Md5};
use ring::hmac;

pub(super) const HEADER_BYTES: usize = 20;
const COOKIE: [u8; 4] = [0x21, 0x12, 0xa4, 0x42];
const SUCCESS: u16 = 0x0100;
const FAILURE: u16 = 0x0110;

pub(super) const BINDING: u16 = 0x001;
pub(super) const ALLOCATE: u16 = 0x003;
pub(super) const REFRESH: u16 = 0x004;

const USERNAME: u16 = 0x0006;
const MESSAGE_INTEGRITY: u16 = 0x0008;
const ERROR_CODE: u16 = 0x0009;
pub(super) const LIFETIME: u16 = 0x000d;
pub(super) const REALM: u16 = 0x0014;
pub(super) const NONCE: u16 = 0x0015;
pub(super) const XOR_RELAYED_ADDRESS: u16 = 0x0016;
pub(super) const REQUESTED_TRANSPORT: u16 = 0x0019;
pub(super) const XOR_MAPPED_ADDRESS: u16 = 0x0020;

/// The protocol's limit for a realm and a nonce.
const MAX_TEXT_BYTES: usize = 763;

/// Long-term credentials, with the realm and the nonce of the server's challenge.
pub(super) struct Login<'a> {
    pub(super) username: &'a str,
    pub(super) password: &'a str,
    pub(super) realm: &'a [u8],
    pub(super) nonce: &'a [u8],
}

/// An encoded message.
pub(super) struct Message(pub(super) Vec<u8>);

impl Message {
    pub(super) fn request(method: u16, id: [u8; 12]) -> Self {
        Self([&method.to_be_bytes()[..], &[0, 0], &COOKIE, &id].concat())
    }

    pub(super) fn with(mut self, attribute: u16, value: &[u8]) -> Self {
        self.0.extend(attribute.to_be_bytes());
        self.0.extend((value.len() as u16).to_be_bytes());
        self.0.extend(value);
        self.0.resize(self.0.len().next_multiple_of(4), 0);
        self.set_length(0);
        self
    }

    pub(super) fn signed(self, login: &Login<'_>) -> Self {
        let Login { username, password, realm, nonce } = *login;
        let mut message = self.with(USERNAME, username.as_bytes()).with(NONCE, nonce).with(REALM, realm);
        let parts: [&[u8]; 3] = [username.as_bytes(), realm, password.as_bytes()];
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &Md5::digest(parts.join(&b':')));
        // The signed length includes the signature's attribute.
        message.set_length(24);
        let signature = hmac::sign(&key, &message.0);
        message.with(MESSAGE_INTEGRITY, signature.as_ref())
    }

    fn set_length(&mut self, more: usize) {
        let length = (self.0.len() - HEADER_BYTES + more) as u16;
        self.0[2..4].copy_from_slice(&length.to_be_bytes());
    }

    /// The length of what follows a header; `None` unless the header is that of a response to this request.
    pub(super) fn response_length(&self, response: &[u8]) -> Option<usize> {
        let (method, kind) = (number(&self.0)?, number(response)?);
        let is_response = kind == method | SUCCESS || kind == method | FAILURE;
        let is_ours = response.get(4..HEADER_BYTES)? == self.0.get(4..HEADER_BYTES)?;
        number(response.get(2..)?).filter(|_| is_response && is_ours).map(usize::from)
    }

    /// The code and the reason phrase of an error response.
    pub(super) fn error(&self) -> Option<(u16, &[u8])> {
        (number(&self.0)? & FAILURE == FAILURE).then(|| match self.get(ERROR_CODE) {
            Some([_, _, class, rest, reason @ ..]) => (u16::from(class & 7) * 100 + u16::from(*rest), reason),
            _ => (0, &[][..]),
        })
    }

    pub(super) fn get(&self, attribute: u16) -> Option<&[u8]> {
        let mut rest = self.0.get(HEADER_BYTES..)?;
        loop {
            let length = usize::from(number(rest.get(2..)?)?);
            if number(rest)? == attribute {
                return rest.get(4..4 + length).filter(|value| value.len() <= MAX_TEXT_BYTES);
            }
            rest = rest.get(4 + length.next_multiple_of(4)..)?;
        }
    }

    /// An address that is masked with the cookie and the transaction's id.
    pub(super) fn address(&self, attribute: u16) -> Option<SocketAddr> {
        let (value, mask) = (self.get(attribute)?, self.0.get(4..HEADER_BYTES)?);
        let bytes: Vec<u8> = value.get(4..)?.iter().zip(mask).map(|(byte, mask)| byte ^ mask).collect();
        let ip = match value.get(1)? {
            1 => IpAddr::from(<[u8; 4]>::try_from(bytes).ok()?),
            2 => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
            _ => return None,
        };
        Some(SocketAddr::new(ip, number(value.get(2..)?)? ^ number(mask)?))
    }
}

fn number(bytes: &[u8]) -> Option<u16> {
    bytes.first_chunk::<2>().map(|pair| u16::from_be_bytes(*pair))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn bytes(hex: &str) -> Vec<u8> {
        (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
    }

    fn request(id: &str) -> Message {
        Message::request(BINDING, bytes(id).try_into().unwrap())
    }

    #[test]
    fn the_signature_is_that_of_rfc_5769() {
        let nonce = b"f//499k954d6OL34oL9FSTvy64sA";
        let login = Login { username: "マトリックス", password: "TheMatrIX", realm: b"example.org", nonce };
        let signed = request("78ad3433c6ad72c029da412e").signed(&login).0;
        assert_eq!(signed[..4], [0, 1, 0, 0x60]);
        assert_eq!(signed[signed.len() - 20..], bytes("f67024656dd64a3e02b8e0712e85c9a28ca89666"));
    }

    #[test]
    fn the_addresses_are_those_of_rfc_5769() {
        let read = |value: &str| {
            let message =
                request("b7e7a701bc34d686fa87dfae").with(REALM, b"odd").with(XOR_MAPPED_ADDRESS, &bytes(value));
            message.address(XOR_MAPPED_ADDRESS).map(|address| address.to_string())
        };
        assert_eq!(read("0001a147e112a643").unwrap(), "192.0.2.1:32853");
        let long = read("0002a1470113a9faa5d3f179bc25f4b5bed2b9d9");
        assert_eq!(long.unwrap(), "[2001:db8:1234:5678:11:2233:4455:6677]:32853");
        assert_eq!([read("0002a147e112a643"), read("0001")], [None, None]);
    }

    proptest! {
        #[test]
        fn no_response_causes_a_panic(noise in prop::collection::vec(0u8..34, 0..80)) {
            let message = Message(noise);
            let _ = (message.error(), message.address(XOR_MAPPED_ADDRESS));
            prop_assert_eq!(Message::request(BINDING, [0xff; 12]).response_length(&message.0), None);
        }
    }
}
