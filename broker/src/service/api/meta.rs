//! Reads and writes rows of the meta shard for admin calls.

use stentor_engine::{command, key::RowKey, rows::Row};
use stentor_proto::{ids::META_SHARD, internal::Command, reason::Reason, v1::Refusal};

use crate::{
    node::{Node, router},
    query::reader::{self, NotRead},
};

/// A linearizable read, which only the leader of the meta shard can make.
pub(super) async fn read(node: &Node, key: RowKey) -> Result<Option<Row>, Refusal> {
    let row = async {
        let hosted = node.replicas.get(META_SHARD).ok_or(Reason::Unavailable)?;
        reader::may_answer(&hosted, true).await?;
        Ok::<_, NotRead>(hosted.reader.row(&key).await?)
    };
    row.await.map_err(|why| match why {
        NotRead::Refused(refusal) => refusal,
        NotRead::NotLeader { .. } => Reason::Unavailable.refusal(),
    })
}

/// Validates a command, and waits until it is applied.
pub(super) async fn write(node: &Node, command: Command) -> Result<(), Refusal> {
    command::validate(&command)?;
    router::commit(node, META_SHARD, &command).await
}
