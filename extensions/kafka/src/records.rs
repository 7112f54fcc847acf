//! Encodes feed entries as Kafka record batches.

use bytes::{Bytes, BytesMut};
use kafka_protocol::{
    protocol::StrBytes,
    records::{
        Compression, NO_PARTITION_LEADER_EPOCH, NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE, Record,
        RecordBatchEncoder, RecordEncodeOptions, TimestampType,
    },
};
use stentor_engine::integrations::webhook::{kafka, type_of};
use stentor_proto::v1::{FeedEntry, KafkaCompression, KafkaSink};
use stentor_webhooks::export;

use crate::connection::text;

/// The bytes of a record in a batch besides its key, header values and value, at most.
const RECORD_OVERHEAD: usize = 128;

/// An entry with its position.
pub(super) type Item = (u64, FeedEntry);

pub(super) fn key(entry: &FeedEntry) -> Vec<u8> {
    format!("{}/{}", entry.app, entry.conversation).into_bytes()
}

/// The first records that fit into one batch.
pub(super) fn fitting(sink: &KafkaSink, items: &[Item]) -> Result<Vec<Record>, String> {
    let (mut records, mut bytes) = (Vec::new(), 0);
    for (_, entry) in items {
        let record = record(entry, sink.with_text, records.len() as i32)?;
        let parts = record.headers.values().chain([&record.key, &record.value]);
        bytes += parts.flatten().map(Bytes::len).sum::<usize>() + RECORD_OVERHEAD;
        if bytes > kafka::batch_bytes(sink) {
            break;
        }
        records.push(record);
    }
    Ok(records)
}

/// The replacement for a record that Kafka does not accept.
pub(super) fn truncated(entry: &FeedEntry) -> Result<Record, String> {
    let mut record = record(entry, false, 0)?;
    record.headers.extend([header("truncated", "true")]);
    Ok(record)
}

fn header(name: &'static str, value: &str) -> (StrBytes, Option<Bytes>) {
    (StrBytes::from_static_str(name), Some(Bytes::copy_from_slice(value.as_bytes())))
}

fn record(entry: &FeedEntry, with_text: bool, index: i32) -> Result<Record, String> {
    Ok(Record {
        transactional: false,
        control: false,
        delete_horizon: false,
        partition_leader_epoch: NO_PARTITION_LEADER_EPOCH,
        producer_id: NO_PRODUCER_ID,
        producer_epoch: NO_PRODUCER_EPOCH,
        timestamp_type: TimestampType::Creation,
        offset: index.into(),
        // The encoder starts a new batch unless sequences rise with offsets, and Kafka takes only one batch per request.
        sequence: NO_SEQUENCE + index,
        timestamp: entry.time_ms as i64,
        key: Some(key(entry).into()),
        value: Some(export::body(entry, with_text).map_err(|refusal| refusal.message)?.into()),
        headers: [header("id", &entry.id), header("type", type_of(entry).unwrap_or_default())].into_iter().collect(),
    })
}

pub(super) fn encode(records: &[Record], compression: KafkaCompression) -> Result<Bytes, String> {
    let compression = match compression {
        KafkaCompression::Unspecified => Compression::None,
        KafkaCompression::Gzip => Compression::Gzip,
        KafkaCompression::Snappy => Compression::Snappy,
        KafkaCompression::Lz4 => Compression::Lz4,
        KafkaCompression::Zstd => Compression::Zstd,
    };
    let with_zstd = |plain: &mut BytesMut, batch: &mut Vec<u8>, _: Compression| {
        batch.extend(zstd::bulk::compress(plain, zstd::DEFAULT_COMPRESSION_LEVEL)?);
        Ok(())
    };
    let (mut batch, options) = (Vec::<u8>::new(), RecordEncodeOptions { version: 2, compression });
    let compressor = (compression == Compression::Zstd).then_some(with_zstd);
    RecordBatchEncoder::encode_with_custom_compression(&mut batch, records, &options, compressor).map_err(text)?;
    Ok(batch.into())
}

#[cfg(test)]
mod tests {
    use kafka_protocol::records::RecordBatchDecoder;
    use stentor_proto::v1::{Event, EventKind, FeedEntryKind, event::Content};

    use super::*;

    #[test]
    fn records_form_one_batch_within_the_limit_with_every_codec() {
        let (kind, content) = (EventKind::Message.into(), Some(Content::Text("hello ".repeat(50))));
        let event = Some(Event { kind, content, ..Event::default() });
        let entry = FeedEntry { kind: FeedEntryKind::Event.into(), event, ..FeedEntry::default() };
        let sink = KafkaSink { with_text: true, max_batch_bytes: 8_000, ..KafkaSink::default() };
        let records = fitting(&sink, &vec![(1, entry); 100]).unwrap();
        let plain = encode(&records, KafkaCompression::Unspecified).unwrap();
        assert!((4_000..=8_000).contains(&plain.len()), "{}", plain.len());
        for codec in [KafkaCompression::Gzip, KafkaCompression::Snappy, KafkaCompression::Lz4] {
            let mut batch = encode(&records, codec).unwrap();
            assert!(batch.len() < plain.len() / 4);
            let decoded = RecordBatchDecoder::decode(&mut batch).unwrap();
            assert_eq!(decoded.compression as i32, codec as i32);
            assert!(decoded.records.iter().map(|it| &it.value).eq(records.iter().map(|it| &it.value)));
        }
        const HEADER_BYTES: usize = 61;
        let batch = encode(&records, KafkaCompression::Zstd).unwrap();
        assert_eq!(zstd::decode_all(&batch[HEADER_BYTES..]).unwrap(), &plain[HEADER_BYTES..]);
    }
}
