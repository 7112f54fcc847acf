//! Follows a conversation's log in order: it decrypts each message once, and passes every event to the vault.

use std::collections::VecDeque;

use openmls::prelude::{ContentType, ProcessedMessageContent, Sender};
use prost::Message;
use stentor_proto::{
    ids::key_crc,
    method::{encryption, messages},
    reason::Reason,
    record,
    v1::{self, EventKind, Relation, item::Item},
};

use super::{Env, Group, is_shut_out, own_id, parse};
use crate::{Cause, MLS_TYPE, Result, context::Context, identity::Identity, pb, rows::GroupAbsence, vault};

/// The most items of one History request, and so of one write.
pub(super) const PAGE: u64 = 256;
/// The pause after a failed attempt to join again.
const REJOIN_PAUSE_MS: u64 = 5_000;
/// The same, if the group has no room.
const FULL_PAUSE_MS: u64 = 600_000;
/// A device that only reads replaces its leaf key after one to two of these.
const MONTH_MS: u64 = 30 * 24 * 3_600_000;

type Decrypted = Option<Result<pb::Payload, Cause>>;

pub(super) enum Entry {
    Event(Box<record::Event>),
    Hidden(v1::Hidden),
}

impl Entry {
    /// The first and the last seq.
    pub(super) fn range(&self) -> (u64, u64) {
        match self {
            Self::Event(event) => (event.header.seq, event.header.seq),
            Self::Hidden(hidden) => (hidden.from, hidden.to),
        }
    }
}

impl Group {
    /// Processes the log up to `upto`, from `items` where they continue it and otherwise from History. Then it looks at new
    /// leaves, and joins again if the device has lost the group. Their failure holds no message back.
    pub(crate) async fn advance(
        &mut self,
        context: &Context,
        identity: &Identity,
        items: &[v1::Item],
        upto: u64,
    ) -> Result<()> {
        let env = Env { context, identity };
        let crc = self.crc(context);
        let entries: Vec<Entry> = items.iter().filter_map(|item| decode(item, crc).ok()).collect();
        let rewritten = entries.iter().any(|entry| self.is_rewritten(entry));
        if !self.started || rewritten || entries.iter().any(|entry| self.is_of_past_epoch(entry)) {
            // The stream of a user who has been removed can still bring the first Welcome's messages.
            let request = v1::GetGroupRequest { upto_removal: !self.started, ..<_>::default() };
            let info = self.get_group(context, request).await?;
            self.align(context, &info, rewritten).await?;
        }
        self.follow(env, entries, upto).await?;
        if let Err(error) = Box::pin(self.tidy(env)).await {
            *self = Self::load(context, &self.conversation).await?;
            let pause_ms = if error.is(Reason::TooManyDevices) { FULL_PAUSE_MS } else { REJOIN_PAUSE_MS };
            (self.memory.rejoin_ms, self.memory.review) = (context.host.now_ms().saturating_add(pause_ms), true);
        }
        Ok(())
    }

    /// The last seq that has been processed.
    pub(crate) fn position(&self) -> u64 {
        self.state.position
    }

    /// Processes the log up to its head, and returns the server's state of the group there.
    pub(crate) async fn sync(&mut self, context: &Context, identity: &Identity) -> Result<v1::GetGroupResponse> {
        let env = Env { context, identity };
        let info = self.catch_up(env, false).await?;
        self.review(env).await?;
        Ok(info)
    }

    pub(super) async fn catch_up(&mut self, env: Env<'_>, with_group_info: bool) -> Result<v1::GetGroupResponse> {
        let info = self.describe(env.context, with_group_info).await?;
        self.align(env.context, &info, false).await?;
        self.follow(env, Vec::new(), info.head).await?;
        if info.epoch > self.state.epoch {
            self.skip_to(env, info.epoch).await?;
            self.save(env.context).await?;
        }
        self.state.reported_seq = self.state.reported_seq.max(info.received_seq);
        self.memory.needs_commit = info.needs_commit && info.epoch == self.state.epoch;
        self.memory.synced_ms = env.context.host.now_ms();
        Ok(info)
    }

