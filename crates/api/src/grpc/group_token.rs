//! Serves `Feed/Pull` and `Feed/Ack` for a consumer group's token, which is no JWT and stands for no user.

use stentor_proto::v1::{AckRequest, AckResponse, PullRequest, PullResponse, Refusal};
use stentor_transport::status::from_refusal;
use tonic::{Request, Response, Status, codegen::http::HeaderMap};

use super::bearer;
use crate::{Handlers, handlers::groups::token::PREFIX};

/// Whether a request carries such a token.
pub(super) fn is_in(headers: &HeaderMap) -> bool {
    let value = headers.get("authorization").and_then(|value| value.to_str().ok()).unwrap_or_default();
    value.split_once(' ').is_some_and(|(_, token)| token.trim().starts_with(PREFIX))
}

pub(super) async fn pull(handlers: &Handlers, request: Request<PullRequest>) -> Result<Response<PullResponse>, Status> {
    let (token, request) = (bearer(request.metadata()).unwrap_or_default().to_owned(), request.into_inner());
    let served = async {
        let app = handlers.verify_group_token(&token, &request.group).await?;
        let pulled = Box::pin(handlers.pull(&app, &request)).await?;
        // The token may have been replaced while the call waited.
        handlers.verify_group_token(&token, &request.group).await?;
        Ok::<_, Refusal>(pulled)
    };
    served.await.map(Response::new).map_err(|refusal| from_refusal(&refusal))
}

pub(super) async fn ack(handlers: &Handlers, request: Request<AckRequest>) -> Result<Response<AckResponse>, Status> {
    let (token, request) = (bearer(request.metadata()).unwrap_or_default().to_owned(), request.into_inner());
    let served = async {
        let app = handlers.verify_group_token(&token, &request.group).await?;
        Box::pin(handlers.ack(&app, request)).await
    };
    served.await.map(Response::new).map_err(|refusal| from_refusal(&refusal))
}
