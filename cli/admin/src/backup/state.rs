//! Reads and restores what a backup has of the meta shard: settings, revocations and the cluster's lineage. Brokers of
//! 0.2.0 know only the apps' keys.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use stentor_backup::{About, AccessSource, App, AppKey, Hex, Lineage, Manifest, Revocation, Suspension};
use stentor_cli_core::{api::refusal, failure::Failure, output::Output, unix_time};
use stentor_proto::{
    Message,
    ids::META_SHARD,
    method::admin,
    reason::Reason,
    v1::{
        self, AppConfig, AppSettings, BackupLineage, BackupStatePart, GetBackupStateRequest, GetBackupStateResponse,
        ListAppsRequest, NoteBackupRequest, PutAppRequest, RestoreSettingsRequest, SigningKey, StatusResponse,
    },
};
use tokio::time::{Instant, sleep, timeout};

use super::{
    access::Access,
    cluster::{Cluster, data_shards},
};
use crate::ask;

/// How long one broker may take to report its state.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a change of the meta shard may take to reach the brokers.
pub(super) const SPREAD_TIMEOUT: Duration = Duration::from_secs(30);
const NOTE_INTERVAL: Duration = Duration::from_millis(500);
/// Revocations of one call, which is the most that a broker accepts.
const REVOCATIONS: usize = 256;
/// Calls about settings that are under way at a time.
pub(super) const AT_ONCE: usize = 8;

/// What a cluster's meta shard has.
#[derive(Default)]
pub(super) struct State {
    /// The apps have all their keys here, including development keys.
    pub(super) apps: BTreeMap<String, AppSettings>,
    pub(super) access: AccessSource,
    pub(super) lineage: Option<Lineage>,
    /// The source of an unfinished restore; 0: none.
    pub(super) restoring: u64,
    /// Whether a restore of the whole cluster is unfinished.
    pub(super) is_restoring_all: bool,
    pub(super) restoring_apps: Vec<String>,
    /// False if no broker reports retention and revocations.
    pub(super) is_complete: bool,
    /// The names of the safeguards that are on.
    pub(super) safeguards: Vec<String>,
    /// The time by which a backup's revocations and suspensions have expired.
    pub(super) now_ms: u64,
}

impl State {
    fn app(&self, name: &str) -> Option<&AppSettings> {
        self.apps.get(name)
    }

    /// Whether the app exists with at least one signing key.
    pub(super) fn has_keys(&self, app: &str) -> bool {
        self.app(app).is_some_and(|known| !known.keys.is_empty())
    }

    /// The settings of a backup that the cluster lacks.
    pub(super) fn lacks(&self, backup: &Manifest, access: &Access) -> Vec<App> {
        let none = AppSettings::default();
        let lacking = backup.apps.iter().map(|app| {
            let (known, mut app) = (self.app(&app.app).unwrap_or(&none), app.clone());
            app.keys.retain(|key| !known.keys.iter().any(|known| is_same_key(known, key)));
            access.remove_known(&mut app);
            app.retention_ms = if app.retention_ms == known.retention_ms { 0 } else { app.retention_ms };
            app.config = missing_sections(&app.config, known.config.as_ref());
            if !known.integrations.is_empty() {
                app.integrations = Hex::default();
            }
            app
        });
        lacking.filter(has_settings).collect()
    }

