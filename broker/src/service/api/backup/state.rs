//! The part of a backup that lives in the meta shard: the apps' settings, the lineage, and the state of a restore.
//! Another existing app's settings change only while it has no conversations, and only during a restore or for the
//! operator.

use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, future::try_join_all, stream};
use stentor_engine::{
    command, consumer_groups, ledger::DEFAULT_RETENTION_MS, meta::is_in_force, push, rescue::floor, rules::LEVEL_5,
    webhook,
};
use stentor_proto::{
    Bytes, Message,
    ids::{AppId, META_SHARD, ShardId},
    internal::{Command, Integrations, Lineage, Revoke, SigningKey},
    reason::Reason,
    v1::{
        AppConfig, AppSettings, BackupLineage, FindConversationsRequest, GetBackupStateResponse, Refusal,
        RestoreSettingsResponse, Revocation, SetRestoreStateRequest, SetRestoreStateResponse,
    },
};
use stentor_transport::{for_app::OPERATOR_APP, token::Claims};
use tonic::metadata::MetadataMap;

use crate::{
    base::text,
    node::{Node, meta_view::MetaView, router},
    service::api::{Api, apps, inspect, token_rules},
};

/// Revocations of one call, and suspensions.
const MAX_REVOCATIONS: usize = 256;
/// Consumers that the end of a restore opens together.
const CONSUMERS_AT_ONCE: usize = 16;

pub(super) fn stored(BackupLineage { id, series, inherited_ms }: BackupLineage) -> Lineage {
    Lineage { id, series, inherited_ms }
}

/// The state as this broker's copy of the meta shard has it.
pub(crate) fn get(node: &Node) -> Result<GetBackupStateResponse, Refusal> {
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let lineage = view.lineage.map(|Lineage { id, series, inherited_ms }| BackupLineage { id, series, inherited_ms });
    let apps = view.settings.names().into_iter().map(|app| settings(&view, app.to_owned(), node.wall_ms())).collect();
    Ok(GetBackupStateResponse {
        apps,
        lineage,
        restoring: view.restoring,
        safeguards: Some(view.safeguards),
        ..Default::default()
    })
}

fn settings(view: &MetaView, app: String, now_ms: u64) -> AppSettings {
    let keys = apps::told(&view.settings, &app).unwrap_or_default().keys;
    let revocations = view.settings.revoked(&app).into_iter().filter(|revoke| revoke.until_ms > now_ms);
    let revocations = revocations.map(|revoke| Revocation {
        token: revoke.token.clone(),
        user: text(&revoke.user),
        device: text(&revoke.device),
        issued_ms: revoke.issued_ms,
        until_ms: revoke.until_ms,
    });
    let (revocations, retention_ms) = (revocations.collect(), view.retention_ms(app.as_bytes()));
    let suspensions = view.suspensions.get(app.as_str()).into_iter().flat_map(|all| all.iter());
    let suspensions = suspensions.filter(|it| is_in_force(it, now_ms)).cloned().collect();
    let config = view.settings.config(&app);
    let integrations = view.settings.integrations(&app).as_ref().map(Message::encode_to_vec).unwrap_or_default().into();
    AppSettings { app, keys, retention_ms, revocations, config, suspensions, integrations }
}

/// Starts or ends a restore. A start is refused in a cluster that is in use, whose timers must not stop.
pub(crate) async fn set_restore(
    api: &Api,
    admin: &Claims,
    request: SetRestoreStateRequest,
) -> Result<SetRestoreStateResponse, Refusal> {
    api.handlers().check_level(command::LINEAGES)?;
    let view = api.node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    if request.source != 0 && request.source != view.restoring {
        for app in view.keys.apps() {
            if has_conversations(api, admin, &app).await? {
                return Err(Reason::AlreadyExists.with(format!("the app `{app}` has conversations")));
            }
        }
    }
    if request.skip_seqs {
        Box::pin(skip_seqs(api)).await?;
    }
    if request.source == 0 && view.restoring != 0 {
        Box::pin(open_consumers(api, &view)).await?;
    }
    router::commit(&api.node, META_SHARD, &command::set_restore_state(request.source, request.lineage.map(stored)))
        .await?;
    Ok(SetRestoreStateResponse {})
}

/// Opens the feed's consumers that the restored settings name. Workers would open them only seconds after the first timers
/// and devices have added events. The search index needs none of those entries: it is rebuilt from history.
async fn open_consumers(api: &Api, view: &MetaView) -> Result<(), Refusal> {
    let (handlers, mut wanted) = (api.handlers(), Vec::new());
    for app in view.settings.names() {
        let Some(settings) = &view.settings.integrations(app) else { continue };
        let app = AppId::from_field("app", app)?;
        let mut names: Vec<String> = settings.groups.iter().map(|it| consumer_groups::consumer(&it.name)).collect();
        names.extend(settings.webhooks.iter().map(|it| webhook::consumer_name(&it.id)));
        names.extend(settings.kafka.is_some().then(|| webhook::kafka::CONSUMER.to_owned()));
        names.extend(push::is_active(settings).then(|| push::CONSUMER.to_owned()));
        names.extend((!settings.bots.is_empty()).then(|| stentor_engine::bot::audience::CONSUMER.to_owned()));
        wanted.extend(names.into_iter().map(|name| (app.clone(), name)));
    }
    let opened: Vec<_> = wanted.iter().map(|(app, name)| handlers.open_consumer(app, name)).collect();
    stream::iter(opened).buffer_unordered(CONSUMERS_AT_ONCE).try_collect::<()>().await
}

