//! Tells a sender who cannot read a conversation's messages yet, and why.

use stentor_proto::{
    method::{conversations, encryption},
    seq_ranges, v1,
};

use super::serve;
use crate::{
    Device, Result,
    pb::{self, WaitingCause},
    rows::ServeRow,
};

/// More pages than the participants of an encrypted conversation fill.
const PAGES: usize = 100;

impl Device {
    pub(crate) async fn list_waiting(&self, conversation: &str) -> Result<pb::ListWaitingResponse> {
        let (context, mut users) = (&self.context, Vec::new());
        let held = context.get::<ServeRow>(&serve::key(conversation)).await?.unwrap_or_default().held;
        let request = v1::ListGroupKeysRequest { conversation: conversation.into() };
        let mut without_device = context.call::<encryption::ListGroupKeys>(request).await?.users;
        without_device.retain(|keys| keys.devices.is_empty());
        let mut request = v1::ListParticipantsRequest { conversation: conversation.into(), ..<_>::default() };
        for _ in 0..PAGES {
            let page = context.call::<conversations::ListParticipants>(request.clone()).await?;
            for v1::Participant { user, delivered, waiting, .. } in page.participants {
                let (cause, later) = if without_device.iter().any(|keys| keys.user == user) {
                    (WaitingCause::NoDevice, seq_ranges::of(delivered.saturating_add(1), u64::MAX))
                } else if held.contains(&user) {
                    (WaitingCause::KeyChanged, Vec::new())
                } else {
                    (WaitingCause::Resend, Vec::new())
                };
                let seqs = seq_ranges::union(waiting.into_iter().chain(later));
                if user != context.user && (!seqs.is_empty() || cause == WaitingCause::KeyChanged) {
                    users.push(pb::WaitingUser { user, cause: cause.into(), seqs });
                }
            }
            if page.next.is_empty() {
                break;
            }
            request.after = page.next;
        }
        Ok(pb::ListWaitingResponse { users })
    }
}
