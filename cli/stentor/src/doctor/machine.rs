//! Checks the kernel's settings: file limit, socket buffers and clock.

use std::time::Duration;

use rustix::process::{Resource, getrlimit};
use stentor_transport::bind::{self, UDP_BUFFER_BYTES};

use super::finding::{Finding, State};

/// 8,192 connections of the API, and a store's files.
const FILES: u64 = 10_000;
/// A store alone comes near to this.
const FEW_FILES: u64 = 4_096;

/// How many files a process may have open. Nodes raise their soft limit to the hard one.
pub(super) fn open_files() -> Finding {
    files(getrlimit(Resource::Nofile).maximum)
}

/// `None`: there is no limit.
fn files(most: Option<u64>) -> Finding {
    let is_below = |bound| most.is_some_and(|most| most < bound);
    let figure = most.map_or_else(|| "no limit".to_owned(), |most| format!("at most {most}"));
    Finding::new("open_files", State::of(is_below(FEW_FILES), is_below(FILES)), figure).explained(
        "Each API or WebSocket connection takes one, and so does each file of a broker's store.",
        "systemd: LimitNOFILE=65536 in [Service]; a shell: ulimit -n 65536; a container: --ulimit nofile=65536",
    )
}

/// How much a UDP socket holds for a process that is busy.
pub(super) fn udp_buffers() -> Finding {
    match bind::udp_buffers() {
        Ok(sizes) => buffers(sizes),
        Err(error) => Finding::new("udp_buffers", State::Problem, error.to_string())
            .explained("Devices connect by UDP, and nodes gossip by it.", "allow this user to open UDP sockets"),
    }
}

fn buffers((receive, send): (usize, usize)) -> Finding {
    let is_small = receive.min(send) < UDP_BUFFER_BYTES;
    let figure = format!("receive {} KiB, send {} KiB", receive / 1024, send / 1024);
    Finding::new("udp_buffers", State::of(false, is_small), figure).explained(
        "A gateway loses packets when many devices send at once.",
        format!(
            "sysctl -w net.core.rmem_max={UDP_BUFFER_BYTES} net.core.wmem_max={UDP_BUFFER_BYTES}; \
             /etc/sysctl.d/ keeps it over a restart"
        ),
    )
}

/// Whether something keeps this machine's clock right.
pub(super) fn clock() -> Finding {
    let (state, figure) = match synchronised() {
        Some((true, off)) => (State::Ok, format!("synchronised, off by at most {:.0} ms", off.as_secs_f64() * 1e3)),
        Some((false, _)) => (State::Warning, "not synchronised".to_owned()),
        None => (State::Ok, "the kernel does not say".to_owned()),
    };
    Finding::new("clock_synchronisation", state, figure).explained(
        "Nodes check the lifetimes of tokens and certificates by their own clocks.",
        "run an NTP client: systemctl enable --now systemd-timesyncd, or chronyd",
    )
}

/// What the kernel was told of its clock: whether somebody keeps it right, and how wrong it can be.
#[cfg(target_os = "linux")]
fn synchronised() -> Option<(bool, Duration)> {
    const ERROR: libc::c_int = 5;
    // SAFETY: all of the structure is numbers, for which zero is a value, and with `modes` 0 the call only writes into it.
    #[expect(unsafe_code, reason = "no crate that has a safe face for it")]
    let (state, clock) = unsafe {
        let mut clock: libc::timex = std::mem::zeroed();
        (libc::adjtimex(&raw mut clock), clock)
    };
    let most_us = u64::try_from(clock.maxerror).unwrap_or_default();
    (state >= 0).then_some((state != ERROR, Duration::from_micros(most_us)))
}

#[cfg(not(target_os = "linux"))]
fn synchronised() -> Option<(bool, Duration)> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_limits_are_told_with_their_remedies() {
        assert_eq!(
            [None, Some(20_000), Some(8_000), Some(1_024)].map(|most| files(most).state),
            [State::Ok, State::Ok, State::Warning, State::Problem]
        );
        assert!(files(Some(1_024)).remedy.contains("LimitNOFILE"));
        assert_eq!(buffers((UDP_BUFFER_BYTES, UDP_BUFFER_BYTES)).state, State::Ok);
        let small = buffers((212_992, UDP_BUFFER_BYTES));
        assert_eq!((small.state, small.figure.as_str()), (State::Warning, "receive 208 KiB, send 4096 KiB"));
        assert!(small.remedy.contains("net.core.rmem_max=4194304"));
    }
}
