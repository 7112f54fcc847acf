//! The extensions of this build, which the core crates do not import.

use stentor_broker::Environment;
use stentor_gateway::extension::Extension;

/// What gateways and workers start.
#[cfg(feature = "extensions")]
pub(crate) const EXTENSIONS: &[Extension] = &[
    stentor_xmpp::EXTENSION,
    stentor_telegram::EXTENSION,
    stentor_slack::EXTENSION,
    stentor_search::EXTENSION,
    stentor_push::EXTENSION,
    stentor_bots::EXTENSION,
    stentor_webhooks::EXTENSION,
    stentor_kafka::EXTENSION,
    Extension {
        name: "media",
        start: |setup| {
            setup.set_picture_decoder(stentor_media::decode);
            Ok(())
        },
    },
];

#[cfg(not(feature = "extensions"))]
pub(crate) const EXTENSIONS: &[Extension] = &[];

/// What brokers get from them.
#[cfg(feature = "extensions")]
pub(crate) fn broker_environment() -> Environment {
    Environment { push_checks: Some(stentor_push::CHECKS), ..Environment::default() }
}

/// Brokers refuse the settings that no consumer would act on.
#[cfg(not(feature = "extensions"))]
pub(crate) fn broker_environment() -> Environment {
    use stentor_proto::method::{Method, admin};
    const ABSENT: &[&str] =
        &[admin::CreateWebhook::PATH, admin::SetKafkaSink::PATH, admin::CreateBot::PATH, admin::SetPushDelivery::PATH];
    Environment { absent_methods: ABSENT, ..Environment::default() }
}
