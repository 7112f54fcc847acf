//! Expires unsent uploads, and removes the files of deleted messages once their legal hold has ended.

use futures_util::future::join_all;
use stentor_engine::{
    command,
    key::{Entity, Kind, RowKey},
    rows::Row,
    task::Task,
};
use stentor_proto::{ids::ConversationId, internal::ReleaseFiles};

use super::batch::Batch;

/// Messages of one scan, and so at most of one command.
const PAGE: usize = 256;

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let conversation = ConversationId::new(batch.id).ok()?;
    let fired: Vec<_> = batch.tasks.iter().map(|task| fire(batch, &conversation, task)).collect();
    join_all(fired).await;
    Some(())
}

/// The number at the end of a key.
fn number(key: &RowKey) -> Option<u64> {
    key.as_bytes().last_chunk().copied().map(u64::from_be_bytes)
}

async fn fire(batch: &Batch<'_>, conversation: &ConversationId, task: &Task) -> Option<()> {
    let no = number(&task.key)?;
    match task.due_ms {
        0 => release(batch, conversation, no).await,
        at_ms => batch.propose(command::expire_upload(&batch.app, conversation, at_ms, no)).await.map(drop),
    }
}

async fn release(batch: &Batch<'_>, conversation: &ConversationId, no: u64) -> Option<()> {
    let of = Entity::conversation(batch.app.as_str(), conversation.as_str()).key(Kind::Attached, &[]);
    let mut after = None;
    loop {
        let mut rows = batch.hosted.reader.scan(of.as_bytes(), after.as_ref(), PAGE).await.ok()?;
        let deleted = rows.iter().filter(|(_, row)| matches!(row, Row::Attached(row) if row.deleted));
        let (seqs, last): (Vec<u64>, bool) = (deleted.filter_map(|(key, _)| number(key)).collect(), rows.len() < PAGE);
        if last || !seqs.is_empty() {
            let step = command::release_files(&batch.app, conversation, ReleaseFiles { no, seqs, last });
            batch.propose(step).await?.into_result().ok()?;
        }
        if last {
            return Some(());
        }
        after = rows.pop().map(|(key, _)| key);
    }
}
