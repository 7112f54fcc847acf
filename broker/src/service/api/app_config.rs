//! Reads and changes an app's policy, token rules and limits. Both run on the leader of the meta shard.

use stentor_engine::{command, meta::app_config_key, rows::Row};
use stentor_proto::{
    ids::AppId,
    v1::{AppConfig, Refusal},
};
use tonic::metadata::MetadataMap;

use super::{Api, levels::operator_only, meta, token_rules};
use crate::node::Node;

/// The stored configuration, by a linearizable read.
pub(super) async fn get(node: &Node, app: &AppId) -> Result<AppConfig, Refusal> {
    match meta::read(node, app_config_key(app.as_str())).await? {
        Some(Row::AppConfig(row)) => Ok(row.config.unwrap_or_default()),
        _ => Ok(AppConfig::default()),
    }
}

/// Replaces the sections that are set, and returns the result.
pub(super) async fn set(
    api: &Api,
    metadata: &MetadataMap,
    app: &AppId,
    mut config: AppConfig,
) -> Result<AppConfig, Refusal> {
    config.tokens = config.tokens.map(|rules| token_rules::checked(api, metadata, app, rules)).transpose()?;
    // An app's admin may send back the limits that GetAppConfig has returned.
    if !api.may_set_limits(metadata)
        && let Some(limits) = config.limits.take()
        && limits != get(&api.node, app).await?.limits.unwrap_or_default()
    {
        return Err(operator_only("change `limits`"));
    }
    meta::write(&api.node, command::put_app_config(app, config)).await?;
    get(&api.node, app).await
}
