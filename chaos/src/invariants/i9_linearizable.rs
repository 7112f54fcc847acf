//! I9: appends, linearizable reads and membership changes of a conversation are linearizable. `seq` gives the total
//! order, so no search is needed: an append is at its seq, a read just after its head, and only refusals have to be
//! placed. Other reads are ignored, and a call with an unknown outcome may have happened.

mod fixed;
mod refused;

use crate::oracle::Case;

pub(super) fn check(case: &Case<'_>, out: &mut crate::oracle::Violations) {
    for (name, conversation) in &case.conversations {
        let fixed = fixed::of(conversation);
        fixed::in_order(name, &fixed, out);
        fixed::allowed(name, conversation, out);
        fixed::not_refused(name, conversation, out);
        refused::placed(name, conversation, &fixed, out);
    }
}