    /// The keys of a backup that the cluster lacks, as app and key id.
    pub(super) fn missing_keys<'a>(&'a self, backup: &'a Manifest) -> impl Iterator<Item = (&'a str, &'a str)> {
        backup.apps.iter().flat_map(move |app| {
            let known = self.app(&app.app).map(|known| known.keys.as_slice()).unwrap_or_default();
            let keys = app.keys.iter().filter(move |key| !known.iter().any(|known| is_same_key(known, key)));
            keys.map(move |key| (app.app.as_str(), key.kid.as_str()))
        })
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

pub(super) fn has_reason(failure: &Failure, reason: Reason) -> bool {
    failure.refusal().is_some_and(|refusal| refusal.reason == reason.code())
}

pub(super) fn sent(Lineage { id, series, inherited_ms }: Lineage) -> BackupLineage {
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

pub(super) fn backed_up(settings: AppSettings) -> App {
    let AppSettings { app, keys, retention_ms, revocations, config, suspensions, integrations } = settings;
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
    /// A page of one broker's state. A broker of 0.3.0 sends all of it, and one of 0.2.0 `None`.
    pub(super) async fn page(
        &self,
        broker: &str,
        part: BackupStatePart,
        after: Bytes,
    ) -> Result<Option<GetBackupStateResponse>, Failure> {
        let request = GetBackupStateRequest { part: part.into(), app: self.app.clone(), after };
        let silent = || Failure::failed(format_args!("{broker} does not answer"));
        let channel = self.brokers.get(broker).ok_or_else(silent)?.clone();
        let call = self.api().attempt::<admin::GetBackupState>(channel, request);
        match timeout(REQUEST_TIMEOUT, call).await.map_err(|_| silent())? {
            Ok(response) => Ok(Some(response.into_inner())),
            Err(status) if status.code() == tonic::Code::Unimplemented => Ok(None),
            Err(status) => Err(Failure::failed(format_args!("{broker}: {}", refusal(&status).message))),
        }
    }

    /// All pages of one broker.
    async fn state_of(&self, broker: &str, part: BackupStatePart) -> Result<Option<State>, Failure> {
        let (mut apps, mut after) = (BTreeMap::new(), Bytes::new());
        while let Some(mut page) = self.page(broker, part, after).await? {
            apps.extend(page.apps.drain(..).map(|app| (app.app.clone(), app)));
            if !page.next.is_empty() {
                after = page.next;
                continue;
            }
            return Ok(Some(State {
                apps,
                access: AccessSource { broker: broker.to_owned(), version: Hex(page.access_version.to_vec()) },
                lineage: page.lineage.map(|BackupLineage { id, series, inherited_ms }| Lineage {
                    id,
                    series,
                    inherited_ms,
                }),
                restoring: self.restoring(&page),
                is_restoring_all: page.restoring != 0,
                restoring_apps: page.restoring_apps.into_iter().map(|it| it.app).collect(),
                is_complete: true,
                safeguards: crate::safeguards::names(page.safeguards.unwrap_or_default(), true),
                now_ms: 0,
            }));
        }
        Ok(None)
    }

    /// The cluster's lineage.
    pub(super) async fn lineage(&self) -> Result<Option<Lineage>, Failure> {
        Ok(Box::pin(self.newest_state(&ask(self.api()).await?, BackupStatePart::Cluster)).await?.lineage)
    }

    /// The cluster's state with the settings of its apps.
    pub(super) async fn state(&self, status: &StatusResponse) -> Result<State, Failure> {
        Box::pin(self.newest_state(status, BackupStatePart::Settings)).await
    }

    /// The state at the broker with the newest copy of the meta shard that reports one.
    async fn newest_state(&self, status: &StatusResponse, part: BackupStatePart) -> Result<State, Failure> {
        let meta = status.shards.iter().filter(|shard| shard.shard == META_SHARD.0);
        let mut replicas: Vec<_> = meta.flat_map(|shard| &shard.replicas).collect();
        replicas.sort_by_key(|replica| std::cmp::Reverse(replica.applied_index));
        let (mut failure, now_ms) = (None, super::clock::check(unix_time().as_millis() as u64, status).now_ms);
        for replica in replicas {
            match self.state_of(&replica.broker, part).await {
                Ok(Some(state)) => return Ok(State { now_ms, ..state }),
                Ok(None) => {}
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(()), Err)?;
        let apps = self.api().call::<admin::ListApps>(ListAppsRequest::default()).await?.apps.into_iter();
        let apps = apps
            .map(|v1::App { app, keys }| (app.clone(), AppSettings { app, keys, ..AppSettings::default() }))
            .collect();
        Ok(State { apps, now_ms, ..State::default() })
    }

    /// What a manifest says about the cluster.
    pub(super) async fn about(&self, output: Output) -> Result<About, Failure> {
        let status = ask(self.api()).await?;
        let state = self.state(&status).await?;
        if state.restoring != 0 || state.is_restoring_all {
            return Err(Failure::failed("a restore into this cluster is unfinished: let it finish, or run it again"));
        }
        let app = Some(self.app.clone()).filter(|app| !app.is_empty());
        if app.is_some() && state.apps.is_empty() {
            return Err(Failure::Refused(Reason::WrongApp.with(format!("`admin apps` lists no app `{}`", self.app))));
        }
        if !state.is_complete {
            output.notice("these brokers do not report retention and revocations, so the backup lacks them");
        }
        Ok(About {
            cluster_id: status.cluster_id.clone(),
            lineage: state.lineage,
            backup_ms: status.backup_ms,
            apps: state.apps.into_values().map(backed_up).collect(),
            unfinished_apps: if app.is_some() { Vec::new() } else { state.restoring_apps },
            app,
            access: state.access,
            safeguards: state.safeguards,
            shards: data_shards(&status),
            file_store: None,
            leaderless: status.shards.iter().filter(|shard| !shard.quorum).map(|shard| shard.shard).collect(),
        })
    }

    /// Records a complete backup. That of one app only gives the cluster its lineage.
    pub(super) async fn note(&self, backup: &Manifest) -> Result<(), Failure> {
        let begun_ms = if backup.app.is_some() { 0 } else { backup.begun_ms };
        let request = NoteBackupRequest { begun_ms, lineage: backup.lineage.map(sent) };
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
        let (all, mut is_taken): (Vec<_>, _) =
            (rest.chain(rules(app)?).chain(Some(last).filter(|last| *last != named)).collect(), true);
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
