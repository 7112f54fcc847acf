//! Reads the header of the PROXY protocol, versions 1 and 2, by which a TCP load balancer names the client. It reads no
//! byte beyond the header.

use std::{
    io,
    net::{IpAddr, SocketAddr},
};

use tokio::{
    io::{AsyncRead, AsyncReadExt},
    net::TcpStream,
};

const V2_SIGNATURE: &[u8; 12] = b"\r\n\r\n\0\r\nQUIT\n";
/// The longest line of version 1, by its specification.
const V1_MAX_BYTES: usize = 107;

/// Waits for the first bytes, and tells whether they begin a header. Neither TLS nor an HTTP request begins so.
pub(crate) async fn is_sent(stream: &TcpStream) -> bool {
    let mut first = [0; 3];
    let count = stream.peek(&mut first).await.unwrap_or(0);
    let first = first.get(..count).unwrap_or_default();
    count > 0 && (b"PROXY".starts_with(first) || V2_SIGNATURE.starts_with(first))
}

/// The client's address; `None` for a connection of the proxy itself, such as a health check.
pub(crate) async fn read(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<SocketAddr>> {
    // The shortest header, `PROXY UNKNOWN\r\n`, is longer than this.
    let mut start = [0; V2_SIGNATURE.len()];
    stream.read_exact(&mut start).await?;
    if &start == V2_SIGNATURE {
        return read_v2(stream).await;
    }
    let mut line = start.to_vec();
    while !line.ends_with(b"\r\n") {
        if line.len() == V1_MAX_BYTES {
            return Err(invalid("the line is too long"));
        }
        line.push(stream.read_u8().await?);
    }
    let line = std::str::from_utf8(&line).map_err(|_| invalid("the line is not text"))?;
    match line.trim_end().split(' ').collect::<Vec<_>>()[..] {
        ["PROXY", "UNKNOWN", ..] => Ok(None),
        ["PROXY", "TCP4" | "TCP6", address, _, port, _] => match (address.parse(), port.parse()) {
            (Ok(address), Ok(port)) => Ok(Some(SocketAddr::new(address, port))),
            _ => Err(invalid("the client's address is invalid")),
        },
        _ => Err(invalid("the line is not one of version 1")),
    }
}

async fn read_v2(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<SocketAddr>> {
    let (command, family) = (stream.read_u8().await?, stream.read_u8().await? >> 4);
    // Extensions follow the addresses, and are ignored.
    let mut rest = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut rest).await?;
    match (command, family) {
        (0x21, 1) => source::<4>(&rest),
        (0x21, 2) => source::<16>(&rest),
        (0x20 | 0x21, _) => Ok(None),
        _ => Err(invalid("the version or the command is unknown")),
    }
}

/// Two addresses of `N` bytes come first, then two ports. The source is the first of each.
fn source<const N: usize>(bytes: &[u8]) -> io::Result<Option<SocketAddr>>
where
    IpAddr: From<[u8; N]>,
{
    let port = bytes.get(2 * N..2 * N + 4).and_then(|ports| ports.first_chunk());
    match (bytes.first_chunk::<N>(), port) {
        (Some(&address), Some(&port)) => Ok(Some(SocketAddr::new(address.into(), u16::from_be_bytes(port)))),
        _ => Err(invalid("the addresses are cut short")),
    }
}

fn invalid(why: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use proptest::prelude::*;

    use super::*;

    /// The client, and whether exactly the header was consumed.
    fn parsed(header: &[u8]) -> Option<(Option<String>, bool)> {
        let bytes = [header, b"\x16tls"].concat();
        let mut rest = &bytes[..];
        let client = read(&mut rest).now_or_never()?.ok()?;
        Some((client.map(|client| client.to_string()), rest == b"\x16tls"))
    }

    fn v2(command: u8, family: u8, rest: &[u8]) -> Vec<u8> {
        [&V2_SIGNATURE[..], &[command, family], &(rest.len() as u16).to_be_bytes(), rest].concat()
    }

    #[test]
    fn both_versions_name_the_client() {
        let ipv4 = [192, 0, 2, 1, 10, 0, 0, 1, 1, 0, 1, 187];
        let ipv6 = [&[0; 15][..], &[1], &[9; 16], &[0, 7, 1, 187]].concat();
        for (header, client) in [
            (b"PROXY TCP4 192.0.2.1 10.0.0.1 256 443\r\n".to_vec(), Some("192.0.2.1:256")),
            (b"PROXY TCP6 2001:db8::1 ::1 7 443\r\n".to_vec(), Some("[2001:db8::1]:7")),
            (b"PROXY UNKNOWN\r\n".to_vec(), None),
            (v2(0x21, 0x11, &ipv4), Some("192.0.2.1:256")),
            (v2(0x21, 0x11, &[&ipv4[..], &[0xea, 0, 2, 1, 1]].concat()), Some("192.0.2.1:256")),
            (v2(0x21, 0x21, &ipv6), Some("[::1]:7")),
            (v2(0x20, 0, &[]), None),
        ] {
            assert_eq!(parsed(&header), Some((client.map(str::to_owned), true)), "{header:?}");
        }
    }

    #[test]
    fn a_broken_header_is_refused() {
        let long = [&b"PROXY UNKNOWN "[..], &[b'x'; 200], b"\r\n"].concat();
        let lines = [&b"PROXY TCP4 host 10.0.0.1 1 2\r\n"[..], b"PROXY TCP4 192.0.2.1\r\n", b"PROPFIND / HTTP/1.1\r\n"];
        for header in lines.map(<[u8]>::to_vec).into_iter().chain([long, v2(0x21, 0x11, &[1; 11]), v2(0x31, 0, &[])]) {
            assert_eq!(parsed(&header), None, "{header:?}");
        }
    }

    proptest! {
        #[test]
        fn any_addresses_of_version_2_are_read_or_refused(family in 0..0x40u8, rest in any::<Vec<u8>>()) {
            let is_short = rest.len() < [0, 12, 36, 0][usize::from(family >> 4)];
            prop_assert_eq!(parsed(&v2(0x21, family, &rest)).map(|(_, is_exact)| is_exact), (!is_short).then_some(true));
        }
    }
}
