//! Outgoing TCP connections, with TLS or mutual TLS, for protocols other than HTTP. No address rules apply, so only the
//! operator may choose the address.

use std::{io, sync::Arc};

use rustls::{
    ClientConfig,
    sign::{CertifiedKey, SingleCertAndKey},
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tokio_rustls::TlsConnector;

use crate::{outbound::Outbound, tls};

/// An open connection.
pub trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for T {}

/// A client certificate with its key.
pub struct ClientIdentity(CertifiedKey);

impl ClientIdentity {
    /// Checks that the key belongs to the first certificate. An error never quotes the input.
    pub fn from_pem(chain: &str, key: &str) -> Result<Self, &'static str> {
        let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<Vec<_>, _>>();
        let chain = chain.ok().filter(|chain| !chain.is_empty()).ok_or("the certificate is not in PEM format")?;
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| "the key is not an unencrypted PEM key")?;
        CertifiedKey::from_der(chain, key, &tls::provider()).map(Self).map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => "the key does not belong to the first certificate",
            rustls::Error::InvalidCertificate(_) => "the certificate is not a valid X.509 v3 certificate",
            _ => "the key is not an RSA key of 2048 to 4096 bits, nor a P-256, P-384 or Ed25519 key",
        })
    }
}

/// Opens connections. The default uses no TLS.
#[derive(Default)]
pub struct Connector(Option<TlsConnector>);

impl Connector {
    /// Uses TLS, and trusts the authorities that `outbound` trusts.
    pub fn with_tls(outbound: &Outbound, identity: Option<ClientIdentity>) -> Result<Self, String> {
        let mut config: ClientConfig = Arc::unwrap_or_clone(outbound.tls().map_err(|error| error.to_string())?);
        if let Some(ClientIdentity(key)) = identity {
            config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(key));
        }
        Ok(Self(Some(TlsConnector::from(Arc::new(config)))))
    }

    /// Connects to `HOST:PORT`. The caller sets the timeout.
    pub async fn connect(&self, address: &str) -> io::Result<Box<dyn Stream>> {
        let (host, port) = address.rsplit_once(':').ok_or(io::ErrorKind::InvalidInput)?;
        let (host, port) = (host.trim_matches(['[', ']']), port.parse::<u16>().map_err(io::Error::other)?);
        let stream = TcpStream::connect((host, port)).await?;
        stream.set_nodelay(true)?;
        let Some(tls) = &self.0 else { return Ok(Box::new(stream)) };
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        Ok(Box::new(tls.connect(name, stream).await?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_identity_needs_a_certificate_and_its_own_key() {
        let [(certificate, key), (_, other_key)] = ["a", "b"].map(|name| {
            let made = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
            (made.cert.pem(), made.signing_key.serialize_pem())
        });
        let error = |chain: &str, key: &str| ClientIdentity::from_pem(chain, key).err();
        assert_eq!(error(&certificate, &key), None);
        assert!(error(&certificate, &other_key).unwrap().contains("does not belong"));
        assert!(error("text", &key).unwrap().contains("PEM format"));
        assert!(error(&certificate, &key.replace("PRIVATE", "ENCRYPTED PRIVATE")).unwrap().contains("unencrypted"));
    }
}
