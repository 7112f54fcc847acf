//! Which addresses an outbound request may reach: public ones with TLS, and those that the operator allows.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use serde::{Deserialize, Serialize};

/// The special-purpose ranges of IANA's registry that are not globally reachable, and multicast.
const PRIVATE_V4: [([u8; 4], u8); 13] = [
    ([0, 0, 0, 0], 8),
    ([10, 0, 0, 0], 8),
    ([100, 64, 0, 0], 10),
    ([127, 0, 0, 0], 8),
    ([169, 254, 0, 0], 16),
    ([172, 16, 0, 0], 12),
    ([192, 0, 0, 0], 24),
    ([192, 0, 2, 0], 24),
    ([192, 168, 0, 0], 16),
    ([198, 18, 0, 0], 15),
    ([198, 51, 100, 0], 24),
    ([203, 0, 113, 0], 24),
    ([224, 0, 0, 0], 3),
];
/// Azure's platform endpoint lies in public space.
const AZURE_PLATFORM: Ipv4Addr = Ipv4Addr::new(168, 63, 129, 16);
/// Ranges within 2000::/3 for tunnels and documentation.
const PRIVATE_V6: [([u16; 2], u8); 4] =
    [([0x2001, 0], 23), ([0x2001, 0xdb8], 32), ([0x2002, 0], 16), ([0x3fff, 0], 20)];

/// An entry of an allow list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Allowed {
    /// An address or a network, such as `10.1.0.0/16`.
    Network(IpNet),
    /// A host name with all its addresses, in lower case.
    Name(String),
}

impl TryFrom<String> for Allowed {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if let Ok(network) = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)) {
            return Ok(Self::Network(network));
        }
        let is_name = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
        match is_name && text.bytes().any(|byte| byte.is_ascii_alphabetic()) {
            true => Ok(Self::Name(text.trim_end_matches('.').to_ascii_lowercase())),
            false => Err(format!("{text:?} is neither a network, such as 10.1.0.0/16, nor a host name without a port")),
        }
    }
}

impl From<Allowed> for String {
    fn from(allowed: Allowed) -> Self {
        match allowed {
            Allowed::Network(network) => network.to_string(),
            Allowed::Name(name) => name,
        }
    }
}

pub(super) struct Rules {
    allowed: Vec<Allowed>,
    loopback: bool,
    everything: bool,
    pub(super) lookups: super::lookup::Lookups,
}

impl Rules {
    pub(super) fn new(allowed: &[Allowed], loopback: bool) -> Self {
        Self { allowed: allowed.to_vec(), loopback, everything: false, lookups: Default::default() }
    }

    pub(super) fn everything() -> Self {
        Self { everything: true, ..Self::new(&[], true) }
    }

    pub(super) fn allows(&self, address: IpAddr, is_tls: bool) -> bool {
        let address = address.to_canonical();
        let is_listed = self.allowed.iter().any(|it| matches!(it, Allowed::Network(net) if net.contains(&address)));
        self.everything || is_listed || (self.loopback && address.is_loopback()) || (is_tls && is_public(address))
    }

    pub(super) fn allows_name(&self, name: &str) -> bool {
        self.everything
            || self.allowed.iter().any(|it| matches!(it, Allowed::Name(known) if known == name.trim_end_matches('.')))
    }
}

fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => {
            let is_in = |&(first, bits): &([u8; 4], u8)| Ipv4Net::new_assert(first.into(), bits).contains(&address);
            address != AZURE_PLATFORM && !PRIVATE_V4.iter().any(is_in)
        }
        IpAddr::V6(address) => match address.segments() {
            // NAT64 leads to the IPv4 address in the last 32 bits.
            [0x64, 0xff9b, 0, 0, 0, 0, ..] => is_public(Ipv4Addr::from_bits(address.to_bits() as u32).into()),
            [0x2000..=0x3fff, ..] => !PRIVATE_V6.iter().any(|&([a, b], bits)| {
                Ipv6Net::new_assert(Ipv6Addr::new(a, b, 0, 0, 0, 0, 0, 0), bits).contains(&address)
            }),
            _ => false,
        },
    }
}
