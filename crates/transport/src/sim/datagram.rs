//! Simulated datagrams. Unlike streams, they are lost in a cut and can overtake each other.

use std::{net::SocketAddr, sync::Arc};

use bytes::Bytes;
use tokio::sync::{Mutex, mpsc};

use super::Host;

/// Datagrams in a socket's receive buffer.
const BUFFER: usize = 1_024;

pub(crate) struct DatagramSocket {
    host: Arc<Host>,
    inbox: Mutex<mpsc::Receiver<Bytes>>,
}

impl DatagramSocket {
    /// `None` if the network carries no datagrams.
    pub(crate) fn bind(host: &Arc<Host>, addr: SocketAddr) -> Option<Self> {
        let (sender, inbox) = mpsc::channel(BUFFER);
        host.network.0.state.lock().datagram_sockets.as_mut()?.insert(addr, sender);
        Some(Self { host: host.clone(), inbox: Mutex::new(inbox) })
    }

    pub(crate) fn send(&self, datagram: &[u8], to: SocketAddr) {
        let (network, link) = (&self.host.network.0, (self.host.ip, to.ip()));
        let is_up = network.lives(self.host.ip, self.host.life);
        let mut state = network.state.lock();
        let (delay, is_lost) = state.draw_delay(link);
        let socket = state.datagram_sockets.as_ref().and_then(|sockets| sockets.get(&to)).cloned();
        if let Some(socket) = socket.filter(|_| is_up && !is_lost && !state.cuts.contains_key(&link)) {
            let datagram = Bytes::copy_from_slice(datagram);
            tokio::spawn(async move {
                tokio::time::sleep(delay).await;
                let _ = socket.try_send(datagram);
            });
        }
    }

    /// Returns the length of the next datagram.
    pub(crate) async fn receive(&self, buffer: &mut [u8]) -> usize {
        let Some(datagram) = self.inbox.lock().await.recv().await else { return std::future::pending().await };
        let length = datagram.len().min(buffer.len());
        buffer[..length].copy_from_slice(&datagram[..length]);
        length
    }
}