/// Raises the seq floor of all shards. It returns in a later second, so that the next restore has a higher floor.
async fn skip_seqs(api: &Api) -> Result<(), Refusal> {
    let (node, now_ms) = (&api.node, api.node.wall_ms());
    let command = &command::encode(&command::raise_seq_floor(floor::for_restore(now_ms)));
    let raise =
        |shard: ShardId| async move { router::propose(node, shard, command.clone()).await?.into_result().map(drop) };
    api.handlers().in_all_shards(raise).await?;
    tokio::time::sleep(Duration::from_millis(1_000 - now_ms % 1_000)).await;
    Ok(())
}

/// Adds settings from a backup. It removes no key, since the caller's token may depend on it.
pub(crate) async fn restore_settings(
    api: &Api,
    admin: &Claims,
    metadata: &MetadataMap,
    settings: AppSettings,
) -> Result<RestoreSettingsResponse, Refusal> {
    let (node, app) = (&api.node, AppId::from_field("app", &settings.app)?);
    Reason::Malformed.at_most("revocations", settings.revocations.len(), MAX_REVOCATIONS, "entries")?;
    Reason::Malformed.at_most("suspensions", settings.suspensions.len(), MAX_REVOCATIONS, "entries")?;
    if settings.config.is_some() || !settings.suspensions.is_empty() || !settings.integrations.is_empty() {
        api.handlers().check_level(LEVEL_5)?;
    }
    let (is_operator, mut config) = (api.is_operator(metadata), settings.config.unwrap_or_default());
    config.tokens = config.tokens.map(|rules| token_rules::restored(node, &app, rules, is_operator)).transpose()?;
    let (of_caller, suspensions): (Vec<_>, Vec<_>) =
        settings.suspensions.into_iter().partition(|it| app == admin.app && it.user == admin.user.as_str());
    let mut skipped = (!api.may_set_limits(metadata) && config.limits.take().is_some()) || !of_caller.is_empty();
    let in_use = has_conversations(api, admin, &app).await?;
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let exists = view.keys.has_app(&app);
    if exists && app != admin.app && !is_operator && view.restoring == 0 {
        return Err(Reason::WrongApp.with("outside a restore, only an admin of the app itself may change its settings"));
    }
    let mut commands = Vec::new();
    if !in_use && settings.retention_ms > 0 {
        commands.push(command::put_retention(&app, settings.retention_ms));
    }
    if !in_use && !settings.keys.is_empty() {
        let known = view.settings.keys(app.as_str()).unwrap_or_default();
        let is_configured = node.config.apps.iter().any(|configured| configured.app == app.as_str());
        let is_new = |key: &SigningKey| known.iter().all(|known| known.kid != key.kid);
        let new: Vec<_> = apps::checked(settings.keys)?.into_iter().filter(is_new).collect();
        // No call may choose the operator's keys: they open every app.
        let is_fixed = is_configured && (!known.is_empty() || app.as_str() == OPERATOR_APP);
        if !new.is_empty() && !is_fixed {
            commands.push(command::put_app(&app, [known, new].concat()));
        }
    }
    if !in_use || app == admin.app || is_operator {
        commands.extend(settings.revocations.into_iter().map(|revocation| revoke(&app, revocation)));
        commands.extend(suspensions.into_iter().map(|it| command::restore_suspension(&app, it)));
        commands.extend(sections(config).map(|section| command::restore_app_config(&app, section)));
        if !settings.integrations.is_empty() {
            let integrations = Integrations::decode(settings.integrations);
            let mut integrations =
                integrations.map_err(|error| Reason::Malformed.with(format!("`integrations`: {error}")))?;
            crate::service::api::bots::check_restored(api, &app, &integrations)?;
            // An app's admin could otherwise remove the record of their own acts.
            if !api.may_set_limits(metadata) && (1..DEFAULT_RETENTION_MS).contains(&integrations.audit_retention_ms) {
                (integrations.audit_retention_ms, skipped) = (0, true);
            }
            commands.push(command::restore_integrations(&app, integrations));
        }
    }
    commands.iter().try_for_each(command::validate)?;
    try_join_all(commands.iter().map(|command| router::commit(node, META_SHARD, command))).await?;
    Ok(RestoreSettingsResponse { in_use, skipped })
}

/// Each section by itself: together they may exceed the size of one command.
fn sections(AppConfig { policy, tokens, limits, encryption }: AppConfig) -> impl Iterator<Item = AppConfig> {
    let none = AppConfig::default;
    let all = [
        AppConfig { policy, ..none() },
        AppConfig { tokens, ..none() },
        AppConfig { limits, ..none() },
        AppConfig { encryption, ..none() },
    ];
    all.into_iter().filter(move |section| *section != none())
}

fn revoke(app: &AppId, Revocation { token, user, device, issued_ms, until_ms }: Revocation) -> Command {
    let app = Bytes::copy_from_slice(app.as_str().as_bytes());
    command::revoke(Revoke {
        app,
        token,
        user: user.into(),
        device: device.into(),
        issued_ms,
        until_ms,
        ..Revoke::default()
    })
}

async fn has_conversations(api: &Api, admin: &Claims, app: &AppId) -> Result<bool, Refusal> {
    let claims = Claims { app: app.clone(), ..admin.clone() };
    let page = inspect::find(api, &claims, FindConversationsRequest { limit: 1, ..Default::default() }).await?;
    Ok(!page.conversations.is_empty())
}
