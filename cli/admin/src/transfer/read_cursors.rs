//! Marks imported conversations as read by their participants.
//!
//! The cursors are written after the cluster has accepted a conversation's first part, and before its last one. An
//! existing conversation therefore keeps its cursors, and an interrupted import leaves none out.

use std::collections::BTreeMap;

use stentor_backup::Part;
use stentor_cli_core::failure::Failure;
use stentor_proto::ids::AppId;

use super::{
    parts::{self, Told},
    survey::Survey,
};
use crate::backup::cluster::Cluster;

/// Cursors per call. With the longest ids, they stay below the 1 MiB that a gateway forwards.
const BATCH: usize = 1_000;

pub(super) async fn write(cluster: &Cluster, app: &AppId, surveys: &[&Survey]) -> Result<(), Failure> {
    let (mut batch, mut cursors) = (BTreeMap::<&str, Vec<Told>>::new(), 0);
    for survey in surveys {
        let cursor = parts::read_cursor(survey.name(), survey.conversation.head.next_seq - 1);
        for user in &survey.conversation.present {
            batch.entry(user.as_str()).or_default().push(cursor.clone());
            cursors += 1;
            if cursors % BATCH == 0 {
                send(cluster, app, std::mem::take(&mut batch)).await?;
            }
        }
    }
    if batch.is_empty() { Ok(()) } else { send(cluster, app, batch).await }
}

async fn send(cluster: &Cluster, app: &AppId, batch: BTreeMap<&str, Vec<Told>>) -> Result<(), Failure> {
    let part = |(user, rows): (&str, Vec<Told>)| Part {
        app: app.to_string(),
        id: user.to_owned(),
        is_user: true,
        rows,
        ..Part::default()
    };
    let parts: Vec<Part> = batch.into_iter().map(part).collect();
    cluster.restore(parts).await.map(drop)
}
