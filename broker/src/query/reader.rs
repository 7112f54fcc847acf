//! The lease check that precedes every read, and one user's reader of a conversation's events.
//!
//! A replica answers only while its lease, or a quorum, confirms that it leads. A page never reveals a seq beyond the
//! reader's own head.

use std::{collections::VecDeque, time::Duration};

use openraft::{
    ReadPolicy,
    errors::{LinearizableReadError, RaftError},
    raft::linearizable_read::LinearizerOption,
};
use stentor_engine::{
    access::{self, Segment, View},
    key::Entity,
    rescue::floor,
    rows::Row,
    slots::Slots,
    user,
};
use stentor_proto::{
    Bytes,
    ids::{BrokerId, Seq},
    internal::{ConversationRow, ParticipantRow, UserRow},
    reason::Reason,
    v1::{HistoryResponse, Item, Refusal, item},
};
use stentor_raft_store::ReadError;

use crate::{
    base::raft::READ_LEASE,
    replica::{
        batcher::{NotProposed, forwarded},
        shard::HostedShard,
    },
};

/// Why a read has no answer.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum NotRead {
    /// This replica may not answer now.
    NotLeader {
        /// Who may, if known.
        leader: Option<BrokerId>,
        /// The same broker may again shortly.
        retry_here: bool,
    },
    /// It may, and refuses.
    Refused(Refusal),
}

impl From<Reason> for NotRead {
    fn from(reason: Reason) -> Self {
        Self::Refused(reason.refusal())
    }
}

impl From<Refusal> for NotRead {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<ReadError> for NotRead {
    fn from(error: ReadError) -> Self {
        tracing::error!(event = "read_failed", %error, "a read failed");
        match error {
            // This broker stops; whoever leads then has the bytes.
            ReadError::Damaged(_) => Self::NotLeader { leader: None, retry_here: false },
            ReadError::Contradiction(_) => Reason::Damaged.into(),
            ReadError::Io(_) | ReadError::Stopped => Reason::Unavailable.into(),
        }
    }
}

/// Runs a read that needs these slots. Whatever it has found counts only if the shard still has them afterwards.
///
/// The child of a split can take writes before a slow leader of its parent has applied the split. That leader has committed
/// the entry, however, and [`may_answer`] then waits until all committed entries are applied.
pub(crate) async fn within<T>(
    hosted: &HostedShard,
    slots: Option<Slots>,
    read: std::pin::Pin<&mut impl Future<Output = Result<T, NotRead>>>,
) -> Result<T, NotRead> {
    let check = || slots.as_ref().map_or(Ok(()), |slots| hosted.check_slots(slots));
    check()?;
    let found = read.await;
    check()?;
    found
}

/// Returns once this replica may answer: by its lease, or by asking a quorum.
pub(crate) async fn may_answer(hosted: &HostedShard, linearizable: bool) -> Result<(), NotRead> {
    let leadership = hosted.leadership();
    if !leadership.ready {
        let leader = leadership.elsewhere();
        return Err(NotRead::NotLeader { leader, retry_here: leadership.leads });
    }
    #[cfg(feature = "planted")]
    if linearizable && stentor_engine::planted::is_planted(stentor_engine::planted::Bug::StaleRead) {
        return Ok(());
    }
    if !linearizable {
        // Whatever was acknowledged is applied here, so the lease is all that a read needs. The exception is what the
        // child of a split acknowledges.
        if hosted.idle.has_parked_lease() && !hosted.awaits_split() {
            return Ok(());
        }
        hosted.idle.renew_lease().await;
    }
    let quorum = match linearizable {
        true => ReadPolicy::ReadIndex.into(),
        false => LinearizerOption::new(Some(READ_LEASE), false).with_wait_timeout(Duration::ZERO),
    };
    let linearizer = match hosted.idle.watch(hosted.raft.get_read_linearizer(quorum)).await {
        Ok(linearizer) => linearizer,
        Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
            let NotProposed::NotLeader { leader, retry_here } = forwarded(&forward) else {
                return Err(Reason::Unavailable.into());
            };
            hosted.idle.wake();
            // A lease that ran out comes back with the next heartbeat's answer, or another leader does.
            let retry_here = retry_here || leader.is_none() && leadership.leads;
            return Err(NotRead::NotLeader { leader, retry_here });
        }
        Err(_) => return Err(Reason::Unavailable.into()),
    };
    match linearizer.await_ready(&hosted.raft).await {
        Ok(_) => Ok(()),
        Err(_) => Err(Reason::Unavailable.into()),
    }
}

