//! Reads the rows of files for gateways and brokers, which serve `Files/Get`, `Files/List`, uploads and downloads from them.

use stentor_engine::{
    conversation::files::{
        is_id, is_upload_of,
        read::{Cursor, Downloader, PAGE},
        staging,
    },
    key::{Entity, RowKey},
    rows::Row,
};
use stentor_proto::{
    file_queries::Find,
    ids::{ConversationId, Seq, StampMs},
    internal::{Audience, ChangedFiles, FileCursor, FileQuery, FileRow, FoundFiles, file_query::Purpose},
    reason::Reason,
    v1::{ListFilesRequest, Permission},
};

use super::{
    Context, Query,
    access::{Access, Admin, Caller, Member, Standing},
    conversation::public::Viewer,
    reader::{NotRead, bad_id},
};
use crate::replica::shard::HostedShard;

/// Messages of one scan.
const ROWS: usize = 64;
/// Scans of one page. Most files may be of other kinds.
const SCANS: usize = 32;

/// Only nodes send it. Each purpose checks its own access.
impl Query for FileQuery {
    type Response = FoundFiles;
    type Access = Caller;

    fn is_linearizable(&self) -> bool {
        self.purpose() == Purpose::Exist
    }

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<FoundFiles, NotRead> {
        ConversationId::check(self.conversation.as_bytes()).map_err(bad_id)?;
        if self.ids.len() > Find::IDS || !self.ids.iter().all(|id| is_id(id)) {
            return Err(Reason::Malformed.into());
        }
        let entity = Entity::conversation(&cx.lookup.app, &self.conversation);
        let is_staged = staging::is_own(&cx.lookup.app, &cx.lookup.user, &self.conversation)
            && cx.lookup.audience() != Audience::Guest;
        match self.purpose() {
            purpose @ (Purpose::Read | Purpose::Upload | Purpose::Staged) if is_staged => {
                let mut rows = rows(cx, &entity, &self.ids).await?;
                rows.retain(|row| is_upload_of(row, cx.lookup.user.as_bytes()));
                rows.retain(|row| match purpose {
                    Purpose::Read => row.complete,
                    Purpose::Upload => row.sent_as.is_none(),
                    _ => true,
                });
                Ok(FoundFiles { rows, ..FoundFiles::default() })
            }
            Purpose::Staged => Ok(FoundFiles::default()),
            Purpose::Read => {
                let Viewer(member) = Viewer::check(cx, &self.conversation).await?;
                let held = self.held && cx.lookup.admin && cx.hosted.reader.row(&entity.hold()).await?.is_some();
                Ok(FoundFiles { rows: readable(cx, &member, held, &self.ids).await?, ..FoundFiles::default() })
            }
            Purpose::Upload => {
                let caller = Standing::check(cx, &self.conversation).await?;
                caller.rights.may(Permission::Send, cx.now).map_err(|denied| denied.refusal())?;
                let mut rows = rows(cx, &entity, &self.ids).await?;
                rows.retain(|row| is_upload_of(row, cx.lookup.user.as_bytes()));
                Ok(FoundFiles { rows, ..FoundFiles::default() })
            }
            Purpose::Exist => {
                Admin::check(cx, &self.conversation).await?;
                Ok(FoundFiles { ids: existing(cx, &entity, &self.ids).await?, ..FoundFiles::default() })
            }
            Purpose::List => {
                let Viewer(member) = Viewer::check(cx, &self.conversation).await?;
                let (ids, next) = page(cx, &member, self.list.as_ref().ok_or(Reason::Malformed)?).await?;
                Ok(FoundFiles { rows: readable(cx, &member, false, &ids).await?, next, ids: Vec::new() })
            }
        }
    }
}

impl Query for FileCursor {
    type Response = ChangedFiles;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<ChangedFiles, NotRead> {
        let page = cx.hosted.reader.changed_files(self.clone()).await?;
        // The next pass then finds these rows in the journal, however soon it comes.
        if !page.has_more && cx.hosted.reader.has_dirty_files() {
            cx.hosted.control().start_checkpoint().await.map_err(|_| Reason::Unavailable)?;
        }
        Ok(page)
    }
}

/// Refuses a user who may not send in the conversation.
pub(crate) async fn check_uploader(
    hosted: &HostedShard,
    (app, conversation): (&str, &str),
    user: &str,
    admin: bool,
    now: StampMs,
) -> Result<(), NotRead> {
    if staging::is_own(app, user, conversation) {
        return Ok(());
    }
    let caller = Standing::read(hosted, (app, conversation), user, admin).await?.unless_foreign_direct()?;
    caller.rights.may(Permission::Send, now).map_err(|denied| denied.refusal())?;
    Ok(())
}

