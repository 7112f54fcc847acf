//! Reads and restores what a backup has of the meta shard: settings, revocations and the cluster's lineage. Brokers of
//! 0.2.0 know only the apps' keys.

use std::time::Duration;

use stentor_backup::{About, App, AppKey, Hex, Lineage, Manifest, Revocation, Suspension};
use stentor_cli_core::{api::refusal, failure::Failure, output::Output, unix_time};
use stentor_engine::command::LINEAGES;
use stentor_proto::{
    Message,
    ids::META_SHARD,
    method::admin,
    reason::Reason,
    v1::{
        self, AppConfig, AppSettings, BackupLineage, GetBackupStateRequest, GetBackupStateResponse, ListAppsRequest,
        NoteBackupRequest, PutAppRequest, RestoreSettingsRequest, SetRestoreStateRequest, SigningKey, StatusResponse,
        UpgradeRequest,
    },
};
use tokio::time::{Instant, sleep, timeout};

use super::cluster::{Cluster, data_shards};
use crate::ask;

/// How long one broker may take to report its state.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a change of the meta shard may take to reach the brokers.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const NOTE_INTERVAL: Duration = Duration::from_millis(500);
/// Revocations of one call, which is the most that a broker accepts.
const REVOCATIONS: usize = 256;

/// What a cluster's meta shard has.
pub(super) struct State {
    /// The apps have all their keys here, including development keys.
    apps: Vec<AppSettings>,
    pub(super) lineage: Option<Lineage>,
    /// The source of an unfinished restore; 0: none.
    pub(super) restoring: u64,
    /// False if no broker reports retention and revocations.
    pub(super) is_complete: bool,
    /// The names of the safeguards that are on.
    pub(super) safeguards: Vec<String>,
    /// The time by which a backup's revocations and suspensions have expired.
    now_ms: u64,
}

impl State {
    fn app(&self, name: &str) -> Option<&AppSettings> {
        self.apps.iter().find(|app| app.app == name)
    }

    /// Whether the app exists with at least one signing key.
    pub(super) fn has_keys(&self, app: &str) -> bool {
        self.app(app).is_some_and(|known| !known.keys.is_empty())
    }

    /// The settings of a backup that the cluster lacks.
    pub(super) fn lacks(&self, backup: &Manifest) -> Vec<App> {
        let (now_ms, none) = (self.now_ms, AppSettings::default());
        let lacking = backup.apps.iter().map(|app| {
            let (known, mut app) = (self.app(&app.app).unwrap_or(&none), app.clone());
            app.keys.retain(|key| !known.keys.iter().any(|known| is_same_key(known, key)));
            app.revocations
                .retain(|it| it.until_ms > now_ms && !known.revocations.iter().any(|known| covers(known, it)));
            app.retention_ms = if app.retention_ms == known.retention_ms { 0 } else { app.retention_ms };
            app.config = missing_sections(&app.config, known.config.as_ref());
            if !known.integrations.is_empty() {
                app.integrations = Hex::default();
            }
            app.suspensions.retain(|it| {
                (it.until_ms == 0 || it.until_ms > now_ms)
                    && known.suspensions.iter().all(|known| known.user != it.user)
            });
            app
        });
        lacking.filter(has_settings).collect()
    }

    /// The keys of a backup's apps that the cluster accepts and the backup does not have, as app and key id.
    pub(super) fn extra_keys<'a>(&'a self, backup: &'a Manifest) -> impl Iterator<Item = (&'a str, &'a str)> {
        backup.apps.iter().flat_map(|app| {
            let keys = self.app(&app.app).into_iter().flat_map(|known| &known.keys).filter(|key| !key.development);
            let keys = keys.filter(|key| app.keys.iter().all(|it| it.public_key_pem != key.public_key_pem));
            keys.map(|key| (app.app.as_str(), key.kid.as_str()))
        })
    }

    /// The apps of a backup that have other integrations in the cluster. A restore keeps those.
    pub(super) fn other_integrations<'a>(&self, backup: &'a Manifest) -> Vec<&'a str> {
        let differs = |app: &App| {
            let known = self.app(&app.app).filter(|known| !known.integrations.is_empty());
            !app.integrations.0.is_empty()
                && known.is_some_and(|known| known.integrations[..] != app.integrations.0[..])
        };
        backup.apps.iter().filter(|&app| differs(app)).map(|app| app.app.as_str()).collect()
    }

    /// Whether the cluster has erased a user since a backup, as far as its revocations remember.
    pub(super) fn has_erased_since(&self, backup: &Manifest, app: &str, user: &str) -> bool {
        self.app(app).filter(|known| !known.revocations.is_empty()).is_some_and(|known| {
            let name = stentor_transport::erased_name(app, user);
            known
                .revocations
                .iter()
                .any(|revocation| revocation.issued_ms >= backup.begun_ms && revocation.user == name)
        })
    }
}

