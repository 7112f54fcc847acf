//! Tests of both ends of a QUIC connection over loopback.

use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use bytes::{BufMut, Bytes, BytesMut};
use stentor_proto::frame::BadFrame;
use tempfile::TempDir;
use tokio::{net::UdpSocket, sync::Notify, time::timeout};

use super::*;
use crate::{
    memory::{MemoryBudget, WindowBudgets},
    pki::Pki,
    tls::{ClientTls, ServerTls},
};

pub(super) const ANY: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
pub(super) const KIND: u8 = 5;

/// No step of a test takes this long on a healthy machine.
async fn soon<F: Future>(future: F) -> F::Output {
    timeout(Duration::from_secs(20), future).await.expect("in time")
}

/// The configurations follow their files, so the folder must outlive them.
pub(super) fn keys() -> (TempDir, ServerTls, ClientTls) {
    let dir = tempfile::tempdir().unwrap();
    let pki = Pki::create(dir.path()).unwrap();
    let files = pki.issue("gateway-1", dir.path()).unwrap();
    (dir, ServerTls::quic(&files).unwrap(), ClientTls::public(pki.ca_path()).unwrap())
}

/// A listener with new keys, their folder, and what a client needs to trust it.
pub(super) fn listening(limits: QuicLimits) -> (TempDir, QuicListener, ClientTls) {
    let (dir, server_tls, client_tls) = keys();
    (dir, QuicListener::bind(ANY, &server_tls, limits).unwrap(), client_tls)
}

pub(super) fn frame(len: usize, fill: u8) -> Bytes {
    let mut frame = BytesMut::new();
    frame.put_u32_le(len as u32 + 1);
    frame.put_u8(KIND);
    frame.put_bytes(fill, len);
    frame.freeze()
}

pub(super) async fn pair(listener: &QuicListener, tls: &ClientTls) -> (QuicConnection, QuicConnection) {
    let server = async { listener.accept().await.unwrap().connect().await.unwrap() };
    let (server, client) = soon(async { tokio::join!(server, connect(listener.local_addr(), tls)) }).await;
    (server, client.unwrap())
}

#[tokio::test]
async fn frames_come_back_as_they_were_sent_and_the_end_is_seen() {
    let (_dir, listener, client_tls) = listening(QuicLimits::default());
    let (server, client) = pair(&listener, &client_tls).await;
    assert_eq!(client.remote_address(), listener.local_addr());

    let echo = tokio::spawn(async move {
        let (mut writer, mut reader) = server.accept_stream().await.unwrap();
        while let Some((kind, message)) = reader.next().await.unwrap() {
            let mut frame = BytesMut::new();
            frame.put_u32_le(message.len() as u32 + 1);
            frame.put_u8(kind);
            frame.put_slice(&message);
            writer.write(&mut [frame.freeze()]).await.unwrap();
        }
        // The client has finished its half; ours still writes.
        writer.write(&mut [frame(3, 0xee)]).await.unwrap();
        writer.finish().await;
        server.close(7, "done");
    });

    let (mut writer, mut reader) = client.open().await.unwrap();
    let lengths = [0, 1, 100, 2_000, 60_000, 3, 65_535, 0, 9_000];
    let send = async {
        let mut frames: Vec<Bytes> = lengths.iter().enumerate().map(|(i, &n)| frame(n, i as u8)).collect();
        writer.write(&mut frames).await.unwrap();
        assert!(frames.iter().all(Bytes::is_empty));
        writer.finish().await;
    };
    let receive = async {
        for (i, &len) in lengths.iter().enumerate() {
            let (kind, message) = reader.next().await.unwrap().unwrap();
            assert_eq!((kind, message), (KIND, Bytes::from(vec![i as u8; len])));
        }
        assert_eq!(reader.next().await.unwrap().unwrap().1, [0xee; 3][..]);
        assert!(reader.next().await.unwrap().is_none());
    };
    soon(async { tokio::join!(send, receive) }).await;
    let end = soon(client.closed()).await;
    assert!(matches!(&end, QuicError::ClosedByPeer { code: 7, reason } if reason == "done"), "{end:?}");
    soon(echo).await.unwrap();
}

