//! I7: a user receives only events that they may see, and none applied after they lost access. The seq of the removal
//! decides, not the time of delivery.

use crate::oracle::{Case, Violations};

pub(super) fn check(case: &Case<'_>, out: &mut Violations) {
    // Without the whole of a conversation nobody knows who was in it; `i1_lost` says so.
    for (name, conversation) in case.conversations.iter().filter(|(_, conversation)| conversation.last.is_some()) {
        for sighting in conversation.sightings() {
            let Some(by) = sighting.by else { continue };
            if !conversation.membership.may_see(&by.user, sighting.event) {
                out.add(name, || format!("{by} saw {:?}, which is not for {}", sighting.event, by.user));
            }
        }
    }
}
