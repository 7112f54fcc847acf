//! Tests that the command line and the SDK connect by TCP over a link with a round trip of 1.4 s, and that a WebSocket
//! leaves a hung gateway.

use std::{net::SocketAddr, time::Duration};

use stentor_client::{Client, Connection, ConversationId, Message};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::{sleep, timeout},
};

use crate::support::{kill, processes::Processes};

const ONE_WAY: Duration = Duration::from_millis(700);

async fn relay(to: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            let (near, far) = (near.into_split(), TcpStream::connect(to).await.unwrap().into_split());
            tokio::spawn(delay(near.0, far.1));
            tokio::spawn(delay(far.0, near.1));
        }
    });
    address
}

async fn delay(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
    let mut buffer = vec![0; 64 * 1024];
    while let Ok(count @ 1..) = from.read(&mut buffer).await {
        sleep(ONE_WAY).await;
        if to.write_all(&buffer[..count]).await.is_err() {
            return;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_and_websockets_work_over_a_slow_link() {
    let cluster = Processes::with(&["--brokers", "1", "--shards", "1"]);
    let (slow, token) = (relay(cluster.quic("gateway-1")).await, cluster.token("ann", "phone"));
    let client = Client::builder().gateway(format!("wss://{slow}")).tls(cluster.tls.clone()).token(token.clone());
    let connecting = tokio::spawn(client.connect());
    cluster.run(&["conversation", "list", "--server", &slow.to_string(), "--token", &token], b"").well();
    connecting.await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_websocket_leaves_a_hung_gateway_in_time() {
    let cluster = Processes::with(&["--brokers", "1", "--gateways", "2", "--shards", "1"]);
    let [one, two] = ["gateway-1", "gateway-2"].map(|name| format!("wss://{}", cluster.quic(name)));
    let builder = Client::builder().gateway(one).gateway(two).tls(cluster.tls.clone());
    let client = builder.token(cluster.token("ann", "phone")).connect().await.unwrap();
    cluster.run(&["conversation", "create", "--id", "tea", "--participant", "ann"], b"").well();
    let chat = ConversationId::new("tea").unwrap();
    client.send(&chat, Message::text("before")).await.unwrap();
    let Connection::Online { gateway, .. } = client.connection() else { panic!("the client is offline") };
    kill("-STOP", cluster.pid(&gateway));
    let sent = timeout(Duration::from_secs(10), client.send(&chat, Message::text("after"))).await;
    kill("-CONT", cluster.pid(&gateway));
    sent.unwrap().unwrap();
}
