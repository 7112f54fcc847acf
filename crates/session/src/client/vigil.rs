//! Fast detection of a dead gateway while the application is in the foreground, or a response is overdue. Any incoming data
//! counts as a sign of life, since a long message may be arriving slowly.

/// Between two looks, in ms. With each the gateway is asked for a sign of life.
const EVERY_MS: u64 = 1_000;
/// Looks in a row that find nothing new, after which the gateway is gone. Not a time: a device that slept, or computed,
/// has not listened.
const SILENT_LOOKS: u64 = 2;
/// And never before so many round trips: an answer needs one.
const SILENT_ROUND_TRIPS: u64 = 3;

/// What came on one connection, looked at again and again.
#[derive(Debug, Clone, Copy, Default)]
pub struct Vigil {
    packets: u64,
    silent: u64,
    next: u64,
    extra_looks: u64,
}

impl Vigil {
    /// One that waits a second longer, for a radio that stalls.
    pub fn patient() -> Self {
        Self { extra_looks: 1, ..Self::default() }
    }

    /// When to look next, in ms of the caller's clock.
    pub fn due(&self) -> u64 {
        self.next
    }

    /// Takes how many packets have come so far, and how long a question and its answer usually take in ms. False: the
    /// gateway is gone.
    #[must_use]
    pub fn look(&mut self, now: u64, packets: u64, round_trip: u64) -> bool {
        self.silent = if packets == self.packets { self.silent + 1 } else { 0 };
        (self.packets, self.next) = (packets, now + EVERY_MS);
        self.silent < (SILENT_LOOKS + self.extra_looks).max((SILENT_ROUND_TRIPS * round_trip).div_ceil(EVERY_MS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gateway_is_gone_after_two_questions_without_an_answer() {
        let mut vigil = Vigil::default();
        let looks = [(0, 9), (1_000, 10), (2_000, 11), (3_000, 11)];
        assert!(looks.into_iter().all(|(now, packets)| vigil.due() <= now && vigil.look(now, packets, 40)));
        assert_eq!(vigil.due(), 4_000);
        assert!(!vigil.look(4_000, 11, 40));
    }

    #[test]
    fn a_slow_link_has_time_for_an_answer() {
        let mut vigil = Vigil::default();
        assert!((0..7).all(|second| vigil.look(second * 1_000, 1, 2_100)));
        assert!(!vigil.look(7_000, 1, 2_100));
    }

    #[test]
    fn one_packet_now_and_then_is_enough_and_a_sleep_is_no_silence() {
        let mut vigil = Vigil::default();
        assert!((0..19).all(|second| vigil.look(second * 1_000, 1 + second / 2, 40)));
        // The device slept for an hour, and the answer is on its way.
        assert!(vigil.look(3_620_000, 10, 40) && vigil.look(3_621_000, 11, 40));
    }
}
