//! Keeps a `MetaView` equal to the meta shard's rows. It scans them at the start and after a snapshot, and otherwise reads only
//! those that have changed.

use std::{collections::BTreeMap, sync::Arc};

use stentor_control::upgrade;
use stentor_engine::{
    key::{Entity, Kind, Parts, RowKey},
    placement::{BadPlacement, SlotMap},
    rows::Row,
};
use stentor_proto::{
    Bytes,
    ids::{BrokerId, META_SHARD, ReplicaId},
    internal::{AppPart, BrokerInfo, BrokerRow, BrokerState, ClusterRow},
};
use stentor_raft_store::{ReadError, ShardReader};
use stentor_transport::{suspended, token::Keys};
use thiserror::Error;

use crate::{
    base::{config::BrokerConfig, text},
    node::meta_view::{Known, MetaView},
};

/// The rows that a view is made of.
const KINDS: &[Kind] = &[
    Kind::Cluster,
    Kind::Placement,
    Kind::Broker,
    Kind::App,
    Kind::AppConfig,
    Kind::Integrations,
    Kind::Retention,
    Kind::Suspended,
    Kind::Revoked,
    Kind::AppRevoked,
    Kind::SignedOut,
    Kind::AccessJournal,
];
/// Rows of one scan.
const SCAN_ROWS: usize = 64;

/// Why the meta shard's rows cannot be used: damage, or a fault of ours.
#[derive(Debug, Error)]
pub(crate) enum MetaError {
    /// They cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// They contradict themselves.
    #[error("the placement cannot be used: {0}")]
    Placement(#[from] BadPlacement),
}

#[derive(Default)]
pub(super) struct Loader {
    view: MetaView,
    brokers: BTreeMap<BrokerId, BrokerRow>,
    has_cluster: bool,
    /// The last load has read the cluster's row, the placement or a broker's row.
    pub(super) has_new_topology: bool,
}

impl Loader {
    pub(super) fn new(config: &BrokerConfig) -> Self {
        Self::empty(Arc::new(Keys::new(Vec::new(), config.development).for_audience(config.token_audience.clone())))
    }

    fn empty(keys: Arc<Keys>) -> Self {
        Self { view: MetaView { keys, ..MetaView::default() }, ..Self::default() }
    }

    /// The current view; `None` until the cluster is founded.
    pub(super) async fn load(&mut self, reader: &ShardReader) -> Result<Option<MetaView>, MetaError> {
        self.has_new_topology = false;
        // The pages of a scan are of different moments. The changes since its start make them consistent.
        let changes = loop {
            match reader.take_changed_meta(KINDS).await? {
                Some(changes) => break changes,
                None => self.scan(reader).await?,
            }
        };
        for (key, row) in changes.rows {
            self.put(&key, row)?;
        }
        self.view.position = changes.position;
        if self.has_new_topology {
            self.list_brokers();
        }
        if let Some(keys) = self.view.keys.updated(&self.view.settings) {
            self.view.keys = Arc::new(keys);
        }
        // They are equal, but after a scan only these share their memory with earlier views.
        self.view.settings = self.view.keys.settings().clone();
        Ok((self.has_cluster && !self.view.placement.shards.is_empty()).then(|| self.view.clone()))
    }

