//! One device of the encrypted group replaces its key again and again. The server checks no signature, so the keys are labels.

use std::{collections::BTreeSet, time::Duration};

use stentor_client::{
    Client, ClientError, ConversationId,
    rpc::{GetKeysRequest, ListGroupKeysRequest, PublishKeysRequest, encryption},
};
use tokio::time::{Instant, sleep};

use super::{LASTS, PAUSE_MS};
use crate::{oracle::Outcome, sim::background::call, workload::Dice};

/// The label of the key that is published after healing.
const LAST: u8 = u8::MAX;

async fn publish(client: &Client, label: u8) -> Result<(), ClientError> {
    let mut request = PublishKeysRequest::default();
    (request.user_key, request.last_resort) = (vec![1; 32].into(), vec![label; 100].into());
    let device = request.device.get_or_insert_default();
    (device.key, device.signature) = (vec![label; 32].into(), vec![label; 64].into());
    client.call::<encryption::PublishKeys>(request).await.map(drop)
}

/// Returns the labels that the server may have in the end: the last acknowledged one, and those with an unknown outcome. `None`
/// stands for no key.
pub(super) async fn replace(client: &Client, mut dice: Dice) -> BTreeSet<Option<u8>> {
    let (began, mut possible, mut acknowledged) = (Instant::now(), BTreeSet::new(), None);
    for label in (0..LAST).take_while(|_| began.elapsed() < LASTS) {
        match call(&mut dice, 10 * PAUSE_MS, Box::pin(publish(client, label))).await {
            Outcome::Acknowledged(()) => acknowledged = Some(label),
            Outcome::Unknown => _ = possible.insert(Some(label)),
            Outcome::Refused(_) => {}
        }
    }
    possible.insert(acknowledged);
    possible
}

/// After healing: the rule that the stored key breaks. Returns only when a further change has reached the conversation.
pub(super) async fn settle(
    client: &Client,
    id: &ConversationId,
    possible: &BTreeSet<Option<u8>>,
) -> Result<Option<String>, ClientError> {
    let keys = client.call::<encryption::GetKeys>(GetKeysRequest::default()).await?.keys.unwrap_or_default();
    let stored = keys.devices.first().and_then(|device| device.key.first().copied());
    let mut list = ListGroupKeysRequest::default();
    list.conversation = id.to_string();
    let before = client.call::<encryption::ListGroupKeys>(list.clone()).await?.changes;
    publish(client, LAST).await?;
    while client.call::<encryption::ListGroupKeys>(list.clone()).await?.changes == before {
        sleep(Duration::from_millis(PAUSE_MS)).await;
    }
    Ok((!possible.contains(&stored)).then(|| format!("S: the device has the key {stored:?}, not one of {possible:?}")))
}