/// One reader of one conversation.
pub(crate) struct Reader<'a> {
    hosted: &'a HostedShard,
    pub(crate) entity: Entity,
    pub(crate) view: View,
    /// He gets deleted messages as they were, where a legal hold keeps them.
    pub(crate) held: bool,
}

impl<'a> Reader<'a> {
    /// The view of one user (or an admin) on one conversation; the ids have been checked.
    pub(crate) async fn open(
        hosted: &'a HostedShard,
        app: &str,
        conversation: &str,
        user: &str,
        admin: bool,
    ) -> Result<Reader<'a>, NotRead> {
        let entity = Entity::conversation(app, conversation);
        let row = conversation_of(hosted.reader.row(&entity.head()).await?)?.ok_or(Reason::UnknownConversation)?;
        let gaps = match access::may_have_gaps(&row) {
            true => hosted.reader.row(&entity.gaps()).await?,
            false => None,
        };
        let view = match admin {
            true => View::admin(row),
            false => View::new(row, participant_of(hosted.reader.row(&entity.participant(user)).await?)?),
        };
        if view.is_foreign_direct() {
            return Err(Reason::UnknownConversation.into());
        }
        let view = view.with_gaps(if let Some(Row::Gaps(gaps)) = gaps { Some(gaps) } else { None });
        Ok(Reader { hosted, entity, view, held: false })
    }

    /// See [`stentor_raft_store::ShardReader::events`].
    async fn events(&self, from: Seq, to: Seq, max_bytes: usize) -> Result<Vec<Bytes>, ReadError> {
        let reader = &self.hosted.reader;
        match self.held {
            true => reader.stored_events(&self.entity, from, to, max_bytes).await,
            false => reader.events(&self.entity, from, to, max_bytes).await,
        }
    }

    /// See [`stentor_raft_store::ShardReader::events_before`].
    async fn events_before(&self, before: Seq, limit: usize, max_bytes: usize) -> Result<Vec<Bytes>, ReadError> {
        let reader = &self.hosted.reader;
        match self.held {
            true => reader.stored_events_before(&self.entity, before, limit, max_bytes).await,
            false => reader.events_before(&self.entity, before, limit, max_bytes).await,
        }
    }

    pub(crate) async fn forward(&self, after: Seq, limit: usize, max_bytes: usize) -> Result<HistoryResponse, NotRead> {
        let head = self.view.head();
        let (mut items, mut bytes, mut covered) = (Vec::new(), 0, after);
        'page: for segment in self.view.segments(after, head) {
            if items.len() >= limit {
                break;
            }
            if let Some(hidden) = segment.hidden() {
                covered = Seq(hidden.to);
                items.push(Item { item: Some(item::Item::Hidden(hidden)) });
                continue;
            }
            let Segment::Visible { from, to } = segment else { continue };
            let to = to.min(Seq(from.0.saturating_add((limit - items.len()) as u64 - 1)));
            let left = max_bytes.saturating_sub(bytes);
            if left == 0 {
                break 'page;
            }
            let records = self.events(from, to, left).await?;
            if records.is_empty() {
                // Unless they have just expired or been deleted, the first or last block is missing, and no retry helps.
                let now = conversation_of(Box::pin(self.hosted.reader.row(&self.entity.head())).await?)?;
                let is_missing = now.is_some_and(|now| (now.first_seq..now.next_seq).contains(&from.0));
                let reason = if is_missing { Reason::Damaged } else { Reason::Internal };
                return Err(reason.into());
            }
            // One always comes, however long it is: only the page's first may be longer than the page.
            let more_bytes = records.iter().map(|r| r.len()).sum::<usize>();
            if bytes > 0 && more_bytes > left {
                break 'page;
            }
            covered = Seq(from.0 + records.len() as u64 - 1);
            bytes += more_bytes;
            items.extend(records.into_iter().map(|record| Item { item: Some(item::Item::Record(record)) }));
            if covered < to {
                break 'page;
            }
        }
        Ok(HistoryResponse { items, head: head.0, more: covered < head, ..Default::default() })
    }

    pub(crate) async fn backward(
        &self,
        before: Seq,
        limit: usize,
        max_bytes: usize,
    ) -> Result<HistoryResponse, NotRead> {
        let head = self.view.head();
        let upto = head.min(Seq(before.0.saturating_sub(1)));
        let (mut items, mut bytes, mut lowest) = (VecDeque::new(), 0, upto.next());
        for segment in self.view.segments(Seq(0), upto).into_iter().rev() {
            let room = limit - items.len();
            let left = max_bytes.saturating_sub(bytes);
            if room == 0 || left == 0 {
                break;
            }
            if let Some(hidden) = segment.hidden() {
                lowest = Seq(hidden.from);
                items.push_front(Item { item: Some(item::Item::Hidden(hidden)) });
                continue;
            }
            let Segment::Visible { from, to } = segment else { continue };
            let wanted = room.min((to.0 - from.0 + 1) as usize);
            let records = self.events_before(to.next(), wanted, left).await?;
            if records.is_empty() {
                return Err(Reason::Internal.into());
            }
            let more_bytes = records.iter().map(|r| r.len()).sum::<usize>();
            if bytes > 0 && more_bytes > left {
                break;
            }
            let got = records.len();
            lowest = Seq(to.0 + 1 - got as u64);
            bytes += more_bytes;
            for record in records.into_iter().rev() {
                items.push_front(Item { item: Some(item::Item::Record(record)) });
            }
            if got < wanted {
                break;
            }
        }
        Ok(HistoryResponse { items: items.into(), head: head.0, more: lowest > Seq(1), ..Default::default() })
    }
}

