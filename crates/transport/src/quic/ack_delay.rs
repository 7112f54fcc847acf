//! When packets are acknowledged. With sparse traffic, each delivery would cause an ACK-only packet that costs both sides about
//! as much as the delivery. A device therefore announces that it acknowledges within [`DEVICE`], and keeps to [`USUAL`] only
//! once enough bytes are in flight to fill a gateway's smallest congestion window.
//!
//! A gateway acknowledges at once on an idle connection. Such a packet is mostly a keep-alive or a cursor move: no
//! response would carry its acknowledgement, and a timer would cost a second wake-up.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use quinn_proto::{
    ConnectError, Connection, Side, VarInt,
    coding::Codec,
    crypto::{self, rustls::QuicClientConfig},
    transport_parameters::TransportParameters,
};

/// The default of `max_ack_delay` (RFC 9000, section 18.2).
pub(super) const USUAL: Duration = Duration::from_millis(25);
/// A gateway waits this long, beyond the round trip, before it repeats the last packet of a burst.
const DEVICE: Duration = Duration::from_millis(100);
/// A device acknowledges this much before [`DEVICE`]. Timers fire late, and a gateway's probe timeout allows only 1 ms for that.
const TIMER_MARGIN: Duration = Duration::from_millis(10);
/// Half of the smallest congestion window: with more in flight, a gateway may have to wait for the acknowledgement.
const URGENT_BYTES: u32 = 1_200;
/// Shorter datagrams are taken for acknowledgements, which get none themselves.
const ACK_ONLY_BYTES: usize = 60;

/// The ids of the transport parameters, in ms and in µs (draft-ietf-quic-ack-frequency).
const MAX_ACK_DELAY: VarInt = VarInt::from_u32(0x0b);
const MIN_ACK_DELAY: VarInt = VarInt::from_u32(0xff04_de1b);

/// A device's TLS configuration, whose handshakes announce [`DEVICE`]. quinn-proto has no setting for it.
pub(super) struct AnnouncingDelay(pub(super) Arc<QuicClientConfig>);

impl crypto::ClientConfig for AnnouncingDelay {
    fn start_session(
        self: Arc<Self>,
        version: u32,
        server_name: &str,
        params: &TransportParameters,
    ) -> Result<Box<dyn crypto::Session>, ConnectError> {
        let announced = with_device_delay(params);
        crypto::ClientConfig::start_session(self.0.clone(), version, server_name, announced.as_ref().unwrap_or(params))
    }
}

/// Sets both bounds, since a gateway's `ACK_FREQUENCY` frame asks for the shortest delay that is allowed.
fn with_device_delay(params: &TransportParameters) -> Option<TransportParameters> {
    let (mut written, mut changed) = (Vec::<u8>::new(), Vec::<u8>::new());
    params.write(&mut written);
    let mut rest = written.as_slice();
    while !rest.is_empty() {
        let (id, length) = (VarInt::decode(&mut rest).ok()?, VarInt::decode(&mut rest).ok()?);
        let (value, after) = rest.split_at_checked(length.into_inner() as usize)?;
        if id != MAX_ACK_DELAY && id != MIN_ACK_DELAY {
            put(&mut changed, id, value);
        }
        rest = after;
    }
    for (id, delay) in [(MAX_ACK_DELAY, DEVICE.as_millis()), (MIN_ACK_DELAY, DEVICE.as_micros())] {
        let mut value = Vec::<u8>::new();
        VarInt::from_u32(delay as u32).encode(&mut value);
        put(&mut changed, id, &value);
    }
    TransportParameters::read(Side::Server, &mut changed.as_slice()).ok()
}

fn put(out: &mut Vec<u8>, id: VarInt, value: &[u8]) {
    id.encode(out);
    VarInt::from_u32(value.len() as u32).encode(out);
    out.extend_from_slice(value);
}

/// Ends the delay of an acknowledgement that is due at `due`. False if that is not the connection's next timer.
pub(super) fn expire(connection: &mut Connection, due: Instant) -> bool {
    let is_next = connection.poll_timeout() == Some(due);
    if is_next {
        // Only this timer expires, and its handler does not keep the time.
        connection.handle_timeout(due);
    }
    is_next
}

/// What a device has received since its last packet.
#[derive(Debug, Default)]
pub(super) struct Unacknowledged {
    since: Option<Instant>,
    bytes: u32,
    /// When the connection's own timer ends a delay of [`DEVICE`].
    timer: Option<Instant>,
}

impl Unacknowledged {
    pub(super) fn received(&mut self, now: Instant, bytes: usize) {
        if bytes >= ACK_ONLY_BYTES {
            self.since.get_or_insert(now);
            self.bytes = self.bytes.saturating_add(bytes as u32);
        }
    }

    /// Notes the connection's next timer, if the packets that came at `now` have started a delay of [`DEVICE`].
    pub(super) fn note_timer(&mut self, now: Instant, next: Option<Instant>) {
        if next == Some(now + DEVICE) {
            self.timer = next;
        }
    }

    /// When it must be acknowledged ahead of the connection's own timer.
    pub(super) fn due(&self) -> Option<Instant> {
        self.urgent_at().into_iter().chain(self.timer.and_then(|timer| timer.checked_sub(TIMER_MARGIN))).min()
    }

    fn urgent_at(&self) -> Option<Instant> {
        self.since.filter(|_| self.bytes >= URGENT_BYTES).map(|since| since + USUAL)
    }

    /// Gives the connection an acknowledgement to send, if one is due. True if it was.
    pub(super) fn hurry(&mut self, connection: &mut Connection, now: Instant) -> bool {
        if self.due().is_none_or(|due| due > now) {
            return false;
        }
        if self.urgent_at().is_none_or(|due| due > now) {
            return self.timer.take().is_some_and(|timer| expire(connection, timer));
        }
        if !std::mem::take(self).since.is_some_and(|since| expire(connection, since + DEVICE)) {
            // Any packet carries it.
            connection.ping();
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_enough_bytes_make_an_acknowledgement_urgent() {
        let (mut unacknowledged, began) = (Unacknowledged::default(), Instant::now());
        (0..100).for_each(|_| unacknowledged.received(began, 43));
        (1..=3).for_each(|n| unacknowledged.received(began + n * USUAL, 350));
        assert_eq!(unacknowledged.due(), None);
        unacknowledged.received(began + 4 * USUAL, 350);
        assert_eq!(unacknowledged.due(), Some(began + 2 * USUAL), "counted from the first packet with data");
    }

    #[test]
    fn a_delayed_acknowledgement_leaves_before_the_announced_time() {
        let (mut unacknowledged, began) = (Unacknowledged::default(), Instant::now());
        unacknowledged.note_timer(began, Some(began + USUAL));
        assert_eq!(unacknowledged.due(), None, "another timer");
        unacknowledged.note_timer(began, Some(began + DEVICE));
        unacknowledged.note_timer(began + USUAL, Some(began + DEVICE));
        assert_eq!(unacknowledged.due(), Some(began + Duration::from_millis(90)));
    }
}
