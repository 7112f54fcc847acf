//! Counts and compresses the traffic between regions, which operators pay by the byte.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use prometheus_client::metrics::counter::Counter;
use stentor_engine::meta::regions;
use stentor_flow::limits;
use stentor_proto::{
    Bytes, Message,
    internal::{PeerBatch, PeerFrame},
};

use crate::base::metrics::Metrics;

/// Shorter messages hardly shrink.
const MIN_BYTES: usize = 512;
/// The fastest of zstd's usual levels.
const LEVEL: i32 = 1;

/// The counters of a peer; none while it is in this broker's region.
pub(crate) type Remote = Arc<ArcSwapOption<Traffic>>;

/// The bytes that are exchanged with one other region.
pub(crate) struct Traffic {
    pub(crate) raft: Counter,
    pub(crate) snapshots: Counter,
    calls: Counter,
    saved: Counter,
}

impl Traffic {
    /// `None` unless both regions are known, and differ.
    pub(crate) fn between(metrics: &Metrics, own: &str, other: &str) -> Option<Arc<Self>> {
        let counter = |kind: &str| {
            metrics.region_bytes.get_or_create_owned(&[("region", other.to_owned()), ("kind", kind.to_owned())])
        };
        (!own.is_empty() && regions::check_name(other).is_ok() && own != other).then(|| {
            let saved = metrics.region_saved_bytes.clone();
            Arc::new(Self { raft: counter("raft"), snapshots: counter("snapshot"), calls: counter("call"), saved })
        })
    }

    /// The compressed form, if it saves a tenth.
    pub(crate) fn compress(&self, plain: &[u8]) -> Option<Bytes> {
        let compressed = zstd::bulk::compress(plain, LEVEL).ok().filter(|it| it.len() * 10 < plain.len() * 9)?;
        self.saved.inc_by((plain.len() - compressed.len()) as u64);
        Some(compressed.into())
    }

    /// Compresses and counts a batch of Raft requests.
    pub(crate) fn outgoing(&self, batch: PeerBatch) -> PeerBatch {
        let compressed = (batch.encoded_len() >= MIN_BYTES).then(|| self.compress(&batch.encode_to_vec())).flatten();
        let batch = compressed.map_or(batch, |compressed| PeerBatch { frames: Vec::new(), compressed });
        self.raft.inc_by(batch.encoded_len() as u64);
        batch
    }
}

/// Counts a batch on the line of a gateway, or of a broker that forwards.
pub(crate) fn count_call<M: Message>(remote: &Remote, batch: M) -> M {
    if let Some(traffic) = &*remote.load() {
        traffic.calls.inc_by(batch.encoded_len() as u64);
    }
    batch
}

/// `None` unless it is a zstd frame whose content fits into a peer's message.
pub(crate) fn decompress(compressed: &[u8]) -> Option<Bytes> {
    let size = zstd::zstd_safe::get_frame_content_size(compressed).ok()??;
    let size = usize::try_from(size).ok().filter(|size| *size <= limits::PEER_MESSAGE_BYTES)?;
    zstd::bulk::decompress(compressed, size).ok().map(Bytes::from)
}

/// The frames of a batch; `None` if it is malformed.
pub(crate) fn frames(batch: PeerBatch) -> Option<Vec<PeerFrame>> {
    if batch.compressed.is_empty() {
        return Some(batch.frames);
    }
    PeerBatch::decode(decompress(&batch.compressed)?).ok().map(|batch| batch.frames)
}

#[cfg(test)]
mod tests {
    use rand::{Rng, SeedableRng, rngs::StdRng};
    use stentor_proto::internal::{AppendRequest, peer_frame};

    use super::*;

    fn batch(entry: Vec<u8>) -> PeerBatch {
        let append = AppendRequest { entries: vec![entry.into()], ..Default::default() };
        let frame = PeerFrame { message: Some(peer_frame::Message::Append(append)), ..Default::default() };
        PeerBatch { frames: vec![frame], ..Default::default() }
    }

    #[test]
    fn only_what_shrinks_is_compressed_and_everything_is_counted() {
        let metrics = Metrics::default();
        assert!(
            [("a", "a"), ("", "b"), ("a", "")]
                .iter()
                .all(|(own, other)| Traffic::between(&metrics, own, other).is_none())
        );
        let (traffic, mut random) = (Traffic::between(&metrics, "a", "b").unwrap(), vec![0; 4_000]);
        StdRng::seed_from_u64(1).fill_bytes(&mut random);
        let mut plain_bytes = 0;
        for (entry, shrinks) in [(b"hello ".repeat(700), true), (b"hello ".repeat(7), false), (random, false)] {
            let plain = batch(entry);
            let sent = traffic.outgoing(plain.clone());
            plain_bytes += plain.encoded_len();
            assert_eq!(sent.frames.is_empty(), shrinks);
            assert_eq!(frames(sent), Some(plain.frames));
        }
        assert!(traffic.saved.get() > 4_000);
        assert!((traffic.raft.get() + traffic.saved.get()).abs_diff(plain_bytes as u64) < 8);
    }

    #[test]
    fn damaged_and_oversized_content_is_refused() {
        let compressed = |bytes| zstd::bulk::compress(&vec![7; bytes], LEVEL).unwrap();
        assert_eq!(decompress(&compressed(limits::PEER_MESSAGE_BYTES + 1)), None);
        let whole = compressed(1_000);
        assert_eq!(decompress(&whole).map(|plain| plain.len()), Some(1_000));
        assert!((0..whole.len()).all(|length| decompress(&whole[..length]).is_none()));
        assert_eq!(frames(PeerBatch { frames: Vec::new(), compressed: whole.into() }), None);
    }
}
