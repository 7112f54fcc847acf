//! Decides when the gateway is probed: while a response is overdue, and in the foreground unless the client saves its battery.

use stentor_session::client::Vigil;

use super::Driver;
use crate::dial::Link;

/// A client that saves its battery starts to probe after this wait. Three silent probes then end the connection after 4.5 s.
const PATIENT_OVERDUE_MS: u64 = 1_500;

impl Driver {
    fn overdue_at(&self) -> Option<u64> {
        match self.saves_battery {
            true => self.session.waiting_since().map(|since| since + PATIENT_OVERDUE_MS),
            false => self.session.overdue_at(),
        }
    }

    /// When [`Self::is_there`] has work, on the session's clock.
    pub(super) fn next_probe(&self) -> Option<u64> {
        self.vigil.map(|vigil| vigil.due()).or_else(|| self.overdue_at().filter(|at| *at > self.now()))
    }

    /// Probes the gateway if that is due. Returns false if it is silent.
    pub(super) fn is_there(&mut self, link: &Link) -> bool {
        let (now, always_probes) = (self.now(), self.shared.is_foreground() && !self.saves_battery);
        if !always_probes && self.overdue_at().is_none_or(|at| now < at) {
            self.vigil = None;
            return true;
        }
        if self.vigil.is_some_and(|vigil| now < vigil.due()) {
            return true;
        }
        let Some((packets, round_trip)) = link.probe() else { return true };
        let first = if self.saves_battery { Vigil::patient() } else { Vigil::default() };
        self.vigil.get_or_insert(first).look(now, packets, round_trip.as_millis() as u64)
    }
}
