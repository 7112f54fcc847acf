//! Binds sockets at startup, so that a port in use is a clear error. A port is never shared with another process, which
//! would silently split the traffic.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket},
};

use socket2::{Domain, Protocol, SockRef, Socket, Type};
use thiserror::Error;

use crate::Address;

/// What every UDP socket asks the kernel for. The usual default of 208 KiB lost packets of 400 connections' bursts.
pub const UDP_BUFFER_BYTES: usize = 4 * 1024 * 1024;

/// Connections that the kernel completes and holds until they are accepted; a reconnect storm must fit.
const BACKLOG: i32 = 1_024;

/// A socket could not be had. The machine or its configuration is at fault; nothing was changed.
#[derive(Debug, Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum BindError {
    /// Somebody else listens there.
    #[error("{addr} is in use by another process")]
    PortInUse { addr: SocketAddr },
    /// No interface of this machine has the address.
    #[error("{addr} is not an address of this machine")]
    NotAvailable { addr: SocketAddr },
    /// Ports below 1,024 need a right that this process lacks.
    #[error("this process may not bind {addr}")]
    Denied { addr: SocketAddr },
    /// The name that was asked for has no address.
    #[error("cannot listen on {name}: {source}")]
    Unknown { name: Address, source: io::Error },
    /// Anything else that the kernel said.
    #[error("cannot bind {addr}: {source}")]
    Io { addr: SocketAddr, source: io::Error },
}

impl BindError {
    pub(crate) fn new(addr: SocketAddr, source: io::Error) -> Self {
        match source.kind() {
            io::ErrorKind::AddrInUse => Self::PortInUse { addr },
            io::ErrorKind::AddrNotAvailable => Self::NotAvailable { addr },
            io::ErrorKind::PermissionDenied => Self::Denied { addr },
            _ => Self::Io { addr, source },
        }
    }
}

/// A listening, non-blocking TCP socket. Port 0 takes any free one; `[::]` takes IPv4 as well.
pub fn tcp(addr: SocketAddr) -> Result<TcpListener, BindError> {
    or_without_ipv6(addr, |addr| {
        let socket = socket(addr, Type::STREAM, Protocol::TCP)?;
        // Connections of a killed process linger for a minute; its successor must not wait for them. On Linux this
        // doesn't let two processes listen.
        socket.set_reuse_address(true)?;
        socket.bind(&addr.into())?;
        socket.listen(BACKLOG)?;
        Ok(socket.into())
    })
}

/// A bound, non-blocking UDP socket with [`UDP_BUFFER_BYTES`] each way, as far as the kernel allows (else a warning).
/// Port 0 takes any free one; `[::]` takes IPv4 as well.
pub fn udp(addr: SocketAddr) -> Result<UdpSocket, BindError> {
    let socket = plain_udp(addr)?;
    enlarge_buffers(&socket, addr);
    Ok(socket)
}

/// Up to `count` sockets like [`udp`] on one port, and at least one. The kernel divides the senders among them.
///
/// The first one is bound without `SO_REUSEPORT`, so a port that any other process holds is [`BindError::PortInUse`].
pub(crate) fn udp_group(addr: SocketAddr, count: usize) -> Result<Vec<UdpSocket>, BindError> {
    let first = udp(addr)?;
    let others = (1..count).map(|_| udp_beside(&first)).collect::<io::Result<Vec<_>>>().unwrap_or_else(|error| {
        tracing::warn!(event = "udp_port_not_shared", %addr, %error, "one core receives all QUIC packets");
        Vec::new()
    });
    Ok(std::iter::once(first).chain(others).collect())
}

#[cfg(target_os = "linux")]
fn udp_beside(first: &UdpSocket) -> io::Result<UdpSocket> {
    let addr = first.local_addr()?;
    SockRef::from(first).set_reuse_port(true)?;
    let other = socket(addr, Type::DGRAM, Protocol::UDP)?;
    other.set_reuse_port(true)?;
    other.bind(&addr.into())?;
    let other = UdpSocket::from(other);
    // Small buffers were reported for the first socket.
    let _ = ask_for_buffers(&other);
    Ok(other)
}

/// Other kernels give all packets of a shared port to one socket.
#[cfg(not(target_os = "linux"))]
fn udp_beside(_: &UdpSocket) -> io::Result<UdpSocket> {
    Err(io::ErrorKind::Unsupported.into())
}

/// How many bytes a UDP socket can hold on their way in and out, if a process without special rights asks for
/// [`UDP_BUFFER_BYTES`].
///
/// # Errors
/// There is no socket to be had.
pub fn udp_buffers() -> io::Result<(usize, usize)> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
    ask_plainly(&socket, (false, false)).map(|(receive, send)| (receive / KERNEL_FACTOR, send / KERNEL_FACTOR))
}

/// The same for a socket that loses little when it loses something: a small buffer is no news.
pub(crate) fn forgiving_udp(addr: SocketAddr) -> Result<UdpSocket, BindError> {
    let socket = plain_udp(addr)?;
    let _ = ask_for_buffers(&socket);
    Ok(socket)
}

fn plain_udp(addr: SocketAddr) -> Result<UdpSocket, BindError> {
    // No SO_REUSEADDR here: for UDP it would let a second process take the port and half of the packets.
    or_without_ipv6(addr, |addr| {
        let socket = socket(addr, Type::DGRAM, Protocol::UDP)?;
        socket.bind(&addr.into())?;
        Ok(socket.into())
    })
}