    async fn scan(&mut self, reader: &ShardReader) -> Result<(), MetaError> {
        *self = Self::empty(self.view.keys.clone());
        for &kind in KINDS {
            let (prefix, mut after) = (Entity::meta().key(kind, &[]), None::<RowKey>);
            loop {
                let rows = reader.scan(prefix.as_bytes(), after.as_ref(), SCAN_ROWS).await?;
                let is_last = rows.len() < SCAN_ROWS;
                for (key, row) in rows {
                    self.put(&key, Some(row))?;
                    after = Some(key);
                }
                if is_last {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Takes one row. Only those of apps are ever removed.
    fn put(&mut self, key: &RowKey, row: Option<Row>) -> Result<(), BadPlacement> {
        let Some(Parts { kind, sub, .. }) = Parts::of(key.as_bytes()) else { return Ok(()) };
        self.has_new_topology |= matches!(kind, Kind::Cluster | Kind::Placement | Kind::Broker);
        match row {
            Some(Row::Cluster(row)) => self.put_cluster(*row),
            Some(Row::AccessJournal(row)) => self.view.access = Arc::new(row),
            Some(Row::Placement(row)) => {
                self.view.slots = Arc::new(SlotMap::from_row(&row)?);
                self.view.placement = Arc::new(row);
            }
            Some(Row::Broker(row)) => {
                if let Ok(number) = <[u8; 4]>::try_from(sub) {
                    self.brokers.insert(BrokerId(u32::from_be_bytes(number)), *row);
                }
            }
            row => self.put_setting(kind, &text(sub), row),
        }
        Ok(())
    }

    fn put_cluster(&mut self, row: ClusterRow) {
        let view = &mut self.view;
        view.cluster_id = text(&row.cluster_id);
        view.level = upgrade::level(row.level);
        view.founded_level = row.founded_level;
        view.instance = row.instance;
        view.safeguards = row.safeguards.unwrap_or_default();
        view.regions = row.regions.unwrap_or_default();
        view.promotions = row.promotions;
        view.auto_split = row.auto_split.unwrap_or_default();
        view.gossip_keys = row.gossip_keys;
        view.backup_ms = row.backup_ms;
        view.lineage = row.lineage;
        view.restoring = row.restoring;
        for app in view.restoring_apps.keys().chain(&view.frozen_apps) {
            view.settings.set_bytes(app, AppPart::Paused, None);
        }
        view.restoring_apps = row.restoring_apps;
        view.frozen_apps = row.frozen_apps.into_iter().collect();
        for app in view.restoring_apps.keys().chain(&view.frozen_apps) {
            view.settings.set_bytes(app, AppPart::Paused, Some(Bytes::new()));
        }
        view.rescues = row.rescues;
        view.lost = row.lost;
        self.has_cluster = true;
    }

    fn put_setting(&mut self, kind: Kind, app: &str, row: Option<Row>) {
        let MetaView { settings, retentions, suspensions, .. } = &mut self.view;
        match (kind, row) {
            (_, Some(Row::App(row))) => settings.set(app, AppPart::Keys, Some(row)),
            (Kind::App, _) => settings.set_bytes(app, AppPart::Keys, None),
            (_, Some(Row::AppConfig(row))) => settings.set(app, AppPart::Config, Some(row.config.unwrap_or_default())),
            (Kind::AppConfig, _) => settings.set_bytes(app, AppPart::Config, None),
            (_, Some(Row::Integrations(row))) => settings.set_integrations(app, Some(*row)),
            (Kind::Integrations, _) => settings.set_integrations(app, None),
            (Kind::Revoked, Some(Row::Revoked(row))) => settings.set_shared_revoked(row.revoked),
            (Kind::Revoked, _) => settings.set_shared_revoked(Vec::new()),
            (Kind::AppRevoked, Some(Row::Revoked(row))) => settings.set(app, AppPart::Revoked, Some(row)),
            (Kind::AppRevoked, _) => settings.set_bytes(app, AppPart::Revoked, None),
            (Kind::SignedOut, Some(Row::Revoked(row))) => settings.set(app, AppPart::SignedOut, Some(row)),
            (Kind::SignedOut, _) => settings.set_bytes(app, AppPart::SignedOut, None),
            (_, Some(Row::Retention(row))) => {
                retentions.set(Bytes::copy_from_slice(app.as_bytes()), Some(row.retention_ms));
                settings.set(app, AppPart::Retention, Some(row));
            }
            (Kind::Retention, _) => {
                retentions.set(Bytes::copy_from_slice(app.as_bytes()), None);
                settings.set_bytes(app, AppPart::Retention, None);
            }
            (_, Some(Row::Suspended(row))) => {
                settings.set_bytes(app, AppPart::Suspended, Some(suspended::pack(&row.suspensions)));
                suspensions.set(app.into(), Some(Arc::new(row.suspensions)));
            }
            (Kind::Suspended, _) => {
                settings.set_bytes(app, AppPart::Suspended, None);
                suspensions.set(app.into(), None);
            }
            _ => {}
        }
    }

    fn list_brokers(&mut self) {
        let view = &mut self.view;
        view.known = self.brokers.iter().map(|(&broker, row)| (broker, Known::of(row))).collect();
        view.brokers.clear();
        view.removed.clear();
        view.followers.clear();
        for (&broker, row) in &self.brokers {
            // Without an address, the broker has a number that has not reached its disk yet.
            let Some(put) = &row.broker else { continue };
            let (name, peer, api) = (text(&put.name), text(&put.peer), text(&put.api));
            if view.state(broker) == BrokerState::Removed {
                view.removed.insert(name);
                continue;
            }
            view.brokers.push(BrokerInfo { broker: put.broker, name, peer, api });
            let id = ReplicaId { broker, incarnation: view.incarnation(broker) };
            if !view.slots.replicas(META_SHARD).contains(&id) {
                view.followers.push(id);
            }
        }
    }
}
