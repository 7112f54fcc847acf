//! Assembles the routes of a node's API port: gRPC, HTTP with JSON, health checks and reflection.

use std::sync::{Arc, LazyLock};

use stentor_proto::DESCRIPTORS;
use stentor_transport::{
    connect::{self, BadDescriptors, Descriptors},
    grpc::Routes,
};
use thiserror::Error;
use tonic_health::{
    ServingStatus::{NotServing, Serving},
    server::HealthReporter,
};

use crate::{
    Handlers,
    grpc::{Api, SERVICES},
};

/// Calls for whoever has nothing but an HTTP client.
const PAGES: &[(&str, &str)] = &[("/gateways", "/stentor.v1.Gateways/Locate")];

/// Answers the gRPC health checks of a port.
pub struct Health(HealthReporter);

impl Health {
    /// Whether callers should call here.
    pub async fn set(&self, serving: bool) {
        for name in health_names() {
            self.0.set_service_status(name, if serving { Serving } else { NotServing }).await;
        }
    }

    /// Reports `NOT_SERVING` for good, and ends the watches, which would keep their connections open.
    pub async fn stop(mut self) {
        self.set(false).await;
        for name in health_names() {
            self.0.clear_service_status(name).await;
            self.0.set_service_status(name, NotServing).await;
        }
    }
}

/// The empty name is the whole server. Every service needs the cluster, so all have the same status.
fn health_names() -> impl Iterator<Item = &'static str> {
    ["", "stentor.v1.Admin"].into_iter().chain(SERVICES)
}

/// Services that cannot be served: a fault of this build.
#[derive(Debug, Clone, Error)]
pub enum BadServices {
    /// For HTTP with JSON.
    #[error(transparent)]
    Connect(#[from] BadDescriptors),
    /// For reflection.
    #[error("reflection cannot be served: {0}")]
    Reflection(#[from] Arc<tonic_reflection::server::Error>),
}

/// The reflection services and the descriptors. Decoding is slow, so all nodes of a process share them.
static SCHEMA: LazyLock<Result<(Routes, Descriptors), BadServices>> = LazyLock::new(|| {
    let sets = [DESCRIPTORS, tonic_health::pb::FILE_DESCRIPTOR_SET];
    let reflection = || {
        let builder = tonic_reflection::server::Builder::configure();
        sets.iter().fold(builder, |builder, &set| builder.register_encoded_file_descriptor_set(set))
    };
    let v1 = reflection().build_v1().map_err(Arc::new)?;
    let v1alpha = reflection().build_v1alpha().map_err(Arc::new)?;
    Ok((Routes::new(v1).add_service(v1alpha), Descriptors::decode(&sets)?))
});

/// What an API port serves: the calls, what the node has beside them, health and reflection; and who reports the health.
///
/// # Errors
/// See [`BadServices`].
pub fn routes(handlers: Handlers, beside: impl FnOnce(Routes) -> Routes) -> Result<(Routes, Health), BadServices> {
    let (reporter, health) = tonic_health::server::health_reporter();
    let (reflection, descriptors) = SCHEMA.clone()?;
    let routes = reflection
        .add_service(Api::<0>(handlers.clone()))
        .add_service(Api::<1>(handlers.clone()))
        .add_service(Api::<2>(handlers.clone()))
        .add_service(Api::<3>(handlers.clone()))
        .add_service(Api::<4>(handlers.clone()))
        .add_service(Api::<5>(handlers.clone()))
        .add_service(Api::<6>(handlers.clone()))
        .add_service(Api::<7>(handlers.clone()))
        .add_service(Api::<8>(handlers.clone()))
        .add_service(Api::<9>(handlers.clone()))
        .add_service(Api::<10>(handlers.clone()))
        .add_service(Api::<11>(handlers.clone()))
        .add_service(Api::<12>(handlers.clone()))
        .add_service(Api::<13>(handlers.clone()))
        .add_service(Api::<{ SERVICES.len() - 1 }>(handlers.clone()))
        .add_service(health);
    Ok((connect::in_front_of(beside(routes), descriptors, PAGES, Arc::new(handlers)), Health(reporter)))
}
