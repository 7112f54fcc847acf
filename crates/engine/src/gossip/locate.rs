//! Chooses gateways for a device. The choice is randomized, because load figures are slightly stale and would send all
//! devices to the same gateway.

use stentor_proto::internal::NodeCard;

use super::Gossip;
use crate::session::client::Draws;

impl Gossip {
    /// Gateways that devices reach by an address of their own, the best first, at most `most`. Those of the zone come before others,
    /// and of two that are drawn the one with fewer devices. `with_own`: this node may be one of them.
    pub fn locate(&self, zone: &str, seed: u64, most: usize, with_own: bool) -> Vec<&NodeCard> {
        let others = self.copies.values().filter(|copy| copy.down.is_none()).filter_map(|copy| copy.card.as_ref());
        let own = with_own.then(|| self.own.card());
        let all = own.into_iter().chain(others).filter(|card| !card.draining && !card.devices.is_empty());
        let (near, far): (Vec<_>, Vec<_>) = all.partition(|card| card.zone == zone);
        let mut draws = Draws::new(seed);
        let mut found = Vec::new();
        for mut rest in [near, far] {
            while found.len() < most && !rest.is_empty() {
                let [one, other] = [(); 2].map(|()| draws.below(rest.len() as u64) as usize);
                let load = |at: usize| rest.get(at).map(|card| card.connections);
                found.push(rest.swap_remove(if load(other) < load(one) { other } else { one }));
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, net::SocketAddr};

    use super::*;

    fn gossip(gateways: &[(&str, &str, u32)]) -> Gossip {
        let mut gossip = Gossip::new(([127, 0, 0, 1], 1).into(), 1, 1);
        for (port, &(name, zone, connections)) in (2..).zip(gateways) {
            let card = NodeCard {
                name: name.into(),
                devices: format!("{name}:7443"),
                zone: zone.into(),
                connections,
                ..NodeCard::default()
            };
            gossip.copies.entry(SocketAddr::from(([127, 0, 0, 1], port))).or_default().card = Some(card);
        }
        gossip
    }

    #[test]
    fn the_own_zone_comes_first_and_the_full_ones_are_spared() {
        let gossip = gossip(&[("a", "x", 900), ("b", "x", 100), ("c", "x", 500), ("d", "y", 0)]);
        let mut first: BTreeMap<&str, u32> = BTreeMap::new();
        for seed in 0..900 {
            let found: Vec<&str> = gossip.locate("x", seed, 4, true).iter().map(|card| &*card.name).collect();
            assert_eq!((found.len(), found[3]), (4, "d"));
            *first.entry(found[0]).or_default() += 1;
        }
        // Of nine pairs that can be drawn, five have the least loaded, three the second, and one only the fullest.
        assert!(first["b"] > first["c"] && first["c"] > first["a"] && first["a"] > 50, "{first:?}");
        assert_eq!(gossip.locate("y", 1, 1, true)[0].name, "d");
    }

    #[test]
    fn who_cannot_be_reached_or_goes_away_is_not_named() {
        let mut gossip = gossip(&[("a", "", 0), ("b", "", 0), ("c", "", 0)]);
        let mut copies = gossip.copies.values_mut();
        copies.next().unwrap().down = Some((0, 0));
        copies.next().unwrap().card.as_mut().unwrap().draining = true;
        copies.next().unwrap().card.as_mut().unwrap().devices.clear();
        drop(copies);
        assert!(gossip.locate("", 1, 4, true).is_empty());
        gossip.set_card(NodeCard { devices: "own:7443".into(), ..NodeCard::default() });
        assert_eq!((gossip.locate("", 1, 4, true).len(), gossip.locate("", 1, 4, false).len()), (1, 0));
    }
}
