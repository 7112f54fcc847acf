//! A stream reproduces every snapshot, and carries only what has changed.

use std::sync::Arc;

use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_proto::{
    Bytes, Message,
    ids::AppId,
    internal::{AppPart, AppRow, BrokerInfo, Integrations, LeaderHint, PlacementRow, PlacementView, ShardPlacement},
    v1::WordFilter,
};

use super::{AppInfo, Decoder, Encoder, Settings, Snapshot};
use crate::token::Keys;

fn receive(decoder: &mut Decoder, messages: &[PlacementView], current: &Settings) -> Snapshot {
    let received = messages.iter().map(|message| PlacementView::decode(&message.encode_to_vec()[..]).unwrap());
    let mut complete: Vec<Snapshot> = received.filter_map(|message| decoder.decode(message, current)).collect();
    assert_eq!(complete.len(), 1);
    complete.remove(0)
}

fn integrations(version: u64) -> Integrations {
    let word_filters = vec![WordFilter { words: vec!["w".repeat(50); 40], ..WordFilter::default() }];
    Integrations { version, word_filters, ..Integrations::default() }
}

fn tenants(count: usize) -> Settings {
    let app = |n: usize| AppInfo { app: format!("app-{n}"), integrations: Some(integrations(1)), ..AppInfo::default() };
    Settings::from_apps((0..count).map(app).collect())
}

/// Some of six ids, each with one of two values.
fn entries<T>(random: &mut StdRng, make: impl Fn(u32, u32) -> T) -> Vec<T> {
    (0..6).map(|id| (id, random.random_range(0..3u32))).filter(|it| it.1 > 0).map(|it| make(it.0, it.1)).collect()
}

#[test]
fn streams_that_skip_snapshots_and_reconnect_reproduce_the_brokers_view() {
    let (mut random, mut now, mut current) = (StdRng::seed_from_u64(1), Snapshot::default(), Settings::default());
    let mut streams: [(Encoder, Decoder); 3] = Default::default();
    let listed = |settings: &Settings| format!("{:?}", settings.0.iter().collect::<Vec<_>>());
    for position in 1..1_000u64 {
        let (app, value) = (format!("app-{}", random.random_range(0..5u8)), random.random_range(0..3usize));
        let part = if random.random_bool(0.5) { AppPart::Keys } else { AppPart::Revoked };
        now.settings.set_bytes(&app, part, (value < 2).then(|| Bytes::from(vec![1u8; value])));
        now.head.position = position;
        now.head.brokers =
            entries(&mut random, |broker, n| BrokerInfo { broker, name: n.to_string(), ..Default::default() });
        now.leaders = Arc::new(entries(&mut random, |shard, broker| LeaderHint { shard, broker, term: 1 }));
        let shards = entries(&mut random, |shard, parent| ShardPlacement { shard, parent, ..Default::default() });
        now.placement = Arc::new(PlacementRow { version: position / 4, shards });
        let stream = &mut streams[random.random_range(0..3usize)];
        if random.random_bool(0.05) {
            *stream = Default::default();
        }
        let got = receive(&mut stream.1, &stream.0.encode(now.clone()), &current);
        assert_eq!((&got.head, &got.placement, &got.leaders), (&now.head, &now.placement, &now.leaders));
        assert_eq!(listed(&got.settings), listed(&now.settings));
        assert!(stream.0.encode(now.clone()).is_empty());
        current = got.settings;
    }
}

#[test]
fn many_apps_arrive_in_batches_and_a_change_travels_alone() {
    let (mut encoder, mut now) = (Encoder::default(), Snapshot { settings: tenants(5_000), ..Snapshot::default() });
    let first = encoder.encode(now.clone());
    assert!(first.len() > 32 && first.iter().all(|message| message.encoded_len() < 300_000));
    let one = receive(&mut Decoder::default(), &first, &Settings::default()).settings;
    let two = receive(&mut Decoder::default(), &first, &one).settings;
    assert_eq!(one.names().len(), 5_000);
    assert!(Arc::ptr_eq(one.0.get("app-7").unwrap(), two.0.get("app-7").unwrap()), "streams share one copy");
    now.settings.set_integrations("app-7", Some(integrations(2)));
    assert!((1..40).contains(&encoder.encode(now).iter().map(Message::encoded_len).sum::<usize>()));
}

#[test]
fn keys_decode_only_what_has_changed() {
    let [kept, changed, removed] = ["app-0", "app-1", "app-2"].map(|app| AppId::new(app).unwrap());
    let mut settings = tenants(3);
    let before = Keys::default().updated(&settings).unwrap();
    assert!(before.updated(&tenants(3)).is_none());
    assert_eq!(*before.content_checks(&changed), integrations(1));
    settings.set_integrations("app-1", Some(integrations(2)));
    settings.set("app-2", AppPart::Keys, None::<AppRow>);
    let now = before.updated(&settings).unwrap();
    assert!(Arc::ptr_eq(&before.content_checks(&kept), &now.content_checks(&kept)));
    assert_eq!(*now.content_checks(&changed), integrations(2));
    assert!(now.integrations(&changed).word_filters.is_empty() && !now.has_app(&removed));
    assert_eq!(now.changed_apps(&before), [changed, removed]);
}
