//! Clients that misbehave beside the workload.

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::try_join_all;
use stentor_client::{Client, ClientError, ConversationId, Create, From, MemoryCursors, Message, UserId};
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

/// Opens a connection to each gateway, and sends bytes that are no valid frame.
pub(super) async fn bad_frames(gateways: &Gateways, dice: &mut Dice) -> io::Result<()> {
    const HEADS: [&[u8]; 4] = [&[], &[0xff; 11], &[0xff, 0xff, 0xff, 0xff, 0x0f], &[1, 0xff, 0xff, 0xff, 0xff, 0x0f]];
    for address in &gateways.addresses {
        let address: Address = address.parse().map_err(|_| io::ErrorKind::InvalidInput)?;
        let connection = Host::real().connect_quic(address, &gateways.tls).await.map_err(io::Error::other)?;
        let (mut writer, mut reader) = connection.open().await.map_err(io::Error::other)?;
        let head = Bytes::from_static(HEADS[dice.below(4) as usize]);
        let rest: Bytes = (0..dice.below(300)).map(|_| dice.below(256) as u8).collect();
        let _ = writer.write(&mut [head, rest]).await;
        let _ = timeout(Duration::from_millis(20), reader.next()).await;
    }
    Ok(())
}
