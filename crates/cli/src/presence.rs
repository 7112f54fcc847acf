//! `stentor presence`: who is here, and what others see of oneself.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::json;
use stentor_proto::{
    ids::{ConversationId, UserId},
    reason::Reason,
    v1::{
        ConversationKind, GetPresenceRequest, GetPresenceResponse, PresenceState, Refusal, SetPresenceRequest,
        SetPresenceResponse, UserPresence, presence_client::PresenceClient,
    },
};
use stentor_transport::{grpc::Channel, status};
use tonic::{Response, Status, Streaming};

use crate::{
    api::{self, Api},
    args::{PresenceArgs, PresenceVerb, ShownState},
    context, conversation,
    event_line::{moment, short},
    failure::Failure,
    output::Output,
};

/// Before a stream that broke off begins again.
const AGAIN: Duration = Duration::from_secs(1);

/// Calls the verb.
pub(crate) async fn run(args: PresenceArgs, output: Output) -> Result<(), Failure> {
    let api = Api::new(&context::api(args.context())?)?;
    if let Some(PresenceVerb::Set { state, text, lasts, hidden, last_seen_hidden, .. }) = args.verb {
        let request = SetPresenceRequest {
            state: wanted(state).into(),
            text: text.unwrap_or_default(),
            for_ms: lasts.map_or(0, |lasts| lasts.as_millis() as u64),
            hidden,
            last_seen_hidden,
        };
        api.call(|channel| set(api.clone(), channel, request.clone())).await?;
        return match output.json() {
            true => output.value(&json!({ "state": short(wanted(state).as_str_name(), "PRESENCE_STATE_") })),
            false => output.text("set"),
        };
    }
    args.users.iter().try_for_each(|user| UserId::new(user).map(drop))?;
    args.conversations.iter().try_for_each(|id| ConversationId::new(id).map(drop))?;
    let mut request = GetPresenceRequest { conversations: args.conversations, users: args.users };
    if request == GetPresenceRequest::default() {
        request.users = partners(&api).await?;
    }
    if args.watch {
        return watch(&api, &request, output).await;
    }
    let told = api.call(|channel| get(api.clone(), channel, request.clone())).await?;
    if output.json() {
        return told.users.iter().try_for_each(|user| output.value(&value(user)));
    }
    let mut rows = vec![["user", "state", "last seen", "text"].map(str::to_owned).to_vec()];
    rows.extend(told.users.iter().map(|user| vec![user.user.clone(), state(user), last_seen(user), user.text.clone()]));
    output.table(&rows)
}

fn wanted(state: ShownState) -> PresenceState {
    match state {
        ShownState::Online => PresenceState::Online,
        ShownState::Away => PresenceState::Away,
        ShownState::Busy => PresenceState::Busy,
        ShownState::Offline => PresenceState::Offline,
    }
}

async fn get(api: Api, channel: Channel, request: GetPresenceRequest) -> Result<Response<GetPresenceResponse>, Status> {
    PresenceClient::new(channel).get(api.request(request)).await
}

async fn set(api: Api, channel: Channel, request: SetPresenceRequest) -> Result<Response<SetPresenceResponse>, Status> {
    PresenceClient::new(channel).set(api.request(request)).await
}

async fn changes(
    api: Api,
    channel: Channel,
    request: GetPresenceRequest,
) -> Result<Response<Streaming<GetPresenceResponse>>, Status> {
    PresenceClient::new(channel).watch(api.request(request)).await
}

/// Those with whom the caller has a direct conversation.
async fn partners(api: &Api) -> Result<Vec<String>, Failure> {
    let all = conversation::all(api, None).await?;
    let direct = all.iter().filter(|listed| listed.kind() == ConversationKind::Direct);
    let pairs = direct.filter_map(|listed| listed.conversation.strip_prefix("direct/")?.split_once('/'));
    let users: BTreeSet<_> = pairs.flat_map(|(one, other)| [one.to_owned(), other.to_owned()]).collect();
    if users.is_empty() { Err(nobody()) } else { Ok(users.into_iter().collect()) }
}

fn nobody() -> Failure {
    Failure::misuse("say whose: USER…, or --conversation ID; you have no direct conversation")
}

async fn watch(api: &Api, request: &GetPresenceRequest, output: Output) -> Result<(), Failure> {
    loop {
        let mut told = api.call(|channel| changes(api.clone(), channel, request.clone())).await?;
        loop {
            match told.message().await {
                Ok(Some(GetPresenceResponse { users })) => {
                    for user in users {
                        match output.json() {
                            true => output.value(&value(&user))?,
                            false => output.text(&line(&user))?,
                        }
                    }
                    output.flush()?;
                }
                Err(status) if status::to_refusal(&status).is_some_and(|refusal| is_final(api, &refusal)) => {
                    return Err(Failure::Refused(api::refusal(&status)));
                }
                _ => break,
            }
        }
        output.news("the node has gone; watching again");
        tokio::time::sleep(AGAIN).await;
    }
}

fn is_final(api: &Api, refusal: &Refusal) -> bool {
    let goes_on = refusal.retryable || refusal.reason == Reason::TokenExpired.code() && api.renews();
    !goes_on
}

fn value(user: &UserPresence) -> serde_json::Value {
    json!({ "user": user.user, "state": state(user), "text": user.text, "last_seen_ms": user.last_seen_ms })
}

fn line(user: &UserPresence) -> String {
    let text = if user.text.is_empty() { String::new() } else { format!(" ({})", user.text) };
    format!("{} is {}{text}", user.user, state(user))
}

fn state(user: &UserPresence) -> String {
    short(user.state().as_str_name(), "PRESENCE_STATE_")
}

fn last_seen(user: &UserPresence) -> String {
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
    match user.last_seen_ms {
        0 => String::new(),
        _ if user.state() != PresenceState::Offline => "now".into(),
        seen_ms => moment(seen_ms.min(now_ms)),
    }
}
