//! Makes users' lists agree with the participants again after a rescue. `stentor_control::rescue::lists` has the rules.
//! Every command is an ordinary outbox item, so a repeat does no harm.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    sync::Arc,
    time::Duration,
};

use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use stentor_control::{health::NEWS, rescue::lists};
use stentor_engine::{
    access, command,
    effect::Outcome,
    key::{Entity, Kind, RowKey},
    rows::Row,
    user::adder,
};
use stentor_flow::limits;
use stentor_proto::{
    Bytes,
    ids::{AppId, ConversationId, META_SHARD, Seq, ShardId, UserId},
    internal::{Command, Heads, RequestSide, UserConversationRow},
    reason::Reason,
    record,
    v1::{EventKind, item::Item},
};

use crate::{
    node::{Node, router},
    query::reader::{NotRead, Reader, bad_id},
    replica::shard::HostedShard,
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Conversations, users or rows of one read.
const PAGE: usize = 256;
/// Conversations or users that are checked at a time.
const CONCURRENCY: usize = 16;

/// Where the repair of an app continues after a failure.
#[derive(Debug)]
enum Progress {
    Conversations(Option<ConversationId>),
    Users(Option<UserId>),
    Done,
}

/// Repairs each shard that is led here, once per rescue, until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let (mut repaired, mut unfinished, mut views) = (BTreeSet::new(), BTreeMap::new(), node.meta.watch());
    loop {
        let view = views.borrow_and_update().clone().unwrap_or_default();
        let leaders = node.replicas.leaders();
        unfinished.retain(|&(rescues, shard), _| rescues == view.rescues && leaders.iter().any(|it| it.shard == shard));
        let Some(times) = view.lost.and_then(|lost| lists::suspect(lost, node.wall_ms())) else {
            for (_, shard) in std::mem::take(&mut unfinished).into_keys() {
                tracing::warn!(event = "list_repair_incomplete", %shard, "some users' lists may disagree with the participants");
            }
            drop(leaders);
            let Ok(()) = views.changed().await else { return };
            continue;
        };
        for hosted in leaders.iter().filter(|it| it.shard != META_SHARD && it.ready()) {
            let key = (view.rescues, hosted.shard);
            if repaired.contains(&key) {
                continue;
            }
            let repair = Repair { node: &node, hosted, times: &times, apps: view.settings.names() };
            match Box::pin(repair.shard(unfinished.entry(key).or_default())).await {
                Ok(()) => {
                    unfinished.remove(&key);
                    repaired.insert(key);
                    tracing::info!(target: NEWS, event = "lists_repaired", shard = %hosted.shard, "the users' lists agree with the participants");
                }
                Err(why) => tracing::debug!(shard = %hosted.shard, ?why, "the repair of lists is retried"),
            }
        }
        drop(leaders);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Skips a conversation or user that a retry would not repair either.
fn skip_if_final(result: Result<(), NotRead>, id: &str) -> Result<(), NotRead> {
    match result {
        Err(NotRead::Refused(refusal)) if !refusal.retryable => {
            tracing::warn!(event = "list_repair_incomplete", id, ?refusal, "a conversation or user is skipped");
            Ok(())
        }
        result => result,
    }
}

struct Repair<'a> {
    node: &'a Node,
    hosted: &'a HostedShard,
    /// Changes outside it agree.
    times: &'a RangeInclusive<u64>,
    apps: Vec<&'a str>,
}

impl Repair<'_> {
    async fn shard(&self, progress: &mut BTreeMap<AppId, Progress>) -> Result<(), NotRead> {
        let mut result = Ok(());
        for app in self.apps.iter().filter_map(|app| AppId::new(app).ok()) {
            let progress = progress.entry(app.clone()).or_insert(Progress::Conversations(None));
            result = result.and(self.app(&app, progress).await);
        }
        result
    }

    async fn app(&self, app: &AppId, progress: &mut Progress) -> Result<(), NotRead> {
        loop {
            *progress = match progress {
                Progress::Done => return Ok(()),
                // A replica that no longer leads can be behind. Its successor repeats the repair.
                _ if !self.hosted.ready() => return Err(Reason::Unavailable.into()),
                // A restore replaces the rows, and a frozen app refuses every command.
                _ if self.node.meta.is_paused(app.as_str().as_bytes()) => return Err(Reason::Unavailable.into()),
                Progress::Conversations(after) => self.conversations(app, after.as_ref()).await?,
                Progress::Users(after) => self.users(app, after.as_ref()).await?,
            };
        }
    }

    /// Repairs a page of conversations.
    async fn conversations(&self, app: &AppId, after: Option<&ConversationId>) -> Result<Progress, NotRead> {
        let mut page = self.hosted.reader.conversations(app.as_str(), "", after, PAGE).await?;
        let repairs: Vec<_> =
            page.iter().map(|id| self.resend(app, id).map(|result| skip_if_final(result, id.as_str()))).collect();
        stream::iter(repairs).buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
        Ok(page.pop().map_or(Progress::Users(None), |last| Progress::Conversations(Some(last))))
    }

    /// Sends a conversation's suspect changes of participants again, since the users' shards may have lost them.
    async fn resend(&self, app: &AppId, id: &ConversationId) -> Result<(), NotRead> {
        let reader = match Reader::open(self.hosted, app.as_str(), id.as_str(), "", true).await {
            Err(NotRead::Refused(refusal)) if refusal.reason == Reason::UnknownConversation.code() => return Ok(()),
            reader => reader?,
        };
        let (changed, created) = self.changes(&reader).await?;
        let (prefix, mut after) = (reader.entity.key(Kind::Participant, &[]), None);
        while !changed.is_empty() || created.is_some() {
            let mut rows = self.hosted.reader.scan(prefix.as_bytes(), after.as_ref(), PAGE).await?;
            let item = |(key, row): &(RowKey, Row)| {
                let (Row::Participant(row), user) = (row, key.name().sub) else { return None };
                let (seq, user) = (changed.get(&user).copied().or(created)?, UserId::new(&user).ok()?);
                Some(match access::role(row) {
                    Some(_) if row.request() == RequestSide::Recipient => {
                        command::user_message_request(app, &user, id, seq, adder::UNKNOWN)
                    }
                    role => command::user_conversation(app, &user, id, seq, role.is_none()),
                })
            };
            let proposals: Vec<_> = rows.iter().filter_map(item).map(|item| self.propose(app, item)).collect();
            stream::iter(proposals).buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
            if rows.len() < PAGE {
                break;
            }
            after = rows.pop().map(|(key, _)| key);
        }
        Ok(())
    }

    /// The seq of each user's last suspect change, and that of the creation if it is suspect.
    async fn changes(&self, reader: &Reader<'_>) -> Result<(BTreeMap<Bytes, Seq>, Option<Seq>), NotRead> {
        // In most conversations, the last event is already too old.
        let (mut changed, mut before, mut limit) = (BTreeMap::new(), Seq(u64::MAX), 1);
        loop {
            let page = reader.backward(before, limit, limits::PAGE_BYTES).await?;
            for item in page.items.iter().rev().filter_map(|it| it.item.as_ref()) {
                let header = match item {
                    Item::Record(record) => record::header(record).map_err(|_| Reason::Damaged)?,
                    Item::Hidden(hidden) => {
                        before = Seq(hidden.from);
                        continue;
                    }
                };
                before = Seq(header.seq);
                match header.kind() {
                    _ if header.stamp_ms < *self.times.start() => return Ok((changed, None)),
                    _ if header.stamp_ms > *self.times.end() => {}
                    EventKind::Created => return Ok((changed, Some(before))),
                    EventKind::ParticipantAdded | EventKind::ParticipantRemoved => {
                        changed.entry(header.subject).or_insert(before);
                    }
                    _ => {}
                }
            }
            if !page.more || page.items.is_empty() {
                return Ok((changed, None));
            }
            limit = PAGE;
        }
    }

    /// Repairs a page of users.
    async fn users(&self, app: &AppId, after: Option<&UserId>) -> Result<Progress, NotRead> {
        let page = self.hosted.reader.users(app.as_str(), after, PAGE).await?;
        let mut page: Vec<_> = page.iter().map(UserId::new).collect::<Result<_, _>>().map_err(bad_id)?;
        let repairs: Vec<_> =
            page.iter().map(|id| self.check_list(app, id).map(|result| skip_if_final(result, id.as_str()))).collect();
        stream::iter(repairs).buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
        Ok(page.pop().map_or(Progress::Done, |last| Progress::Users(Some(last))))
    }

    /// Checks the suspect rows of a user's list, since the conversations' shards may have lost their changes.
    async fn check_list(&self, app: &AppId, user: &UserId) -> Result<(), NotRead> {
        let (prefix, mut after) = (Entity::user(app.as_str(), user.as_str()).key(Kind::UserConversation, &[]), None);
        loop {
            let mut rows = self.hosted.reader.scan(prefix.as_bytes(), after.as_ref(), PAGE).await?;
            for (key, row) in &rows {
                if let Row::UserConversation(row) = row
                    && self.times.contains(&row.joined_ms.max(row.left_ms))
                {
                    self.check_row(app, user, &ConversationId::new(key.name().sub).map_err(bad_id)?, row).await?;
                }
            }
            if rows.len() < PAGE {
                return Ok(());
            }
            after = rows.pop().map(|(key, _)| key);
        }
    }

    async fn check_row(
        &self,
        app: &AppId,
        user: &UserId,
        id: &ConversationId,
        row: &UserConversationRow,
    ) -> Result<(), NotRead> {
        let heads = Heads {
            shard: self.shard_of(app, id.as_str())?.0,
            app: app.to_string(),
            user: user.to_string(),
            conversations: vec![id.to_string()],
            ..Heads::default()
        };
        let state = router::heads(self.node, heads).await?.pop().ok_or(Reason::Internal)?;
        let is_participant = match state.refusal {
            Some(refusal) if refusal.retryable => return Err(refusal.into()),
            refusal => refusal.is_none(),
        };
        match lists::correction(row, is_participant) {
            Some((seq, removed)) => self.propose(app, command::user_conversation(app, user, id, seq, removed)).await,
            None => Ok(()),
        }
    }

    fn shard_of(&self, app: &AppId, id: &str) -> Result<ShardId, Reason> {
        let shard = self.node.meta.view().and_then(|view| view.slots.shard_of_id(app.as_str(), id));
        shard.ok_or(Reason::Unavailable)
    }

    /// A final refusal, as that of a full list, is no failure.
    async fn propose(&self, app: &AppId, item: Command) -> Result<(), NotRead> {
        let shard = self.shard_of(app, str::from_utf8(&item.target).map_err(|_| Reason::BadId)?)?;
        match router::propose(self.node, shard, command::encode(&item)).await? {
            Outcome::Refused { reason, .. } if reason.retryable() => Err(reason.into()),
            _ => Ok(()),
        }
    }
}
