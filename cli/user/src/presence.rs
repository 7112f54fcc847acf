//! `stentor presence`: shows and watches users' presence, and sets the acting user's own.

use std::{collections::BTreeSet, time::Duration};

use clap::{Args, Subcommand, ValueEnum};
use serde_json::json;
use stentor_cli_core::{
    api::{self, Api},
    args::{ContextArgs, duration},
    context,
    event_line::{moment, short},
    failure::Failure,
    listing::all_conversations,
    output::Output,
    unix_time,
};
use stentor_proto::{
    ids::{ConversationId, UserId},
    method::{Retry, presence},
    reason::Reason,
    v1::{
        ConversationKind, GetPresenceRequest, GetPresenceResponse, PresenceState, Refusal, SetPresenceRequest,
        UserPresence, presence_client::PresenceClient,
    },
};
use stentor_transport::{grpc::Channel, status};
use tonic::{Response, Status, Streaming};

/// Before a stream that broke off begins again.
const AGAIN: Duration = Duration::from_secs(1);

/// Options of `presence`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct PresenceArgs {
    #[command(subcommand)]
    pub(crate) verb: Option<PresenceVerb>,
    #[command(flatten)]
    context: ContextArgs,
    /// The users to show; default: everybody who has a direct conversation with the acting user
    #[arg(value_name = "USER")]
    pub(crate) users: Vec<String>,
    /// Everybody in this conversation; may be repeated
    #[arg(long = "conversation", value_name = "ID")]
    pub(crate) conversations: Vec<String>,
    /// Keep running, and print each change
    #[arg(long)]
    pub(crate) watch: bool,
}

impl PresenceArgs {
    /// Who asks.
    pub(crate) fn context(&self) -> &ContextArgs {
        match &self.verb {
            Some(PresenceVerb::Set { context, .. }) => context,
            None => &self.context,
        }
    }
}

/// What to do with one's own presence.
#[derive(Debug, Subcommand)]
pub(crate) enum PresenceVerb {
    /// Set what others see of the acting user
    Set {
        #[command(flatten)]
        context: ContextArgs,
        /// online: follow the user's devices; offline: appear offline to others
        #[arg(value_enum)]
        state: ShownState,
        /// A status text, at most 140 characters
        #[arg(long)]
        text: Option<String>,
        /// The state and text expire after this time: 90s, 30m, 8h, 2d
        #[arg(long = "for", value_name = "TIME", value_parser = duration)]
        lasts: Option<Duration>,
        /// Whether the user always appears offline to others
        #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
        hidden: Option<bool>,
        /// Whether the user's last-seen time is hidden from others
        #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
        last_seen_hidden: Option<bool>,
    },
}

/// A state that can be set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ShownState {
    /// The state that the user's devices report
    Online = PresenceState::Online as isize,
    /// Temporarily unavailable
    Away = PresenceState::Away as isize,
    /// Do not disturb
    Busy = PresenceState::Busy as isize,
    /// Appear offline, even while a device is connected
    Offline = PresenceState::Offline as isize,
}

/// Calls the verb.
pub(crate) async fn run(args: PresenceArgs, output: Output) -> Result<(), Failure> {
    let api = Api::new(&context::api(args.context())?)?;
    if let Some(PresenceVerb::Set { state, text, lasts, hidden, last_seen_hidden, .. }) = args.verb {
        let request = SetPresenceRequest {
            state: state as i32,
            text: text.unwrap_or_default(),
            for_ms: lasts.map_or(0, |lasts| lasts.as_millis() as u64),
            hidden,
            last_seen_hidden,
        };
        let state = short(request.state().as_str_name(), "PRESENCE_STATE_");
        api.call::<presence::Set>(request).await?;
        return output.result(&json!({ "state": state }), "set");
    }
    args.users.iter().try_for_each(|user| UserId::new(user).map(drop))?;
    args.conversations.iter().try_for_each(|id| ConversationId::new(id).map(drop))?;
    let mut request = GetPresenceRequest {
        conversations: args.conversations,
        users: args.users,
        keep_alive: false,
        allow_partial: false,
    };
    if request == GetPresenceRequest::default() {
        request.users = partners(&api).await?;
    }
    if args.watch {
        return watch(&api, &request, output).await;
    }
    let told = api.call::<presence::Get>(request).await?;
    if output.json() {
        return told.users.iter().try_for_each(|user| output.value(&value(user)));
    }
    let rows = told.users.iter().map(|user| vec![user.user.clone(), state(user), last_seen(user), user.text.clone()]);
    output.table(&["user", "state", "last seen", "text"], rows)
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
    let all = all_conversations(api, None).await?;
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
        let mut told = api.retry(Retry::Read, |channel| changes(api.clone(), channel, request.clone())).await?;
        loop {
            match told.message().await {
                Ok(Some(GetPresenceResponse { users, .. })) => {
                    for user in users {
                        output.result(&value(&user), &line(&user))?;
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
    let now_ms = unix_time().as_millis() as u64;
    match user.last_seen_ms {
        0 => String::new(),
        _ if user.state() != PresenceState::Offline => "now".into(),
        seen_ms => moment(seen_ms.min(now_ms)),
    }
}