async fn rows(cx: Context<'_>, entity: &Entity, ids: &[String]) -> Result<Vec<FileRow>, NotRead> {
    let rows = cx.hosted.reader.rows(ids.iter().map(|id| entity.file(id)).collect()).await?;
    Ok(rows.into_iter().filter_map(|row| if let Some(Row::File(row)) = row { Some(*row) } else { None }).collect())
}

/// The files that the reader may download, in the order of their ids.
async fn readable(cx: Context<'_>, member: &Member, held: bool, ids: &[String]) -> Result<Vec<FileRow>, NotRead> {
    let user = if cx.lookup.audience() == Audience::Guest { "" } else { cx.lookup.user.as_str() };
    let (reader, rows) = (Downloader { view: &member.view, user, held }, rows(cx, &member.entity, ids).await?);
    let keys = rows.iter().map(|row| member.entity.attached(Seq(row.file.as_ref().map_or(0, |file| file.seq))));
    let keys: Vec<RowKey> = keys.collect();
    let messages = cx.hosted.reader.rows(keys).await?;
    let open = rows.into_iter().zip(messages).filter(|(row, message)| {
        reader.may_open(row, if let Some(Row::Attached(message)) = message { Some(message) } else { None })
    });
    Ok(open.map(|(row, _)| row).collect())
}

async fn existing(cx: Context<'_>, entity: &Entity, ids: &[String]) -> Result<Vec<String>, NotRead> {
    let keys: Vec<RowKey> = [entity.head()].into_iter().chain(ids.iter().map(|id| entity.file(id))).collect();
    let mut rows = cx.hosted.reader.rows(keys).await?.into_iter();
    // A restore writes the rows one after the other, and the removal of an app has the same head.
    if matches!(rows.next(), Some(Some(Row::Conversation(head))) if head.kind == 0 && head.deletion == 0) {
        return Err(Reason::WrongVersion.with("the conversation is being restored or removed").into());
    }
    let has_bytes = |row: &Option<Row>| matches!(row, Some(Row::File(row)) if row.sent_as.is_none());
    Ok(ids.iter().zip(rows).filter(|(_, row)| has_bytes(row)).map(|(id, _)| id.clone()).collect())
}

/// The ids of one page, and its `next`. Only messages that the reader sees are visited, so `next` reveals no other.
async fn page(cx: Context<'_>, member: &Member, request: &ListFilesRequest) -> Result<(Vec<String>, String), NotRead> {
    let after = Cursor::parse(&request.after).ok_or(Reason::Malformed)?;
    let limit = if request.limit == 0 { PAGE } else { PAGE.min(request.limit as usize) };
    let mut ranges: Vec<(Seq, Seq)> = member.view.visible(Seq(0)).collect();
    let (mut ids, mut upto) = (Vec::new(), if after.id.is_empty() { after.seq.saturating_sub(1) } else { after.seq });
    for _ in 0..SCANS {
        ranges.retain(|(from, _)| from.0 <= upto);
        let Some(&(from, to)) = ranges.last() else { return Ok((ids, String::new())) };
        let (first, last) = (member.entity.attached(from), member.entity.attached(to.min(Seq(upto))));
        let rows = cx.hosted.reader.scan_back(first, last, ROWS).await?;
        let is_end = rows.len() < ROWS;
        for (key, row) in rows {
            let (Some(seq), Row::Attached(row)) = (key.as_bytes().last_chunk().copied().map(u64::from_be_bytes), row)
            else {
                return Err(Reason::Internal.into());
            };
            let left = match seq == after.seq {
                _ if row.deleted => 0,
                true => row.files.iter().position(|file| file.id == after.id).unwrap_or(0),
                false => row.files.len(),
            };
            for file in row.files[..left].iter().rev() {
                if request.kinds.is_empty() || request.kinds.contains(&file.kind) {
                    ids.push(file.id.clone());
                }
                if ids.len() == limit {
                    return Ok((ids, Cursor { seq, id: &file.id }.to_string()));
                }
            }
            upto = seq.saturating_sub(1);
        }
        if is_end {
            upto = from.0.saturating_sub(1);
        }
    }
    Ok((ids, Cursor { seq: upto + 1, id: "" }.to_string()))
}
