//! The sender for all three providers.

use stentor_proto::internal::Integrations;
use stentor_transport::outbound::Outbound;

use crate::{Notification, Outcome, Target, apns::Apns, fcm::Fcm, web_push::WebPush};

/// Sends the notifications of all apps. It caches tokens and connections, and APNs refuses a sender that renews its
/// token too often, so a process should keep one.
pub struct Providers {
    web_push: WebPush,
    apns: Apns,
    fcm: Fcm,
}

impl Providers {
    /// `outbound` is the node's client. Web Push uses its rules for the addresses that users supply.
    pub fn new(outbound: &Outbound) -> Self {
        Self {
            web_push: WebPush::new(outbound.for_users()),
            apns: Apns::new(outbound.clone()),
            fcm: Fcm::new(outbound.clone()),
        }
    }

    /// Makes one attempt with the credentials in `integrations`. Only an expired provider token causes a second
    /// request. Each request ends within 10 s.
    pub async fn send(
        &self,
        integrations: &Integrations,
        target: &Target,
        notification: &Notification,
        now_ms: u64,
    ) -> Outcome {
        let sent = Box::pin(self.try_send(integrations, target, notification, now_ms)).await;
        sent.unwrap_or_else(|outcome| outcome)
    }

    async fn try_send(
        &self,
        integrations: &Integrations,
        target: &Target,
        notification: &Notification,
        now_ms: u64,
    ) -> Result<Outcome, Outcome> {
        let missing = |what: &str| Outcome::BadCredentials(format!("the app has no {what}"));
        target.check().map_err(|refusal| Outcome::DeadToken(refusal.message))?;
        match target {
            Target::WebPush { endpoint, p256dh, auth } => {
                let vapid = integrations.vapid.as_ref().ok_or_else(|| missing("VAPID key"))?;
                let subscription = crate::web_push::subscription(endpoint, p256dh, auth);
                let subscription = subscription.map_err(|refusal| Outcome::DeadToken(refusal.message))?;
                self.web_push.send(vapid, &subscription, notification, now_ms).await
            }
            Target::Apns { token, sandbox } => {
                let apns = integrations.apns.as_ref().ok_or_else(|| missing("APNs credentials"))?;
                self.apns.send(apns, token, *sandbox, notification, now_ms).await
            }
            Target::Fcm { token } => {
                let fcm = integrations.fcm.as_ref().ok_or_else(|| missing("FCM credentials"))?;
                self.fcm.send(fcm, token, notification, now_ms).await
            }
        }
    }
}
