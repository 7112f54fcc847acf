//! Checks the promotion of a standby region, which is a rescue that also exchanges the regions' roles.

use std::collections::BTreeSet;

use stentor_control::rescue::{Plan, Survey};
use stentor_proto::{reason::Reason, text::quoted, v1::Refusal};

use crate::node::meta_view::MetaView;

/// The standby region after a rescue that promotes `region`; empty if several regions are lost. `None`: it is no promotion.
pub(super) fn next_standby(
    view: &MetaView,
    survey: &Survey,
    plan: &Plan,
    region: &str,
) -> Result<Option<String>, Refusal> {
    let standby = &view.regions.standby;
    if region.is_empty() {
        // Otherwise the votes would end up in the standby region, and the old primary would keep the files and the backups.
        let is_promotion = !plan.lost.is_empty() && survey.survivors().all(|id| view.is_standby(id.broker));
        let text = format!("only the standby region answers; use `stentor admin region promote {standby}`");
        return if is_promotion { Err(Reason::Malformed.with(text)) } else { Ok(None) };
    }
    if survey.brokers.iter().all(|broker| view.region(broker.id.broker) != region) {
        return Err(Reason::Malformed.with(format!("no broker is in the region {}", quoted(region))));
    }
    if region != standby && plan.lost.is_empty() {
        // A repeat finds nothing left to do.
        return Ok(None);
    }
    if standby.is_empty() {
        return Err(Reason::Malformed.with("the cluster has no standby region; use `stentor admin rescue`"));
    }
    if let Some(other) = survey.survivors().find(|id| view.region(id.broker) != region) {
        let name = view.broker_name(other.broker);
        return Err(Reason::BrokerInUse.with(format!(
            "{name} of the region {} answers; `stentor admin region switch {region}` exchanges the roles without loss. \
             If that region has lost its majority, stop its brokers first",
            view.region(other.broker)
        )));
    }
    let lost = survey.brokers.iter().map(|broker| view.region(broker.id.broker));
    let lost: BTreeSet<_> = lost.filter(|name| ![region, ""].contains(name)).collect();
    Ok(Some(lost.first().filter(|_| lost.len() == 1).map(|name| (*name).to_owned()).unwrap_or_default()))
}
