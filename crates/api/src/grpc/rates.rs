//! Charges gRPC and JSON requests to their caller's rates.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use stentor_control::rate_limit::{Class, Cost, Limited, Payer};
use stentor_engine::meta::rates::Meter;
use stentor_proto::{
    Message,
    ids::{AppId, UserId},
    v1::Send,
};
use stentor_transport::{
    status::{RETRY_PUSHBACK, from_refusal},
    token::Caller,
};
use tokio::time::sleep;
use tonic::{Status, Streaming};

use super::Answers;
use crate::{Budget, Handlers};

/// A waiting stream checks again after this time, since the app's rates can change.
const MAX_WAIT_MS: u64 = 1_000;

/// Charges one request.
pub(super) fn admit(handlers: &Handlers, caller: &Caller, cost: Cost) -> Result<(), Status> {
    Budget::of_caller(&*handlers.cluster, caller).try_admit(cost).map_err(|limited| refused(handlers, limited))
}

/// Refuses a request whose caller cannot pay even this much, and charges nothing.
pub(super) fn check(handlers: &Handlers, caller: &Caller, cost: Cost) -> Result<(), Status> {
    Budget::of_caller(&*handlers.cluster, caller).check(cost).map_err(|limited| refused(handlers, limited))
}

/// Charges a call with a consumer group's token like one of a backend.
pub(super) fn admit_group(handlers: &Handlers, app: &AppId, group: &str) -> Result<(), Status> {
    let user = UserId::from_field("group", format!("feed-{group}")).map_err(|refusal| from_refusal(&refusal))?;
    let payer = Payer { app, user: &user, class: Class::Backend, device: None };
    let admitted = Budget::of_device(&*handlers.cluster, payer).try_admit(Cost::of(Meter::Calls, 1));
    admitted.map_err(|limited| refused(handlers, limited))
}

/// The transport recognizes a flood by the `retry-after` of its refusals.
fn refused(handlers: &Handlers, limited: Limited) -> Status {
    let mut status = from_refusal(&limited.refusal(handlers.cluster.host().wall_ms()));
    status.metadata_mut().insert("retry-after", limited.wait_ms.div_ceil(1_000).into());
    status.metadata_mut().insert(RETRY_PUSHBACK, limited.wait_ms.into());
    status
}

/// Slows a stream of sends down to its caller's rates. Refusing some of them instead would let later ones overtake.
pub(super) fn paced(handlers: Handlers, caller: Caller, sends: Streaming<Send>) -> Answers<Send> {
    let paced = stream::unfold(Box::new((handlers, caller, sends)), move |mut state| async move {
        let (handlers, caller, sends) = &mut *state;
        let send = sends.next().await?;
        while let Ok(send) = &send {
            let cost = Cost::send(send.encoded_len());
            let admitted = Budget::of_caller(&*handlers.cluster, caller).try_admit(cost);
            let Err(limited) = admitted else { break };
            sleep(Duration::from_millis(limited.wait_ms.min(MAX_WAIT_MS))).await;
        }
        Some((send, state))
    });
    Box::pin(paced)
}
