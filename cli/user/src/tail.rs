//! `stentor tail`: follows a conversation and prints each event once, in order. Hidden ranges are reported, not
//! skipped.

use std::time::Duration;

use clap::Args;
use stentor_cli_core::{
    args::ContextArgs,
    event_line,
    failure::Failure,
    output::Output,
    session::{self, Connected, Need},
};
use stentor_client::{About, Client, From, Incoming};
use stentor_proto::ids::{ConversationId, Seq};
use tokio::time::Instant;

/// Options of `tail`.
#[derive(Debug, Args)]
pub struct TailArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// The conversation
    pub(crate) conversation: String,
    /// Start after this seq; default: after the head
    #[arg(long, value_name = "N")]
    pub(crate) after_seq: Option<u64>,
    /// Exit after printing this many events
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) count: Option<u64>,
    /// Only this kind of events: message, action, created, participant_added…
    #[arg(long)]
    pub(crate) kind: Option<String>,
    /// Fail if it has not finished after this many seconds
    #[arg(long, value_name = "S", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub(crate) timeout: Option<u64>,
}

/// Follows until enough was printed, or time is over.
pub(crate) async fn run(args: TailArgs, output: Output) -> Result<(), Failure> {
    let conversation = ConversationId::new(&args.conversation)?;
    let kind = args.kind.as_deref().map(event_line::kind_from_name).transpose()?;
    let from = args.after_seq.map_or(From::Head, |seq| From::Seq(Seq(seq)));
    let mut session = Box::pin(follow(&args, &conversation, from, Need::For(&[&conversation]))).await?;
    let deadline = args.timeout.map(|seconds| Instant::now() + Duration::from_secs(seconds));
    let mut left = args.count;
    while left != Some(0) {
        output.flush()?;
        let next = session.client.next();
        let incoming = match deadline {
            Some(deadline) => tokio::time::timeout_at(deadline, next).await.map_err(|_| late(&args))?,
            None => next.await,
        };
        match incoming {
            Some(Incoming::Event { conversation, event }) => {
                if kind.is_none_or(|kind| kind == event.kind) {
                    event_line::print(output, &session.client, &conversation, &event).await?;
                    left = left.map(|n| n - u64::from(!event.is_bookkeeping()));
                }
                session.client.delivered(&conversation, event.seq);
                if event.about == Some(About::EncryptionEnabled) && !session.has_keys {
                    session.close().await;
                    let need = Need::Always(Some(&conversation));
                    session = Box::pin(follow(&args, &conversation, From::Seq(event.seq), need)).await?;
                }
            }
            Some(Incoming::Hidden { conversation, hidden }) => {
                if kind.is_none() {
                    event_line::print_hidden(output, &hidden)?;
                }
                session.client.delivered(&conversation, hidden.to);
            }
            Some(Incoming::Ended { refusal, .. }) => return Err(Failure::Refused(refusal.into())),
            Some(Incoming::Disconnected { .. }) => output.news("disconnected; connecting again"),
            #[cfg(feature = "encryption")]
            Some(Incoming::Encryption(stentor_client::encryption::Notice::Warning(warning))) => {
                let text = event_line::encryption::warning(&warning);
                output.notice(&format!("warning: {}", stentor_cli_core::text::one_line(&text)));
            }
            Some(_) => {}
            None => return Err(ended(&session.client)),
        }
    }
    output.flush()?;
    session.close().await;
    Ok(())
}

async fn follow(args: &TailArgs, id: &ConversationId, from: From, need: Need<'_>) -> Result<Connected, Failure> {
    let session = session::connect_with(&args.context, 1, need).await?;
    session.client.set_foreground(true);
    session.client.subscribe(id, from).await.map_err(session::failure)?;
    Ok(session)
}

fn ended(client: &Client) -> Failure {
    match client.ended() {
        Some(refusal) => Failure::Refused(refusal.clone().into()),
        None => Failure::failed("the session has ended"),
    }
}

fn late(args: &TailArgs) -> Failure {
    Failure::failed(format_args!("not done within {} s", args.timeout.unwrap_or_default()))
}
