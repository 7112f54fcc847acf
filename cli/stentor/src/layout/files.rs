//! The configuration files of a cluster's processes. Users may edit them, so later commands update only the list of
//! nodes and their addresses.

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use serde::Serialize;
use stentor_broker::{BrokerConfig, KeySource};
use stentor_cli_core::{
    cluster_file::{self, ClusterFile, Node, Role},
    failure::Failure,
};
use stentor_gateway::{BrokerAddress, GatewayConfig, WorkerNodeConfig};
use stentor_proto::ids::BrokerId;
use stentor_transport::Address;

use super::config_path;

/// One node's.
pub(super) enum Config {
    Broker(Box<BrokerConfig>),
    Gateway(Box<GatewayConfig>),
    Worker(Box<WorkerNodeConfig>),
}

impl Config {
    fn read(role: Role, text: &str) -> Result<Self, stentor_broker::ConfigError> {
        Ok(match role {
            Role::Broker => Self::Broker(Box::new(BrokerConfig::from_toml(text)?)),
            Role::Gateway => Self::Gateway(Box::new(GatewayConfig::from_toml(text)?)),
            Role::Worker => Self::Worker(Box::new(WorkerNodeConfig::from_toml(text)?)),
        })
    }

    fn text(&self) -> Result<String, Failure> {
        fn text(config: &impl Serialize) -> Result<String, Failure> {
            toml::to_string_pretty(config).map_err(Failure::failed)
        }
        match self {
            Self::Broker(config) => text(config),
            Self::Gateway(config) => text(config),
            Self::Worker(config) => text(config),
        }
    }

    pub(super) fn name(&self) -> &str {
        match self {
            Self::Broker(config) => &config.name,
            Self::Gateway(config) => &config.name,
            Self::Worker(config) => &config.name,
        }
    }

    /// Makes paths into a folder relative to this file, so that the folder can be moved and copied.
    fn detach(&mut self, folder: &Path) {
        let tls = match self {
            Self::Broker(config) => {
                detach(folder, &mut config.data_dir);
                config.log_dir.iter_mut().for_each(|dir| detach(folder, dir));
                for app in &mut config.apps {
                    if let KeySource::Path(path) = &mut app.keys {
                        detach(folder, path);
                    }
                }
                &mut config.tls
            }
            Self::Gateway(config) => {
                if let Some(mut store) = config.files.folder().map(Path::to_owned) {
                    detach(folder, &mut store);
                    config.files.store = store.to_string_lossy().into_owned();
                }
                config.public_tls.iter_mut().for_each(|tls| {
                    [&mut tls.cert, &mut tls.key].into_iter().for_each(|path| detach(folder, path));
                });
                &mut config.tls
            }
            Self::Worker(config) => &mut config.tls,
        };
        [&mut tls.ca, &mut tls.cert, &mut tls.key].into_iter().for_each(|path| detach(folder, path));
    }

    /// Takes over the ports of `cluster.json`. Hosts stay: somebody may have opened his cluster to others.
    fn locate(&mut self, file: &ClusterFile) {
        let own = file.nodes.iter().find(|node| node.name == self.name());
        let of = |broker: BrokerId| super::brokers(file).find(|(id, _)| *id == broker).map(|(_, node)| node);
        match self {
            Self::Broker(config) => {
                move_to(&mut config.peer_listen, own, |node| node.peer);
                move_to(&mut config.api_listen, own, |node| node.api);
                move_to(&mut config.http_listen, own, |node| node.http);
                for peer in &mut config.peers {
                    move_to(&mut peer.peer_addr, of(peer.broker), |node| node.peer);
                    move_to(&mut peer.api_addr, of(peer.broker), |node| node.api);
                }
            }
            Self::Gateway(config) => {
                move_to(&mut config.quic_listen, own, |node| node.quic);
                if let Some(own) = own {
                    config.xmpp = super::xmpp::configure(std::mem::take(&mut config.xmpp), own);
                }
                move_to(&mut config.http_listen, own, |node| node.http);
                for broker in &mut config.brokers {
                    move_to(&mut broker.peer_addr, of(broker.broker), |node| node.peer);
                }
            }
            Self::Worker(config) => {
                move_to(&mut config.http_listen, own, |node| node.http);
                for broker in &mut config.brokers {
                    move_to(&mut broker.peer_addr, of(broker.broker), |node| node.peer);
                }
            }
        }
    }

    /// Names the brokers that the cluster has. Those that are known already stay as they are.
    fn list_brokers(&mut self, file: &ClusterFile) -> Result<(), Failure> {
        match self {
            Self::Broker(config) => {
                let (own, all) = (config.broker, super::peers(file)?);
                config.peers.retain(|peer| peer.broker == own || all.iter().any(|now| now.broker == peer.broker));
                let new = all.into_iter().filter(|now| config.peers.iter().all(|peer| peer.broker != now.broker));
                let new: Vec<_> = new.collect();
                config.peers.extend(new);
            }
            Self::Gateway(config) => update_brokers(&mut config.brokers, super::addresses(file)?),
            Self::Worker(config) => update_brokers(&mut config.brokers, super::addresses(file)?),
        }
        Ok(())
    }

