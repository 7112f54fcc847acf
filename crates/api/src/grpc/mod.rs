//! The services of `stentor.v1` that every node serves: each call's token, then the call.

mod send_stream;

use std::pin::Pin;

use futures_util::{Stream, StreamExt, stream};
use stentor_engine::limits;
use stentor_proto::{
    internal::change_participant::Change,
    reason::Reason,
    v1::{
        AnswerApplicantRequest, BlockRequest, BlockResponse, Conversation, CountReceiptsRequest, CountReceiptsResponse,
        CreateLinkRequest, CreateLinkResponse, CreateRequest, CreateResponse, CursorsMoved, DeleteRequest, EditRequest,
        EndPollRequest, ExplainRequest, ExplainResponse, Gateway, GetPresenceRequest, GetPresenceResponse,
        GetProfilesRequest, GetProfilesResponse, HistoryRequest, HistoryResponse, JoinRequest, JoinResponse,
        ListApplicantsRequest, ListApplicantsResponse, ListBansRequest, ListBansResponse, ListBlockedRequest,
        ListBlockedResponse, ListDevicesRequest, ListDevicesResponse, ListLinksRequest, ListLinksResponse,
        ListParticipantsRequest, ListParticipantsResponse, ListRequest, ListResponse, ListScheduledRequest,
        ListScheduledResponse, LocateRequest, LocateResponse, MoveCursors, ParticipantRequest, ParticipantResponse,
        PinRequest, ReactRequest, ReadThreadRequest, ReadThreadResponse, Refusal, RelateResponse, RemoveDeviceRequest,
        RemoveDeviceResponse, RestrictRequest, RevokeLinkRequest, ScheduleRequest, ScheduleResponse, Send, SendAnswer,
        SendStateRequest, SendStateResponse, Sent, SetPermissionsRequest, SetPresenceRequest, SetPresenceResponse,
        SetViewRequest, SetViewResponse, ShowRequest, SubscribeRequest, SubscribeResponse, UnscheduleRequest,
        UnscheduleResponse, UpdateProfileRequest, UpdateProfileResponse, UpdateRequest, UpdateResponse, VoteRequest,
        conversations_server::Conversations, gateways_server::Gateways, messages_server::Messages,
        presence_server::Presence, users_server::Users,
    },
};
use stentor_transport::{connect::ReadsJson, status::from_refusal, token::Caller};
use tonic::{Request, Response, Status, Streaming, metadata::MetadataMap};

use crate::{Cluster, Handlers, event};

/// Gateways that one answer names.
const GATEWAYS: usize = 8;

/// What a stream of a service gives.
pub type Answers<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + std::marker::Send>>;

/// The services over a cluster; cheap to clone.
#[derive(Debug, Clone)]
pub struct Api<C> {
    handlers: Handlers<C>,
}

impl<C: Cluster> Api<C> {
    /// Services of these calls.
    pub fn new(handlers: Handlers<C>) -> Self {
        Self { handlers }
    }

    /// The caller and what he wants.
    fn open<T>(&self, request: Request<T>) -> Result<(Caller, T), Status> {
        Ok((caller(self.handlers.cluster(), request.metadata())?, request.into_inner()))
    }

    async fn change(
        &self,
        request: Request<ParticipantRequest>,
        change: Change,
    ) -> Result<Response<ParticipantResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.change(&claims, request, change).await)
    }
}

/// A stream that ends with its caller's token.
pub fn while_good<T: std::marker::Send + 'static>(
    cluster: &impl Cluster,
    caller: Caller,
    told: Answers<T>,
) -> Answers<T> {
    let cluster = cluster.clone();
    let over = async move { from_refusal(&cluster.disowned(&caller).await) };
    let state = Some((told, Box::pin(over)));
    Box::pin(stream::unfold(state, async |state| {
        let (mut told, mut over) = state?;
        tokio::select! {
            biased;
            refused = &mut over => Some((Err(refused), None)),
            next = told.next() => Some((next?, Some((told, over)))),
        }
    }))
}

/// Whose token a call carries.
///
/// # Errors
/// The refusal, as the caller gets it.
pub fn caller<C: Cluster>(cluster: &C, metadata: &MetadataMap) -> Result<Caller, Status> {
    let token = bearer(metadata).ok_or_else(|| from_refusal(&Reason::Unauthenticated.refusal()))?;
    cluster.caller(token).map_err(|refusal| from_refusal(&refusal))
}

fn bearer(metadata: &MetadataMap) -> Option<&str> {
    let value = metadata.get("authorization")?.to_str().ok()?;
    let (scheme, token) = value.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

fn told<T>(result: Result<T, Refusal>) -> Result<Response<T>, Status> {
    result.map(Response::new).map_err(|refusal| from_refusal(&refusal))
}

/// A stream that has begun. Something comes at once: if that is a refusal, the call was refused and not the stream.
async fn begun<T: std::marker::Send + 'static>(
    mut told: impl Stream<Item = Result<T, Refusal>> + Unpin + std::marker::Send + 'static,
) -> Result<Response<Answers<T>>, Status> {
    let refused = |refusal: Refusal| from_refusal(&refusal);
    let first = told.next().await.transpose().map_err(refused)?;
    Ok(Response::new(Box::pin(stream::iter(first.map(Ok)).chain(told.map(move |told| told.map_err(refused))))))
}

