//! A device: its identity, its groups, and the entry points of an SDK.

use std::{
    collections::{HashMap, HashSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use futures_util::lock::{Mutex as AsyncMutex, OwnedMutexGuard};
use parking_lot::Mutex;
use stentor_proto::{
    method::{conversations, encryption},
    reason::Reason,
    record,
    v1::{self, Relation, item::Item},
};

use crate::{
    Error, Host, Result,
    context::{Batch, Context},
    groups::Group,
    identity::Identity,
    pb,
    resend::Resends,
    rows::EncryptedConversation,
    vault::{self, Renderer, Stalled},
};

/// How long the answer stands that a conversation is plain. A device that follows its stream learns of a switch at once.
pub(crate) const PLAIN_MS: u64 = 10_000;
/// How often the device looks for conversations that were deleted or have gone on while it did not follow them.
const CHECK_MS: u64 = 24 * 60 * 60 * 1_000;
/// The groups that stay in memory while they are not in use.
const GROUPS: usize = 64;
/// The conversations that are remembered as plain, and the views that are remembered.
pub(crate) const REMEMBERED: usize = 10_000;

/// The encryption of one device. Its methods can run concurrently, and a dropped future leaves it consistent.
pub struct Device {
    pub(crate) context: Context,
    pub(crate) identity: Identity,
    pub(crate) resends: Resends,
    groups: Mutex<HashMap<String, Arc<AsyncMutex<Option<Group>>>>>,
    /// The conversations whose log could not be read up to what a reader was shown.
    stalled: Mutex<HashSet<String>>,
    /// When the server has reported a conversation as plain, on this connection.
    pub(crate) plain: Mutex<HashMap<String, u64>>,
    /// When the user's list was last found to have only encrypted conversations.
    pub(crate) only_encrypted_ms: AtomicU64,
    /// As of the last `Maintain`. Without a connection, a search asks the server nothing.
    pub(crate) is_online: AtomicBool,
    /// The latest views of encrypted conversations, for the notice of a changed draft.
    pub(crate) views: Mutex<HashMap<String, v1::ConversationView>>,
}

impl std::fmt::Debug for Device {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Device").field("device", &self.context.device).finish_non_exhaustive()
    }
}

/// Exclusive use of a group. Its state in memory is dropped unless [`Self::release`] gets a success.
pub(crate) struct Locked {
    slot: OwnedMutexGuard<Option<Group>>,
    pub(crate) group: Group,
}

impl Locked {
    pub(crate) fn release<T>(mut self, result: Result<T>) -> Result<T> {
        *self.slot = result.is_ok().then_some(self.group);
        result
    }
}

impl Device {
    /// Reads the device's keys from the host's store. It makes no request.
    pub async fn open(host: Arc<dyn Host>, app: &str, user: &str, device: &str) -> Result<Self> {
        let context =
            Context { app: app.into(), user: user.into(), device: device.into(), host, crypto: <_>::default() };
        let identity = Identity::load(&context).await?;
        Ok(Self {
            context,
            identity,
            resends: <_>::default(),
            groups: <_>::default(),
            only_encrypted_ms: <_>::default(),
            stalled: <_>::default(),
            plain: <_>::default(),
            is_online: AtomicBool::new(true),
            views: <_>::default(),
        })
    }

    /// Returns the items of a conversation's stream in plain text. After an error, call it again with the same items.
    pub async fn receive(&self, conversation: &str, items: Vec<v1::Item>) -> Result<Vec<v1::Item>> {
        let Some(row) = self.recognize(conversation, &items).await? else { return Ok(items) };
        let upto = items.iter().filter_map(last_seq).max().unwrap_or(0);
        let stalled = self.advance(conversation, &items, upto).await?;
        self.report(conversation).await?;
        let (mut renderer, mut rendered) = (self.renderer(&row, stalled), Vec::with_capacity(items.len()));
        for item in items {
            rendered.push(renderer.item(item).await?);
        }
        renderer.finish().await.map(|()| rendered)
    }

    /// Adds the local draft to a view, and erases what the user has cleared or deleted for themselves.
    pub async fn view(&self, mut changed: v1::ViewChanged) -> Result<v1::ViewChanged> {
        if vault::find(&self.context, &changed.conversation).await?.is_some() {
            // The frame also stands for a resend notice.
            self.resends.poll_now(&self.context);
            self.complete_view(&changed.conversation, &mut changed.view).await?;
        }
        Ok(changed)
    }

    pub(crate) async fn complete_view(
        &self,
        conversation: &str,
        view: &mut Option<v1::ConversationView>,
    ) -> Result<()> {
        let mut whole = view.clone().unwrap_or_default();
        if whole.cleared_seq > 0 || !whole.deleted.is_empty() {
            let (before_seq, seqs) = (whole.cleared_seq.saturating_add(1), whole.deleted.clone());
            vault::forget(&self.context, &pb::ForgetRequest { conversation: conversation.into(), before_seq, seqs })
                .await?;
        }
        whole.draft = vault::draft(&self.context, conversation).await?;
        if view.is_some() || !whole.draft.is_empty() {
            *view = Some(whole.clone());
        }
        let mut views = self.views.lock();
        if views.len() < REMEMBERED || views.contains_key(conversation) {
            views.insert(conversation.into(), whole);
        }
        Ok(())
    }

    pub(crate) fn renderer<'d>(&'d self, row: &'d EncryptedConversation, stalled: Option<Stalled>) -> Renderer<'d> {
        Renderer::new(&self.context, row, self.identity.is_approved(), stalled)
    }

    pub(crate) async fn lock(&self, conversation: &str) -> Result<Locked> {
        let slot = {
            let mut groups = self.groups.lock();
            if groups.len() >= GROUPS && !groups.contains_key(conversation) {
                groups.retain(|_, slot| Arc::strong_count(slot) > 1);
            }
            Arc::clone(groups.entry(conversation.into()).or_default())
        };
        let mut slot = slot.lock_owned().await;
        let group = match slot.take() {
            Some(group) => group,
            None => Group::load(&self.context, conversation).await?,
        };
        Ok(Locked { slot, group })
    }

    /// Decrypts the log up to a seq. A final refusal, as for a user who has left, does not keep the reader from what it has:
    /// the result then says where the device has stopped.
    pub(crate) async fn advance(&self, conversation: &str, items: &[v1::Item], upto: u64) -> Result<Option<Stalled>> {
        let mut locked = self.lock(conversation).await?;
        let result = locked.group.advance(&self.context, &self.identity, items, upto).await;
        let error = match locked.release(result) {
            Ok(()) => {
                if self.stalled.lock().remove(conversation) {
                    self.context.host.notify(pb::notice::Notice::Reload(conversation.into()));
                }
                return Ok(None);
            }
            Err(error) => error,
        };
        unless_final::<()>(Err(error.clone()))?;
        let locked = self.lock(conversation).await?;
        let position = locked.group.position();
        let mut stalled = self.stalled.lock();
        if stalled.len() < REMEMBERED {
            stalled.insert(conversation.into());
        }
        locked.release(Ok(Some(Stalled { position, error })))
    }

    /// Call it before the application gets events, since its receipt would pass the missing ones.
    pub(crate) async fn report(&self, conversation: &str) -> Result<()> {
        let mut locked = self.lock(conversation).await?;
        let result = Box::pin(locked.group.report(&self.context)).await;
        unless_final(locked.release(result)).map(drop)
    }

    /// Decrypts the log up to its present head.
    pub(crate) async fn sync(&self, conversation: &str) -> Result<()> {
        let mut locked = self.lock(conversation).await?;
        let result = locked.group.sync(&self.context, &self.identity).await;
        locked.release(result).map(drop)
    }

    /// The conversation's row if it is encrypted. The server is asked again about a plain one after a while.
    pub(crate) async fn encrypted(&self, conversation: &str) -> Result<Option<EncryptedConversation>> {
        if let Some(row) = vault::find(&self.context, conversation).await? {
            return Ok(Some(row));
        }
        let now_ms = self.context.host.now_ms();
        if self.plain.lock().get(conversation).is_some_and(|&asked_ms| now_ms.abs_diff(asked_ms) < PLAIN_MS) {
            return Ok(None);
        }
        self.ask(conversation).await
    }

    pub(crate) async fn ask(&self, conversation: &str) -> Result<Option<EncryptedConversation>> {
        let request = v1::GetGroupRequest { conversation: conversation.into(), upto_removal: true, ..<_>::default() };
        let from_seq = self.context.call::<encryption::GetGroup>(request).await?.encrypted_seq;
        if from_seq > 0 {
            return vault::pin(&self.context, conversation, from_seq).await.map(Some);
        }
        let mut plain = self.plain.lock();
        if plain.len() >= REMEMBERED {
            plain.clear();
        }
        plain.insert(conversation.into(), self.context.host.now_ms());
        Ok(None)
    }

    /// Remembers a conversation that is encrypted since `seq` at the latest, whatever the server says now.
    pub(crate) async fn pin(&self, conversation: &str, seq: u64) -> Result<EncryptedConversation> {
        if let Some(row) = vault::find(&self.context, conversation).await? {
            return Ok(row);
        }
        match unless_final(self.ask(conversation).await)?.flatten() {
            Some(row) => Ok(row),
            None => vault::pin(&self.context, conversation, seq.max(1)).await,
        }
    }

    /// The conversation's row, if it is known to be encrypted or these items show that.
    pub(crate) async fn recognize(
        &self,
        conversation: &str,
        items: &[v1::Item],
    ) -> Result<Option<EncryptedConversation>> {
        let is_encrypted =
            |header: &v1::EventHeader| header.epoch > 0 || header.relation() == Relation::EncryptionEnabled;
        match items.iter().filter_map(header).find(is_encrypted) {
            Some(header) => vault::revive(&self.context, self.pin(conversation, header.seq).await?).await.map(Some),
            None => vault::find(&self.context, conversation).await,
        }
    }

    pub(crate) async fn maintain(&self, request: pb::MaintainRequest) -> Result<pb::MaintainResponse> {
        self.is_online.store(request.online, Ordering::Relaxed);
        if request.connected || !request.online {
            self.plain.lock().clear();
        }
        if let Some(retention_ms) = request.retention_ms {
            vault::set_retention(&self.context, None, retention_ms).await?;
        }
        let mut due_ms = vault::sweep(&self.context).await?.min(self.sweep_unsettled().await?);
        if request.online {
            // Before the archive is written. Its failure does not hold the keys up.
            let checked = self.check_conversations().await;
            due_ms = due_ms.min(self.identity.maintain(&self.context, request.connected).await?);
            self.settle().await?;
            due_ms = due_ms.min(Box::pin(self.resend(request.connected)).await?);
            checked?;
        }
        Ok(pb::MaintainResponse { due_ms: due_ms.min(self.context.host.now_ms().saturating_add(MAINTAIN_MS)) })
    }

    /// As [`Group::settle`], for all conversations.
    pub(crate) async fn settle(&self) -> Result<()> {
        for conversation in Group::unsettled(&self.context).await? {
            let mut locked = self.lock(&conversation).await?;
            let result = locked.group.settle(&self.context, &self.identity).await;
            locked.release(result)?;
        }
        Ok(())
    }

    /// What a sign-out would erase although the archive is current.
    pub(crate) async fn count_unarchived(&self) -> Result<pb::Unarchived> {
        let counts = vault::count_unarchived(&self.context).await?;
        Ok(pb::Unarchived { drafts: counts.drafts + Group::unsettled(&self.context).await?.len() as u32, ..counts })
    }

    /// As [`Group::sweep`]. It does not wait for a group, whose holder may be waiting for a connection.
    async fn sweep_unsettled(&self) -> Result<u64> {
        let mut due_ms = u64::MAX;
        for conversation in Group::unsettled(&self.context).await? {
            let is_busy = self.groups.lock().get(&conversation).is_some_and(|slot| slot.try_lock().is_none());
            due_ms = due_ms.min(if is_busy {
                self.context.host.now_ms().saturating_add(BUSY_MS)
            } else {
                let mut locked = self.lock(&conversation).await?;
                let result = locked.group.sweep(&self.context).await;
                locked.release(result)?
            });
        }
        Ok(due_ms)
    }

    /// Reads the user's conversations and message requests, until `is_enough` accepts one. Returns whether it has.
    pub(crate) async fn find_listed(&self, mut is_enough: impl FnMut(v1::Conversation) -> bool) -> Result<bool> {
        for request in [None, Some(true)] {
            let mut request = v1::ListRequest { request, ..<_>::default() };
            for _ in 0..LIST_PAGES {
                let page = self.context.call::<conversations::List>(request.clone()).await?;
                if page.conversations.into_iter().any(&mut is_enough) {
                    return Ok(true);
                }
                request.after = page.next;
                if request.after.is_empty() {
                    break;
                }
            }
        }
        Ok(false)
    }

    /// Erases the deleted conversations, and marks those in which the device may lack events.
    pub(crate) async fn check_conversations(&self) -> Result<()> {
        let (context, mut batch) = (&self.context, Batch::default());
        let (now_ms, checked_ms) = (context.host.now_ms(), context.get::<u64>(vault::CHECKED).await?);
        if checked_ms.is_some_and(|checked_ms| now_ms.abs_diff(checked_ms) < CHECK_MS) {
            return Ok(());
        }
        let (mut unlisted, mut encrypted) = (vault::with_entries(context).await?, Vec::new());
        if unlisted.is_empty() && !self.identity.is_approved() {
            return Ok(());
        }
        let visit = |listed: v1::Conversation| {
            unlisted.remove(&listed.conversation);
            encrypted.extend(listed.encrypted.then_some((listed.conversation, listed.head)));
            false
        };
        unless_final(self.find_listed(visit).await)?;
        for (conversation, head) in encrypted {
            self.check_resends(&mut batch, &conversation, head).await?;
        }
        for conversation in unlisted {
            let request = v1::ShowRequest { conversation: conversation.clone(), linearizable: true };
            self.forget_if_deleted(&conversation, context.call::<conversations::Show>(request).await).await?;
        }
        batch.put(vault::CHECKED.into(), &now_ms);
        batch.write(context).await
    }

    /// Erases a conversation that a request has not found, if it was deleted. Returns whether the request has succeeded.
    pub(crate) async fn forget_if_deleted<T>(&self, conversation: &str, result: Result<T>) -> Result<bool> {
        if result.as_ref().is_err_and(|error| error.is(Reason::UnknownConversation)) {
            self.forget(pb::ForgetRequest {
                conversation: conversation.into(),
                before_seq: u64::MAX,
                seqs: Vec::new(),
            })
            .await?;
        }
        Ok(unless_final(result)?.is_some())
    }

    pub(crate) async fn forget(&self, request: pb::ForgetRequest) -> Result<pb::Done> {
        let (context, conversation) = (&self.context, request.conversation.as_str());
        if vault::find(context, conversation).await?.is_some()
            && (request.before_seq < u64::MAX || is_deleted(context, conversation).await?)
        {
            vault::forget(context, &request).await?;
        }
        Ok(pb::Done {})
    }
}

/// Whether a conversation that the server does not know was deleted. Otherwise a restore may bring it back.
pub(crate) async fn is_deleted(context: &Context, conversation: &str) -> Result<bool> {
    #[cfg(test)]
    if crate::planted::is(crate::planted::Bug::ErasesUnknown) {
        return Ok(true);
    }
    let request = v1::GetDeletionRequest { conversation: conversation.into() };
    Ok(unless_final(context.call::<encryption::GetDeletion>(request).await)?.is_some_and(|response| response.deleted))
}

/// The most pages of the user's list that one check reads.
const LIST_PAGES: usize = 200;
/// When `Maintain` returns to a group that was in use.
const BUSY_MS: u64 = 5_000;
/// The longest time between two calls of `Maintain`.
const MAINTAIN_MS: u64 = 60 * 60 * 1_000;

/// `None` for a refusal that a retry would get again.
pub(crate) fn unless_final<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(Error::Refused(refusal)) if !refusal.retryable => Ok(None),
        Err(error) => Err(error),
    }
}

pub(crate) fn header(item: &v1::Item) -> Option<v1::EventHeader> {
    if let Some(Item::Record(bytes)) = &item.item { record::header(bytes).ok() } else { None }
}

fn last_seq(item: &v1::Item) -> Option<u64> {
    if let Some(Item::Hidden(hidden)) = &item.item { Some(hidden.to) } else { header(item).map(|header| header.seq) }
}
