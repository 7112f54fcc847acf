//! All services of a node's API port behind one door: gRPC, HTTP with JSON, health, reflection.

use stentor_proto::{
    DESCRIPTORS,
    v1::{
        admin_server,
        conversations_server::{self, ConversationsServer},
        gateways_server::{self, GatewaysServer},
        messages_server::{self, MessagesServer},
        presence_server::{self, PresenceServer},
        users_server::{self, UsersServer},
    },
};
use stentor_transport::{
    connect::{self, BadDescriptors},
    grpc::Routes,
};
use thiserror::Error;
use tonic_health::{
    ServingStatus::{NotServing, Serving},
    server::HealthReporter,
};

use crate::{Api, Cluster, Handlers};

/// Calls for whoever has nothing but an HTTP client.
const PAGES: &[(&str, &str)] = &[("/gateways", "/stentor.v1.Gateways/Locate")];

/// What health checks may ask for: the whole server, and each service. Every call needs the cluster, so that all have the same
/// answer.
const CHECKED: [&str; 7] = [
    "",
    admin_server::SERVICE_NAME,
    conversations_server::SERVICE_NAME,
    gateways_server::SERVICE_NAME,
    messages_server::SERVICE_NAME,
    presence_server::SERVICE_NAME,
    users_server::SERVICE_NAME,
];

/// Answers the gRPC health checks of a port.
pub struct Health(HealthReporter);

impl Health {
    /// Whether callers should call here.
    pub async fn set(&self, serving: bool) {
        for name in CHECKED {
            self.0.set_service_status(name, if serving { Serving } else { NotServing }).await;
        }
    }
}

/// Services that cannot be served: a fault of this build.
#[derive(Debug, Error)]
pub enum BadServices {
    /// For HTTP with JSON.
    #[error(transparent)]
    Connect(#[from] BadDescriptors),
    /// For reflection.
    #[error("reflection cannot be served: {0}")]
    Reflection(#[from] tonic_reflection::server::Error),
}

/// What an API port serves: the calls, what the node has beside them, health and reflection; and who reports the health.
///
/// # Errors
/// See [`BadServices`].
pub fn routes<C: Cluster>(
    handlers: Handlers<C>,
    beside: impl FnOnce(Routes) -> Routes,
) -> Result<(Routes, Health), BadServices> {
    let (reporter, health) = tonic_health::server::health_reporter();
    let sets = [DESCRIPTORS, tonic_health::pb::FILE_DESCRIPTOR_SET];
    let reflection = || {
        let builder = tonic_reflection::server::Builder::configure();
        sets.iter().fold(builder, |builder, &set| builder.register_encoded_file_descriptor_set(set))
    };
    let api = Api::new(handlers);
    let routes = Routes::new(ConversationsServer::new(api.clone()))
        .add_service(MessagesServer::new(api.clone()))
        .add_service(PresenceServer::new(api.clone()))
        .add_service(GatewaysServer::new(api.clone()))
        .add_service(UsersServer::new(api))
        .add_service(health)
        .add_service(reflection().build_v1()?)
        .add_service(reflection().build_v1alpha()?);
    Ok((connect::in_front_of(beside(routes), &sets, PAGES)?, Health(reporter)))
}
