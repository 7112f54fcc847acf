//! A folded timeline over pages that are not folded, as those of the device store are.

use stentor_client::TimelineOptions;
use stentor_proto::{ids::key_crc, record};

use super::*;

/// Three messages, then 40 joins, then 200 reactions.
fn item(seq: u64) -> v1::Item {
    let mut header = v1::EventHeader { seq, ..Default::default() };
    match seq {
        ..=3 => return event(&id("c"), seq, b"text"),
        4..=43 => header.set_kind(v1::EventKind::ParticipantAdded),
        _ => (header.relation, header.about_seq) = (v1::Relation::ReactionAdded.into(), 3),
    }
    let mut out = Vec::new();
    record::encode(&header, b"", key_crc(b"app", b"c"), crc32fast::hash(b""), &mut out);
    v1::Item { item: Some(v1::item::Item::Record(out.into())) }
}

#[tokio::test]
async fn a_folded_timeline_reads_on_until_it_has_messages() {
    let (_gateway, client, mut peer) = Gateway::with_client().await;
    let serve = async {
        while let (request, Call::History(it)) = peer.request().await {
            let before = it.before_seq.unwrap_or(244);
            let first = before.saturating_sub(it.limit.into()).max(1);
            let items = (first..before).map(item).collect();
            let page = v1::HistoryResponse { items, head: 243, more: first > 1, ..Default::default() };
            peer.respond(request, response::Result::History(page)).await;
        }
    };
    let mut options = TimelineOptions::default();
    options.folded = true;
    let mut timeline = client.timeline(&id("c"), options);
    tokio::select! {
        loaded = timeline.latest() => loaded.unwrap(),
        () = serve => panic!("another request"),
    }
    assert!(timeline.items().len() == 3 + 20 && timeline.get(Seq(1)).is_some() && !timeline.has_older());
}
