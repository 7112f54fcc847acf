//! The sender's side: decides which of its user's events a request gets, and leaves the copies on the server.
//!
//! The server only passes requests on. An event goes to a user who is in the device's own record of its readers, and only to a
//! device that the recorded user key has signed. Any other key needs the consent of the device's user.

use bytes::Bytes;
use prost::Message;
use stentor_proto::{
    encryption::BATCH_COPIES,
    method::encryption,
    reason::Reason,
    seq_ranges,
    v1::{self, Relation, SeqRange},
};

use super::{Progress, Turn, copy::Recipient};
use crate::{
    Result,
    context::{Batch, Context, decode, prefix},
    device::unless_final,
    identity::{self, Credential, KeyHistory, Verdict},
    ids,
    pb::WarningKind,
    rows::{ServeRow, ServedRequest, VaultEntry},
    vault::{self, readers},
};

/// More pages than the requests of a conversation fill.
const PAGES: usize = 500;
/// The entries that one read of the vault returns.
const ENTRIES: usize = 256;
/// A batch is sent when it has this many bytes.
const BATCH_BYTES: usize = 128 * 1024;

pub(super) fn key(conversation: &str) -> String {
    prefix("z", conversation) + "s"
}

/// The conversations in which other devices had open requests at the last look.
pub(super) async fn with_requests(context: &Context) -> Result<Vec<String>> {
    let rows = context.list("z/").await?.into_iter().filter(|(key, _)| key.ends_with("/s"));
    rows.map(|(key, value)| Ok(decode::<ServeRow>(&key, value)?.conversation)).collect()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Decision {
    Refuse,
    NeedsConsent,
    Serve,
}

/// What an approved device of another user gets of an event with these readers.
fn decide(readers: &[Bytes], device: &Credential, key: KeyHistory) -> Decision {
    let has = |user_key: &[u8]| readers.contains(&readers::reader(&device.user, user_key));
    #[cfg(test)]
    let key =
        KeyHistory { has_consent: key.has_consent || crate::planted::is(crate::planted::Bug::ServesChangedKey), ..key };
    if !readers.iter().any(|reader| reader.starts_with(&device.user)) {
        #[cfg(test)]
        if crate::planted::is(crate::planted::Bug::ServesLateJoiner) {
            return Decision::Serve;
        }
        Decision::Refuse
    } else if key.has_consent || (has(&device.user_key) && !key.has_returned) || (has(&[]) && key.is_first) {
        Decision::Serve
    } else {
        Decision::NeedsConsent
    }
}

/// The events that a request gets.
#[derive(Default)]
struct Selection {
    seqs: Vec<u64>,
    needs_consent: bool,
}

impl Turn<'_> {
    /// `is_current`: the device has seen all deletions. It has not after its user has left.
    pub(super) async fn serve(&self, is_current: bool) -> Result<Progress> {
        let (context, conversation) = (&self.device.context, self.conversation);
        let before: ServeRow = context.get(&key(conversation)).await?.unwrap_or_default();
        let mut row = ServeRow { conversation: conversation.into(), ..ServeRow::default() };
        let requests = self.requests().await?;
        let mut progress = Ok(Progress::Done);
        for request in &requests {
            let result = self.answer(request, is_current, &before, &mut row).await;
            // One user's budget does not hold up the others.
            let goes_on =
                result.as_ref().map_or_else(|error| error.is(Reason::RateLimited), |it| *it == Progress::Done);
            if result != Ok(Progress::Done) {
                progress = result;
            }
            if !goes_on {
                let later = before.served.iter().filter(|it| row.served.iter().all(|new| new.digest != it.digest));
                row.served.extend(later.cloned().collect::<Vec<_>>());
                break;
            }
        }
        let mut batch = Batch::default();
        match requests.is_empty() {
            true if before.conversation.is_empty() => {}
            true => batch.remove(key(conversation)),
            false => batch.put(key(conversation), &row),
        }
        batch.write(context).await.and(progress)
    }

    async fn requests(&self) -> Result<Vec<v1::ResendRequest>> {
        let (context, mut all) = (&self.device.context, Vec::new());
        let mut request =
            v1::ListResendRequestsRequest { conversation: self.conversation.into(), after: String::new() };
        for _ in 0..PAGES {
            let page = context.call::<encryption::ListResendRequests>(request.clone()).await?;
            all.extend(page.requests.into_iter().filter(|it| it.user != context.user || it.device != context.device));
            if page.next.is_empty() {
                break;
            }
            request.after = page.next;
        }
        Ok(all)
    }

    async fn answer(
        &self,
        request: &v1::ResendRequest,
        is_current: bool,
        before: &ServeRow,
        row: &mut ServeRow,
    ) -> Result<Progress> {
        let (context, identity) = (&self.device.context, &self.device.identity);
        let Some((recipient, credential)) = self.verify(request).await? else { return Ok(Progress::Done) };
        let selection = self.select(request, &credential, is_current).await?;
        if selection.needs_consent {
            row.held.push(request.user.clone());
            identity.warn(context, WarningKind::ResendAsked, "", &request.user, "").await?;
        }
        let seqs = Vec::from_iter(selection.seqs.iter().flat_map(|seq| seq.to_be_bytes()));
        let own_key = identity.secrets().unwrap_or_default().public_key;
        let digest = Bytes::copy_from_slice(&ids::hash(&[&request.encode_to_vec(), &own_key, &seqs]));
        let served = before.served.iter().find(|it| it.digest == digest).cloned();
        let mut served = served.unwrap_or(ServedRequest { digest, upto_seq: 0 });
        let progress = self.upload(request, &recipient, &selection.seqs, &mut served.upto_seq).await;
        row.served.push(served);
        progress
    }

    /// The device behind a request, if the pinned key of a user who has not left has signed it, and it has signed the request.
    async fn verify<'r>(&'r self, request: &'r v1::ResendRequest) -> Result<Option<(Recipient<'r>, Credential)>> {
        let (context, identity) = (&self.device.context, &self.device.identity);
        let locked = self.device.lock(self.conversation).await?;
        let has_departed = locked.group.has_departed(context, &request.user);
        if locked.release(Ok(has_departed))? || !seq_ranges::is_valid(&request.seqs) {
            return Ok(None);
        }
        let Some((keys, _)) = unless_final(identity::get_keys(context, &request.user).await)? else { return Ok(None) };
        identity.observe(context, std::slice::from_ref(&keys)).await?;
        let verified = |listed: &v1::DeviceKey| {
            let credential = Credential::listed(&context.app, &keys, listed)?;
            let recipient = Recipient::of(context, self.conversation, request, &listed.key)?;
            (identity.judge(context, &credential, &listed.key, None) == Verdict::Valid)
                .then_some((recipient, credential))
        };
        Ok(keys.devices.iter().find(|listed| listed.device == request.device).and_then(verified))
    }

    async fn select(&self, request: &v1::ResendRequest, device: &Credential, is_current: bool) -> Result<Selection> {
        let (context, mut selection) = (&self.device.context, Selection::default());
        let (key, mut records) = (self.device.identity.key_history(&device.user), readers::Records::default());
        for mut range in request.seqs.iter().copied() {
            loop {
                let page = vault::entries(context, self.conversation, range, ENTRIES).await?;
                for entry in page.iter().filter(|it| may_be_served(context, it) && (is_current || !it.is_imported)) {
                    let decision = match request.user == context.user {
                        true => Decision::Serve,
                        false => self.decide_with_target(entry, &mut records, |it| decide(it, device, key)).await?,
                    };
                    selection.seqs.extend((decision == Decision::Serve).then_some(entry.seq));
                    selection.needs_consent |= decision == Decision::NeedsConsent;
                }
                let Some(last) = page.get(ENTRIES - 1) else { break };
                range = SeqRange { from: last.seq.saturating_add(1), ..range };
            }
        }
        Ok(selection)
    }

    /// An edit has the text of its message, so it goes only to those who may get the message too.
    async fn decide_with_target(
        &self,
        entry: &VaultEntry,
        records: &mut readers::Records,
        decide: impl Fn(&[Bytes]) -> Decision,
    ) -> Result<Decision> {
        let context = &self.device.context;
        let decision = decide(records.of(context, entry).await?);
        if entry.payload.as_ref().is_some_and(|payload| payload.relation() == Relation::Edit)
            && let Some(target) = vault::entry(context, self.conversation, entry.target()).await?
        {
            return Ok(decision.min(decide(records.of(context, &target).await?)));
        }
        Ok(decision)
    }

    /// Leaves the copies after `upto_seq`, and moves that. A final refusal ends it: the recipient changes its request when it has
    /// made room.
    async fn upload(
        &self,
        request: &v1::ResendRequest,
        recipient: &Recipient<'_>,
        seqs: &[u64],
        upto_seq: &mut u64,
    ) -> Result<Progress> {
        let (context, conversation) = (&self.device.context, self.conversation);
        let (own, mut records) = (self.device.identity.own(context).await?, readers::Records::default());
        let mut rest = seqs.iter().copied().skip(seqs.partition_point(|seq| seq <= upto_seq)).peekable();
        let budget = &self.device.resends.budget;
        while rest.peek().is_some() {
            budget.lock().check(&request.user, context.host.now_ms())?;
            let (mut copies, mut bytes) = (Vec::new(), 0);
            while let Some(seq) = rest.next_if(|_| copies.len() < BATCH_COPIES && bytes < BATCH_BYTES) {
                // It can have been deleted since it was selected.
                let entry = vault::entry(context, conversation, seq).await?.filter(|it| may_be_served(context, it));
                let Some(mut entry) = entry else { continue };
                if request.user == context.user {
                    records.attach(context, &mut entry).await?;
                }
                let sealed = recipient.seal(context, &own, seq, &entry.payload.unwrap_or_default())?;
                bytes += sealed.as_ref().map_or(0, Bytes::len);
                copies.extend(sealed.map(|sealed| v1::EventCopy { seq, sealed }));
            }
            let Some(last_seq) = copies.last().map(|copy| copy.seq) else { break };
            let (user, device, key) = (request.user.clone(), request.device.clone(), request.key.clone());
            let put = v1::PutCopiesRequest { conversation: conversation.into(), user, device, key, copies };
            if unless_final(context.call::<encryption::PutCopies>(put).await)?.is_none() {
                break;
            }
            *upto_seq = last_seq;
            budget.lock().add(&request.user, bytes);
            if self.is_over() {
                return Ok(Progress::Unfinished);
            }
        }
        Ok(Progress::Done)
    }
}

/// Whether an entry is an event of the device's user that is neither deleted nor vanished.
fn may_be_served(context: &Context, entry: &VaultEntry) -> bool {
    entry.sender == context.user && entry.payload.is_some() && !(1..=context.host.now_ms()).contains(&entry.vanishes_ms)
}
