//! `stentor admin push`: an app's delivery settings, and why a user's devices are notified or not.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use stentor_cli_core::{
    args::{ContextArgs, InArgs, duration_or_none},
    failure::Failure,
    output::Output,
    push as shared,
};
use stentor_proto::{
    method::admin,
    v1::{ExplainPushRequest, GetPushDeliveryRequest, SetPushDeliveryRequest, TestPushRequest},
};

use crate::{
    integrations::push_providers::{self, PushProvidersVerb},
    scope::Scope,
};

/// What to do with an app's push notifications.
#[derive(Debug, Subcommand)]
pub enum PushVerb {
    /// The credentials
    #[command(flatten)]
    Providers(PushProvidersVerb),
    /// Show or change the delay, the rounds of large conversations and the push webhook
    Delivery(DeliveryArgs),
    /// Show for each device of --user whether a message notifies it, and recent attempts
    #[command(mut_arg("user", |arg| arg.help("The recipient").required(true)))]
    Explain {
        /// Who acts, and in which conversation
        #[command(flatten)]
        at: InArgs,
        /// The message; default: a new one from another user
        seq: Option<u64>,
    },
    /// Send a test notification to all devices of --user, or to one --device
    #[command(mut_arg("user", |arg| arg.help("The recipient").required(true)))]
    Test {
        /// Who acts, and on which cluster
        #[command(flatten)]
        context: ContextArgs,
    },
}

/// Options of `push delivery`.
#[derive(Debug, Args)]
pub struct DeliveryArgs {
    #[command(flatten)]
    context: ContextArgs,
    /// How long a message must stay unread, such as 3s
    #[arg(long, value_name = "TIME", value_parser = duration_or_none)]
    delay: Option<Duration>,
    /// The shortest time between two rounds of a large conversation, such as 30s
    #[arg(long, value_name = "TIME", value_parser = duration_or_none)]
    round: Option<Duration>,
    /// Send the notifications for custom tokens here, and print a new secret; an empty URL removes the webhook
    #[arg(long, value_name = "URL")]
    webhook: Option<String>,
}

/// `--user` and `--device` name the recipient, and not who acts.
async fn recipient(
    mut args: ContextArgs,
    for_app: Option<&str>,
    output: Output,
) -> Result<(Scope, TestPushRequest), Failure> {
    let (user, device) = (args.user.take().unwrap_or_default(), args.device.take().unwrap_or_default());
    Ok((Scope::open(&args, for_app, output).await?, TestPushRequest { user, device }))
}

/// Calls the verb.
pub(crate) async fn run(verb: PushVerb, for_app: Option<&str>, output: Output) -> Result<(), Failure> {
    match verb {
        PushVerb::Providers(verb) => push_providers::run(verb, for_app, output).await,
        PushVerb::Delivery(args) => delivery(args, for_app, output).await,
        PushVerb::Explain { at, seq } => {
            let (scope, TestPushRequest { user, .. }) = recipient(at.context, for_app, output).await?;
            let request = ExplainPushRequest { user, conversation: at.conversation, seq: seq.unwrap_or_default() };
            shared::explain(&scope.reader().await?, request, output).await
        }
        PushVerb::Test { context } => {
            let (scope, request) = recipient(context, for_app, output).await?;
            if scope.own.credential.app().is_ok_and(|own| own != scope.app) {
                return Err(Failure::misuse("a gateway sends the test, and needs a credential of the app itself"));
            }
            shared::test(&scope.own, request, output).await
        }
    }
}

async fn delivery(args: DeliveryArgs, for_app: Option<&str>, output: Output) -> Result<(), Failure> {
    let ms = |time: Duration| u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
    let change = SetPushDeliveryRequest {
        delay_ms: args.delay.map(ms),
        round_ms: args.round.map(ms),
        webhook_url: args.webhook,
    };
    let api = Scope::open(&args.context, for_app, output).await?.api;
    let now = match change == SetPushDeliveryRequest::default() {
        true => api.call::<admin::GetPushDelivery>(GetPushDeliveryRequest {}).await?,
        false => api.call::<admin::SetPushDelivery>(change).await?,
    };
    let mut value = json!({ "active": now.active, "delay_ms": now.delay_ms, "round_ms": now.round_ms, "webhook_url": now.webhook_url });
    let webhook = if now.webhook_url.is_empty() { "none" } else { now.webhook_url.as_str() };
    let mut text = format!("delay: {} ms\nround: {} ms\nwebhook: {webhook}", now.delay_ms, now.round_ms);
    if !now.webhook_secret.is_empty() {
        text += &format!("\nsecret: {}", now.webhook_secret);
        value["webhook_secret"] = now.webhook_secret.into();
    }
    output.result(&value, &text)
}
