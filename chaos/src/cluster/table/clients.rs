//! Clients that misbehave beside the workload.

use std::{io, sync::Arc, time::Duration};

use bytes::BytesMut;
use futures_util::future::try_join_all;
use stentor_client::{Client, ClientError, ConversationId, Create, From, MemoryCursors, Message, UserId};
use stentor_proto::{
    frame::{self, ClientFrame},
    ids::Slot,
    v1,
};
use stentor_transport::{Address, Host};
use tokio::time::{Instant, sleep, timeout};

use crate::{
    cluster::devices::Gateways,
    oracle::Device,
    workload::{Connect, Dice},
};

async fn connect(gateways: &Gateways, user: String) -> Result<Client, ClientError> {
    gateways.connect(&Device::new(&user, "phone"), Arc::new(MemoryCursors::new()), 0).await
}

/// Connects so many devices at once, and drops them.
pub(super) async fn storm(gateways: &Gateways, devices: usize) -> Result<(), ClientError> {
    try_join_all((0..devices).map(|n| connect(gateways, format!("storm-{n}")))).await.map(drop)
}

/// Sends up to 1 MB/s to a group whose other devices subscribe and never read.
pub(super) async fn slow_consumers(gateways: &Gateways, devices: usize, until: Instant) -> Result<(), ClientError> {
    let users = || (0..devices).map(|n| format!("slow-{n}"));
    let group = ConversationId::new("busy").map_err(|error| ClientError::Config(error.to_string()))?;
    let sender = connect(gateways, "talker".into()).await?;
    sender.create_conversation(Create::group(users().flat_map(UserId::new)).id(group.clone())).await?;
    let consumers = try_join_all(users().map(|user| connect(gateways, user))).await?;
    try_join_all(consumers.iter().map(|consumer| consumer.subscribe(&group, From::Head))).await?;
    while Instant::now() < until {
        let burst = (0..50).map(|_| sender.send(&group, Message::bytes("application/octet-stream", vec![7; 2_000])));
        try_join_all(burst).await?;
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

fn random_bytes(dice: &mut Dice, length: u64) -> Vec<u8> {
    (0..length).map(|_| dice.below(256) as u8).collect()
}

/// Sends 4 MB to a group in shard 1.
pub(super) async fn fill(gateways: &Gateways, app: &str, dice: &mut Dice) -> Result<(), ClientError> {
    let id = (0..10_000).map(|n| format!("large-{n}")).find(|id| Slot::of(app, id).0 < 1_000).unwrap_or_default();
    let group = ConversationId::new(id).map_err(|error| ClientError::Config(error.to_string()))?;
    let sender = connect(gateways, "talker".into()).await?;
    sender.create_conversation(Create::group([]).id(group.clone())).await?;
    let messages = (0..200).map(|_| Message::bytes("application/octet-stream", random_bytes(dice, 20_000)));
    try_join_all(messages.map(|message| sender.send(&group, message))).await.map(drop)
}

/// A frame that decodes, and fits no state of its session.
fn misplaced_frame(dice: &mut Dice) -> ClientFrame {
    let (conversation, number) = (format!("none-{}", dice.below(4)), u64::MAX >> dice.below(64));
    match dice.below(100) {
        0 => v1::Send { conversation, send_no: number, ..Default::default() }.into(),
        1..30 => v1::Request { id: number, call: None }.into(),
        30..60 => v1::Credit { bytes: number }.into(),
        _ => v1::Unsubscribe { conversation }.into(),
    }
}

/// Opens a connection to each gateway. It sends a hello or none, misplaced frames or none, and bytes that are no frame.
pub(super) async fn bad_frames(gateways: &Gateways, dice: &mut Dice) -> io::Result<()> {
    const HEADS: [&[u8]; 4] = [&[], &[0xff; 11], &[0xff, 0xff, 0xff, 0xff, 0x0f], &[1, 0xff, 0xff, 0xff, 0xff, 0x0f]];
    for address in &gateways.addresses {
        let mut bytes = BytesMut::new();
        if dice.chance(3, 4) {
            let token = gateways.token(&Device::new("broken", "phone")).map_err(io::Error::other)?;
            let (min_version, max_version) = (frame::MIN_VERSION, frame::VERSION);
            let session_nonce = random_bytes(dice, 16).into();
            let hello = v1::Hello { min_version, max_version, token, session_nonce, ..Default::default() };
            ClientFrame::from(hello).encode(&mut bytes);
        }
        (0..dice.below(3) * 1_000).for_each(|_| misplaced_frame(dice).encode(&mut bytes));
        let (head, length) = (HEADS[dice.below(4) as usize], dice.below(300));
        bytes.extend([head, &random_bytes(dice, length)].concat());
        let address: Address = address.parse().map_err(|_| io::ErrorKind::InvalidInput)?;
        let connection = Host::real().connect_quic(address, &gateways.tls).await.map_err(io::Error::other)?;
        let (mut writer, mut reader) = connection.open().await.map_err(io::Error::other)?;
        let exchange = async {
            let _ = writer.write(&mut [bytes.freeze()]).await;
            while let Ok(Some(_)) = reader.next().await {}
        };
        let _ = timeout(Duration::from_millis(100), exchange).await;
    }
    Ok(())
}
