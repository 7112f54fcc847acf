//! Removes the rows of a deleted conversation or of cleared events, a page per command. A participant's row is removed only
//! after the user's shard has applied the removal, so a new leader continues with the rows that are left.

use futures_util::future::join_all;
use stentor_engine::{
    access, command,
    conversation::deletion::purge::{is_purged, kinds},
    key::{Entity, RowKey},
    rows::Row,
};
use stentor_proto::{
    ids::{ConversationId, Seq, UserId},
    internal::Purge,
};

use super::batch::Batch;

/// Rows per command, and so the most users' lists that are updated at a time.
const PAGE: usize = 256;

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let id = ConversationId::new(batch.id).ok()?;
    let (reader, entity) = (&batch.hosted.reader, Entity::conversation(batch.app.as_str(), id.as_str()));
    let (head, seq) = match &reader.rows(vec![entity.head(), entity.purge()]).await.ok()?[..] {
        [Some(Row::Conversation(head)), Some(Row::Purge(task))] => (**head, task.seq),
        [None, Some(Row::Purge(task))] => (Default::default(), task.seq),
        _ => return None,
    };
    let step = |rows, last| command::purge(&batch.app, &id, Purge { seq, rows, last });
    let mut names = Vec::new();
    for kind in kinds(&head) {
        let (of, mut after) = (entity.key(kind, &[]), None);
        loop {
            let mut rows = reader.scan(of.as_bytes(), after.as_ref(), PAGE - names.len()).await.ok()?;
            rows.retain(|(key, _)| is_purged(&head, &key.name()));
            let reports: Vec<_> = rows.iter().map(|(key, row)| report(batch, (&id, Seq(seq)), key, row)).collect();
            join_all(reports).await.into_iter().collect::<Option<()>>()?;
            names.extend(rows.iter().map(|(key, _)| key.name()));
            if names.len() < PAGE {
                break;
            }
            after = rows.pop().map(|(key, _)| key);
            batch.propose(step(std::mem::take(&mut names), false)).await?.into_result().ok()?;
        }
    }
    batch.propose(step(names, true)).await.map(drop)
}

/// Takes the conversation off a participant's list, or off an invitee's index. Other rows need no report.
async fn report(batch: &Batch<'_>, (id, seq): (&ConversationId, Seq), key: &RowKey, row: &Row) -> Option<()> {
    let user = || UserId::new(&key.name().sub).ok();
    let removal = match row {
        Row::Participant(row) if access::role(row).is_some() => {
            command::user_conversation(&batch.app, &user()?, id, seq, true)
        }
        Row::Invitation(row) => command::note_invitation(&batch.app, &user()?, id, None, row.version),
        _ => return Some(()),
    };
    batch.propose(removal).await.map(drop)
}
