//! Tests of filters, settings and partitions.

use stentor_proto::{
    internal::{WebhookEndpoint, WebhookSecret},
    v1::{ConversationKind, DeliveryFilter, Event, EventKind, FeedEntry, FeedEntryKind, KafkaSink, WebhookSettings},
};

use super::*;

fn message(conversation: &str, seq: u64, time_ms: u64) -> FeedEntry {
    FeedEntry {
        id: format!("{conversation}-{seq}"),
        kind: FeedEntryKind::Event.into(),
        app: "app".into(),
        conversation: conversation.into(),
        conversation_kind: ConversationKind::Group.into(),
        from_seq: seq,
        to_seq: seq,
        time_ms,
        event: Some(Event { seq, kind: EventKind::Message.into(), ..Event::default() }),
    }
}

#[test]
fn every_event_has_a_documented_type() {
    let docs = include_str!("../../../../../docs/features/webhooks.md");
    for (kind, relation) in (0..8).flat_map(|kind| (0..200).map(move |relation| (kind, relation))).skip(1) {
        let entry = FeedEntry { event: Some(Event { kind, relation, ..Event::default() }), ..message("c", 1, 0) };
        assert!(TYPES.contains(&type_of(&entry).unwrap()));
    }
    let of_step = |step| {
        let call = Some(Box::new(stentor_proto::v1::CallChange { step, ..Default::default() }));
        let event = Event { relation: stentor_proto::v1::Relation::Call.into(), call, ..Event::default() };
        type_of(&FeedEntry { event: Some(event), ..message("c", 1, 0) }).unwrap()
    };
    let steps = "call.started call.joined call.declined call.left call.moved call.ended event.unknown";
    assert_eq!((1..8).map(of_step).collect::<Vec<_>>().join(" "), steps);
    let of_card = |change: stentor_proto::v1::CardChange| {
        let relation = stentor_proto::v1::Relation::Card.into();
        let event = Event { relation, card: Some(Box::new(change)), ..Event::default() };
        type_of(&FeedEntry { event: Some(event), ..message("c", 1, 0) }).unwrap()
    };
    let change = |task: &str, attendance, reminder, status| stentor_proto::v1::CardChange {
        task: task.into(),
        attendance,
        reminder,
        status,
        ..Default::default()
    };
    let changes = [
        change("a", None, false, 0),
        change("", Some(0), false, 0),
        change("", None, true, 0),
        change("", None, false, 4),
    ];
    assert_eq!(changes.map(of_card), ["card.task_changed", "card.responded", "card.reminded", "payment.paid"]);
    assert!(TYPES.iter().all(|name| docs.contains(&format!("`{name}`"))));
    let gone = Event { seq: 1, deleted: true, ..Event::default() };
    assert_eq!(type_of(&FeedEntry { event: Some(gone), ..message("c", 1, 0) }), None);
}

#[test]
fn filters_select_by_type_prefix_and_kind() {
    let types = |name: &str| DeliveryFilter { types: vec![name.into()], ..Default::default() };
    let prefix = |text: &str| DeliveryFilter { conversation_prefix: text.into(), ..Default::default() };
    let kind = |kind: ConversationKind| DeliveryFilter { conversation_kinds: vec![kind.into()], ..Default::default() };
    let entry = message("shop-1", 1, 0);
    for filter in [types("message.*"), types("message.created"), prefix("shop-"), kind(ConversationKind::Group)] {
        assert!(passes(&filter, &entry), "{filter:?}");
    }
    for filter in [types("poll.*"), types("message.deleted"), prefix("hop"), kind(ConversationKind::Direct)] {
        assert!(!passes(&filter, &entry), "{filter:?}");
    }
    assert!(!wants_type(&DeliveryFilter::default(), ONLINE) && wants_type(&types("presence.*"), ONLINE));
    for name in ["", "*", "message", "mess*", "message.create", "messages.*"] {
        assert!(filter::check(&types(name)).unwrap_err().message.contains("`filter.types`"), "{name}");
    }
}

#[test]
fn an_update_keeps_unset_fields_and_refuses_values_out_of_range() {
    let url = WebhookSettings { url: Some("https://example.com".into()), ..Default::default() };
    let old = settings::merged(settings::defaults(), url).unwrap();
    assert_eq!(settings::merged(old.clone(), WebhookSettings::default()), Ok(old.clone()));
    let batched = |old, max| settings::merged(old, WebhookSettings { max_batch: Some(max), ..Default::default() });
    assert_eq!([0, 2, 500, 501].map(|max| batched(old.clone(), max).is_ok()), [false, true, true, false]);
    assert_eq!(batched(batched(old.clone(), 9).unwrap(), 1), Ok(old.clone()));
    let refused = settings::merged(old, WebhookSettings { timeout_ms: Some(0), ..Default::default() });
    assert_eq!(refused.unwrap_err().message, "`timeoutMs` is 0; expected 100 to 30000");
    assert!(settings::merged(settings::defaults(), WebhookSettings::default()).is_err());
}

#[test]
fn old_secrets_sign_until_their_overlap_ends() {
    let mut endpoint = WebhookEndpoint::default();
    let mut rotate = |name: &'static str, created_ms, overlap_ms| {
        let new = WebhookSecret { secret: name.into(), created_ms, ..Default::default() };
        settings::rotate(&mut endpoint, new, Some(overlap_ms)).unwrap();
        [created_ms, 200]
            .map(|now_ms| String::from_utf8(settings::signing_secrets(&endpoint, now_ms).concat()).unwrap())
    };
    assert_eq!(rotate("a", 10, 0), ["a", "a"]);
    assert_eq!(rotate("b", 20, 100), ["ba", "b"]);
    assert_eq!(rotate("c", 30, 1_000), ["cba", "cb"]);
    assert_eq!(rotate("d", 40, 0), ["d", "d"]);
}

#[test]
fn keys_hash_as_in_kafka() {
    let hashes = ["21", "abc", "foobar", "a-little-bit-long-string"].map(|key| kafka::murmur2(key.as_bytes()) as i32);
    assert_eq!(hashes, [-973_932_308, 479_470_107, -790_332_482, -985_981_536]);
}

#[test]
fn a_kafka_sink_needs_addresses_a_topic_and_complete_credentials() {
    let good = KafkaSink { brokers: vec!["kafka-1:9092".into()], topic: "chat.events".into(), ..Default::default() };
    assert_eq!(kafka::check(&good), Ok(()));
    let mutual = KafkaSink { tls: true, client_certificate: "c".into(), client_key: "k".into(), ..good.clone() };
    let presence = Some(DeliveryFilter { types: vec!["presence.*".into()], ..Default::default() });
    for (bad, field) in [
        (KafkaSink { brokers: vec!["kafka-1".into()], ..good.clone() }, "`brokers`"),
        (KafkaSink { topic: "a b".into(), ..good.clone() }, "`topic`"),
        (KafkaSink { username: "u".into(), ..good.clone() }, "`sasl`"),
        (KafkaSink { compression: 9, ..good.clone() }, "`compression`"),
        (KafkaSink { client_key: "k".into(), ..good.clone() }, "set together"),
        (KafkaSink { tls: false, ..mutual.clone() }, "`tls`"),
        (KafkaSink { client_certificate: "BEGIN EC PRIVATE KEY".into(), ..mutual }, "private key"),
        (KafkaSink { max_batch_bytes: 1, ..good.clone() }, "`maxBatchBytes`"),
        (KafkaSink { filter: presence, ..good.clone() }, "`filter.types`"),
    ] {
        assert!(kafka::check(&bad).unwrap_err().message.contains(field), "{field}");
    }
}
