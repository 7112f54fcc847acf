//! What the holder of the token key can do: a device that it adds is flagged, and a removed one reads nothing later.

use stentor_client::{
    Client, Message,
    encryption::WarningKind,
    rpc::{self, encryption, users},
};

use super::{World, chat, create, texts, until};

pub(super) async fn warnings(client: &Client) -> Vec<(WarningKind, String, String)> {
    let warnings = client.keys().warnings().await.unwrap();
    warnings.into_iter().map(|warning| (warning.kind(), warning.user, warning.device)).collect()
}

pub(super) async fn devices(client: &Client) -> Vec<String> {
    let members = client.keys().members(&chat()).await.unwrap().members;
    members.iter().map(|member| format!("{}/{}", member.user, member.device)).collect()
}

pub(super) async fn remove_device(world: &World, user: &str, device: &str) {
    let mut request = rpc::RemoveDeviceRequest::default();
    request.device = device.into();
    let other = Box::pin(world.0.client(user, "other").connect()).await.unwrap();
    other.call::<users::RemoveDevice>(request).await.unwrap();
}

/// Lists the device `bug` with a signature that the user key has not made.
pub(super) async fn slip_in(world: &World, user: &str) {
    let bug = Box::pin(world.0.client(user, "bug").connect()).await.unwrap();
    let own = bug.call::<encryption::GetKeys>(rpc::GetKeysRequest::default()).await.unwrap().keys.unwrap();
    let (mut request, mut device) = (rpc::PublishKeysRequest::default(), own.devices[0].clone());
    (device.device, device.created_ms, device.key) = (String::new(), 0, vec![7; 32].into());
    (request.expect_user_key, request.device, request.last_resort) = (own.user_key, Some(device), vec![7; 300].into());
    bug.call::<encryption::PublishKeys>(request).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_that_is_slipped_in_is_flagged_and_a_removed_one_reads_nothing_later() {
    let (world, chat) = (World::start(1, 1), chat());
    let (ann, bob, cat) =
        (world.connect("ann", "a").await, world.connect("bob", "b").await, world.connect("cat", "c").await);
    create(&ann, ["bob", "cat"]).await;
    ann.send(&chat, Message::text("for all")).await.unwrap();
    assert_eq!(texts(&cat).await, ["for all"]);

    // Cat stays a participant, so her device gets the later ciphertext, and it still has its keys.
    cat.close().await;
    Box::pin(remove_device(&world, "cat", "c")).await;
    until("the device is out of the group", async || (devices(&ann).await == ["ann/a", "bob/b"]).then_some(())).await;
    ann.send(&chat, Message::text("later")).await.unwrap();
    let cat = world.connect("cat", "c").await;
    assert_eq!(texts(&cat).await, ["for all", "!NOT_A_MEMBER"]);

    Box::pin(slip_in(&world, "bob")).await;
    assert!(!devices(&ann).await.contains(&"bob/bug".into()));
    assert_eq!(warnings(&ann).await, [(WarningKind::UnapprovedDevice, "bob".into(), "bug".into())]);

    // A device with a user key of its own gets in, but not unseen.
    let impostor = world.connect("bob", "impostor").await;
    impostor.keys().replace_user_key().await.unwrap();
    impostor.send(&chat, Message::text("it is me")).await.unwrap();
    assert_eq!(texts(&impostor).await, ["!NOT_A_MEMBER", "!NOT_A_MEMBER", "it is me"]);
    texts(&ann).await;
    assert!(warnings(&ann).await.iter().any(|(kind, user, _)| *kind == WarningKind::KeyChanged && user == "bob"));
    assert!(!bob.keys().status().await.unwrap().approved);
}