#[tokio::test]
async fn an_oversized_frame_is_refused_before_its_bytes_come() {
    let (_dir, listener, client_tls) = listening(QuicLimits::default());
    let (server, client) = pair(&listener, &client_tls).await;
    let (mut writer, _reader) = client.open().await.unwrap();
    // Only the beginning of it: the rest never has to come.
    writer.write(&mut [frame(10, 1), frame(5_000, 2).slice(..100)]).await.unwrap();
    let (_writer, mut reader) = soon(server.accept_stream()).await.unwrap();
    reader.set_max_frame_bytes(1_000);
    assert_eq!(soon(reader.next()).await.unwrap().unwrap().1.len(), 10);
    for _ in 0..2 {
        let error = soon(reader.next()).await.unwrap_err();
        assert!(matches!(error, ReadError::BadFrame(BadFrame::TooLarge { bytes: 5_001, limit: 1_000 })), "{error:?}");
    }
}

#[tokio::test]
async fn a_resume_has_a_limit_of_its_own() {
    let (_dir, listener, client_tls) = listening(QuicLimits::default());
    let (server, client) = pair(&listener, &client_tls).await;
    let (mut writer, _reader) = client.open().await.unwrap();
    let mut resume = BytesMut::from(&frame(200_000, 1)[..]);
    resume[4] = 2;
    let resume = resume.freeze();
    let (_writer, mut reader) = soon(async {
        // More than the stream's window: it is written while it is read.
        let mut frames = [resume.clone()];
        let send = writer.write(&mut frames);
        let receive = async {
            let (writer, mut reader) = server.accept_stream().await.unwrap();
            let (kind, message) = reader.next().await.unwrap().unwrap();
            assert_eq!((kind, message.len()), (2, 200_000));
            (writer, reader)
        };
        let (sent, received) = tokio::join!(send, receive);
        sent.unwrap();
        received
    })
    .await;
    reader.set_max_resume_bytes(1_000);
    writer.write(&mut [resume.slice(..100)]).await.unwrap();
    let error = soon(reader.next()).await.unwrap_err();
    assert!(matches!(error, ReadError::BadFrame(BadFrame::TooLarge { limit: 1_000, .. })), "{error:?}");
}

#[tokio::test]
async fn a_stream_that_ends_within_a_frame_says_so() {
    let (_dir, listener, client_tls) = listening(QuicLimits::default());
    let (server, client) = pair(&listener, &client_tls).await;
    let (mut writer, mut reader) = client.open().await.unwrap();
    writer.write(&mut [frame(10, 1).slice(..7)]).await.unwrap();
    let (mut back, mut received) = soon(server.accept_stream()).await.unwrap();
    soon(async { tokio::join!(writer.finish(), async { assert_cut_short(&mut received).await }) }).await;
    // The other direction is still whole.
    back.write(&mut [frame(4, 9)]).await.unwrap();
    assert_eq!(soon(reader.next()).await.unwrap().unwrap().1.len(), 4);
    assert!(matches!(writer.write(&mut [frame(1, 1)]).await, Err(WriteError::Finished)));
}

async fn assert_cut_short(reader: &mut FrameReader) {
    assert!(matches!(reader.next().await, Err(ReadError::CutShort)));
}

#[tokio::test]
async fn cancelled_reads_and_writes_lose_nothing() {
    let (_dir, listener, client_tls) = listening(QuicLimits::default());
    let (server, client) = pair(&listener, &client_tls).await;
    let (mut writer, _reader) = client.open().await.unwrap();
    const FRAMES: usize = 300;
    let send = async {
        for i in 0..FRAMES {
            // Windows of 64 KiB fill at once, so most of these are dropped in the middle.
            let _ = timeout(Duration::ZERO, writer.write(&mut [frame(3_000, i as u8), frame(1, i as u8)])).await;
        }
        writer.write(&mut []).await.unwrap();
        writer.finish().await;
    };
    let receive = async {
        let (_writer, mut reader) = server.accept_stream().await.unwrap();
        let mut seen = Vec::new();
        loop {
            match timeout(Duration::ZERO, reader.next()).await {
                Err(_) => tokio::task::yield_now().await,
                Ok(Ok(Some((_, message)))) => seen.push((message.len(), message[0])),
                Ok(Ok(None)) => break seen,
                Ok(Err(error)) => panic!("{error}"),
            }
        }
    };
    let ((), seen) = soon(async { tokio::join!(send, receive) }).await;
    let expected: Vec<_> = (0..FRAMES).flat_map(|i| [(3_000, i as u8), (1, i as u8)]).collect();
    assert_eq!(seen, expected);
}

