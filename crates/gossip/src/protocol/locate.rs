//! Chooses gateways for a device. The choice is randomized, because load figures are slightly stale and would send all
//! devices to the same gateway.

use std::collections::BTreeMap;

use stentor_proto::{backoff::Draws, internal::NodeCard};

use super::Gossip;

impl Gossip {
    /// Gateways that devices reach by an address of their own, the best first, at most `most`. Those of the zone come first, then
    /// those of the region, and of two that are drawn the one with fewer devices. `with_own`: this node may be one of them.
    ///
    /// Up to half of the list is one gateway of each other region, so that a device can leave a region that fails. That may be
    /// one that seems down, since this region may be the one that is cut off.
    pub fn locate(&self, (region, zone): (&str, &str), seed: u64, most: usize, with_own: bool) -> Vec<&NodeCard> {
        let others = self.others.values().filter_map(|other| Some((other.card.as_ref()?, !other.is_up())));
        let own = with_own.then(|| (self.own.card(), false));
        let all = own.into_iter().chain(others).filter(|(card, _)| !card.draining && !card.devices.is_empty());
        let mut groups: BTreeMap<_, Vec<&NodeCard>> = BTreeMap::new();
        for (card, is_down) in all.filter(|(card, is_down)| !is_down || card.region != region) {
            let is_far = card.region != region;
            groups
                .entry((is_down, is_far, card.standby, is_far || card.zone != zone, &card.region))
                .or_default()
                .push(card);
        }
        let mut draws = Draws::new(seed);
        let mut draw = |rest: &mut Vec<_>| draw(&mut draws, rest);
        let (mut far, mut found) = (Vec::<&NodeCard>::new(), Vec::new());
        for ((.., name), group) in groups.iter_mut().filter(|((_, is_far, ..), _)| *is_far) {
            if far.len() < most / 2 && far.iter().all(|card| card.region != **name) {
                far.extend(draw(group));
            }
        }
        for (_, group) in groups.iter_mut().filter(|((is_down, ..), _)| !is_down) {
            found.extend(std::iter::from_fn(|| draw(group)).take(most - far.len() - found.len()));
        }
        found.extend(far);
        found
    }
}

/// Removes and returns the less loaded of two random gateways.
fn draw<'a>(draws: &mut Draws, rest: &mut Vec<&'a NodeCard>) -> Option<&'a NodeCard> {
    if rest.is_empty() {
        return None;
    }
    let [one, other] = [(); 2].map(|()| draws.below(rest.len() as u64) as usize);
    let load = |at: usize| rest.get(at).map(|card| card.connections);
    Some(rest.swap_remove(if load(other) < load(one) { other } else { one }))
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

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
            gossip.others.entry(SocketAddr::from(([127, 0, 0, 1], port))).or_default().card = Some(card);
        }
        gossip
    }

    #[test]
    fn the_own_zone_comes_first_and_the_full_ones_are_spared() {
        let gossip = gossip(&[("a", "x", 900), ("b", "x", 100), ("c", "x", 500), ("d", "y", 0)]);
        let mut first: BTreeMap<&str, u32> = BTreeMap::new();
        for seed in 0..900 {
            let found: Vec<&str> = gossip.locate(("", "x"), seed, 4, true).iter().map(|card| &*card.name).collect();
            assert_eq!((found.len(), found[3]), (4, "d"));
            *first.entry(found[0]).or_default() += 1;
        }
        // Of nine pairs that can be drawn, five have the least loaded, three the second, and one only the fullest.
        assert!(first["b"] > first["c"] && first["c"] > first["a"] && first["a"] > 50, "{first:?}");
        assert_eq!(gossip.locate(("", "y"), 1, 1, true)[0].name, "d");
    }

    #[test]
    fn each_other_region_has_a_place_also_if_it_seems_down() {
        let names = ["a1", "a2", "a3", "a4", "b1", "b2", "c1"];
        let mut gossip = gossip(&names.map(|name| (name, if name == "a2" { "x" } else { "y" }, 0)));
        for other in gossip.others.values_mut() {
            let card = other.card.as_mut().unwrap();
            card.region = card.name[..1].into();
            other.down_ms = (card.region == "b").then_some(0);
        }
        for seed in 0..50 {
            let found = gossip.locate(("a", "x"), seed, 4, false);
            let regions: String = found.iter().map(|card| &*card.region).collect();
            assert_eq!((&*found[0].name, &*regions), ("a2", "aacb"));
        }
    }

    #[test]
    fn who_cannot_be_reached_or_goes_away_is_not_named() {
        let mut gossip = gossip(&[("a", "", 0), ("b", "", 0), ("c", "", 0)]);
        let mut others = gossip.others.values_mut();
        others.next().unwrap().down_ms = Some(0);
        others.next().unwrap().card.as_mut().unwrap().draining = true;
        others.next().unwrap().card.as_mut().unwrap().devices.clear();
        drop(others);
        assert!(gossip.locate(("", ""), 1, 4, true).is_empty());
        gossip.set_card(NodeCard { devices: "own:7443".into(), ..NodeCard::default() });
        assert_eq!((gossip.locate(("", ""), 1, 4, true).len(), gossip.locate(("", ""), 1, 4, false).len()), (1, 0));
    }
}
