//! `stentor admin backup drill`: restores a backup into a temporary cluster in this process, to prove that it is usable.

use stentor_cli_admin::Drill;
use stentor_cli_core::{VerbFuture, output::Output};

use crate::dev::{DevCluster, Home};

/// Starts the cluster, restores the backup, and stops the cluster.
pub(crate) fn run(drill: Drill, output: Output) -> VerbFuture<'static> {
    Box::pin(async move {
        let home = Home::open(None)?;
        output.news("starting a cluster");
        // Without consumers: the backup names the real webhooks, Kafka brokers and push services.
        let cluster = Box::pin(DevCluster::start(&home, Some(1), None, None, Default::default())).await?;
        let restored = drill.restore(cluster.file(), output).await;
        restored.and(cluster.stop().await)
    })
}
