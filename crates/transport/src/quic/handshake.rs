//! TLS for the listener's connections. The rustls session is dropped after the handshake, and only the secrets for key
//! updates are kept, which saves a sixth of an idle connection's memory. Later handshake data is refused, since clients send
//! none (RFC 9001, section 6).

use std::{
    any::Any,
    io::Cursor,
    sync::{Arc, OnceLock},
};

use bytes::BytesMut;
use quinn_proto::{
    ConnectionId, Side, TransportError, TransportErrorCode,
    crypto::{
        self, CryptoError, ExportKeyingMaterialError, HeaderKey, KeyPair, Keys, UnsupportedVersion,
        rustls::{HandshakeData, QuicServerConfig},
    },
    transport_parameters::TransportParameters,
};
use rustls::{
    ServerConfig,
    quic::{self, KeyChange, PacketKeySet, Secrets, ServerConnection, Suite, Version},
};

use super::{QuicError, padding::Unpadded};
use crate::tls::ALPN_HTTP3;

/// QUIC version 1 (RFC 9000); whoever speaks a draft gets quinn's own session.
const VERSION_1: u32 = 1;

/// Begins sessions of a listener.
pub(super) struct Handshakes {
    tls: Arc<ServerConfig>,
    suite: Suite,
    quinn: Arc<QuicServerConfig>,
}

impl Handshakes {
    pub(super) fn new(tls: Arc<ServerConfig>) -> Result<Self, QuicError> {
        let unusable = |e: &dyn std::fmt::Display| QuicError::Tls(e.to_string());
        let quinn = Arc::new(QuicServerConfig::try_from(tls.clone()).map_err(|e| unusable(&e))?);
        let suites = tls.crypto_provider().cipher_suites.iter();
        // The one that protects first packets (RFC 9001, section 5.2).
        let first = suites.filter(|suite| suite.suite() == rustls::CipherSuite::TLS13_AES_128_GCM_SHA256);
        let suite = first.filter_map(|suite| suite.tls13()?.quic_suite()).next();
        Ok(Self { suite: suite.ok_or_else(|| unusable(&"no suite for first packets"))?, tls, quinn })
    }
}

impl crypto::ServerConfig for Handshakes {
    fn initial_keys(&self, version: u32, dst_cid: &ConnectionId) -> Result<Keys, UnsupportedVersion> {
        match version {
            VERSION_1 => Ok(keys(self.suite.keys(dst_cid, Side::Server.into(), Version::V1))),
            _ => self.quinn.initial_keys(version, dst_cid),
        }
    }

    fn retry_tag(&self, version: u32, orig_dst_cid: &ConnectionId, packet: &[u8]) -> [u8; 16] {
        self.quinn.retry_tag(version, orig_dst_cid, packet)
    }

    fn start_session(self: Arc<Self>, version: u32, params: &TransportParameters) -> Box<dyn crypto::Session> {
        let mut bytes = Vec::new();
        params.write(&mut bytes);
        match ServerConnection::new(self.tls.clone(), Version::V1, bytes) {
            Ok(rustls) if version == VERSION_1 => Box::new(TlsSession {
                rustls: Some(Box::new(rustls)),
                told: false,
                is_http3: false,
                next: None,
                given: false,
                suite: self.suite,
            }),
            _ => self.quinn.clone().start_session(version, params),
        }
    }
}

struct TlsSession {
    /// Until the handshake is done and all of it was said.
    rustls: Option<Box<ServerConnection>>,
    /// Whether the caller knows of [`crypto::Session::handshake_data`].
    told: bool,
    /// All that stays of that data.
    is_http3: bool,
    /// The keys after the next update.
    next: Option<Arc<NextKeys>>,
    /// The connection has them.
    given: bool,
    suite: Suite,
}

impl crypto::Session for TlsSession {
    fn initial_keys(&self, dst_cid: &ConnectionId, side: Side) -> Keys {
        keys(self.suite.keys(dst_cid, side.into(), Version::V1))
    }

    fn handshake_data(&self) -> Option<Box<dyn Any>> {
        if self.is_http3 {
            return Some(Box::new(HandshakeData { protocol: Some(ALPN_HTTP3.into()), server_name: None }));
        }
        let rustls = self.rustls.as_ref().filter(|_| self.told)?;
        let (protocol, server_name) = (rustls.alpn_protocol().map(Into::into), rustls.server_name().map(Into::into));
        Some(Box::new(HandshakeData { protocol, server_name }))
    }

    /// Devices show no certificate.
    fn peer_identity(&self) -> Option<Box<dyn Any>> {
        None
    }

    fn early_crypto(&self) -> Option<(Box<dyn HeaderKey>, Box<dyn crypto::PacketKey>)> {
        let keys = self.rustls.as_ref()?.zero_rtt_keys()?;
        Some((Box::new(keys.header), Box::new(keys.packet)))
    }

    fn early_data_accepted(&self) -> Option<bool> {
        None
    }

    fn is_handshaking(&self) -> bool {
        self.rustls.as_ref().is_some_and(|rustls| rustls.is_handshaking())
    }