pub(crate) fn conversation_of(row: Option<Row>) -> Result<Option<ConversationRow>, NotRead> {
    match row {
        None => Ok(None),
        // One that is being restored, or was deleted, has no kind.
        Some(Row::Conversation(row)) => Ok(Some(*row).filter(|row| row.kind != 0)),
        Some(_) => Err(Reason::Internal.into()),
    }
}

pub(crate) fn participant_of(row: Option<Row>) -> Result<Option<ParticipantRow>, NotRead> {
    match row {
        None => Ok(None),
        Some(Row::Participant(row)) => Ok(Some(row)),
        Some(_) => Err(Reason::Internal.into()),
    }
}

pub(crate) fn bad_id(_: stentor_proto::ids::BadId) -> NotRead {
    Reason::BadId.into()
}

/// The head of a user's own stream.
pub(crate) async fn user_head(hosted: &HostedShard, user: &Entity) -> Result<Seq, NotRead> {
    Ok(floor::user_head(&user_row(hosted, user).await?, hosted.reader.seq_floor(user.app())))
}

/// A user's own row; the default for an unknown user.
pub(crate) async fn user_row(hosted: &HostedShard, user: &Entity) -> Result<UserRow, NotRead> {
    match hosted.reader.row(&user::user_key(user)).await? {
        None => Ok(UserRow::default()),
        Some(Row::User(row)) => Ok(row),
        Some(_) => Err(Reason::Internal.into()),
    }
}
