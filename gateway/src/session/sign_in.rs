//! Applies `Policy.devices_per_kind` to a session: names the device's limit when the session opens, and ends the
//! session when a newer device has displaced it.

use stentor_engine::user::sign_in;
use stentor_proto::{
    internal::{Lookup, SignIn, gateway_frame::Frame, lookup, lookup_done::Result::Conversations},
    v1::{ListRequest, Refusal},
};
use stentor_session::listing::{Ask, Listed};
use stentor_transport::token::Caller;

use super::Session;
use crate::{
    core::Core,
    inbox::{Purpose, Reply},
};

/// The lookup is made for the device's state. Asking for one conversation, whichever, keeps it from reading the list.
const ANY_CONVERSATION: &str = "-";

/// The limit that applies to a device, if any. The kind in the token takes precedence over the one in its hello.
pub(super) fn of(core: &Core, caller: &Caller, hello_kind: &str) -> Result<Option<SignIn>, Refusal> {
    let config = core.keys().config(&caller.app);
    let Some(policy) = config.policy.as_ref().filter(|_| !caller.admin && !caller.guest) else { return Ok(None) };
    let limit = sign_in::limit(policy, caller.device_kind.as_deref().unwrap_or(hello_kind))?;
    let token = caller.token_digest().first_chunk().map_or(0, |start| u64::from_le_bytes(*start));
    Ok(limit.map(|limit| SignIn { token, issued_ms: caller.issued_ms(), ..limit }))
}

impl Session {
    /// Checks the device's state now, and whenever the user's own stream advances.
    pub(super) fn watch_sign_in(&mut self) {
        self.watch_user();
        let ask = self.sign_in.get_or_insert_default().begin();
        self.ask_sign_in(Some(ask));
    }

    pub(super) fn sign_in_head(&mut self, head: u64) {
        let ask = self.sign_in.as_mut().and_then(|watch| watch.head(head));
        self.ask_sign_in(ask);
    }

    pub(super) fn sign_in_due_ms(&self) -> Option<u64> {
        self.sign_in.as_ref()?.due_ms()
    }

    pub(super) fn retry_sign_in(&mut self, now_ms: u64) {
        let ask = self.sign_in.as_mut().and_then(|watch| watch.retry(now_ms));
        self.ask_sign_in(ask);
    }

    fn ask_sign_in(&mut self, ask: Option<Ask>) {
        if ask.is_none() {
            return;
        }
        let ticket = self.ticket(Purpose::SignIn);
        match self.core.shard_of(&self.who.app, self.who.user.as_str()) {
            Ok(shard) => {
                let lookup = self.lookup(shard, lookup::What::Conversations(ListRequest::default()));
                // A lookup of changes does not wait for deferred cursor moves.
                let lookup = Lookup { only: ANY_CONVERSATION.into(), changed_after: u64::MAX, ..lookup };
                self.core.ask(shard, Frame::Lookup(lookup), ticket);
            }
            Err(reason) => ticket.answer(Err(reason.refusal())),
        }
    }

    pub(super) fn sign_in_answered(&mut self, result: Result<Reply, Refusal>) {
        let now_ms = self.core.now_ms();
        let Ok(Reply::Lookup(Conversations(state))) = result else {
            return self.sign_in.iter_mut().for_each(|watch| watch.failed(now_ms));
        };
        if let Some(reason) = self.is_over(&state) {
            return self.fatal(reason.refusal());
        }
        if let Some(Listed::Ask(ask)) = self.sign_in.as_mut().map(|watch| watch.page(state.head, "", now_ms)) {
            self.ask_sign_in(Some(ask));
        }
    }
}
