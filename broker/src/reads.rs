//! What a user may read of a shard: pages, heads, lists, each checked against the rows of the same moment. Must never
//! answer before the leader's lease (or a quorum) vouches for it, nor tell a seq beyond the reader's own head.

use std::{collections::VecDeque, time::Duration};

use openraft::{
    ReadPolicy,
    errors::{LinearizableReadError, RaftError},
    raft::linearizable_read::LinearizerOption,
};
use stentor_engine::{
    access::{self, Segment, View},
    conversation::receive,
    effect::Outcome,
    key::Entity,
    limits,
    rows::Row,
    user,
};
use stentor_proto::{
    Bytes,
    ids::{ApplyLevel, BrokerId, ConversationId, DeviceId, Seq, SessionNo, StampMs, UserId},
    internal::{
        AccessTold, Command, ConversationRow, Heads, LastPresenceDone, Lookup, ParticipantRow, Read, Traces, UserState,
        lookup,
    },
    reason::Reason,
    v1::{
        Conversation, ConversationState, CountReceiptsResponse, GetProfilesResponse, HistoryRequest, HistoryResponse,
        Item, ListBlockedResponse, ListDevicesResponse, ListParticipantsResponse, ListScheduledResponse,
        ReceivedPosition, Refusal, item,
    },
};
use stentor_raft_store::ReadError;