    #[allow(deprecated, reason = "`read_hs_in_space` needs the packet number space, which quinn-proto does not pass")]
    fn read_handshake(&mut self, buf: &[u8]) -> Result<bool, TransportError> {
        let failed = |code, reason| TransportError { code, frame: None, reason };
        let Some(rustls) = &mut self.rustls else {
            let reason = "handshake data after the handshake".into();
            return Err(failed(TransportErrorCode::PROTOCOL_VIOLATION, reason));
        };
        rustls.read_hs(buf).map_err(|error| {
            let alert = rustls.alert().map(|alert| TransportErrorCode::crypto(alert.into()));
            failed(alert.unwrap_or(TransportErrorCode::PROTOCOL_VIOLATION), error.to_string())
        })?;
        self.is_http3 = rustls.alpn_protocol() == Some(ALPN_HTTP3);
        let knows = rustls.alpn_protocol().is_some() || rustls.server_name().is_some() || !rustls.is_handshaking();
        Ok(knows && !std::mem::replace(&mut self.told, true))
    }

    fn transport_parameters(&self) -> Result<Option<TransportParameters>, TransportError> {
        let bytes = self.rustls.as_ref().and_then(|rustls| rustls.quic_transport_parameters());
        let read = |bytes| TransportParameters::read(Side::Server, &mut Cursor::new(bytes));
        Ok(bytes.map(read).transpose()?)
    }

    fn write_handshake(&mut self, buf: &mut Vec<u8>) -> Option<Keys> {
        let rustls = self.rustls.as_mut()?;
        let (before, change) = (buf.len(), rustls.write_hs(buf));
        // The last words are tickets, after which there is nothing to write.
        if change.is_none() && buf.len() == before && !rustls.is_handshaking() {
            self.rustls = None;
        }
        Some(keys(match change? {
            KeyChange::Handshake { keys } => keys,
            KeyChange::OneRtt { keys, next } => {
                let packet = &keys.local.packet;
                let limits = Limits {
                    confidentiality: packet.confidentiality_limit(),
                    integrity: packet.integrity_limit(),
                    tag_bytes: packet.tag_len(),
                };
                self.next = Some(Arc::new(NextKeys { secrets: next, limits, keys: OnceLock::new() }));
                keys
            }
        }))
    }

    fn next_1rtt_keys(&mut self) -> Option<KeyPair<Box<dyn crypto::PacketKey>>> {
        let next = self.next.as_mut()?;
        if std::mem::replace(&mut self.given, true) {
            let mut secrets = next.secrets.clone();
            // Which moves them on.
            drop(secrets.next_packet_keys());
            *next = Arc::new(NextKeys { secrets, limits: next.limits, keys: OnceLock::new() });
        }
        let (local, remote) = (Box::new(NextKey::Local(next.clone())), Box::new(NextKey::Remote(next.clone())));
        Some(KeyPair { local, remote })
    }

    /// Only clients are asked to try again.
    fn is_valid_retry(&self, _: &ConnectionId, _: &[u8], _: &[u8]) -> bool {
        false
    }

    /// Nothing here is bound to a connection's secrets, which are gone after the handshake.
    fn export_keying_material(&self, _: &mut [u8], _: &[u8], _: &[u8]) -> Result<(), ExportKeyingMaterialError> {
        Err(ExportKeyingMaterialError)
    }
}

fn keys(keys: quic::Keys) -> Keys {
    let quic::Keys { local, remote } = keys;
    Keys {
        header: KeyPair { local: Box::new(local.header), remote: Box::new(remote.header) },
        packet: KeyPair { local: Box::new(local.packet), remote: Box::new(Unpadded(remote.packet)) },
    }
}

/// What is the same for all keys of a connection.
#[derive(Clone, Copy)]
struct Limits {
    confidentiality: u64,
    integrity: u64,
    tag_bytes: usize,
}

/// Keys after an update: made when the first packet needs them. A connection always holds the next ones ready, and an idle
/// one changes them once an hour.
struct NextKeys {
    secrets: Secrets,
    limits: Limits,
    keys: OnceLock<PacketKeySet>,
}

/// One direction of them.
enum NextKey {
    Local(Arc<NextKeys>),
    Remote(Arc<NextKeys>),
}

impl NextKey {
    fn limits(&self) -> Limits {
        let (Self::Local(next) | Self::Remote(next)) = self;
        next.limits
    }

    #[allow(clippy::borrowed_box, reason = "quinn-proto's trait is the box's")]
    fn key(&self) -> &Box<dyn quic::PacketKey> {
        let made = |next: &NextKeys| next.secrets.clone().next_packet_keys();
        match self {
            Self::Local(next) => &next.keys.get_or_init(|| made(next)).local,
            Self::Remote(next) => &next.keys.get_or_init(|| made(next)).remote,
        }
    }
}

impl crypto::PacketKey for NextKey {
    fn encrypt(&self, packet: u64, buf: &mut [u8], header_len: usize) {
        crypto::PacketKey::encrypt(self.key(), packet, buf, header_len);
    }

    fn decrypt(&self, packet: u64, header: &[u8], payload: &mut BytesMut) -> Result<(), CryptoError> {
        crypto::PacketKey::decrypt(self.key(), packet, header, payload)
    }

    fn tag_len(&self) -> usize {
        self.limits().tag_bytes
    }

    fn confidentiality_limit(&self) -> u64 {
        self.limits().confidentiality
    }

    fn integrity_limit(&self) -> u64 {
        self.limits().integrity
    }
}