/// Whether there is anything to restore.
pub(super) fn has_settings(app: &App) -> bool {
    *app != App { app: app.app.clone(), ..App::default() }
}

/// The sections of an encoded configuration that `known` does not have. Damaged bytes stay, for `put_settings` to report.
fn missing_sections(encoded: &Hex, known: Option<&AppConfig>) -> Hex {
    let (Ok(config), Some(known)) = (AppConfig::decode(&encoded.0[..]), known) else { return encoded.clone() };
    let missing = AppConfig {
        policy: config.policy.filter(|_| known.policy.is_none()),
        tokens: config.tokens.filter(|_| known.tokens.is_none()),
        limits: config.limits.filter(|_| known.limits.is_none()),
        encryption: config.encryption.filter(|_| known.encryption.is_none()),
    };
    Hex(missing.encode_to_vec())
}

fn is_same_key(known: &SigningKey, other: &AppKey) -> bool {
    known.kid == other.kid && known.public_key_pem.trim() == other.public_key_pem.trim()
}

fn covers(known: &v1::Revocation, other: &Revocation) -> bool {
    let is_same = known.token == other.token.0 && known.user == other.user;
    let has_device = known.device.is_empty() || known.device == other.device;
    is_same && has_device && known.issued_ms >= other.issued_ms && known.until_ms >= other.until_ms
}

fn has_reason(failure: &Failure, reason: Reason) -> bool {
    failure.refusal().is_some_and(|refusal| refusal.reason == reason.code())
}

fn sent(Lineage { id, series, inherited_ms }: Lineage) -> BackupLineage {
    BackupLineage { id, series, inherited_ms }
}

fn signing_keys(app: &App) -> Vec<SigningKey> {
    let key =
        |AppKey { kid, algorithm, public_key_pem }| SigningKey { kid, algorithm, public_key_pem, development: false };
    app.keys.iter().cloned().map(key).collect()
}

/// The requests that restore an app's suspensions and integrations, and then its configuration.
fn rules(app: &App) -> Result<Vec<AppSettings>, Failure> {
    let named = AppSettings { app: app.app.clone(), ..AppSettings::default() };
    let sent = |Suspension { user, since_ms, until_ms }| v1::Suspension { user, since_ms, until_ms };
    let part =
        |some: &[Suspension]| AppSettings { suspensions: some.iter().cloned().map(sent).collect(), ..named.clone() };
    let mut all: Vec<_> = app.suspensions.chunks(REVOCATIONS).map(part).collect();
    if !app.integrations.0.is_empty() {
        all.push(AppSettings { integrations: app.integrations.0.clone().into(), ..named.clone() });
    }
    if !app.config.0.is_empty() {
        let damaged = |error| Failure::failed(format_args!("the configuration of the app `{}`: {error}", app.app));
        all.push(AppSettings { config: Some(AppConfig::decode(&app.config.0[..]).map_err(damaged)?), ..named });
    }
    Ok(all)
}

fn backed_up(settings: &AppSettings) -> App {
    let AppSettings { app, keys, retention_ms, revocations, config, suspensions, integrations } = settings.clone();
    // The private halves of development keys lie on developers' machines.
    let keys = keys.into_iter().filter(|key| !key.development);
    let keys = keys.map(|SigningKey { kid, algorithm, public_key_pem, .. }| AppKey { kid, algorithm, public_key_pem });
    let revocations = revocations.into_iter().map(|v1::Revocation { token, user, device, issued_ms, until_ms }| {
        Revocation { token: Hex(token.into()), user, device, issued_ms, until_ms }
    });
    let suspension = |v1::Suspension { user, since_ms, until_ms }| Suspension { user, since_ms, until_ms };
    let (config, suspensions) =
        (Hex(config.unwrap_or_default().encode_to_vec()), suspensions.into_iter().map(suspension).collect());
    let (revocations, integrations) = (revocations.collect(), Hex(integrations.to_vec()));
    App { app, keys: keys.collect(), retention_ms, revocations, config, suspensions, integrations }
}

