//! Verifies the certificates of cluster nodes, as servers and as clients, against the configured CAs only.

use std::sync::Arc;

use rustls::{
    DigitallySignedStruct, DistinguishedName, Error, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    server::{
        ParsedCertificate,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
};
use rustls_pki_types::{CertificateDer, DnsName, ServerName, UnixTime};
use stentor_proto::reason::Reason;

use crate::{
    role::Allowed,
    tls::{
        SERVER_NAME,
        authority::{Authority, Trust},
    },
};

/// A cluster has one authority, or two while one takes the other's place. A list of all public ones would make a first
/// packet into ten.
const MOST_HINTS: usize = 4;

/// Takes certificates of given authorities that name the host that was dialled, or [`SERVER_NAME`] as every node's does.
/// Another one takes its place when the authorities change.
#[derive(Debug)]
pub(crate) struct OfCluster {
    pub(crate) trust: Arc<Trust>,
    pub(crate) allowed: Option<Allowed>,
}

impl ServerCertVerifier for OfCluster {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        dialled: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let any_node = DnsName::try_from(SERVER_NAME).map_err(|e| Error::General(e.to_string()))?.into();
        let certificate = ParsedCertificate::try_from(end_entity)?;
        let is_node = verify_server_name(&certificate, &any_node).is_ok();
        let name = if is_node { &any_node } else { dialled };
        if self.allowed.is_some_and(|allowed| !allowed.admits(std::slice::from_ref(end_entity))) {
            return Err(Error::General(format!("{}: {}", Reason::WrongRole.code(), Reason::WrongRole.text())));
        }
        self.trust.servers.verify_server_cert(end_entity, intermediates, name, ocsp_response, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.servers.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.servers.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.servers.supported_verify_schemes()
    }

    /// So that a gateway with a public certificate as well shows the cluster's.
    fn root_hint_subjects(&self) -> Option<&[DistinguishedName]> {
        (self.trust.subjects.len() <= MOST_HINTS).then_some(&self.trust.subjects)
    }
}

/// Takes nodes whose certificates an authority has signed that is trusted now.
#[derive(Debug)]
pub(crate) struct Nodes(pub(crate) Arc<Authority>);

impl ClientCertVerifier for Nodes {
    /// Nodes have one certificate, and show it whoever asks.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.0.current().clients.verify_client_cert(end_entity, intermediates, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.current().clients.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.current().clients.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.current().clients.supported_verify_schemes()
    }
}
