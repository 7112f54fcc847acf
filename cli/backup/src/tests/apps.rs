//! Tests backups of many apps and users: one app's part, settings in chunks, and comparisons in batches.

use super::*;

/// Three apps with 300 users each. Their rows fill several chunks, which also end inside a user.
fn tenants() -> (Model, About) {
    let (mut model, apps) = (Model::of(&["tea"]), ["ap", "app", "apps"]);
    for (app, n) in apps.into_iter().flat_map(|app| (0..300).map(move |n| (app, n))) {
        let user = Entity::user(app, &n.to_string());
        model.put(&user.key(Kind::User, &[]), UserRow { next_session_no: 2, ..UserRow::default() }.into());
        let draft = stentor_proto::internal::DraftRow { text: "x".repeat(3_000) };
        model.put(&user.key(Kind::Draft, &[b"tea"]), draft.into());
    }
    (model, About { apps: apps.map(App::named).into(), ..about(OWN) })
}

fn subject(app: &str, user: &str) -> Subject {
    Subject { app: app.into(), id: user.into(), is_user: !user.is_empty(), revocation: None }
}

#[tokio::test]
async fn one_app_is_read_and_erased_without_those_of_similar_names() {
    let ((_folder, place), (mut model, about)) = (place(), tenants());
    let whole = create(&place, &model, about, (Options::default(), 1)).await.unwrap().manifest;
    assert!(whole.pieces.len() > 4);
    assert_eq!(
        model.differences(&place, &whole).await,
        Differences { conversations: 1, users: 900, ..Default::default() }
    );
    assert!(check_scope(&place, Some("app")).await.is_err() && check_scope(&place, None).await.is_ok());
    // A newer backup without the app is not chosen.
    back_up(&place, &model, 2).await;
    let (narrow, part) = one_app(&place, None, "app").await.unwrap();
    assert_eq!((&part.id, part.totals.conversations, part.totals.users), (&whole.id, 1, 300));

    model.rows.remove(Entity::user("app", "7").key(Kind::Draft, &[b"tea"]).as_bytes());
    model.rows.retain(|key, _| !key.starts_with(Entity::user("app", "8").as_bytes()));
    let Survey { additions, existing, .. } = model.survey(&narrow, &part).await;
    assert_eq!(additions, Additions { existing: 1, users: 1, rows: [(Kind::Draft, 1)].into(), ..Default::default() });
    let comparison = Comparison { place: &narrow, manifest: &part, cluster: &model, shards: &part.shards };
    let compared = comparison.differences(&existing, Strictness::Paused).await.unwrap();
    assert_eq!(
        (compared.skipped, Vec::from_iter(compared.different_users.into_keys())),
        (300, vec!["app/8".to_owned()])
    );

    assert_eq!(Box::pin(erase(&place, &subject("app", ""))).await.unwrap().backups, 2);
    assert!(one_app(&place, None, "app").await.is_err());
    let left = place.manifest(Some(&whole.id)).await.unwrap();
    assert_eq!(model.differences(&place, &left).await, Differences { users: 600, ..Default::default() });
    assert_eq!((left.apps.len(), left.totals.events), (2, 0));
}

async fn suspended(place: &Place) -> usize {
    let mut count = 0;
    for chunk in place.manifest(None).await.unwrap().access {
        count += read_access(place, &chunk).await.unwrap().iter().map(|app| app.suspensions.len()).sum::<usize>();
    }
    count
}

#[tokio::test]
async fn large_settings_lie_in_chunks_that_backups_share() {
    let ((_folder, place), mut model) = (place(), Model::of(&["tea"]));
    let suspension = |n: u32| Suspension { user: n.to_string(), ..Suspension::default() };
    let entry = |n: u32| App { suspensions: vec![suspension(n)], ..App::named(&format!("a{:03}", n / 1_000)) };
    model.access = (0..3_000).map(entry).collect();
    let key = AppKey { kid: String::new(), algorithm: String::new(), public_key_pem: "x".repeat(15_000) };
    let apps = (0..200).map(|n| App { keys: vec![key.clone()], ..App::named(&format!("a{n:03}")) }).collect();
    let access = AccessSource { broker: String::new(), version: Hex(vec![1]) };
    let mut about = About { apps, access, ..about(OWN) };
    let first = create(&place, &model, about.clone(), (Options::default(), 1)).await.unwrap().manifest;

    // The version is the same, so the pages are not read again.
    model.access.clear();
    about.apps[100].retention_ms = 5;
    let second = create(&place, &model, about.clone(), (Options::default(), 2)).await.unwrap().manifest;
    let new = second.settings.iter().filter(|chunk| !first.settings.contains(chunk)).count();
    assert!((1..=2).contains(&new) && second.settings.len() > 3, "{new} of {}", second.settings.len());
    assert!(place.any_manifest(None).await.unwrap().to_json().len() < 50_000);
    assert!(place.manifest(None).await.unwrap().apps == about.apps);
    assert_eq!((suspended(&place).await, suspended(&place.only("a001")).await), (3_000, 1_000));

    for subject in [subject("a000", "7"), subject("a001", "")] {
        Box::pin(erase(&place, &subject)).await.unwrap();
    }
    let left = place.manifest(None).await.unwrap();
    assert_eq!((suspended(&place).await, left.apps.len()), (1_999, 199));
    place.delete(&place.chunk(&left.access[0])).await.unwrap();
    assert_eq!(verify(&place, &left).await.unwrap().findings.len(), 1);
}
