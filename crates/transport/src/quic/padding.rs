//! Strips a packet's trailing padding, because quinn-proto parses each padding byte as a frame. Handshake packets are padded
//! to 1,200 bytes and MTU probes to 1,452. Bytes that could belong to a frame are never removed.

use bytes::BytesMut;
use quinn_proto::crypto::{self, CryptoError};

/// Fewer bytes of padding are not worth a look at the frames before them.
const WORTH: usize = 32;

/// Keys of packets that come in, which are handed on without their padding.
pub(super) struct Unpadded<K>(pub(super) K);

impl<K: crypto::PacketKey> crypto::PacketKey for Unpadded<K> {
    fn encrypt(&self, packet: u64, buf: &mut [u8], header_len: usize) {
        self.0.encrypt(packet, buf, header_len);
    }

    fn decrypt(&self, packet: u64, header: &[u8], payload: &mut BytesMut) -> Result<(), CryptoError> {
        self.0.decrypt(packet, header, payload)?;
        payload.truncate(unpadded(payload));
        Ok(())
    }

    fn tag_len(&self) -> usize {
        self.0.tag_len()
    }

    fn confidentiality_limit(&self) -> u64 {
        self.0.confidentiality_limit()
    }

    fn integrity_limit(&self) -> u64 {
        self.0.integrity_limit()
    }
}

/// Length of a packet's payload without the PADDING frames at its end (RFC 9000, section 19.1); all of it where other frames
/// than PING and ACK come before them. Of a packet with CRYPTO quinn-proto counts the length, for how much it may send back and
/// what it holds.
fn unpadded(payload: &[u8]) -> usize {
    let zeros = payload.iter().rev().take_while(|&&byte| byte == 0).count();
    let (mut frames, mut at) = (Frames { payload, at: 0 }, 0);
    while zeros >= WORTH && at < payload.len() - zeros {
        match frames.skip() {
            Some(()) => at = frames.at,
            None => return payload.len(),
        }
    }
    // A payload without any frame is an error, one of nothing but padding is not.
    if zeros >= WORTH { at.max(1) } else { payload.len() }
}

struct Frames<'a> {
    payload: &'a [u8],
    at: usize,
}

impl Frames<'_> {
    /// Passes over one frame; `None` when it is cut off or of another kind.
    fn skip(&mut self) -> Option<()> {
        let kind = *self.payload.get(self.at)?;
        self.at += 1;
        match kind {
            // PADDING, PING
            0x00 | 0x01 => {}
            // ACK: largest, delay, number of further ranges, first range; two for each range; three counts of ECN
            0x02 | 0x03 => {
                self.numbers(2)?;
                let ranges = self.number()?;
                self.numbers(ranges.checked_mul(2)?.checked_add(1)?)?;
                self.numbers(if kind == 0x03 { 3 } else { 0 })?;
            }
            _ => return None,
        }
        Some(())
    }

    /// So many of them; no more are read than the payload has.
    fn numbers(&mut self, count: u64) -> Option<()> {
        (0..count).try_for_each(|_| self.number().map(drop))
    }

    /// A variable-length integer (RFC 9000, section 16).
    fn number(&mut self) -> Option<u64> {
        let first = *self.payload.get(self.at)?;
        let length = 1 << (first >> 6);
        let rest = self.payload.get(self.at + 1..self.at + length)?;
        self.at += length;
        Some(rest.iter().fold(u64::from(first & 0x3f), |number, &byte| number << 8 | u64::from(byte)))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn number() -> impl Strategy<Value = Vec<u8>> {
        let wide = (0u64..1 << 62).prop_map(|n| (n | 3 << 62).to_be_bytes().to_vec());
        prop_oneof![
            (0u8..64).prop_map(|n| vec![n]),
            (0u16..1 << 14).prop_map(|n| (n | 1 << 14).to_be_bytes().to_vec()),
            wide
        ]
    }

    fn frame() -> impl Strategy<Value = Vec<u8>> {
        let ack = (prop::collection::vec((number(), number()), 0..5), prop::array::uniform6(number()), any::<bool>());
        let ack = ack.prop_map(|(ranges, [largest, delay, first, a, b, c], ecn)| {
            let mut frame = [&[2 + u8::from(ecn)][..], &largest, &delay, &[ranges.len() as u8], &first].concat();
            ranges.iter().for_each(|(gap, length)| frame.extend([&gap[..], length].concat()));
            frame.extend(if ecn { [a, b, c].concat() } else { Vec::new() });
            frame
        });
        prop_oneof![Just(vec![0]), Just(vec![1]), ack]
    }

    proptest! {
        #[test]
        fn only_padding_goes(frames in prop::collection::vec(frame(), 1..6), padding in 0usize..200) {
            let frames = frames.concat();
            let mut payload = frames.clone();
            payload.resize(frames.len() + padding, 0);
            let length = unpadded(&payload);
            let last = frames.iter().rposition(|&byte| byte != 0).map_or(0, |at| at + 1);
            prop_assert!(length >= last.max(1) && payload[length..].iter().all(|&byte| byte == 0));
            // No frame is cut: what is left is read to its end.
            let mut left = Frames { payload: &payload[..length], at: 0 };
            while left.at < length {
                prop_assert!(left.skip().is_some());
            }
            prop_assert!(padding < WORTH || length <= frames.len().max(1));
        }

        #[test]
        fn any_bytes_keep_what_is_no_padding(mut payload in prop::collection::vec(any::<u8>(), 1..60), zeros in 0usize..60) {
            payload.resize(payload.len() + zeros, 0);
            let length = unpadded(&payload);
            prop_assert!(length > 0 && payload[length..].iter().all(|&byte| byte == 0));
        }
    }

    #[test]
    fn other_frames_keep_their_zeros() {
        // STREAM without a length: its data goes on to the end of the packet.
        let mut payload = vec![0x08, 4, b'x'];
        payload.resize(1_000, 0);
        assert_eq!(unpadded(&payload), 1_000);
        payload[0] = 1;
        assert_eq!(unpadded(&payload), 1_000, "PING, then a frame that nobody knows");
        assert_eq!(unpadded(&[0; 100]), 1);
        // CRYPTO, with 300 bytes of a handshake.
        let mut first = [&[6, 0, 0x41, 0x2c][..], &[7; 300]].concat();
        first.resize(1_162, 0);
        assert_eq!(unpadded(&first), 1_162);
    }
}
