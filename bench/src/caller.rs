//! Unary calls of the public API, as a user or as the app's backend.

use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use stentor_client::UserId;
use stentor_proto::{
    method::{Method, messages, users},
    v1::{self, BatchSend, SendBatchRequest},
};
use stentor_transport::{
    Address,
    grpc::{self, Channel},
    unary,
};
use tonic::{Code, body::Body, metadata::MetadataMap};
use tower::ServiceExt;

use crate::{BenchError, Target};

/// The most items of one `SendBatch`.
pub(crate) const BATCH: usize = 500;
const ATTEMPTS: usize = 40;
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// One connection with one token.
#[derive(Debug, Clone)]
pub(crate) struct Caller {
    pub(crate) channel: Channel,
    pub(crate) metadata: MetadataMap,
}

pub(crate) fn gateway(target: &Target) -> Result<Address, BenchError> {
    target.gateways().into_iter().next().ok_or_else(|| BenchError::cluster("the cluster has no gateway"))
}

impl Caller {
    pub(crate) fn new(target: &Target, address: Address, token: &str) -> Result<Self, BenchError> {
        let mut metadata = MetadataMap::new();
        metadata.insert("authorization", format!("Bearer {token}").parse().map_err(BenchError::cluster)?);
        Ok(Self { channel: grpc::slow_channel(address, &target.tls).map_err(BenchError::cluster)?, metadata })
    }

    pub(crate) fn admin(target: &Target) -> Result<Self, BenchError> {
        Self::new(target, gateway(target)?, &target.admin_token()?)
    }

    /// A user whose connection is open, so that no measured call pays for the handshake.
    pub(crate) async fn user(target: &Target, user: &str) -> Result<Self, BenchError> {
        let token = |user| target.token(&UserId::new(user).map_err(BenchError::cluster)?, "bench");
        // Another user's call reads none of the measured rows.
        let other = Self::new(target, gateway(target)?, &token("nobody")?)?;
        other.call::<users::CountUnread>(&v1::CountUnreadRequest::default()).await?;
        Ok(Self { channel: other.channel, ..Self::new(target, gateway(target)?, &token(user)?)? })
    }

    /// Calls a method, with retries while the cluster is busy.
    pub(crate) async fn call<M: Method>(&self, request: &M::Request) -> Result<M::Response, BenchError> {
        let mut attempt = 1;
        loop {
            let status = match unary::call::<M>(self.channel.clone(), self.metadata.clone(), request).await {
                Ok(response) => return Ok(response),
                Err(status) => status,
            };
            let is_busy = matches!(status.code(), Code::ResourceExhausted | Code::Unavailable | Code::DeadlineExceeded);
            if !is_busy || attempt == ATTEMPTS {
                return Err(BenchError::Cluster(format!("{} failed: {}", M::PATH, status.message())));
            }
            attempt += 1;
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Makes one call with JSON.
    pub(crate) async fn post(&self, path: &str, body: &serde_json::Value) -> Result<http::Response<Body>, BenchError> {
        let mut request = http::Request::post(path).body(Body::new(body.to_string())).map_err(BenchError::cluster)?;
        *request.headers_mut() = self.metadata.clone().into_headers();
        request.headers_mut().insert(http::header::CONTENT_TYPE, http::HeaderValue::from_static("application/json"));
        self.channel.clone().oneshot(request).await.map_err(BenchError::cluster)
    }

    /// Sends a batch of `(sender, conversation, text)`, and repeats it until no item is refused.
    pub(crate) async fn send_all(
        &self,
        client_id: String,
        messages: impl Iterator<Item = (String, String, String)>,
    ) -> Result<(), BenchError> {
        let item = |(sender, conversation, text)| BatchSend {
            sender,
            message: Some(v1::Send { conversation, text, ..Default::default() }),
        };
        let request = SendBatchRequest { sends: messages.map(item).collect(), client_id, ..Default::default() };
        for _ in 0..ATTEMPTS {
            if self.call::<messages::SendBatch>(&request).await?.refused == 0 {
                return Ok(());
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        Err(BenchError::Cluster(format!("messages of the batch {} were refused", request.client_id)))
    }
}

/// The request with which a backend creates a group. Its first participant owns it.
pub(crate) fn group(conversation: String, participants: Vec<String>) -> v1::CreateRequest {
    v1::CreateRequest {
        client_id: conversation.clone(),
        conversation,
        kind: v1::ConversationKind::Group.into(),
        roles: participants.iter().take(1).map(|owner| (owner.clone(), v1::Role::Owner.into())).collect(),
        participants,
        without_caller: true,
        ..Default::default()
    }
}

/// Runs `task` for each number, `at_once` at a time.
pub(crate) async fn for_each(
    numbers: impl Iterator<Item = usize>,
    at_once: usize,
    task: impl AsyncFn(usize) -> Result<(), BenchError>,
) -> Result<(), BenchError> {
    stream::iter(numbers).map(Ok).try_for_each_concurrent(at_once, |number| task(number)).await
}