use crate::{
    batcher::{NotProposed, forwarded},
    deleted, details, directory, guard, lists, news,
    raft::READ_LEASE,
    receipts, related, rosters, scheduled,
    shard::HostedShard,
    threads, traces,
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
    hosted.idle.in_use().await;
    let quorum = match linearizable {
        true => ReadPolicy::ReadIndex.into(),
        false => LinearizerOption::new(Some(READ_LEASE), false).with_wait_timeout(Duration::ZERO),
    };
    let linearizer = match hosted.raft.get_read_linearizer(quorum).await {
        Ok(linearizer) => linearizer,
        Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
            let NotProposed::NotLeader { leader, retry_here } = forwarded(&forward) else {
                return Err(Reason::Unavailable.into());
            };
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
    held: bool,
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
        let view = view.with_gaps(if let Some(Row::Gaps(gaps)) = gaps { Some(gaps) } else { None });
        Ok(Reader { hosted, entity, view, held: false })
    }

    /// Whether he may read it now.
    pub(crate) fn may_read(&self) -> Result<(), Reason> {
        self.view.may_read()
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

    async fn forward(&self, after: Seq, limit: usize, max_bytes: usize) -> Result<HistoryResponse, NotRead> {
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
                return Err(Reason::Internal.into());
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

    async fn backward(&self, before: Seq, limit: usize, max_bytes: usize) -> Result<HistoryResponse, NotRead> {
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

fn conversation_of(row: Option<Row>) -> Result<Option<ConversationRow>, NotRead> {
    match row {
        None => Ok(None),
        // One that is just being restored has no kind yet.
        Some(Row::Conversation(row)) => Ok(Some(row).filter(|row| row.kind != 0)),
        Some(_) => Err(Reason::Internal.into()),
    }
}

fn participant_of(row: Option<Row>) -> Result<Option<ParticipantRow>, NotRead> {
    match row {
        None => Ok(None),
        Some(Row::Participant(row)) => Ok(Some(row)),
        Some(_) => Err(Reason::Internal.into()),
    }
}

/// Whether the reader may have this page. A stream that was begun while he was a participant still brings what he had
/// not got yet when he was removed, that event included.
fn may_go_on(view: &View, read: &Read) -> Result<(), Reason> {
    let after = read.request.as_ref().and_then(|request| request.after_seq);
    match view.may_read() {
        Err(_) if read.upto_removal && after.is_some_and(|after| Seq(after) < view.head()) => Ok(()),
        may => may,
    }
}

pub(crate) fn bad_id(_: stentor_proto::ids::BadId) -> NotRead {
    Reason::BadId.into()
}

/// One page of a conversation.
pub(crate) async fn page(hosted: &HostedShard, read: &Read) -> Result<HistoryResponse, NotRead> {
    let request: &HistoryRequest = read.request.as_ref().ok_or(Reason::Malformed)?;
    ConversationId::check(request.conversation.as_bytes()).map_err(bad_id)?;
    UserId::check(read.user.as_bytes()).map_err(bad_id)?;
    may_answer(hosted, request.linearizable).await?;
    let mut reader = Reader::open(hosted, &read.app, &request.conversation, &read.user, read.admin).await?;
    if request.held && read.admin {
        reader.held = hosted.reader.row(&reader.entity.hold()).await?.is_some();
    }
    may_go_on(&reader.view, read)?;
    let limit = match request.limit as usize {
        0 => limits::PAGE_ITEMS,
        n => n.min(limits::PAGE_ITEMS),
    };
    let max_bytes = match read.max_bytes as usize {
        0 => limits::PAGE_BYTES,
        n => n.min(limits::PAGE_BYTES),
    };
    if request.thread > 0 {
        return Box::pin(threads::page(hosted, &reader, (&read.user, request), max_bytes)).await;
    }
    let mut page = match (request.after_seq, request.before_seq) {
        (Some(_), Some(_)) => return Err(Reason::Malformed.into()),
        (Some(after), None) => reader.forward(Seq(after), limit, max_bytes).await?,
        // Without either, the last ones (docs/internals/protocol.md, "History").
        (None, before) => reader.backward(Seq(before.unwrap_or(u64::MAX)), limit, max_bytes).await?,
    };
    if reader.view.has_erased() && !request.with_deleted && !reader.held {
        deleted::hide(&mut page)?;
    }
    // A stream brings the later events themselves.
    if !read.upto_removal {
        let of = (&reader.entity, &reader.view);
        related::add(hosted, of, (&read.user, request), &mut page, max_bytes).await?;
    }
    Ok(page)
}

/// Where a session's streams begin, in a cluster of this level.
pub(crate) async fn heads(
    hosted: &HostedShard,
    heads: &Heads,
    level: ApplyLevel,
) -> Result<Vec<ConversationState>, NotRead> {
    if heads.conversations.len() > limits::HEADS_PER_QUERY {
        return Err(Reason::TooManySubscriptions.into());
    }
    UserId::check(heads.user.as_bytes()).map_err(bad_id)?;
    may_answer(hosted, false).await?;
    let is_id = |conversation: &str| ConversationId::check(conversation.as_bytes()).is_ok();
    let has_device = DeviceId::check(heads.device.as_bytes()).is_ok();
    let known = heads.conversations.iter().filter(|conversation| is_id(conversation));
    let keys = known.flat_map(|conversation| {
        let entity = Entity::conversation(&heads.app, conversation);
        let sends = has_device.then(|| entity.send_state(&heads.user, &heads.device));
        [entity.head(), entity.participant(&heads.user)].into_iter().chain(sends)
    });
    let mut rows = hosted.reader.rows(keys.collect()).await?.into_iter();
    let mut next = || rows.next().flatten();
    let states = heads.conversations.iter().map(|conversation| match is_id(conversation) {
        true => head_state(conversation, (next(), next()), has_device.then(&mut next).flatten()),
        false => Ok(refused_state(conversation, Reason::BadId)),
    });
    let mut states: Vec<_> = states.collect::<Result<_, _>>()?;
    if level < receive::SINCE {
        states.iter_mut().for_each(|state| state.told = None);
    }
    Ok(states)
}

fn refused_state(conversation: &str, reason: Reason) -> ConversationState {
    let conversation = conversation.to_owned();
    ConversationState { conversation, refusal: Some(reason.refusal()), ..Default::default() }
}

/// From the rows of the conversation and the participant, and the device's send state.
fn head_state(
    conversation: &str,
    (row, participant): (Option<Row>, Option<Row>),
    sends: Option<Row>,
) -> Result<ConversationState, NotRead> {
    let Some(row) = conversation_of(row)? else {
        return Ok(refused_state(conversation, Reason::UnknownConversation));
    };
    let participant = participant_of(participant)?;
    let told = participant.as_ref().map(receive::position);
    let told = told.map(|(delivered, read)| ReceivedPosition { user: String::new(), delivered, read });
    let view = View::new(row, participant);
    let mut state =
        ConversationState { conversation: conversation.to_owned(), head: view.head().0, told, ..Default::default() };
    if let Err(reason) = view.may_read() {
        state.refusal = Some(reason.refusal());
    }
    if let Some(Row::SendState(sends)) = sends {
        (state.last_send_no, state.done_no) = (sends.last, sends.done_no);
    }
    Ok(state)
}

/// The answer to a lookup.
pub(crate) enum Found {
    /// One page of a user's list, or of the shard's.
    Conversations(UserState),
    /// One conversation.
    Show(Box<Conversation>),
    /// Who is in it.
    Participants(ListParticipantsResponse),
    /// What waits to be sent.
    Scheduled(ListScheduledResponse),
    /// A user's.
    Devices(ListDevicesResponse),
    /// When he was here last.
    Presence(LastPresenceDone),
    /// What users tell of themselves.
    Profiles(GetProfilesResponse),
    /// Whom one blocks.
    Blocked(ListBlockedResponse),
    /// Who may do what in a conversation.
    Access(AccessTold),
    /// How many have received and read events.
    Receipts(CountReceiptsResponse),
    /// What is left of a user who is being erased.
    Traces(Box<Traces>),
}

/// Reads of a user's shard, or one conversation's description, at this time by the wall clock.
pub(crate) async fn lookup(hosted: &HostedShard, lookup: &Lookup, now: StampMs) -> Result<Found, NotRead> {
    UserId::check(lookup.user.as_bytes()).map_err(bad_id)?;
    match lookup.what.as_ref().ok_or(Reason::Malformed)? {
        lookup::What::Show(show) => {
            ConversationId::check(show.conversation.as_bytes()).map_err(bad_id)?;
            may_answer(hosted, show.linearizable).await?;
            let reader = Reader::open(hosted, &lookup.app, &show.conversation, &lookup.user, lookup.admin).await?;
            // Who may do what else the gateway tells by the description.
            if lookup.writes && !lookup.admin && reader.view.is_blocked() {
                return Err(Reason::PermissionDenied.into());
            }
            let mut shown = reader.view.show(&show.conversation)?;
            details::add(hosted, (&reader.entity, &reader.view), lookup.read.is_some(), &mut shown).await?;
            match lookup.read {
                Some(read) => {
                    news::add(hosted, (&reader.entity, &reader.view), (&lookup.user, Seq(read)), &mut shown).await?;
                }
                None => guard::add(hosted, (&reader.entity, &reader.view), now, &mut shown).await?,
            }
            Ok(Found::Show(shown.into()))
        }
        lookup::What::Conversations(list) => {
            lists::conversations(hosted, lookup, list, now.0).await.map(Found::Conversations)
        }
        lookup::What::Participants(request) => {
            rosters::participants(hosted, lookup, request, now).await.map(Found::Participants)
        }
        lookup::What::Scheduled(request) => {
            ConversationId::check(request.conversation.as_bytes()).map_err(bad_id)?;
            scheduled::messages(hosted, lookup, request).await.map(Found::Scheduled)
        }
        lookup::What::Receipts(request) => receipts::count(hosted, lookup, request).await.map(Found::Receipts),
        lookup::What::Traces(place) => {
            Box::pin(traces::find(hosted, lookup, place)).await.map(|it| Found::Traces(it.into()))
        }
        lookup::What::Directory(asked) => directory::find(hosted, lookup, asked).await.map(Found::Conversations),
        lookup::What::Devices(_) => rosters::devices(hosted, lookup).await.map(Found::Devices),
        lookup::What::Presence(_) => rosters::last_presence(hosted, lookup).await.map(Found::Presence),
        lookup::What::Profiles(request) => lists::profiles(hosted, lookup, request).await.map(Found::Profiles),
        lookup::What::Blocked(list) => lists::blocked(hosted, lookup, list).await.map(Found::Blocked),
        lookup::What::Access(asked) => {
            may_answer(hosted, false).await?;
            guard::tell(hosted, lookup, asked, now).await.map(Found::Access)
        }
    }
}

/// The session that a command would open, if that goes on: its device has connected again, and nothing is to be written.
/// `None` if it is new, or if this replica cannot say.
pub(crate) async fn running_session(hosted: &HostedShard, command: &Command) -> Option<Outcome> {
    let (user, device, nonce) = user::opened(command)?;
    let running = async || match &hosted.reader.rows(vec![user.clone(), device.clone()]).await.ok()?[..] {
        [user, Some(Row::Device(row))] if row.nonce == nonce => {
            let status = if let Some(Row::User(user)) = user { user.status.clone() } else { None };
            Some(Outcome::SessionOpened { session_no: SessionNo(row.session_no), status })
        }
        _ => None,
    };
    // New ones should not cost a question for the lease.
    running().await?;
    may_answer(hosted, false).await.ok()?;
    running().await
}

/// The head of a user's own stream.
pub(crate) async fn user_head(hosted: &HostedShard, user: &Entity) -> Result<Seq, NotRead> {
    match hosted.reader.row(&user::user_key(user)).await? {
        None => Ok(Seq(0)),
        Some(Row::User(row)) => Ok(user::head(&row)),
        Some(_) => Err(Reason::Internal.into()),
    }
}
