//! The regions of a simulated cluster.

use std::time::Duration;

use super::Cluster;

const ONE_WAY: Duration = Duration::from_millis(30);

impl Cluster {
    pub(super) fn broker_region(&self, n: usize) -> Option<String> {
        self.0.regions.get(n).map(|name| (*name).to_owned())
    }

    /// The first gateway is beside the first broker, and the others beside the last.
    pub(super) fn gateway_region(&self, n: usize) -> Option<String> {
        self.broker_region(if n == 0 { 0 } else { self.brokers() - 1 })
    }

    /// Delays the packets between regions.
    pub(super) fn separate_regions(&self) {
        let brokers = (0..self.brokers()).map(|n| (Self::broker_ip(n), self.broker_region(n)));
        let gateways = (0..self.gateways()).map(|n| (Self::gateway_ip(n), self.gateway_region(n)));
        let hosts: Vec<_> = brokers.chain(gateways).collect();
        for (from, region) in &hosts {
            let remote = hosts.iter().filter(|(_, other)| other != region);
            remote.for_each(|(to, _)| self.network().set_delay(*from, *to, ONE_WAY));
        }
    }

    /// Notes that a promotion gives a broker's directory up.
    #[cfg(test)]
    pub(in crate::sim) fn expect_fence(&self, n: usize) {
        let place = &mut self.0.brokers.lock()[n];
        (place.is_fenced, place.rejoins) = (true, true);
    }

    /// Why a broker has stopped by itself.
    #[cfg(test)]
    pub(in crate::sim) fn failure(&self, n: usize) -> Option<String> {
        self.0.brokers.lock()[n].running.as_ref()?.failure()
    }
}
