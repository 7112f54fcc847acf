//! A switch in user space that delays, drops, repeats and damages the packets between hosts. The row's network namespace
//! routes all loopback traffic through it.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read, Write},
    os::fd::AsFd,
    process::Command,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex};

use super::Host;
use crate::workload::Dice;

/// The TUN device, which `shim.c` attaches.
pub(super) const DEVICE: &str = "chaos";

/// Its first line fails outside of a row's namespace.
const ROUTES: &str = "
    ip link set chaos up txqueuelen 10000
    ip link set lo up
    for key in route_localnet accept_local; do echo 1 >/proc/sys/net/ipv4/conf/chaos/$key; done
    for device in all chaos; do echo 0 >/proc/sys/net/ipv4/conf/$device/rp_filter; done
    ip route add 127.0.0.0/8 dev chaos src 127.0.0.1 table 100
    ip rule add pref 10 iif lo lookup 100
    ip rule add pref 20 lookup local
    ip rule del pref 0";

/// One direction of a link. Shares are percentages.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Path {
    pub(super) delay_ms: u64,
    /// A random further delay up to this, which reorders packets.
    pub(super) jitter_ms: u64,
    pub(super) lost: u64,
    pub(super) flipped: u64,
    pub(super) repeated: u64,
    pub(super) repeat_after_ms: u64,
    /// Selects IP packets that are always lost.
    pub(super) drops: Option<fn(&[u8]) -> bool>,
}

/// What the switch knows.
#[derive(Default)]
pub(super) struct Rules {
    /// The owner of each listening port.
    pub(super) ports: BTreeMap<u16, Host>,
    pub(super) paths: BTreeMap<(Host, Host), Path>,
}

pub(super) struct Switch {
    device: File,
    pub(super) rules: Mutex<Rules>,
    /// Packets by their time of delivery, and then of arrival.
    delayed: Mutex<BTreeMap<(Instant, u64), Vec<u8>>>,
    wake: Condvar,
}

impl Switch {
    /// Starts the threads, which run until the process ends.
    pub(super) fn start(dice: Dice) -> io::Result<Arc<Self>> {
        if !Command::new("sh").args(["-ec", &format!("PATH=$PATH:/usr/sbin:/sbin{ROUTES}")]).status()?.success() {
            return Err(io::Error::other("`ip` cannot set the routes"));
        }
        let device = io::stdin().as_fd().try_clone_to_owned()?.into();
        let switch =
            Arc::new(Self { device, rules: Mutex::default(), delayed: Mutex::default(), wake: Condvar::new() });
        let (receiving, delivering) = (switch.clone(), switch.clone());
        thread::spawn(move || receiving.receive(dice));
        thread::spawn(move || delivering.deliver_delayed());
        Ok(switch)
    }

    fn receive(&self, mut dice: Dice) {
        let (mut buffer, mut number) = ([0; 2_048], 0);
        while let Ok(length) = (&self.device).read(&mut buffer) {
            let packet = &mut buffer[..length];
            let Some(path) = self.path_of(packet) else {
                self.deliver(packet);
                continue;
            };
            if dice.chance(path.lost, 100) || path.drops.is_some_and(|drops| drops(packet)) {
                continue;
            }
            if dice.chance(path.flipped, 100) {
                packet[dice.below(length as u64) as usize] ^= 1 << dice.below(8);
            }
            let delay_ms = path.delay_ms + dice.below(path.jitter_ms + 1);
            let repeat_ms = dice.chance(path.repeated, 100).then_some(delay_ms + path.repeat_after_ms);
            for ms in [delay_ms].into_iter().chain(repeat_ms) {
                number += 1;
                self.delayed.lock().insert((Instant::now() + Duration::from_millis(ms), number), packet.to_vec());
            }
            self.wake.notify_one();
        }
    }

    /// Nodes listen on 127.0.0.1, and connect from an address of their own. Everything else is a client.
    fn path_of(&self, packet: &[u8]) -> Option<Path> {
        let (header, rules) = (packet.first_chunk::<24>()?, self.rules.lock());
        let host = |address: usize, port: usize| match Host(header[address]) {
            Host::CLIENTS => rules.ports.get(&u16::from_be_bytes([header[port], header[port + 1]])).copied(),
            node => Some(node),
        };
        rules.paths.get(&(host(15, 20).unwrap_or(Host::CLIENTS), host(19, 22).unwrap_or(Host::CLIENTS))).copied()
    }

    fn deliver_delayed(&self) {
        let mut delayed = self.delayed.lock();
        loop {
            match delayed.first_key_value().map(|((at, _), _)| *at) {
                None => self.wake.wait(&mut delayed),
                Some(at) if at > Instant::now() => _ = self.wake.wait_until(&mut delayed, at),
                Some(_) => delayed.pop_first().into_iter().for_each(|(_, packet)| self.deliver(&packet)),
            }
        }
    }

    fn deliver(&self, packet: &[u8]) {
        // The kernel refuses some damaged packets.
        let _ = (&self.device).write_all(packet);
    }
}