    /// Gives a node of `cluster.json` the ports that it listens on.
    fn place(&self, node: &mut Node) {
        let place = |at: &mut Option<SocketAddr>, listen: &Address| {
            if let Some(at) = at.as_mut().filter(|_| listen.port() > 0) {
                at.set_port(listen.port());
            }
        };
        match self {
            Self::Broker(config) => {
                place(&mut node.peer, &config.peer_listen);
                place(&mut node.api, &config.api_listen);
                place(&mut node.http, &config.http_listen);
            }
            Self::Gateway(config) => {
                place(&mut node.quic, &config.quic_listen);
                if let Some(xmpp) = &mut node.xmpp {
                    for (at, listen) in
                        [(&mut xmpp.starttls, &config.xmpp.listen), (&mut xmpp.tls, &config.xmpp.tls_listen)]
                    {
                        at.set_port(listen.as_ref().map(Address::port).filter(|port| *port > 0).unwrap_or(at.port()));
                    }
                }
                place(&mut node.http, &config.http_listen);
            }
            Self::Worker(config) => place(&mut node.http, &config.http_listen),
        }
    }
}

fn update_brokers(brokers: &mut Vec<BrokerAddress>, mut all: Vec<BrokerAddress>) {
    brokers.retain(|known| all.iter().any(|now| now.broker == known.broker));
    all.retain(|now| brokers.iter().all(|known| known.broker != now.broker));
    brokers.extend(all);
}

fn detach(folder: &Path, path: &mut PathBuf) {
    if let Ok(inside) = path.strip_prefix(folder) {
        *path = Path::new("..").join(inside);
    }
}

fn move_to(address: &mut Address, node: Option<&Node>, place: fn(&Node) -> Option<SocketAddr>) {
    if let Some(at) = node.and_then(place) {
        *address = address.with_port(at.port());
    }
}

/// Writes a node's first configuration.
pub(super) fn write(dir: &Path, mut config: Config) -> Result<(), Failure> {
    config.detach(dir);
    replace(&config_path(dir, config.name()), &config.text()?)
}

/// Lets the configurations of a folder that lay elsewhere point into it again.
pub(super) fn follow(dir: &Path, was: &Path, file: &ClusterFile) -> Result<(), Failure> {
    edit(dir, file, |config| {
        config.detach(was);
        Ok(())
    })
}

/// Lets them name the ports that the nodes have now.
pub(super) fn locate(dir: &Path, file: &ClusterFile) -> Result<(), Failure> {
    edit(dir, file, |config| {
        config.locate(file);
        Ok(())
    })
}

/// Lets them name the brokers that there are now.
pub(super) fn list_brokers(dir: &Path, file: &ClusterFile) -> Result<(), Failure> {
    edit(dir, file, |config| config.list_brokers(file))
}

/// The cluster with the ports that its configurations name: the user may have changed them since `cluster.json` was
/// written, or a start was interrupted that had chosen others.
pub(super) fn located(dir: &Path, file: &ClusterFile) -> Result<ClusterFile, Failure> {
    let mut file = file.clone();
    for node in &mut file.nodes {
        if let Some(config) = read(&config_path(dir, &node.name), node.role)? {
            config.place(node);
        }
    }
    Ok(file)
}

/// How many data shards the cluster was made with, as far as its configurations know.
pub(super) fn shards(dir: &Path, file: &ClusterFile) -> Option<u32> {
    let broker = file.nodes.iter().find(|node| node.role == Role::Broker)?;
    let text = fs::read_to_string(config_path(dir, &broker.name)).ok()?;
    BrokerConfig::from_toml(&text).ok()?.bootstrap.map(|bootstrap| bootstrap.shards)
}

/// Changes those that are there.
fn edit(dir: &Path, file: &ClusterFile, change: impl Fn(&mut Config) -> Result<(), Failure>) -> Result<(), Failure> {
    for node in &file.nodes {
        let path = config_path(dir, &node.name);
        let Some(mut config) = read(&path, node.role)? else { continue };
        let before = config.text()?;
        change(&mut config)?;
        let after = config.text()?;
        if after != before {
            replace(&path, &after)?;
        }
    }
    Ok(())
}

/// A node's configuration; nodes of `dev` have none.
fn read(path: &Path, role: Role) -> Result<Option<Config>, Failure> {
    let Some(text) = cluster_file::read_text(path)? else { return Ok(None) };
    let wrong = |error| Failure::misuse(format_args!("{}: {error}", path.display()));
    Config::read(role, &text).map(Some).map_err(wrong)
}

fn replace(path: &Path, text: &str) -> Result<(), Failure> {
    let folder = path.parent().unwrap_or(path);
    fs::create_dir_all(folder)
        .and_then(|()| cluster_file::replace(path, text.as_bytes()))
        .map_err(|error| Failure::failed(format_args!("cannot write {}: {error}", path.display())))
}