#[tonic::async_trait]
impl<C: Cluster> Conversations for Api<C> {
    async fn create(&self, request: Request<CreateRequest>) -> Result<Response<CreateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.create(&claims, request).await)
    }

    async fn add_participant(
        &self,
        request: Request<ParticipantRequest>,
    ) -> Result<Response<ParticipantResponse>, Status> {
        self.change(request, Change::Add).await
    }

    async fn remove_participant(
        &self,
        request: Request<ParticipantRequest>,
    ) -> Result<Response<ParticipantResponse>, Status> {
        self.change(request, Change::Remove).await
    }

    async fn change_role(&self, request: Request<ParticipantRequest>) -> Result<Response<ParticipantResponse>, Status> {
        self.change(request, Change::Role).await
    }

    async fn show(&self, request: Request<ShowRequest>) -> Result<Response<Conversation>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.show(&claims, request).await)
    }

    async fn list(&self, request: Request<ListRequest>) -> Result<Response<ListResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.list(&claims, request, usize::MAX).await)
    }

    async fn update(&self, request: Request<UpdateRequest>) -> Result<Response<UpdateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.update(&claims, request).await)
    }

    async fn list_participants(
        &self,
        request: Request<ListParticipantsRequest>,
    ) -> Result<Response<ListParticipantsResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.list_participants(&claims, request).await)
    }

    async fn set_permissions(
        &self,
        request: Request<SetPermissionsRequest>,
    ) -> Result<Response<UpdateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.set_permissions(&claims, request).await)
    }

    async fn restrict(&self, request: Request<RestrictRequest>) -> Result<Response<UpdateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.restrict(&claims, request).await)
    }

    async fn list_bans(&self, request: Request<ListBansRequest>) -> Result<Response<ListBansResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.list_bans(&claims, request).await)
    }

    async fn create_link(&self, request: Request<CreateLinkRequest>) -> Result<Response<CreateLinkResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.create_link(&claims, request).await)
    }

    async fn list_links(&self, request: Request<ListLinksRequest>) -> Result<Response<ListLinksResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.list_links(&claims, request).await)
    }

    async fn revoke_link(&self, request: Request<RevokeLinkRequest>) -> Result<Response<UpdateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.revoke_link(&claims, request).await)
    }

    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.join(&claims, request).await)
    }

    async fn list_applicants(
        &self,
        request: Request<ListApplicantsRequest>,
    ) -> Result<Response<ListApplicantsResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.list_applicants(&claims, request).await)
    }

    async fn answer_applicant(
        &self,
        request: Request<AnswerApplicantRequest>,
    ) -> Result<Response<UpdateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.answer_applicant(&claims, request).await)
    }

    async fn explain(&self, request: Request<ExplainRequest>) -> Result<Response<ExplainResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.explain(&claims, request).await)
    }
}

#[tonic::async_trait]
impl<C: Cluster> Messages for Api<C> {
    async fn send(&self, request: Request<Send>) -> Result<Response<Sent>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.send(&claims, request).await)
    }

    type SendStreamStream = Answers<SendAnswer>;

    async fn send_stream(&self, request: Request<Streaming<Send>>) -> Result<Response<Self::SendStreamStream>, Status> {
        let (caller, sends) = self.open(request)?;
        let answers = send_stream::answers(self.handlers.clone(), caller.claims.clone(), sends);
        Ok(Response::new(while_good(self.handlers.cluster(), caller, answers)))
    }

    async fn edit(&self, request: Request<EditRequest>) -> Result<Response<RelateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.edit(&claims, request).await)
    }

    async fn delete(&self, request: Request<DeleteRequest>) -> Result<Response<RelateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.delete(&claims, request).await)
    }

    async fn pin(&self, request: Request<PinRequest>) -> Result<Response<RelateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.pin(&claims, request).await)
    }

    async fn vote(&self, request: Request<VoteRequest>) -> Result<Response<RelateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.vote(&claims, request).await)
    }

    async fn end_poll(&self, request: Request<EndPollRequest>) -> Result<Response<RelateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.end_poll(&claims, request).await)
    }

    async fn schedule(&self, request: Request<ScheduleRequest>) -> Result<Response<ScheduleResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.schedule(&claims, request).await)
    }

    async fn unschedule(&self, request: Request<UnscheduleRequest>) -> Result<Response<UnscheduleResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.unschedule(&claims, request).await)
    }

    async fn read_thread(&self, request: Request<ReadThreadRequest>) -> Result<Response<ReadThreadResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.read_thread(&claims, request).await)
    }

    async fn count_receipts(
        &self,
        request: Request<CountReceiptsRequest>,
    ) -> Result<Response<CountReceiptsResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.count_receipts(&claims, request).await)
    }

    async fn list_scheduled(
        &self,
        request: Request<ListScheduledRequest>,
    ) -> Result<Response<ListScheduledResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.list_scheduled(&claims, request).await)
    }

    async fn react(&self, request: Request<ReactRequest>) -> Result<Response<RelateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.react(&claims, request).await)
    }

    async fn history(&self, request: Request<HistoryRequest>) -> Result<Response<HistoryResponse>, Status> {
        let reads_json = request.extensions().get::<ReadsJson>().is_some();
        let (claims, request) = self.open(request)?;
        let conversation = request.conversation.clone();
        let mut page = match self.handlers.history(&claims, request, limits::PAGE_BYTES).await {
            Ok(page) => page,
            Err(refusal) => return Err(from_refusal(&refusal)),
        };
        let events = event::of_page(claims.app.as_str(), &conversation, &page);
        page.events = events.map_err(|refusal| from_refusal(&refusal))?;
        if reads_json {
            // They say the same, and nobody should have to read them out of base64.
            page.items.clear();
            page.related.clear();
        }
        Ok(Response::new(page))
    }

    async fn get_send_state(&self, request: Request<SendStateRequest>) -> Result<Response<SendStateResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.send_state(&claims, request).await)
    }

    type SubscribeStream = Answers<SubscribeResponse>;

    async fn subscribe(&self, request: Request<SubscribeRequest>) -> Result<Response<Self::SubscribeStream>, Status> {
        let (caller, request) = self.open(request)?;
        begun(self.handlers.cluster().subscribe(&caller, &request).map_err(|refusal| from_refusal(&refusal))?).await
    }
}

