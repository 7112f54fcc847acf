//! Calls any unary method of the API on the device's connection.
//!
//! Each service is a module with a marker type per method. The messages are `#[non_exhaustive]`, because later releases
//! add fields: start from `default()` and assign the fields that you need.
//!
//! ```no_run
//! # async fn show(client: stentor_client::Client) -> Result<(), stentor_client::ClientError> {
//! use stentor_client::rpc::{ShowRequest, conversations::Show};
//!
//! let mut request = ShowRequest::default();
//! request.conversation = "general".into();
//! println!("{} participants", client.call::<Show>(request).await?.participants);
//! # Ok(()) }
//! ```

use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use stentor_proto::{
    backoff::{Backoff, Draws},
    method::{self, Retry as RetryClass},
    v1::{request::Call, response},
};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep, timeout_at},
};

pub use self::generated::*;
use crate::{
    Client, ClientError,
    error::Result,
    shared::{Command, Reply},
};

#[allow(missing_docs, clippy::all, clippy::too_many_lines, rustdoc::all)]
mod generated {
    include!(concat!(env!("OUT_DIR"), "/stentor.v1.rs"));
}

include!(concat!(env!("OUT_DIR"), "/methods.rs"));

const RETRY_BACKOFF: Backoff = Backoff { first_ms: 50, max_ms: 1_000 };

/// A method that [`Client::call`] accepts.
pub trait Method: method::Method {
    /// The request message.
    type Input: Message;
    /// The response message.
    type Output: Message + Default;
}

impl Client {
    /// Calls a method and waits for its response, for at most [`Builder::request_timeout`](crate::Builder::request_timeout).
    ///
    /// After a retryable refusal or a lost connection, the call is retried if the method's retry class makes that safe.
    /// An empty `client_id` is filled with a random idempotency key, which every attempt reuses.
    ///
    /// # Errors
    /// [`ClientError::Unknown`] if the call may have taken effect.
    pub async fn call<M: Method>(&self, request: M::Input) -> Result<M::Output> {
        transcode(&self.request::<M>(transcode(&request)?).await?)
    }

    /// [`Client::call`] with the message types of `stentor-proto`, which must not appear in the SDK's interface.
    pub(crate) async fn request<M: method::Method>(&self, mut request: M::Request) -> Result<M::Response> {
        let host = &self.shared.host;
        M::fill_key(&mut request, || format!("{:032x}", host.random::<u128>()), host.wall_ms());
        let conversation = M::conversation(&request).map(str::to_owned);
        let result = self.route(M::into_call(request), M::RETRY, conversation).await?;
        M::from_result(result).ok_or_else(|| ClientError::Damaged("the response belongs to another method".into()))
    }

    /// Passes a call to the device store, if there is one.
    #[cfg_attr(not(feature = "store"), allow(unused_variables))]
    async fn route(&self, call: Call, class: RetryClass, conversation: Option<String>) -> Result<response::Result> {
        #[cfg(feature = "store")]
        match &self.store {
            Some(store) => return Box::pin(store.request(self, call, class, conversation)).await,
            None if self.is_local => return Err(crate::store::not_stored()),
            None => {}
        }
        self.attempt(call, class).await
    }

    /// One attempt of a call.
    async fn once(&self, call: Box<Call>) -> Result<Reply> {
        #[cfg(feature = "store")]
        if let Some(layer) = self.layer() {
            return if self.commands.is_closed() { Err(self.over()) } else { Ok(layer.call(*call).await) };
        }
        let (reply, answer) = oneshot::channel();
        self.command(Command::Request { call, reply }).await?;
        Ok(answer.await.unwrap_or(Reply::Lost { maybe_done: true }))
    }

    /// The retry loop. It is not generic, so that it is compiled once.
    pub(crate) async fn attempt(&self, call: Call, class: RetryClass) -> Result<response::Result> {
        let until = Instant::now() + self.request_timeout;
        let mut draws = Draws::new(self.shared.host.random());
        let (once, mut in_doubt) = (class == RetryClass::Unspecified, false);
        let retries = &self.shared.retries;
        retries.first_attempt();
        for attempt in 0.. {
            let began = Instant::now();
            let Ok(reply) = timeout_at(until, self.once(Box::new(call.clone()))).await else { break };
            in_doubt |= class != RetryClass::Read && matches!(reply, Ok(Reply::Lost { maybe_done: true }));
            let wait = Duration::from_millis(RETRY_BACKOFF.wait_ms(attempt, &mut draws));
            match reply {
                Err(_) | Ok(Reply::Lost { .. }) if in_doubt && self.shared.is_closed() => {
                    return Err(ClientError::Unknown("the session ended before the answer came".into()));
                }
                Ok(Reply::Lost { .. }) if self.shared.is_closed() => return Err(self.over()),
                Err(error) => return Err(error),
                Ok(Reply::Answer(Ok(result))) => {
                    retries.record(None, began.elapsed());
                    return Ok(result);
                }
                Ok(Reply::Answer(Err(refusal))) => {
                    in_doubt |= refusal.reason == crate::Reason::OutcomeUnknown.code();
                    let wait = wait + retries.record(Some(&refusal), began.elapsed());
                    let is_retried = refusal.retryable
                        && !once
                        && tokio::select! {
                            biased;
                            is_admitted = retries.wait(wait, Some(until), &mut draws) => is_admitted,
                            // The next attempt reports the end of the session.
                            () = self.commands.closed() => true,
                        };
                    // A refusal says nothing about an earlier attempt, which may even be its cause.
                    match (is_retried, in_doubt) {
                        (true, _) => {}
                        (false, true) => return Err(ClientError::Unknown(refusal.message)),
                        (false, false) => return Err(ClientError::Refused(refusal.into())),
                    }
                }
                Ok(Reply::Full(full)) => return Err(full.into()),
                Ok(Reply::Lost { .. }) if in_doubt && once => {
                    return Err(ClientError::Unknown("the connection ended before the answer came".into()));
                }
                Ok(Reply::Lost { .. }) => sleep(wait).await,
            }
        }
        Err(ClientError::Unknown(format!("no answer within {} ms", self.request_timeout.as_millis())))
    }
}

/// Converts between two types that were generated from the same message.
fn transcode<B: Message + Default>(message: &impl Message) -> Result<B> {
    B::decode(Bytes::from(message.encode_to_vec())).map_err(|error| ClientError::Damaged(error.to_string()))
}

/// Short for `Default::default()`. Requests end with `..default()`, so that a new field needs no change here.
pub(crate) fn default<T: Default>() -> T {
    T::default()
}