/// Carries packets between one device and `to`, as a router does that gives the device another port when `renew` says so.
async fn router(front: UdpSocket, to: SocketAddr, renew: Arc<Notify>) {
    let mut back = UdpSocket::bind(ANY).await.unwrap();
    let (mut device, mut out, mut home) = (None, [0; 2_048], [0; 2_048]);
    loop {
        tokio::select! {
            biased;
            () = renew.notified() => back = UdpSocket::bind(ANY).await.unwrap(),
            got = front.recv_from(&mut out) => {
                let (len, from) = got.unwrap();
                device = Some(from);
                back.send_to(&out[..len], to).await.unwrap();
            }
            got = back.recv_from(&mut home) => {
                let (len, _) = got.unwrap();
                front.send_to(&home[..len], device.unwrap()).await.unwrap();
            }
        }
    }
}

#[tokio::test]
async fn a_device_keeps_its_connection_when_its_address_changes() {
    let (_dir, listener, client_tls) = listening(QuicLimits::default());
    let (front, renew) = (UdpSocket::bind(ANY).await.unwrap(), Arc::new(Notify::new()));
    let at = front.local_addr().unwrap();
    tokio::spawn(router(front, listener.local_addr(), renew.clone()));
    let server = async { listener.accept().await.unwrap().connect().await.unwrap() };
    let (server, client) = soon(async { tokio::join!(server, connect(at, &client_tls)) }).await;
    let client = client.unwrap();
    let (mut writer, mut reader) = client.open().await.unwrap();
    writer.write(&mut [frame(1, 0)]).await.unwrap();
    let (mut answers, mut questions) = soon(server.accept_stream()).await.unwrap();
    let mut addresses = vec![server.remote_address()];
    for round in 0..3 {
        // More than a packet each way, so that the new path has to carry both directions.
        assert!(soon(questions.next()).await.unwrap().is_some());
        answers.write(&mut [frame(9_000, round)]).await.unwrap();
        assert_eq!(soon(reader.next()).await.unwrap().unwrap().1, vec![round; 9_000]);
        renew.notify_one();
        writer.write(&mut [frame(9_000, round)]).await.unwrap();
        soon(async {
            while addresses.last() == Some(&server.remote_address()) {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        })
        .await;
        addresses.push(server.remote_address());
    }
    drop(answers);
    assert!(soon(questions.next()).await.unwrap().is_some());
}

/// Sends a frame each way.
async fn both_ways(device: &mut (FrameWriter, FrameReader), gateway: &mut (FrameWriter, FrameReader), fill: u8) {
    device.0.write(&mut [frame(3_000, fill)]).await.unwrap();
    assert_eq!(soon(gateway.1.next()).await.unwrap().unwrap().1, vec![fill; 3_000]);
    gateway.0.write(&mut [frame(3_000, fill)]).await.unwrap();
    assert_eq!(soon(device.1.next()).await.unwrap().unwrap().1, vec![fill; 3_000]);
}

/// A connection through a router of its own. The result changes its address twice.
async fn roam(listener: &QuicListener, tls: &ClientTls) -> impl Future<Output = ()> + use<> {
    let (front, renew) = (UdpSocket::bind(ANY).await.unwrap(), Arc::new(Notify::new()));
    let at = front.local_addr().unwrap();
    tokio::spawn(router(front, listener.local_addr(), renew.clone()));
    let server = async { listener.accept().await.unwrap().connect().await.unwrap() };
    let (server, client) = soon(async { tokio::join!(server, connect(at, tls)) }).await;
    let mut device = client.unwrap().open().await.unwrap();
    device.0.write(&mut [frame(1, 0)]).await.unwrap();
    let mut gateway = soon(server.accept_stream()).await.unwrap();
    soon(gateway.1.next()).await.unwrap();
    async move {
        both_ways(&mut device, &mut gateway, 0).await;
        for round in 1..=2 {
            let before = server.remote_address();
            renew.notify_one();
            while server.remote_address() == before {
                both_ways(&mut device, &mut gateway, round).await;
            }
            both_ways(&mut device, &mut gateway, round).await;
        }
    }
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connections_spread_over_the_drivers_and_survive_a_change_of_address() {
    let (_dir, server_tls, client_tls) = keys();
    // Every caller gets a Retry first, whose token must be good at its driver.
    let limits = QuicLimits { drivers: 4, max_unproven_handshakes: 0, ..QuicLimits::default() };
    let listener = QuicListener::bind(ANY, &server_tls, limits.clone()).unwrap();
    let second = QuicListener::bind(listener.local_addr(), &server_tls, limits);
    assert!(matches!(second, Err(BindError::PortInUse { .. })), "{second:?}");
    let mut roaming = Vec::new();
    while roaming.len() < 12 || listener.connections_by_driver().contains(&0) {
        assert!(roaming.len() < 200, "{:?}", listener.connections_by_driver());
        roaming.push(roam(&listener, &client_tls).await);
    }
    assert_eq!((listener.connections_by_driver().len(), listener.connections()), (4, roaming.len()));
    // Three of four new addresses lead to another driver's socket.
    soon(futures_util::future::join_all(roaming)).await;
    listener.close("done");
    soon(listener.wait_idle()).await;
    assert!(soon(listener.accept()).await.is_none());
}

#[tokio::test]
async fn a_certificate_of_another_ca_is_refused() {
    let ((_dir, server_tls, _), (_other, _, stranger)) = (keys(), keys());
    let listener = QuicListener::bind(ANY, &server_tls, QuicLimits::default()).unwrap();
    let server = async { listener.accept().await.unwrap().connect().await };
    let (server, client) = soon(async { tokio::join!(server, connect(listener.local_addr(), &stranger)) }).await;
    assert!(matches!(client, Err(QuicError::Tls(_))), "{client:?}");
    assert!(matches!(server, Err(QuicError::Tls(_))), "{server:?}");
}

#[tokio::test]
async fn one_connection_too_many_is_refused() {
    let limits = QuicLimits { max_connections: 1, ..QuicLimits::default() };
    let (_dir, listener, client_tls) = listening(limits);
    let (_server, _client) = pair(&listener, &client_tls).await;
    let accept = async { listener.accept().await };
    let refused = tokio::select! {
        _ = accept => panic!("accepted"),
        refused = soon(connect(listener.local_addr(), &client_tls)) => refused,
    };
    assert!(matches!(refused, Err(QuicError::Refused)), "{refused:?}");
}

#[tokio::test]
async fn callers_prove_their_address_when_many_knock() {
    let limits = QuicLimits { max_unproven_handshakes: 0, ..QuicLimits::default() };
    let (_dir, listener, client_tls) = listening(limits);
    let (_server, _client) = pair(&listener, &client_tls).await;
}

#[tokio::test]
async fn ipv4_devices_reach_a_dual_stack_socket_under_their_own_address() {
    let (_dir, server_tls, client_tls) = keys();
    let any = SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), 0);
    let listener = QuicListener::bind(any, &server_tls, QuicLimits::default()).unwrap();
    let addr = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), listener.local_addr().port());
    let server = async { listener.accept().await.unwrap().connect().await.unwrap() };
    let (server, client) = soon(async { tokio::join!(server, connect(addr, &client_tls)) }).await;
    client.unwrap();
    assert_eq!(server.remote_address().ip(), Ipv4Addr::LOCALHOST);
}