/// Many containers have no IPv6 at all; there `[::]` means every address that exists.
fn or_without_ipv6<S>(addr: SocketAddr, bind: impl Fn(SocketAddr) -> io::Result<S>) -> Result<S, BindError> {
    let lacks_ipv6 = |e: &io::Error| {
        matches!(e.kind(), io::ErrorKind::AddrNotAvailable | io::ErrorKind::Unsupported)
            || e.raw_os_error() == Some(EAFNOSUPPORT)
    };
    match bind(addr) {
        Err(e) if addr.is_ipv6() && addr.ip().is_unspecified() && lacks_ipv6(&e) => {
            tracing::warn!(event = "no_ipv6", %addr, "no IPv6 here, listening on IPv4 only");
            let addr = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), addr.port());
            bind(addr).map_err(|e| BindError::new(addr, e))
        }
        bound => bound.map_err(|e| BindError::new(addr, e)),
    }
}

/// Linux's number; elsewhere the kinds above have to do.
const EAFNOSUPPORT: i32 = 97;

fn socket(addr: SocketAddr, kind: Type, protocol: Protocol) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(addr), kind, Some(protocol))?;
    if addr.is_ipv6() {
        socket.set_only_v6(!addr.ip().is_unspecified())?;
    }
    socket.set_nonblocking(true)?;
    Ok(socket)
}

fn enlarge_buffers(socket: &UdpSocket, addr: SocketAddr) {
    let got = ask_for_buffers(socket).map(|(receive, send)| (receive / KERNEL_FACTOR, send / KERNEL_FACTOR));
    match got {
        Ok((receive, send)) if receive < UDP_BUFFER_BYTES || send < UDP_BUFFER_BYTES => tracing::warn!(
            event = "udp_buffers_small",
            %addr,
            wanted_bytes = UDP_BUFFER_BYTES,
            receive_bytes = receive,
            send_bytes = send,
            "UDP socket buffers are small, bursts will lose packets; raise net.core.rmem_max and net.core.wmem_max"
        ),
        Ok(_) => {}
        Err(error) => tracing::warn!(event = "udp_buffers_small", %addr, %error, "UDP socket buffers cannot be set"),
    }
}

/// Linux reports twice what it was asked for: its own bookkeeping counts too.
const KERNEL_FACTOR: usize = if cfg!(target_os = "linux") { 2 } else { 1 };

fn ask_for_buffers(socket: &UdpSocket) -> io::Result<(usize, usize)> {
    // Needs CAP_NET_ADMIN; the plain request below is cut to the kernel's maximum and would lower it again.
    #[cfg(target_os = "linux")]
    let forced = (
        rustix::net::sockopt::set_socket_recv_buffer_size_force(socket, UDP_BUFFER_BYTES).is_ok(),
        rustix::net::sockopt::set_socket_send_buffer_size_force(socket, UDP_BUFFER_BYTES).is_ok(),
    );
    #[cfg(not(target_os = "linux"))]
    let forced = (false, false);
    ask_plainly(&SockRef::from(socket), forced)
}

/// Leaves the sizes that are set already as they are.
fn ask_plainly(socket: &Socket, is_set: (bool, bool)) -> io::Result<(usize, usize)> {
    if !is_set.0 {
        socket.set_recv_buffer_size(UDP_BUFFER_BYTES)?;
    }
    if !is_set.1 {
        socket.set_send_buffer_size(UDP_BUFFER_BYTES)?;
    }
    Ok((socket.recv_buffer_size()?, socket.send_buffer_size()?))
}

#[cfg(test)]
mod tests {
    use std::net::Ipv6Addr;

    use super::*;

    const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

    #[test]
    fn a_taken_port_is_a_typed_error() {
        let (first, datagrams) = (tcp(LOOPBACK).unwrap(), udp(LOOPBACK).unwrap());
        let (taken, taken_udp) = (first.local_addr().unwrap(), datagrams.local_addr().unwrap());
        assert!(matches!(tcp(taken), Err(BindError::PortInUse { addr }) if addr == taken));
        assert!(matches!(udp(taken_udp), Err(BindError::PortInUse { addr }) if addr == taken_udp));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_port_of_a_group_is_taken_for_everybody_else() {
        let group = udp_group(LOOPBACK, 3).unwrap();
        let taken = group[0].local_addr().unwrap();
        assert_eq!(group.iter().map(|socket| socket.local_addr().unwrap()).collect::<Vec<_>>(), [taken; 3]);
        for count in [1, 3] {
            assert!(matches!(udp_group(taken, count), Err(BindError::PortInUse { .. })));
        }
        drop(group);
        assert_eq!(udp_group(taken, 2).unwrap().len(), 2);
    }

    #[test]
    fn an_address_of_another_machine_is_a_typed_error() {
        // From the range for documentation: no machine has it.
        let foreign = "192.0.2.1:0".parse().unwrap();
        assert!(matches!(tcp(foreign), Err(BindError::NotAvailable { .. })));
    }

    #[test]
    fn the_unspecified_ipv6_address_takes_ipv4_too() {
        let listener = tcp(SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        std::net::TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
    }

    #[test]
    fn udp_buffers_are_at_least_what_the_kernel_gives_by_default() {
        let plain = UdpSocket::bind(LOOPBACK).unwrap();
        let ours = udp(LOOPBACK).unwrap();
        let size = |socket: &UdpSocket| SockRef::from(socket).recv_buffer_size().unwrap();
        assert!(size(&ours) >= size(&plain));
    }
}
