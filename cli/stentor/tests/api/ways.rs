//! The transports of an RPC: HTTP with JSON, gRPC, and the SDK over QUIC and WebSocket. All take and return the
//! messages as JSON, so that responses can be compared.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use http_body_util::{BodyExt, Full};
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, ReflectMessage, prost::Message as _};
use serde_json::{Value, json};
use stentor_client::{
    Client, ClientError, Create, EventKind, History, Message, SendOptions, Seq, Status as Shown, View, rpc,
};
use stentor_proto::{
    DESCRIPTORS,
    ids::{BadId, ClientId, ConversationId, Epoch, UserId, Version},
    reason::Reason,
    v1,
};
use stentor_transport::{grpc::Channel, status};
use tonic::{
    Status,
    body::Body,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    codegen::http,
};
use tower::ServiceExt;

use super::{
    access,
    event::event,
    frames::{self, Frames},
};
use crate::support::{DEADLINE, with_token};

/// An answer, or the reason of a refusal.
pub(crate) type Answer = Result<Value, String>;

/// One caller's way.
#[allow(clippy::large_enum_variant, reason = "there are eight")]
pub(crate) enum Way {
    Http(Channel, String),
    Grpc(Channel, String),
    /// The SDK's own functions.
    Sdk(Client),
    /// The frames beneath them.
    Frames(Frames),
}

impl Way {
    /// `call` is the path of the call without `/stentor.v1.`.
    pub(crate) async fn call(&self, call: &str, request: &Value) -> Answer {
        match self {
            Self::Http(channel, token) => http(channel, token, call, request).await,
            Self::Grpc(channel, token) => grpc(channel.clone(), token, call, request).await,
            Self::Sdk(client) if call.starts_with("Calls/") => {
                Box::pin(super::rtc::by_sdk(client, call, request)).await
            }
            Self::Sdk(client) => sdk(client, call, request).await,
            Self::Frames(frames) => frames.call(call, request).await,
        }
    }

    /// A call that must succeed.
    pub(crate) async fn ok(&self, call: &str, request: Value) -> Value {
        self.call(call, &request).await.unwrap_or_else(|reason| panic!("{call} {request}: {reason}"))
    }

    /// Whether the way has this call, and words for all of this request.
    pub(crate) fn has(&self, call: &str, request: &Value) -> bool {
        let of_sdk = "Create AddParticipant RemoveParticipant Show List ListParticipants Update Send React Edit Delete Pin \
                      Vote EndPoll History GetSendState Get Set UpdateProfile GetProfiles SetView Block ListBlocked \
                      ReadThread CountReceipts ChangeRole ListReactions Inbox CountUnread";
        let is_said = |(of, field): &(&str, &str)| !call.ends_with(of) || request[field].is_null();
        match self {
            Self::Sdk(_) if call.starts_with("Calls/") => true,
            Self::Sdk(_) if ["Files/", "Cards/", "Payments/"].iter().any(|it| call.starts_with(it)) => false,
            Self::Sdk(_) => {
                of_sdk.split(' ').chain(access::CALLS).any(|known| Some(known) == call.rsplit('/').next())
                    && UNSAID.iter().all(is_said)
                    // It always takes deleted messages as events, and has one content for a message.
                    && request["withDeleted"] != false
                    && (request["text"].is_null() || request["body"].is_null())
            }
            Self::Frames(_) => frames::has(call),
            _ => true,
        }
    }
}

/// Calls of the SDK, and fields that it has no words for.
const UNSAID: [(&str, &str); 13] = [
    ("/ChangeRole", "expectVersion"),
    ("/Create", "firstTryMs"),
    ("/AddParticipant", "expectVersion"),
    ("/RemoveParticipant", "expectVersion"),
    ("/Update", "clientId"),
    ("/History", "held"),
    ("/SetView", "hidden"),
    ("Conversations/Delete", "conversation"),
    ("/Create", "withoutCaller"),
    ("/Create", "roles"),
    ("/Create", "details"),
    ("/Create", "permissions"),
    ("/Edit", "fields"),
];