impl Cluster {
    /// One broker's state; `None` from a broker of 0.2.0.
    async fn state_of(&self, broker: &str) -> Result<Option<GetBackupStateResponse>, Failure> {
        let silent = || Failure::failed(format_args!("{broker} does not answer"));
        let channel = self.brokers.get(broker).ok_or_else(silent)?.clone();
        let call = self.api().attempt::<admin::GetBackupState>(channel, GetBackupStateRequest::default());
        match timeout(REQUEST_TIMEOUT, call).await.map_err(|_| silent())? {
            Ok(response) => Ok(Some(response.into_inner())),
            Err(status) if status.code() == tonic::Code::Unimplemented => Ok(None),
            Err(status) => Err(Failure::failed(format_args!("{broker}: {}", refusal(&status).message))),
        }
    }

    /// The state at the broker with the newest copy of the meta shard that reports one.
    pub(super) async fn state(&self, status: &StatusResponse) -> Result<State, Failure> {
        let meta = status.shards.iter().filter(|shard| shard.shard == META_SHARD.0);
        let mut replicas: Vec<_> = meta.flat_map(|shard| &shard.replicas).collect();
        replicas.sort_by_key(|replica| std::cmp::Reverse(replica.applied_index));
        let (mut failure, now_ms) = (None, super::clock::check(unix_time().as_millis() as u64, status).now_ms);
        for replica in replicas {
            match self.state_of(&replica.broker).await {
                Ok(Some(GetBackupStateResponse { apps, lineage, restoring, safeguards, .. })) => {
                    let safeguards = crate::safeguards::names(safeguards.unwrap_or_default(), true);
                    let lineage =
                        lineage.map(|BackupLineage { id, series, inherited_ms }| Lineage { id, series, inherited_ms });
                    return Ok(State { apps, lineage, restoring, is_complete: true, safeguards, now_ms });
                }
                Ok(None) => {}
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(()), Err)?;
        let apps = self.api().call::<admin::ListApps>(ListAppsRequest::default()).await?.apps.into_iter();
        let apps = apps.map(|v1::App { app, keys }| AppSettings { app, keys, ..AppSettings::default() }).collect();
        Ok(State { apps, lineage: None, restoring: 0, is_complete: false, safeguards: Vec::new(), now_ms })
    }

    /// What a manifest says about the cluster.
    pub(super) async fn about(&self, output: Output) -> Result<About, Failure> {
        let status = ask(self.api()).await?;
        let state = self.state(&status).await?;
        if state.restoring != 0 {
            return Err(Failure::failed("a restore into this cluster is unfinished: let it finish, or run it again"));
        }
        if !state.is_complete {
            output.notice("these brokers do not report retention and revocations, so the backup lacks them");
        }
        Ok(About {
            cluster_id: status.cluster_id.clone(),
            lineage: state.lineage,
            backup_ms: status.backup_ms,
            apps: state.apps.iter().map(backed_up).collect(),
            safeguards: state.safeguards,
            shards: data_shards(&status),
            file_store: None,
            leaderless: status.shards.iter().filter(|shard| !shard.quorum).map(|shard| shard.shard).collect(),
        })
    }

    /// Records a complete backup.
    pub(super) async fn note(&self, backup: &Manifest) -> Result<(), Failure> {
        let request = NoteBackupRequest { begun_ms: backup.begun_ms, lineage: backup.lineage.map(sent) };
        self.api().call::<admin::NoteBackup>(request).await.map(drop)
    }

    /// Repeats [`Self::note`] until the cluster has the backup's exact time; false if it does not get there. Brokers
    /// record no time ahead of their clock, and a cluster without a lineage recognizes its last backup by that time.
    pub(super) async fn note_exactly(&self, backup: &Manifest) -> Result<bool, Failure> {
        let deadline = Instant::now() + SPREAD_TIMEOUT;
        while ask(self.api()).await?.backup_ms < backup.begun_ms {
            if Instant::now() >= deadline {
                return Ok(false);
            }
            sleep(NOTE_INTERVAL).await;
            self.note(backup).await?;
        }
        Ok(true)
    }

    /// Makes all shards skip the seqs that devices may have seen. Unless `source` is 0, it also pauses background work and
    /// waits until all brokers know. False if the cluster is below apply level 5 and can do neither.
    pub(super) async fn begin_restore(&self, source: u64) -> Result<bool, Failure> {
        let request = SetRestoreStateRequest { source, lineage: None, skip_seqs: true, ..Default::default() };
        let deadline = Instant::now() + SPREAD_TIMEOUT;
        while let Err(failure) = self.api().call::<admin::SetRestoreState>(request.clone()).await {
            if !has_reason(&failure, Reason::NotBuilt) {
                return Err(failure);
            }
            // A new cluster raises its level a moment after it is ready, once all brokers have answered.
            let levels = self.api().call::<admin::Upgrade>(UpgradeRequest::default()).await?;
            if levels.held || levels.nodes.iter().any(|node| (1..LINEAGES.0).contains(&node.level)) {
                return Ok(false);
            }
            if Instant::now() >= deadline {
                return Err(Failure::failed(format_args!(
                    "the cluster is not ready for a restore: {}",
                    levels.waits_for
                )));
            }
            sleep(POLL_INTERVAL).await;
        }
        let deadline = Instant::now() + SPREAD_TIMEOUT;
        // A broker that has just failed counts as up for some seconds.
        while source != 0
            && let Some(broker) = self.unaware_of(source).await?
        {
            if Instant::now() >= deadline {
                return Err(Failure::failed(format_args!("{broker} has not confirmed the start of the restore")));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(true)
    }

    /// A broker that is up, and does not answer or does not know of this restore.
    async fn unaware_of(&self, source: u64) -> Result<Option<String>, Failure> {
        let nodes = ask(self.api()).await?.nodes.into_iter();
        for node in nodes.filter(|node| node.role == "broker" && node.state == "up") {
            if !self.state_of(&node.name).await.is_ok_and(|state| state.is_none_or(|it| it.restoring == source)) {
                return Ok(Some(node.name));
            }
        }
        Ok(None)
    }

    /// Resumes background work.
    pub(super) async fn end_restore(&self, lineage: Option<Lineage>) -> Result<(), Failure> {
        let request = SetRestoreStateRequest { source: 0, lineage: lineage.map(sent), ..Default::default() };
        self.api().call::<admin::SetRestoreState>(request).await.map(drop)
    }

    /// Adds an app's settings. False if the cluster did not take all of them.
    pub(super) async fn put_settings(&self, app: &App, state: &State) -> Result<bool, Failure> {
        let revocations =
            app.revocations.iter().cloned().map(|Revocation { token, user, device, issued_ms, until_ms }| {
                v1::Revocation { token: token.0.into(), user, device, issued_ms, until_ms }
            });
        let revocations: Vec<_> = revocations.collect();
        let named = AppSettings { app: app.app.clone(), ..AppSettings::default() };
        let last = AppSettings { keys: signing_keys(app), retention_ms: app.retention_ms, ..named.clone() };
        let rest =
            revocations.chunks(REVOCATIONS).map(|some| AppSettings { revocations: some.to_vec(), ..named.clone() });
        // The keys come last: they create the app, which may then refuse another app's admin.
        let (all, mut is_taken): (Vec<_>, _) = (rest.chain(rules(app)?).chain([last]).collect(), true);
        for settings in all {
            match self.api().call::<admin::RestoreSettings>(RestoreSettingsRequest { settings: Some(settings) }).await {
                Err(failure) if has_reason(&failure, Reason::NotBuilt) => {
                    return self.put_keys(app, state).await.map(|()| false);
                }
                Err(failure) if has_reason(&failure, Reason::WrongApp) => return Ok(false),
                other => is_taken &= other.map(|taken| !taken.in_use && !taken.skipped)?,
            }
        }
        Ok(is_taken)
    }

    /// Adds the configuration and the suspensions of the caller's own app. False if the cluster did not take all of them.
    pub(super) async fn put_rules(&self, app: &App) -> Result<bool, Failure> {
        let mut is_taken = true;
        for settings in rules(app)? {
            match self.api().call::<admin::RestoreSettings>(RestoreSettingsRequest { settings: Some(settings) }).await {
                Err(failure) if has_reason(&failure, Reason::NotBuilt) => return Ok(false),
                other => is_taken &= !other?.skipped,
            }
        }
        Ok(is_taken)
    }

    /// Creates an app in a cluster of 0.2.0.
    async fn put_keys(&self, app: &App, state: &State) -> Result<(), Failure> {
        if app.keys.is_empty() || state.app(&app.app).is_some() {
            return Ok(());
        }
        let app = Some(v1::App { app: app.app.clone(), keys: signing_keys(app) });
        self.api().call::<admin::PutApp>(PutAppRequest { app }).await.map(drop)
    }
}