#[tonic::async_trait]
impl<C: Cluster> Presence for Api<C> {
    async fn get(&self, request: Request<GetPresenceRequest>) -> Result<Response<GetPresenceResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.presence(&claims, request).await)
    }

    async fn set(&self, request: Request<SetPresenceRequest>) -> Result<Response<SetPresenceResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.set_presence(&claims, request).await)
    }

    type WatchStream = Answers<GetPresenceResponse>;

    async fn watch(&self, request: Request<GetPresenceRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let (caller, request) = self.open(request)?;
        let changes = begun(self.handlers.watch_presence(&caller, request)).await?.into_inner();
        Ok(Response::new(while_good(self.handlers.cluster(), caller, changes)))
    }
}

#[tonic::async_trait]
impl<C: Cluster> Gateways for Api<C> {
    /// Without a token: a device needs it before it has anything else.
    async fn locate(&self, request: Request<LocateRequest>) -> Result<Response<LocateResponse>, Status> {
        let found = self.handlers.cluster().gossip().locate(&request.into_inner().zone, GATEWAYS, true);
        let gateways = found.into_iter().map(|card| Gateway { address: card.devices, zone: card.zone });
        Ok(Response::new(LocateResponse { gateways: gateways.collect() }))
    }
}

#[tonic::async_trait]
impl<C: Cluster> Users for Api<C> {
    async fn move_cursors(&self, request: Request<MoveCursors>) -> Result<Response<CursorsMoved>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.move_cursors(&claims, request).await)
    }

    async fn list_devices(
        &self,
        request: Request<ListDevicesRequest>,
    ) -> Result<Response<ListDevicesResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.list_devices(&claims, request).await)
    }

    async fn remove_device(
        &self,
        request: Request<RemoveDeviceRequest>,
    ) -> Result<Response<RemoveDeviceResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.remove_device(&claims, request).await)
    }

    async fn update_profile(
        &self,
        request: Request<UpdateProfileRequest>,
    ) -> Result<Response<UpdateProfileResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.update_profile(&claims, request).await)
    }

    async fn get_profiles(
        &self,
        request: Request<GetProfilesRequest>,
    ) -> Result<Response<GetProfilesResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.profiles(&claims, request, limits::PAGE_BYTES).await)
    }

    async fn set_view(&self, request: Request<SetViewRequest>) -> Result<Response<SetViewResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.set_view(&claims, request).await)
    }

    async fn block(&self, request: Request<BlockRequest>) -> Result<Response<BlockResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.block(&claims, request).await)
    }

    async fn list_blocked(
        &self,
        request: Request<ListBlockedRequest>,
    ) -> Result<Response<ListBlockedResponse>, Status> {
        let (claims, request) = self.open(request)?;
        told(self.handlers.list_blocked(&claims, request).await)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bearer_token_is_one() {
        let mut metadata = MetadataMap::new();
        assert_eq!(bearer(&metadata), None);
        for (value, expected) in
            [("Bearer abc", Some("abc")), ("bearer  abc", Some("abc")), ("Basic abc", None), ("x", None)]
        {
            metadata.insert("authorization", value.parse().unwrap());
            assert_eq!(bearer(&metadata), expected, "{value}");
        }
    }
}
