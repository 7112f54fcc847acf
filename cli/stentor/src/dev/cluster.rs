//! Starts and stops the nodes of `stentor dev`. They share a process, but communicate only through sockets.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use futures_util::future::{FutureExt, join_all, select_all};
use stentor_broker::Broker;
use stentor_cli_core::{
    cluster_file::{ClusterFile, Role},
    failure::Failure,
};
use stentor_gateway::{Gateway, GatewayConfig, GatewayLimits};
use stentor_transport::rtc::CallsConfig;

use super::Home;
use crate::{
    assets::ASSETS,
    cluster,
    extensions::{EXTENSIONS, broker_environment},
    layout::{self, Layout, Size},
    ports::Ports,
};

/// A cluster that is not ready by then never will be.
const READY_WITHIN: Duration = Duration::from_secs(60);

/// The optional parts of a cluster.
#[derive(Debug, Default)]
pub(crate) struct Features {
    pub(crate) search: bool,
    /// The built-in consumers of the feed.
    pub(crate) consumers: bool,
    pub(crate) xmpp: bool,
}

/// The running nodes.
pub(crate) struct DevCluster {
    dir: PathBuf,
    file: ClusterFile,
    brokers: Vec<Broker>,
    gateways: Vec<Gateway>,
}

impl DevCluster {
    /// Starts everything and returns when every shard has a leader and the gateway takes devices.
    pub(crate) async fn start(
        home: &Home,
        brokers: Option<u32>,
        shards: Option<u32>,
        file_store: Option<String>,
        features: Features,
    ) -> Result<Self, Failure> {
        let dir = home.dir();
        let before = layout::open(dir)?;
        if let Some(file) = &before {
            refuse_if_up(dir, file)?;
            layout::check_made_with(dir, "brokers", brokers, Some(file.count(Role::Broker)))?;
            layout::check_made_with(dir, "shards", shards, file.shards)?;
        }
        let calls = CallsConfig::from_environment().map_err(Failure::misuse)?;
        layout::search::choose(dir, features.search)?;
        let mut ports = if before.is_some() { Ports::lock_all() } else { Ports::lock() };
        let usual = Size::default();
        let size = Size {
            brokers: brokers.unwrap_or(usual.brokers),
            shards: shards.unwrap_or(usual.shards),
            file_store,
            xmpp: features.xmpp,
            ..usual
        };
        let layout = layout::plan(dir, size, before.as_ref(), &mut ports)?;
        let Layout { mut file, brokers: broker_configs, gateways: gateway_configs, .. } = layout;
        let (mut brokers, mut gateways) = (Vec::new(), Vec::new());
        for mut config in broker_configs {
            config.calls = calls.clone();
            brokers
                .push(Box::pin(stentor_broker::start_in(broker_environment(), config)).await.map_err(Failure::failed)?);
        }
        for config in gateway_configs {
            // It ends with Ctrl-C; nobody waits for devices to find another gateway.
            let limits = GatewayLimits { drain_ms: 0, ..config.limits };
            let search = layout::search::config_of(dir, &file, &config.name);
            let mut config = GatewayConfig { limits, search, calls: calls.clone(), ..config };
            config.worker.enabled &= features.consumers;
            gateways.push(Box::pin(stentor_gateway::start(config, ASSETS, EXTENSIONS)).await.map_err(Failure::failed)?);
        }
        drop(ports);

        wait_until_ready(&brokers, &gateways).await?;
        // It is the number at the creation, which splits do not change.
        file.shards = before.and_then(|before| before.shards).or_else(|| brokers.first().and_then(Broker::shards));
        // The gateways do the work of the folder's workers.
        file.nodes.iter_mut().for_each(|node| node.pid = (node.role != Role::Worker).then(std::process::id));
        file.write(dir)?;
        Ok(Self { dir: dir.to_owned(), file, brokers, gateways })
    }

    /// What `cluster.json` says.
    pub(crate) fn file(&self) -> &ClusterFile {
        &self.file
    }

    /// The folder.
    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns when a node has stopped by itself: a full disk, a damaged file.
    pub(crate) async fn failed(&self) -> Failure {
        let brokers =
            self.brokers.iter().zip(1..).map(|(it, n)| it.failed().map(move |why| ("broker", n, why)).boxed());
        let gateways =
            self.gateways.iter().zip(1..).map(|(it, n)| it.failed().map(move |why| ("gateway", n, why)).boxed());
        let ((role, n, why), ..) = select_all(brokers.chain(gateways)).await;
        Failure::failed(format_args!("{role}-{n} has stopped: {why}"))
    }

    /// Devices first, then brokers; the folder remembers the ports.
    pub(crate) async fn stop(self) -> Result<(), Failure> {
        join_all(self.gateways.into_iter().map(Gateway::shutdown)).await;
        join_all(self.brokers.into_iter().map(Broker::shutdown)).await;
        let mut file = self.file;
        file.nodes.iter_mut().for_each(|node| node.pid = None);
        file.write(&self.dir)
    }
}

/// Refuses a folder whose nodes run as processes.
fn refuse_if_up(dir: &Path, file: &ClusterFile) -> Result<(), Failure> {
    if cluster::is_up(dir, file) {
        return Err(Failure::misuse(format_args!("the cluster in {} runs: `cluster down` stops it", dir.display())));
    }
    Ok(())
}

async fn wait_until_ready(brokers: &[Broker], gateways: &[Gateway]) -> Result<(), Failure> {
    let late = |_| Failure::failed(format_args!("the cluster was not ready within {READY_WITHIN:?}"));
    tokio::time::timeout(READY_WITHIN, async {
        for broker in brokers {
            broker.ready(READY_WITHIN).await.map_err(Failure::failed)?;
        }
        for gateway in gateways {
            gateway.ready(READY_WITHIN).await.map_err(Failure::failed)?;
        }
        Ok(())
    })
    .await
    .map_err(late)?
}
