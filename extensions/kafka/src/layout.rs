//! Checks the array lengths in a response before it is decoded. kafka-protocol allocates whatever a length claims, so one damaged
//! response could abort the process.

use bytes::Buf;

use self::Field::{Array, Fixed, Text};

pub(super) enum Field {
    /// So many bytes of integers.
    Fixed(usize),
    Text,
    Array(&'static [Field]),
}

/// Version 0. A layout ends with the last array of its response.
pub(super) const API_VERSIONS: &[Field] = &[Fixed(2), Array(&[Fixed(6)])];
pub(super) const SASL_HANDSHAKE: &[Field] = &[Fixed(2), Array(&[Text])];
/// Version 4.
pub(super) const METADATA: &[Field] = &[Fixed(4), BROKERS, Text, Fixed(4), TOPICS];
const BROKERS: Field = Array(&[Fixed(4), Text, Fixed(4), Text]);
const TOPICS: Field = Array(&[Fixed(2), Text, Fixed(1), Array(&[Fixed(10), NODE_IDS, NODE_IDS])]);
const NODE_IDS: Field = Array(&[Fixed(4)]);

/// Versions 3 to 7.
pub(super) fn produce(version: i16) -> &'static [Field] {
    const V3: &[Field] = &[Array(&[Text, Array(&[Fixed(22)])])];
    const V5: &[Field] = &[Array(&[Text, Array(&[Fixed(30)])])];
    if version < 5 { V3 } else { V5 }
}

/// The bytes after the fields, or `None` if too few are there. A negative length means null.
pub(super) fn skip<'a>(fields: &[Field], bytes: &'a [u8]) -> Option<&'a [u8]> {
    fields.iter().try_fold(bytes, |mut rest: &'a [u8], field| match field {
        Fixed(length) => rest.get(*length..),
        Text => {
            let length = rest.try_get_i16().ok()?;
            rest.get(length.max(0) as usize..)
        }
        Array(item) => {
            let count = rest.try_get_i32().ok()?;
            (0..count).try_fold(rest, |rest, _| skip(item, rest))
        }
    })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kafka_protocol::{
        messages::{ApiVersionsResponse, MetadataResponse, ProduceResponse, SaslHandshakeResponse},
        protocol::Decodable,
    };
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;

    fn generate(fields: &[Field], random: &mut StdRng, bytes: &mut Vec<u8>) {
        for field in fields {
            match field {
                Fixed(length) => bytes.extend(vec![1_u8; *length]),
                Text => bytes.extend(b"\0\x02ab"),
                Array(item) => {
                    let count = random.random_range(0..3_i32);
                    bytes.extend(count.to_be_bytes());
                    (0..count).for_each(|_| generate(item, random, bytes));
                }
            }
        }
    }

    fn check<R: Decodable>(fields: &[Field], version: i16, tail: &[u8]) {
        for seed in 0..200 {
            let (mut random, mut bytes) = (StdRng::seed_from_u64(seed), Vec::new());
            generate(fields, &mut random, &mut bytes);
            bytes.extend(tail);
            assert_eq!(skip(fields, &bytes), Some(tail), "seed {seed}");
            let mut rest = Bytes::from(bytes.clone());
            assert!(R::decode(&mut rest, version).is_ok() && rest.is_empty(), "v{version}, seed {seed}");

            let at = random.random_range(0..bytes.len());
            bytes[at] = 0x7f;
            if skip(fields, &bytes) == Some(tail) {
                assert!(R::decode(&mut Bytes::from(bytes), version).is_ok(), "v{version}, seed {seed}");
            }
        }
    }

    #[test]
    fn layouts_match_the_decoder_and_catch_false_lengths() {
        check::<ApiVersionsResponse>(API_VERSIONS, 0, &[]);
        check::<SaslHandshakeResponse>(SASL_HANDSHAKE, 1, &[]);
        check::<MetadataResponse>(METADATA, 4, &[]);
        (3..=7).for_each(|version| check::<ProduceResponse>(produce(version), version, &[0; 4]));
        assert_eq!(skip(produce(7), &i32::MAX.to_be_bytes()), None);
    }
}
