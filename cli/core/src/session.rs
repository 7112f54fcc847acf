//! Connects the SDK to a gateway as the context's device. The session holds the device's lock, because two processes on
//! one device would keep superseding each other.

#[cfg(feature = "encryption")]
mod keys;

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use futures_util::future::join_all;
use stentor_client::{Builder, Client, ClientError, ConversationId, FileCursors, MemoryCursors, UserId, rpc};
use stentor_transport::{Address, probe};

#[cfg(feature = "encryption")]
pub use self::keys::{awaits_approval, load_history, sync_resends};
use crate::{
    args::ContextArgs,
    context::{self, SessionContext, key_store},
    credential::Credential,
    devices::HeldDevice,
    failure::Failure,
    output::Output,
    wait_notice::NOTICE_DELAY,
};

/// How long a machine may take to say that nobody listens at a port.
const REFUSED_WITHIN: Duration = Duration::from_millis(400);

/// When a command starts a device that has no key store yet. One that has a store always uses it.
#[derive(Debug, Clone, Copy)]
pub enum Need<'a> {
    /// Never.
    Never,
    /// If one of these conversations is encrypted.
    For(&'a [&'a ConversationId]),
    /// If the direct conversation with this user is encrypted.
    Direct(&'a UserId),
    /// If the app has an encryption policy.
    IfPolicy,
    /// In any case, perhaps for this conversation.
    Always(Option<&'a ConversationId>),
}

/// A connected client and the device that it is.
pub struct Connected {
    /// The SDK's client.
    pub client: Client,
    /// The client has the device's key store.
    pub has_keys: bool,
    /// A conversation of the [`Need`] is encrypted.
    pub is_encrypted: bool,
    #[cfg(feature = "encryption")]
    keys: keys::Use,
    _held: Option<HeldDevice>,
}

impl Connected {
    /// Ends the session. After work in an encrypted conversation, it updates the archive and prints the warnings first.
    pub async fn close(self) {
        #[cfg(feature = "encryption")]
        self.keys.finish(&self.client).await;
        self.client.close().await;
    }
}

/// A conversation that cannot be read counts as plain. The command's own request gets the refusal that belongs to it. A
/// failure of the key store is no such refusal.
fn unless_refused(is_encrypted: Result<bool, ClientError>) -> Result<bool, Failure> {
    match is_encrypted {
        Err(ClientError::Refused(refusal)) if !refusal.retryable && refusal.reason != "STORAGE" => Ok(false),
        other => other.map_err(failure),
    }
}

/// Connects as the context says, with at most `window` sends unanswered.
pub async fn connect(args: &ContextArgs, window: usize) -> Result<Connected, Failure> {
    connect_with(args, window, Need::Never).await
}

/// Like [`connect`], with keys if the conversation is encrypted.
pub async fn connect_to(args: &ContextArgs, window: usize, id: &ConversationId) -> Result<Connected, Failure> {
    connect_with(args, window, Need::For(&[id])).await
}

/// Like [`connect`]. Commands that do not need keys create none, since a user's first keys must approve all later devices.
pub async fn connect_with(args: &ContextArgs, window: usize, need: Need<'_>) -> Result<Connected, Failure> {
    let (context, output) = (context::session(args)?, Output::new(args.json));
    let store = key_store::path(args, context.held.as_ref().map(|held| held.device.as_str()));
    let has_store = store.as_ref().is_some_and(|path| path.exists());
    if !has_store && !matches!(need, Need::Always(_)) {
        let client = patiently(builder(&context, window)?, &context.gateways, output).await?;
        if !needs_keys(&client, need).await? {
            return Ok(Connected {
                client,
                has_keys: false,
                is_encrypted: false,
                #[cfg(feature = "encryption")]
                keys: keys::Use::default(),
                _held: context.held,
            });
        }
        client.close().await;
    }
    #[cfg(feature = "encryption")]
    return keys::connect(context, window, store, need, output).await;
    // A session without keys could send plain text to an encrypted conversation.
    #[cfg(not(feature = "encryption"))]
    Err(Failure::without_feature("encryption"))
}

async fn needs_keys(client: &Client, need: Need<'_>) -> Result<bool, Failure> {
    if client.encryption_mode() == rpc::EncryptionMode::Unspecified {
        return Ok(false);
    }
    let conversations: Vec<ConversationId> = match need {
        Need::Never => Vec::new(),
        Need::For(conversations) => conversations.iter().copied().cloned().collect(),
        Need::Direct(user) => client.identity().map(|me| ConversationId::direct(&me.user, user)).into_iter().collect(),
        Need::IfPolicy | Need::Always(_) => return Ok(true),
    };
    for conversation in conversations {
        let mut request = rpc::ShowRequest::default();
        (request.conversation, request.linearizable) = (conversation.to_string(), true);
        if unless_refused(client.call::<rpc::conversations::Show>(request).await.map(|shown| shown.encrypted))? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn builder(context: &SessionContext, window: usize) -> Result<Builder, Failure> {
    let SessionContext { gateways, ca, credential, held, device } = context;
    let device = device.as_ref().map(|device| device.to_string()).unwrap_or_default();
    let builder = Client::builder().window(window).device(device);
    let mut builder = match credential.clone() {
        Credential::Token(token) => builder.token(token),
        Credential::Key(signer) => builder.token_source(move || {
            let signed = signer.sign().map_err(|failure| failure.message());
            async move { signed }
        }),
    };
    if let Some(ca) = ca {
        builder = builder.ca_file(ca);
    }
    for gateway in gateways {
        builder = builder.gateway(gateway);
    }
    Ok(match held {
        Some(held) => builder.cursors(FileCursors::open(&held.folder).map_err(Failure::failed)?),
        None => builder.cursors(MemoryCursors::new()),
    })
}

/// Connects. What takes long is explained, and what cannot come to anything is given up.
async fn patiently(builder: Builder, gateways: &[Address], output: Output) -> Result<Client, Failure> {
    let last = Arc::new(Mutex::new("a gateway has not answered yet".to_owned()));
    let noted = last.clone();
    let builder =
        builder.on_failure(move |why| why.clone_into(&mut noted.lock().unwrap_or_else(PoisonError::into_inner)));
    let mut connecting = Box::pin(builder.connect());
    if let Ok(connected) = tokio::time::timeout(NOTICE_DELAY, &mut connecting).await {
        return connected.map_err(failure);
    }
    somebody_listens(gateways).await?;
    output.news(&format!("still waiting: {}", last.lock().unwrap_or_else(PoisonError::into_inner)));
    connecting.await.map_err(failure)
}

/// Fails when the machines of all gateways say that nobody listens there.
pub async fn somebody_listens(gateways: &[Address]) -> Result<(), Failure> {
    let refused = join_all(gateways.iter().map(|gateway| probe::is_refused(gateway, REFUSED_WITHIN))).await;
    if refused.is_empty() || refused.contains(&false) {
        return Ok(());
    }
    let all: Vec<String> = gateways.iter().map(Address::to_string).collect();
    Err(Failure::failed(format_args!("no gateway can be reached: nobody listens at {}", all.join(", "))))
}

/// What the SDK's errors mean for the caller. A time-out stays what it is: nobody knows.
pub fn failure(error: ClientError) -> Failure {
    match error {
        ClientError::Refused(refusal) | ClientError::Ended(refusal) => Failure::Refused(refusal.into()),
        ClientError::Config(what) => Failure::Misuse(what),
        other => Failure::failed(other),
    }
}
