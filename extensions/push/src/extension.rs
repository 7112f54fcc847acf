//! Adds push notifications to a gateway or worker: the checks of tokens, `Push/Test`, and the feed's consumer.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use stentor_api::{Handlers, PushChecks, PushTester, decisions::push::message::test_payload};
use stentor_engine::integrations::push::CONSUMER;
use stentor_gateway::{
    StartError,
    extension::{Extension, Setup},
};
use stentor_proto::{internal::PushRegistration, v1::PushAttempt};
use stentor_transport::token::Claims;

use crate::{Outcome, Sender, consumer::Push, credentials, target_of};

/// The checks that every node needs, brokers included.
pub const CHECKS: PushChecks = PushChecks {
    token: |token| target_of(token).map(drop),
    vapid: credentials::vapid,
    apns: credentials::apns,
    fcm: credentials::fcm,
    describe: credentials::describe,
};

/// Push notifications.
pub const EXTENSION: Extension = Extension { name: "push", start };

fn start(setup: &mut Setup<'_>) -> Result<(), StartError> {
    let services = setup.node.services();
    let sender = Arc::new(Sender::new(&services.outbound));
    services.push_checks.get_or_init(|| CHECKS);
    services.push_tester.get_or_init(|| sender.clone());
    setup.add_consumer(CONSUMER, |registry| Push::new(sender, registry));
    Ok(())
}

impl PushTester for Sender {
    fn test<'a>(
        &'a self,
        handlers: &'a Handlers,
        user: &'a Claims,
        device: &'a PushRegistration,
    ) -> BoxFuture<'a, PushAttempt> {
        Box::pin(async move {
            let (integrations, time_ms) = (handlers.cluster().integrations(&user.app), handlers.cluster().time_ms());
            let payload = test_payload(user.app.as_str(), user.user.as_str(), time_ms);
            let outcome = self.send(&integrations, device, &payload, time_ms).await;
            if matches!(outcome, Outcome::DeadToken(_)) {
                // If this fails, the next notification finds the token dead again.
                let _ = handlers.remove_dead_push_token(&user.app, &user.user, device.id).await;
            }
            let result = if matches!(outcome, Outcome::RetryAfter { .. }) { "DROPPED" } else { outcome.result() };
            let (device, message) = (device.device.clone(), outcome.reason().into());
            PushAttempt { device, seq: 0, time_ms, result: result.into(), message }
        })
    }
}
