//! Connects the SDK to a gateway as the context's device. The session holds the device's lock, because two processes on
//! one device would keep superseding each other.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use futures_util::future::join_all;
use stentor_client::{Builder, Client, ClientError, FileCursors, MemoryCursors};
use stentor_transport::{Address, probe};

use crate::{
    args::ContextArgs,
    context::{self, SessionContext},
    credential::Credential,
    devices::HeldDevice,
    failure::Failure,
    output::Output,
    wait_notice::NOTICE_DELAY,
};

/// How long a machine may take to say that nobody listens at a port.
const REFUSED_WITHIN: Duration = Duration::from_millis(400);

/// A connected client and the device that it is.
pub struct Connected {
    /// The SDK's client.
    pub client: Client,
    _held: Option<HeldDevice>,
}

/// Connects as the context says, with at most `window` sends unanswered.
pub async fn connect(args: &ContextArgs, window: usize) -> Result<Connected, Failure> {
    let SessionContext { gateways, ca, credential, held, device } = context::session(args)?;
    let builder = Client::builder().window(window).device(device.map(|device| device.to_string()).unwrap_or_default());
    let mut builder = match credential {
        Credential::Token(token) => builder.token(token),
        Credential::Key(signer) => builder.token_source(move || {
            let signed = signer.sign().map_err(|failure| failure.message());
            async move { signed }
        }),
    };
    if let Some(ca) = ca {
        builder = builder.ca_file(ca);
    }
    for gateway in &gateways {
        builder = builder.gateway(gateway);
    }
    builder = match &held {
        Some(held) => builder.cursors(FileCursors::open(&held.folder).map_err(Failure::failed)?),
        None => builder.cursors(MemoryCursors::new()),
    };
    let client = patiently(builder, &gateways, Output::new(args.json)).await?;
    Ok(Connected { client, _held: held })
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