    pub(super) async fn describe(&self, context: &Context, with_group_info: bool) -> Result<v1::GetGroupResponse> {
        self.get_group(context, v1::GetGroupRequest { with_group_info, ..<_>::default() }).await
    }

    async fn get_group(&self, context: &Context, request: v1::GetGroupRequest) -> Result<v1::GetGroupResponse> {
        let request = v1::GetGroupRequest { conversation: self.conversation.clone(), ..request };
        let info = context.call::<encryption::GetGroup>(request).await?;
        if info.encrypted_seq == 0 { Err(Reason::NotEncrypted.refusal().into()) } else { Ok(info) }
    }

    pub(super) fn crc(&self, context: &Context) -> u32 {
        key_crc(context.app.as_bytes(), self.conversation.as_bytes())
    }

    /// Whether the seq has been processed with another event. The stamps of one log never go back.
    fn is_rewritten(&self, entry: &Entry) -> bool {
        let Entry::Event(event) = entry else { return false };
        event.header.seq <= self.state.position
            && self.state.stamp_ms > 0
            && event.header.stamp_ms > self.state.stamp_ms
    }

    fn is_of_past_epoch(&self, entry: &Entry) -> bool {
        let Entry::Event(event) = entry else { return false };
        let commit = u64::from(event.header.relation() == Relation::Commit);
        event.header.seq > self.state.position && event.header.epoch.saturating_sub(commit) < self.state.epoch
    }

    /// Finds the first position of a new device, or a new one if the server's log is not the one that was followed.
    async fn align(&mut self, context: &Context, info: &v1::GetGroupResponse, rewritten: bool) -> Result<()> {
        let continues = info.head >= self.state.position && info.epoch >= self.state.epoch;
        if self.started && !rewritten && continues && info.encrypted_seq == self.state.encrypted_seq {
            return Ok(());
        }
        if self.started {
            let position = self.state.position;
            self.erase(context).await?;
            if !rewritten && super::is_later_era(position, info.head) {
                // A backup from before the switch was restored, and the conversation was encrypted again.
                (self.state.position, self.state.encrypted_seq) = (position, info.encrypted_seq);
                self.state.unscanned_seq = Some(0);
                return self.save(context).await;
            }
            // Another cluster answers at the same address.
            vault::aside::restart(context, &mut self.batch, &self.conversation).await?;
        }
        // Nothing before its first Welcome is readable for a device.
        (self.started, self.state.encrypted_seq) = (true, info.encrypted_seq);
        self.state.rejoin = info.welcome_seq == 0 && info.group_epoch > 0;
        match info.welcome_seq {
            0 => (self.state.position, self.state.epoch) = (info.head, info.epoch),
            seq => (self.state.position, self.state.epoch) = (seq - 1, info.welcome_epoch.saturating_sub(1)),
        }
        self.state.reported_seq = info.received_seq;
        self.skip_scan(context, self.state.position)?;
        self.save(context).await
    }