/// Repeats a call until its answer is as wanted: nodes follow the meta shard a moment later.
pub(crate) async fn until(way: &Way, call: &str, request: Value, wanted: impl Fn(&Answer) -> bool) -> Answer {
    let deadline = Instant::now() + DEADLINE;
    loop {
        let answer = way.call(call, &request).await;
        if wanted(&answer) {
            return answer;
        }
        assert!(Instant::now() < deadline, "{call} {request} stays at {answer:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Posts JSON; the response as it comes, if the node answers.
pub(crate) async fn post(channel: &Channel, token: &str, call: &str, request: &Value) -> Option<http::Response<Body>> {
    post_to(channel, token, &format!("/stentor.v1.{call}"), request).await
}

/// What a health check is told of a service.
pub(crate) async fn health(channel: &Channel, service: &str) -> Value {
    let path = "/grpc.health.v1.Health/Check";
    let response = post_to(channel, "", path, &json!({ "service": service })).await.expect("the node answers");
    serde_json::from_slice(&response.into_body().collect().await.unwrap().to_bytes()).unwrap()
}

async fn post_to(channel: &Channel, token: &str, path: &str, request: &Value) -> Option<http::Response<Body>> {
    let request = http::Request::post(path)
        .header("content-type", "application/json")
        .header("authorization", format!("Bearer {token}"))
        .body(Body::new(Full::from(request.to_string())))
        .unwrap();
    channel.clone().oneshot(request).await.ok()
}

async fn http(channel: &Channel, token: &str, call: &str, request: &Value) -> Answer {
    let response = post(channel, token, call, request).await.expect("the node answers");
    let fine = response.status().is_success();
    let body = response.into_body().collect().await.unwrap().to_bytes();
    let body: Value = serde_json::from_slice(&body).unwrap();
    let message = body["message"].as_str().unwrap_or_default();
    let reason = body["details"][0]["debug"]["reason"].as_str().map(|reason| specific(reason, message));
    if fine { Ok(body) } else { Err(reason.unwrap_or_else(|| body.to_string())) }
}

/// The reason of a refusal. If the text is generic it is appended, so that the case fails: a refusal of invalid input must
/// name a field as JSON spells it, and one for a limit must have a number.
pub(crate) fn specific(reason: &str, message: &str) -> String {
    let is_field = |quoted: &str| {
        let name = quoted.split(['[', '.']).next().unwrap();
        pool().all_messages().any(|message| message.fields().any(|field| field.json_name() == name))
    };
    let of_limit = reason.starts_with("TOO_MANY_") || ["BODY_TOO_LARGE", "CURSOR_BEYOND_HEAD"].contains(&reason);
    let of_input = reason.starts_with("BAD_") || reason.contains("BODY") || reason == "MALFORMED";
    let names_field = message.split('`').skip(1).step_by(2).any(is_field) || message.contains("a new id");
    let is_generic = of_input && !names_field || of_limit && !message.contains(|c: char| c.is_ascii_digit());
    if is_generic || message.len() > 500 { format!("{reason} with the text: {message}") } else { reason.to_owned() }
}

/// All public messages and calls.
pub(crate) fn pool() -> &'static DescriptorPool {
    static POOL: LazyLock<DescriptorPool> = LazyLock::new(|| DescriptorPool::decode(DESCRIPTORS).unwrap());
    &POOL
}

pub(crate) fn read<T: v1_named::Named>(request: &Value) -> T {
    let of = pool().get_message_by_name(T::NAME).unwrap();
    DynamicMessage::deserialize(of, request.clone()).unwrap().transcode_to().unwrap()
}

/// A message as JSON.
pub(crate) fn named<T: v1_named::Named>(message: &T) -> Value {
    let of = pool().get_message_by_name(T::NAME).unwrap();
    let message = DynamicMessage::decode(of, &message.encode_to_vec()[..]).unwrap();
    debug_assert_eq!(message.descriptor().full_name(), T::NAME);
    serde_json::to_value(message).unwrap()
}

/// The names that messages have in their proto files.
pub(crate) mod v1_named {
    use stentor_client::rpc;
    use stentor_proto::{Message, v1};

    pub(crate) trait Named: Message + Default {
        const NAME: &'static str;
    }

    macro_rules! named {
        ($from:ident: $($name:ident)*) => {
            $(impl Named for $from::$name { const NAME: &'static str = concat!("stentor.v1.", stringify!($name)); })*
        };
    }

    named! {
        stentor_client: Conversation ListResponse ListParticipantsResponse ListBansResponse CreateLinkResponse JoinResponse
        ListApplicantsResponse ListBlockedResponse
    }

    named! { rpc: ListReactionsRequest ListReactionsResponse InboxRequest InboxResponse UnreadTotal }

    named! {
        rpc: StartCallRequest JoinCallRequest RenewCallRequest DeclineCallRequest LeaveCallRequest EndCallRequest GetCallRequest
        JoinCallResponse CallResponse
    }

    named! {
        v1: CreateRequest CreateResponse ParticipantRequest ParticipantResponse ShowRequest Conversation ListRequest
        ListResponse Send Sent HistoryRequest SendStateRequest SendStateResponse GetPresenceRequest
        GetPresenceResponse SetPresenceRequest SetPresenceResponse ReactRequest EditRequest DeleteRequest PinRequest VoteRequest EndPollRequest RelateResponse
        UpdateRequest UpdateResponse HistoryResponse
        ListParticipantsRequest ListParticipantsResponse
        SetPermissionsRequest RestrictRequest ListBansResponse CreateLinkRequest CreateLinkResponse ListLinksResponse
        JoinResponse ListApplicantsResponse
        UpdateProfileRequest UpdateProfileResponse GetProfilesRequest GetProfilesResponse SetViewRequest SetViewResponse
        ReadThreadRequest CountReceiptsRequest CountReceiptsResponse
        BlockRequest BlockResponse ListBlockedRequest ListBlockedResponse SubscribeRequest
    }
}

async fn grpc(channel: Channel, token: &str, call: &str, request: &Value) -> Answer {
    let (service, method) = call.split_once('/').unwrap();
    let service = pool().get_service_by_name(&format!("stentor.v1.{service}")).unwrap();
    let method = service.methods().find(|known| known.name() == method).unwrap();
    let request = with_token(DynamicMessage::deserialize(method.input(), request.clone()).unwrap(), token);
    let mut client = tonic::client::Grpc::new(channel);
    client.ready().await.unwrap();
    match client.unary(request, format!("/stentor.v1.{call}").parse().unwrap(), Dynamic(method.output())).await {
        Ok(response) => Ok(serde_json::to_value(response.get_ref()).unwrap()),
        Err(status) => Err(status::to_refusal(&status)
            .map_or_else(|| format!("{status:?}"), |refusal| specific(&refusal.reason, &refusal.message))),
    }
}

/// Messages by their descriptors.
struct Dynamic(MessageDescriptor);

impl Codec for Dynamic {
    type Encode = DynamicMessage;
    type Decode = DynamicMessage;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self(self.0.clone())
    }

    fn decoder(&mut self) -> Self {
        Self(self.0.clone())
    }
}

impl Encoder for Dynamic {
    type Item = DynamicMessage;
    type Error = Status;

    fn encode(&mut self, item: DynamicMessage, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        item.encode(out).map_err(|error| Status::internal(error.to_string()))
    }
}

impl Decoder for Dynamic {
    type Item = DynamicMessage;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<DynamicMessage>, Status> {
        DynamicMessage::decode(self.0.clone(), from).map(Some).map_err(|error| Status::internal(error.to_string()))
    }
}

/// Converts between the SDK's types and those of the protocol.
pub(super) fn list_of<A: Into<B>, B>(values: Vec<A>) -> Vec<B> {
    values.into_iter().map(Into::into).collect()
}

pub(super) fn refused<T>(result: Result<T, ClientError>) -> Result<T, String> {
    result.map_err(|error| error.refusal().map_or_else(|| error.to_string(), |refusal| refusal.reason.clone()))
}

/// The SDK's ids are checked before it calls.
pub(super) fn checked<T>(id: Result<T, BadId>) -> Result<T, String> {
    id.map_err(|_| Reason::BadId.code().to_owned())
}

pub(super) fn id(text: &str) -> Result<ConversationId, String> {
    checked(ConversationId::new(text))
}

fn client_id(text: &str) -> Result<Option<ClientId>, String> {
    if text.is_empty() { Ok(None) } else { checked(ClientId::new(text)).map(Some) }
}

fn users(users: &[String]) -> Result<Vec<UserId>, String> {
    users.iter().map(|user| checked(UserId::new(user))).collect()
}

/// The SDK's own types, put back into the messages that they stand for.
async fn sdk(client: &Client, call: &str, request: &Value) -> Answer {
    let changed = |p: stentor_client::ParticipantChanged| {
        named(&v1::ParticipantResponse { seq: p.seq.0, version: p.version.0, repeat: p.repeat, invited: false })
    };
    match call {
        "Conversations/Create" => {
            let asked: v1::CreateRequest = read(request);
            let create = Create {
                conversation: if asked.conversation.is_empty() { None } else { Some(id(&asked.conversation)?) },
                kind: asked.kind().into(),
                participants: users(&asked.participants)?,
                history_full: asked.history_full,
                client_id: client_id(&asked.client_id)?,
            };
            let made = refused(client.create_conversation(create).await)?;
            let conversation = made.conversation.to_string();
            Ok(named(&v1::CreateResponse { conversation, seq: made.seq.0, repeat: made.repeat, ..Default::default() }))
        }
        "Conversations/AddParticipant" | "Conversations/ChangeRole" | "Conversations/RemoveParticipant" => {
            let asked: v1::ParticipantRequest = read(request);
            let (conversation, user) = (id(&asked.conversation)?, checked(UserId::new(&asked.user))?);
            let told = match call.ends_with("/AddParticipant") {
                true => client.add(&conversation, &user, asked.role().into()).await,
                false if call.ends_with("/ChangeRole") => {
                    client.change_role(&conversation, &user, asked.role().into()).await
                }
                false => client.remove(&conversation, &user).await,
            };
            refused(told).map(changed)
        }
        "Conversations/Show" => {
            let asked: v1::ShowRequest = read(request);
            refused(client.show(&id(&asked.conversation)?).await).map(|shown| named(&shown))
        }
        "Conversations/List" => list(client, request).await,
        "Conversations/Inbox" => {
            let asked: rpc::InboxRequest = read(request);
            refused(client.inbox(&asked.after, asked.limit).await).map(|page| named(&page))
        }
        "Users/CountUnread" => refused(client.count_unread().await).map(|total| named(&total)),
        "Conversations/ListParticipants" => {
            let asked: v1::ListParticipantsRequest = read(request);
            let page = client.participants(&id(&asked.conversation)?, &asked.after, asked.limit).await;
            refused(page).map(|page| named(&page))
        }
        "Messages/ListReactions" => reactions(client, read(request)).await,
        "Messages/Send" => send(client, request).await,
        "Messages/History" => history(client, request).await,
        "Messages/React" | "Messages/Edit" | "Messages/Delete" | "Messages/Pin" | "Messages/Vote"
        | "Messages/EndPoll" => relate(client, call, request).await,
        "Conversations/Update" => {
            let asked: v1::UpdateRequest = read(request);
            let (details, expected) = (asked.details.unwrap_or_default().into(), asked.expect_version.map(Version));
            let told = refused(client.update(&id(&asked.conversation)?, details, expected).await)?;
            Ok(named(&v1::UpdateResponse { seq: told.seq.0, version: told.version.0, repeat: told.repeat }))
        }
        "Messages/ReadThread" | "Messages/CountReceipts" => reading(client, call, request).await,
        "Messages/GetSendState" => {
            let asked: v1::SendStateRequest = read(request);
            let state = refused(client.send_state(&id(&asked.conversation)?).await)?;
            Ok(named(&v1::SendStateResponse { last: state.last.0, done_no: state.done.0 }))
        }
        call if call.starts_with("Presence/") => presence(client, call, request).await,
        call => match access::CALLS.into_iter().find(|name| call.ends_with(name)) {
            Some(name) => access::call(client, name, request).await,
            None if call.starts_with("Users/") => own(client, call, request).await,
            None => panic!("no way to {call}"),
        },
    }
}

async fn history(client: &Client, request: &Value) -> Answer {
    let asked: v1::HistoryRequest = read(request);
    let which = History {
        after_seq: asked.after_seq.map(Seq),
        before_seq: asked.before_seq.map(Seq),
        limit: asked.limit,
        linearizable: asked.linearizable,
        at_least_seq: Seq(asked.at_least_seq),
    };
    if asked.messages_only || asked.around_ms.is_some() || !asked.seqs.is_empty() {
        return filtered_history(client, asked, which).await;
    }
    let page = refused(match asked.thread {
        0 => client.history(&id(&asked.conversation)?, which).await,
        of => client.thread(&id(&asked.conversation)?, Seq(of), which).await,
    })?;
    let events = page.items.into_iter().map(event).collect();
    Ok(named(&v1::HistoryResponse { events, head: page.head.0, more: page.more, ..Default::default() }))
}

async fn filtered_history(client: &Client, asked: v1::HistoryRequest, which: History) -> Answer {
    let mut filter = stentor_client::HistoryFilter::default();
    (filter.messages_only, filter.around) = (asked.messages_only, asked.around_ms.map(stentor_client::StampMs));
    filter.seqs = asked.seqs.into_iter().map(Seq).collect();
    let found = refused(client.history_filtered(&id(&asked.conversation)?, which, filter).await)?;
    let [older_seq, newer_seq] = [found.older, found.newer].map(|seq| seq.map_or(0, |seq| seq.0));
    let (events, head, more) = (found.page.items.into_iter().map(event).collect(), found.page.head.0, found.page.more);
    Ok(named(&v1::HistoryResponse { events, head, more, older_seq, newer_seq, ..Default::default() }))
}

async fn reactions(client: &Client, asked: rpc::ListReactionsRequest) -> Answer {
    let page = match asked.reaction.is_empty() && asked.choice.is_none() {
        true => client.reactions(&id(&asked.conversation)?, Seq(asked.seq), &asked.after, asked.limit).await,
        false => client.call::<rpc::messages::ListReactions>(asked).await,
    };
    refused(page).map(|page| named(&page))
}

async fn reading(client: &Client, call: &str, request: &Value) -> Answer {
    if call == "Messages/ReadThread" {
        let v1::ReadThreadRequest { conversation, seq, upto_seq } = read(request);
        let upto = (upto_seq > 0).then_some(Seq(upto_seq));
        return refused(client.read_thread(&id(&conversation)?, Seq(seq), upto).await).map(|()| json!({}));
    }
    let v1::CountReceiptsRequest { conversation, seqs } = read(request);
    let seqs: Vec<_> = seqs.into_iter().map(Seq).collect();
    refused(client.receipts(&id(&conversation)?, &seqs).await)
        .map(|counts| named(&v1::CountReceiptsResponse { counts: list_of(counts) }))
}

async fn list(client: &Client, request: &Value) -> Answer {
    let asked: v1::ListRequest = read(request);
    let page = match asked.archived {
        Some(archived) => client.list_archived(archived, &asked.after, asked.limit).await,
        None => client.list(&asked.after, asked.limit).await,
    };
    refused(page).map(|page| named(&page))
}

async fn send(client: &Client, request: &Value) -> Answer {
    let mut asked: v1::Send = read(request);
    let message = Message {
        kind: if asked.kind() == v1::EventKind::Unspecified { EventKind::Message } else { asked.kind().into() },
        client_id: client_id(&asked.client_id)?,
        first_try_ms: asked.first_try_ms,
        expect_version: asked.expect_version.map(Version),
        expect_epoch: asked.expect_epoch.map(Epoch),
        ..Message::bytes(asked.content_type.clone(), asked.take_content().unwrap())
    };
    let conversation = id(&asked.conversation)?;
    let options = SendOptions {
        reply_to: (asked.reply_to > 0).then_some(Seq(asked.reply_to)),
        entities: list_of(asked.entities),
        vanish_after: (asked.vanish_after_ms > 0).then(|| Duration::from_millis(asked.vanish_after_ms)),
        vanish_from_read: asked.vanish_from_read,
    };
    let mut extras = stentor_client::Extras::default();
    (extras.fields, extras.silent, extras.system) = (asked.fields, asked.silent, asked.system);
    let sent = refused(client.send_with_extras(&conversation, message, options, extras).await)?;
    let (conversation, send_no) = (asked.conversation, sent.send_no.0);
    let (seq, stamp_ms, repeat) = (sent.seq.0, sent.stamp_ms.0, sent.repeat);
    Ok(named(&v1::Sent { conversation, send_no, seq, stamp_ms, repeat, more: 0 }))
}

async fn relate(client: &Client, call: &str, request: &Value) -> Answer {
    let (conversation, seq) =
        (id(request["conversation"].as_str().unwrap())?, Seq(request["seq"].as_u64().unwrap_or(0)));
    let seq = match call {
        "Messages/React" => {
            let asked: v1::ReactRequest = read(request);
            match asked.remove {
                true => client.unreact(&conversation, seq, &asked.reaction).await,
                false => client.react(&conversation, seq, &asked.reaction).await,
            }
        }
        "Messages/Edit" => {
            let v1::EditRequest { content_type, text, body, client_id: key, entities, .. } = read(request);
            let body = if body.is_empty() { text.into() } else { body };
            let words = Message { client_id: client_id(&key)?, ..Message::bytes(content_type, body) };
            client.edit_with(&conversation, seq, words, list_of(entities)).await
        }
        "Messages/Delete" => client.delete(&conversation, seq).await,
        "Messages/Pin" => client.pin(&conversation, seq, !read::<v1::PinRequest>(request).remove).await,
        "Messages/Vote" => client.vote(&conversation, seq, &read::<v1::VoteRequest>(request).choices).await,
        _ => client.end_poll(&conversation, seq).await,
    };
    Ok(named(&v1::RelateResponse { seq: refused(seq)?.map_or(0, |seq| seq.0) }))
}

async fn presence(client: &Client, call: &str, request: &Value) -> Answer {
    if call == "Presence/Set" {
        let asked: v1::SetPresenceRequest = read(request);
        let lasts = (asked.for_ms > 0).then(|| Duration::from_millis(asked.for_ms));
        let (state, hidden, last_seen_hidden) = (asked.state().into(), asked.hidden, asked.last_seen_hidden);
        refused(client.set_presence(Shown { state, text: asked.text, lasts, hidden, last_seen_hidden }).await)?;
        return Ok(named(&v1::SetPresenceResponse {}));
    }
    let asked: v1::GetPresenceRequest = read(request);
    let conversations =
        asked.conversations.iter().map(|conversation| id(conversation)).collect::<Result<Vec<_>, _>>()?;
    let users = refused(client.presence(&conversations, &users(&asked.users)?).await)?;
    Ok(named(&v1::GetPresenceResponse { users: list_of(users), partial: false }))
}

/// What belongs to the user himself.
async fn own(client: &Client, call: &str, request: &Value) -> Answer {
    match call {
        "Users/UpdateProfile" => {
            let asked: v1::UpdateProfileRequest = read(request);
            refused(client.update_profile(asked.profile.unwrap_or_default().into()).await)?;
            Ok(named(&v1::UpdateProfileResponse {}))
        }
        "Users/GetProfiles" => {
            let asked: v1::GetProfilesRequest = read(request);
            let users: Vec<_> = asked.users.iter().map(|user| UserId::new(user).unwrap()).collect();
            let profiles = refused(client.profiles(&users).await)?;
            Ok(named(&v1::GetProfilesResponse { profiles: list_of(profiles), left: Vec::new(), partial: false }))
        }
        "Users/SetView" => {
            let asked: v1::SetViewRequest = read(request);
            let v1::SetViewRequest { archived, favourite, muted, unread, draft, .. } = asked;
            let [save, unsave] = [asked.save, asked.unsave].map(|seq| (seq > 0).then_some(Seq(seq)));
            let view = View { archived, save, unsave, favourite, muted, mute_lasts: None, unread, draft };
            refused(client.set_view(&id(&asked.conversation)?, view).await)?;
            Ok(named(&v1::SetViewResponse {}))
        }
        "Users/Block" => {
            let asked: v1::BlockRequest = read(request);
            let user = UserId::new(&asked.user).unwrap();
            refused(if asked.remove { client.unblock(&user).await } else { client.block(&user).await })?;
            Ok(named(&v1::BlockResponse {}))
        }
        "Users/ListBlocked" => {
            let asked: v1::ListBlockedRequest = read(request);
            refused(client.blocked(&asked.after, asked.limit).await).map(|page| named(&page))
        }
        other => panic!("no way to {other}"),
    }
}