#[tokio::test]
async fn a_gateway_that_nobody_runs_is_an_error_soon() {
    let (_dir, _, client_tls) = keys();
    let nobody = std::net::UdpSocket::bind(ANY).unwrap();
    let error = soon(connect(nobody.local_addr().unwrap(), &client_tls)).await.unwrap_err();
    assert!(matches!(error, QuicError::TimedOut), "{error:?}");
}

#[test]
fn a_restarted_gateway_disowns_its_old_connections_at_once() {
    let (_dir, server_tls, client_tls) = keys();
    let runtime = || tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let (devices, first) = (runtime(), runtime());
    let limits = |drivers| QuicLimits { drivers, ..QuicLimits::default() };
    let gateway = first.block_on(async { QuicListener::bind(ANY, &server_tls, limits(8)).unwrap() });
    let addr = gateway.local_addr();
    let accepted = first.spawn(async move {
        let connection = gateway.accept().await.unwrap().connect().await.unwrap();
        (gateway, connection)
    });
    let connection = devices.block_on(soon(connect(addr, &client_tls))).unwrap();
    let (mut writer, _reader) = devices.block_on(connection.open()).unwrap();
    let killed = first.block_on(soon(accepted)).unwrap();
    // As a kill would: what drives the socket goes first, so that nothing can say goodbye.
    first.shutdown_timeout(Duration::from_secs(10));
    drop(killed);
    let second = runtime();
    let _restarted = second.block_on(async { QuicListener::bind(addr, &server_tls, limits(3)).unwrap() });
    let end = devices.block_on(async move {
        // A late acknowledgement can cause the reset before this write does.
        let written = writer.write(&mut [frame(100, 1)]).await;
        assert!(matches!(written, Ok(()) | Err(WriteError::Connection(QuicError::Reset))), "{written:?}");
        soon(connection.closed()).await
    });
    assert!(matches!(end, QuicError::Reset), "{end:?}");
}