    async fn tidy(&mut self, env: Env<'_>) -> Result<()> {
        self.review(env).await?;
        let now_ms = env.context.host.now_ms();
        if !env.identity.is_approved() || now_ms < self.memory.rejoin_ms {
            return Ok(());
        }
        // The time differs among devices, so that those who have joined together do not race.
        let leaf_ms = MONTH_MS + MONTH_MS / 256 * u64::from(own_id(env.context)[0]);
        if self.mls.is_some() && now_ms.saturating_sub(self.state.updated_ms) >= leaf_ms {
            self.ready(env).await?;
        } else if self.state.rejoin {
            let info = self.catch_up(env, false).await?;
            // The next sender adds a device that is not in the tree.
            if info.needs_commit && self.state.absence() == GroupAbsence::NotAMember {
                self.state.rejoin = false;
                self.save(env.context).await?;
            }
            if self.state.rejoin {
                self.ready(env).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn follow(&mut self, env: Env<'_>, entries: Vec<Entry>, upto: u64) -> Result<()> {
        let (crc, mut given) = (self.crc(env.context), VecDeque::from(entries));
        while self.state.position < upto {
            let before = self.state.position;
            while given.front().is_some_and(|entry| self.continues(entry, upto)) {
                let Some(entry) = given.pop_front() else { break };
                Box::pin(self.apply(env, entry)).await?;
            }
            if self.state.position == before {
                // History has what this item leaves out.
                let next = given.front().map_or(upto, |entry| entry.range().1.clamp(before + 1, upto));
                let entries: Vec<Entry> = match self.history(env.context, before, next).await {
                    // A former participant has only what its stream brings.
                    Err(error) if is_shut_out(&error) && given.front().is_some_and(|it| it.range().0 <= before + 1) => {
                        given.pop_front().into_iter().collect()
                    }
                    items => items?.iter().map(|item| decode(item, crc)).collect::<Result<_>>()?,
                };
                for entry in entries {
                    if entry.range().0 <= upto {
                        Box::pin(self.apply(env, entry)).await?;
                    }
                }
            }
            if self.state.position == before {
                return Err(Reason::Unavailable.with(format!("the history ends before seq {upto}")).into());
            }
            self.save(env.context).await?;
        }
        self.confirm_welcome(env.context).await;
        Ok(())
    }

    /// Whether a given item can be used. A deleted message could be an own one, and only History tells that.
    fn continues(&self, entry: &Entry, upto: u64) -> bool {
        let (from, to) = entry.range();
        let deleted = matches!(entry, Entry::Hidden(hidden) if hidden.reason() == v1::HiddenReason::Redacted);
        let next = from <= self.state.position.saturating_add(1) && from <= upto;
        to <= self.state.position || (next && !(deleted && self.unread_posts() > 0))
    }

    /// A page of the events after a seq.
    pub(super) async fn history(&self, context: &Context, after: u64, upto: u64) -> Result<Vec<v1::Item>> {
        let request = v1::HistoryRequest {
            conversation: self.conversation.clone(),
            after_seq: Some(after),
            limit: upto.saturating_sub(after).clamp(1, PAGE) as u32,
            at_least_seq: upto,
            with_deleted: true,
            with_erasures: true,
            ..v1::HistoryRequest::default()
        };
        Ok(context.call::<messages::History>(request).await?.items)
    }

    async fn apply(&mut self, env: Env<'_>, entry: Entry) -> Result<()> {
        let last = entry.range().1;
        if last <= self.state.position {
            return Ok(());
        }
        self.note_era(last.saturating_add(u64::from(matches!(entry, Entry::Hidden(_)))));
        match entry {
            Entry::Hidden(hidden) => {
                // What it hides can be shown later, with a later stamp.
                self.state.stamp_ms = 0;
                self.note_hidden(&hidden);
                vault::record_hidden(env.context, &mut self.batch, &self.conversation, &hidden).await?;
                if vault::is_lost(&hidden) {
                    self.note_restore(env.context, hidden.to).await?;
                }
            }
            Entry::Event(event) => {
                self.state.stamp_ms = self.state.stamp_ms.max(event.header.stamp_ms);
                self.note_participant(env.context, &event.header);
                if event.header.relation() == Relation::Commit {
                    self.merge(env, &event).await?;
                }
                let decrypted = self.read(env, &event).await?;
                self.note_missing(env.context, &event.header, decrypted.as_ref().and_then(|it| it.as_ref().err()))?;
                vault::record(env.context, &mut self.batch, &self.conversation, &event, decrypted).await?;
            }
        }
        self.state.position = last;
        Ok(())
    }

    async fn read(&mut self, env: Env<'_>, event: &record::Event) -> Result<Decrypted> {
        let header = &event.header;
        if !has_content(header) {
            return Ok(None);
        }
        let own = self.take_own(env.context, event);
        if header.erased {
            return Ok(None);
        }
        if !is_ciphertext(header) {
            return Ok(Some(Err(Cause::NotEncrypted)));
        }
        if header.epoch > self.state.epoch {
            self.skip_to(env, header.epoch).await?;
        }
        if header.vanishes_ms > 0 && own.as_ref().is_some_and(|row| row.payload.is_none()) {
            return vault::record_vanished(env.context, &mut self.batch, &self.conversation, header).map(|()| None);
        }
        let plaintext = match own.and_then(|row| row.payload) {
            Some(payload) => Ok(payload),
            None if self.mls.is_some() => self.decrypt(env, event).await?,
            None => {
                self.state.rejoin = true;
                let member = self.state.absence() != GroupAbsence::NotAMember;
                Err(if member { Cause::MissedCommit } else { Cause::NotAMember })
            }
        };
        let mut opened = plaintext.and_then(|plaintext| {
            let payload = pb::Payload::decode(plaintext).map_err(|_| Cause::Invalid)?;
            if fits(&payload, header) { Ok(payload) } else { Err(Cause::Forged) }
        });
        match &mut opened {
            Ok(payload) if header.sender == env.context.user.as_bytes() => payload.readers.extend(self.leaf_readers()),
            // A copy must not let a removed user post.
            Err(cause @ Cause::Invalid) if self.has_departed(env.context, &String::from_utf8_lossy(&header.sender)) => {
                *cause = Cause::Forged;
            }
            _ => {}
        }
        Ok(Some(opened))
    }

    async fn decrypt(&mut self, env: Env<'_>, event: &record::Event) -> Result<Result<bytes::Bytes, Cause>> {
        let message = parse(&event.body).and_then(|message| message.try_into_protocol_message().ok());
        let message = message.filter(|message| message.content_type() == ContentType::Application);
        let (Some(mls), Some(message)) = (self.mls.as_mut(), message) else { return Ok(Err(Cause::Invalid)) };
        let (index, plaintext) = {
            let Ok(processed) = mls.process_message(&self.storage.with(&env.context.crypto), message) else {
                return Ok(Err(Cause::Invalid));
            };
            match (processed.sender().clone(), processed.into_content()) {
                (Sender::Member(index), ProcessedMessageContent::ApplicationMessage(message)) => {
                    (index, message.into_bytes())
                }
                _ => return Ok(Err(Cause::Invalid)),
            }
        };
        let (Ok(user), Ok(device)) = (str::from_utf8(&event.header.sender), str::from_utf8(&event.header.device))
        else {
            return Ok(Err(Cause::Forged));
        };
        let genuine = self.is_sender(env, index, (user, device), Some(event.header.shown_ms())).await?;
        Ok(if genuine { Ok(plaintext.into()) } else { Err(Cause::Forged) })
    }
}

pub(super) fn decode(item: &v1::Item, crc: u32) -> Result<Entry> {
    match &item.item {
        Some(Item::Record(bytes)) => match record::decode(bytes, crc) {
            Ok(event) => Ok(Entry::Event(Box::new(event))),
            Err(error) => Err(Reason::Damaged.with(error.to_string()).into()),
        },
        Some(Item::Hidden(hidden)) => Ok(Entry::Hidden(*hidden)),
        None => Err(Reason::Damaged.with("an item is empty").into()),
    }
}

/// Whether an event is a message, an edit or an annotation.
pub(super) fn has_content(header: &v1::EventHeader) -> bool {
    matches!(header.kind(), EventKind::Message | EventKind::Action)
        || matches!(header.relation(), Relation::Edit | Relation::Encrypted)
}

pub(super) fn is_ciphertext(header: &v1::EventHeader) -> bool {
    header.relation() == Relation::Encrypted || header.content_type == MLS_TYPE.as_bytes()
}

/// Whether the event is what its sender meant it to be. The server could otherwise turn a reply into an edit, or move it.
pub(super) fn fits(payload: &pb::Payload, header: &v1::EventHeader) -> bool {
    let kind = if payload.kind == 0 { EventKind::Message as i32 } else { payload.kind };
    payload.about_seq == header.about_seq
        && match header.relation() {
            Relation::Encrypted => matches!(
                payload.relation(),
                Relation::ReactionAdded | Relation::ReactionRemoved | Relation::Voted | Relation::PollEnded
            ),
            Relation::Edit => payload.relation == header.relation,
            Relation::Unspecified | Relation::Reply => payload.relation == header.relation && kind == header.kind,
            _ => false,
        }
}
