//! Shared sessions: the connections of one device that an extension opens, such as XMPP resources. On all gateways they
//! have one fencing number, so none ends another. They cannot share the device's send numbers, so their sends are
//! proposed without a number, each behind its predecessor's client id.

use std::collections::HashMap;

use stentor_engine::{apply::LEVEL, rules::Rules};
use stentor_flow::limits::{SESSION_NONCE_BYTES, SESSION_SENDS_IN_FLIGHT};
use stentor_proto::{
    Bytes,
    ids::SessionNo,
    internal::{Predecessor, RunItem, SignIn, UserStatus},
    reason::Reason,
    v1::Refusal,
};
use stentor_session::server::Greeting;
use stentor_transport::token::Caller;

use super::{Session, greeting, sends::Head};
use crate::core::{Core, Who};

pub(super) struct Shared {
    /// Tells the device's connections apart in its user's presence.
    pub(super) tag: u16,
    /// By conversation: the number and the client id of the latest send.
    last_sends: HashMap<String, (u64, Bytes)>,
}

impl Shared {
    pub(super) fn new(core: &Core) -> Box<Self> {
        Box::new(Self { tag: core.host.random(), last_sends: HashMap::new() })
    }
}

/// Joins the device's shared session, or begins one. The same nonce gets the same number, so the nonce depends only on
/// the password, if any, and on a generation. A generation is used up when another session has superseded it.
pub(super) async fn open(
    core: &Core,
    (who, caller): (&Who, &Caller),
    greeting: &mut Greeting,
    sign_in: Option<SignIn>,
) -> Result<(SessionNo, Option<Box<UserStatus>>), Refusal> {
    let mut nonce = caller.password_hash().and_then(|it| it.last_chunk().copied()).unwrap_or([0; SESSION_NONCE_BYTES]);
    let mut was_signed_out = false;
    for generation in 0..=Rules::at(LEVEL).superseded_nonces + 1 {
        nonce[0] = generation as u8;
        greeting.nonce = Bytes::copy_from_slice(&nonce);
        match greeting::open(core, (who, caller), greeting, sign_in.clone()).await {
            Err(refusal) if refusal.reason == Reason::SessionSuperseded.code() => {}
            // A device that was signed out comes back with a new token and a new session.
            Err(refusal) if refusal.reason == Reason::DeviceSignedOut.code() && !was_signed_out => {
                was_signed_out = true;
            }
            result => return result,
        }
    }
    Err(Reason::SessionSuperseded.refusal())
}

impl Session {
    /// In a shared session, names the predecessor of a send if the client still waits for that one's response. After
    /// `OUT_OF_ORDER` the client repeats its sends, the first one alone.
    pub(super) fn link_send(&mut self, head: &Head, item: &mut RunItem) -> Result<(), Refusal> {
        let Some(Shared { last_sends, .. }) = self.shared.as_deref_mut() else { return Ok(()) };
        let key = item.client_key.as_ref().ok_or_else(|| Reason::BadId.with("this send needs a `clientId`"))?;
        if last_sends.len() > SESSION_SENDS_IN_FLIGHT {
            last_sends.clear();
        }
        let last = last_sends.insert(head.conversation.clone(), (head.send_no, key.client_id.clone()));
        if head.done_no.saturating_add(1) >= head.send_no {
            return Ok(());
        }
        let is_open = |(number, _): &(u64, Bytes)| head.done_no < *number && *number < head.send_no;
        let (_, client_id) = last.filter(is_open).ok_or(Reason::OutOfOrder)?;
        let user = Bytes::copy_from_slice(self.who.user.as_str().as_bytes());
        item.after = Some(Box::new(Predecessor { user, client_id }));
        Ok(())
    }
}