/// Relays the packets between one device and `gateway`, each after 40 ms.
async fn long_path(socket: UdpSocket, gateway: SocketAddr) {
    let (queue, mut queued) = tokio::sync::mpsc::unbounded_channel::<(tokio::time::Instant, Vec<u8>, SocketAddr)>();
    let receive = async {
        let (mut device, mut packet) = (gateway, [0; 2_048]);
        while let Ok((len, from)) = socket.recv_from(&mut packet).await {
            device = if from == gateway { device } else { from };
            let due = tokio::time::Instant::now() + Duration::from_millis(40);
            queue.send((due, packet[..len].to_vec(), if from == gateway { device } else { gateway })).unwrap();
        }
    };
    let send = async {
        while let Some((due, packet, to)) = queued.recv().await {
            tokio::time::sleep_until(due).await;
            socket.send_to(&packet, to).await.unwrap();
        }
    };
    tokio::join!(receive, send);
}

/// Sends and checks frames until some of `budget` is in use.
async fn transfer_until_charged(mut writer: FrameWriter, reader: &mut FrameReader, budget: &MemoryBudget) {
    let send = async {
        for fill in (0..=u8::MAX).cycle().take_while(|_| budget.usage().used < 128 * 1024) {
            writer.write(&mut [frame(50_000, fill)]).await.unwrap();
        }
        writer.finish().await;
    };
    let receive = async {
        for fill in (0..=u8::MAX).cycle() {
            let Some((_, message)) = reader.next().await.unwrap() else { break };
            assert!(message == vec![fill; 50_000], "frame {fill}");
        }
    };
    soon(async { tokio::join!(send, receive) }).await;
}

#[tokio::test]
async fn both_windows_grow_on_a_long_path_and_their_memory_returns() {
    let (_dir, listener, tls) = listening(QuicLimits::default());
    let relay = crate::bind::udp(ANY).unwrap();
    relay.set_nonblocking(true).unwrap();
    let address = relay.local_addr().unwrap();
    tokio::spawn(long_path(UdpSocket::from_std(relay).unwrap(), listener.local_addr()));
    let server = async { listener.accept().await.unwrap().connect().await.unwrap() };
    let (server, client) = soon(async { tokio::join!(server, connect(address, &tls)) }).await;
    let (mut device_writer, mut device_reader) = client.unwrap().open().await.unwrap();
    device_writer.write(&mut [frame(1, 0)]).await.unwrap();
    let (writer, mut reader) = soon(server.accept_stream()).await.unwrap();
    soon(reader.next()).await.unwrap();

    let budgets = WindowBudgets::new(64 << 20);
    let until_unused = async || {
        while budgets.transfers.usage().used + budgets.connections.usage().used > 0 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    reader.charge_to(MemoryBudget::new(1 << 20).with_windows(budgets.clone()).account(0, 0));
    transfer_until_charged(writer, &mut device_reader, &budgets.transfers).await;
    soon(until_unused()).await;
    transfer_until_charged(device_writer, &mut reader, &budgets.connections).await;
    assert_eq!(budgets.transfers.usage().used, 0, "an idle connection takes nothing from transfers");
    drop((server, reader));
    soon(until_unused()).await;
}

#[tokio::test]
async fn an_unauthenticated_device_can_send_only_the_base_window() {
    let (_dir, listener, tls) = listening(QuicLimits::default());
    let (_server, client) = pair(&listener, &tls).await;
    let (mut send, _receive) = client.wire().unwrap().open().await.unwrap();
    let mut rest = [Bytes::from(vec![0; 1 << 20])];
    send.write(&mut rest).await.unwrap();
    assert_eq!((1 << 20) - rest[0].len(), BASE_RECEIVE_BYTES as usize);
}
