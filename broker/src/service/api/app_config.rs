//! Reads and changes an app's policy, token rules and limits. Both run on the leader of the meta shard.

use stentor_engine::{command, meta::app_config_key, rows::Row, rules::LEVEL_5};
use stentor_proto::{
    ids::{AppId, META_SHARD},
    reason::Reason,
    v1::{AppConfig, Refusal},
};
use tonic::metadata::MetadataMap;

use super::{Api, token_rules};
use crate::{
    node::{Node, router},
    query::reader::{self, NotRead},
};

/// The stored configuration, by a linearizable read.
pub(super) async fn get(node: &Node, app: &AppId) -> Result<AppConfig, Refusal> {
    let row = async {
        let hosted = node.replicas.get(META_SHARD).ok_or(Reason::Unavailable)?;
        reader::may_answer(&hosted, true).await?;
        Ok::<_, NotRead>(hosted.reader.row(&app_config_key(app.as_str())).await?)
    };
    match row.await {
        Ok(Some(Row::AppConfig(row))) => Ok(row.config.unwrap_or_default()),
        Ok(_) => Ok(AppConfig::default()),
        Err(NotRead::Refused(refusal)) => Err(refusal),
        Err(NotRead::NotLeader { .. }) => Err(Reason::Unavailable.refusal()),
    }
}

/// Replaces the sections that are set, and returns the result.
pub(super) async fn set(
    api: &Api,
    metadata: &MetadataMap,
    app: &AppId,
    mut config: AppConfig,
) -> Result<AppConfig, Refusal> {
    api.handlers().check_level(LEVEL_5)?;
    config.tokens = config.tokens.map(|rules| token_rules::checked(&api.node, metadata, app, rules)).transpose()?;
    let made = command::put_app_config(app, config);
    command::validate(&made)?;
    router::propose(&api.node, META_SHARD, command::encode(&made)).await?.into_result()?;
    get(&api.node, app).await
}
