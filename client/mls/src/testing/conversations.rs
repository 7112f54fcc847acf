//! The conversations of the test server: their logs, participants, epochs and Welcomes.

use std::{collections::BTreeMap, ops::RangeInclusive};

use bytes::Bytes;
use prost::Message;
use stentor_proto::{
    ids::{Seq, key_crc},
    reason::Reason,
    record::{self, Event},
    v1::{self, EventHeader, EventKind, HiddenReason, Relation, item::Item},
};

use super::{
    APP, Caller, Outcome, State,
    resend::{Receipt, Request},
};
use crate::{MLS_TYPE, ids};

#[derive(Debug, Clone, Default)]
pub(crate) struct Conversation {
    id: String,
    /// A missing seq has expired.
    pub(crate) events: BTreeMap<u64, Event>,
    pub(crate) head: u64,
    /// The seqs that each user may read. The last range of a participant is open.
    pub(crate) stays: BTreeMap<String, Vec<RangeInclusive<u64>>>,
    pub(crate) encrypted_seq: u64,
    pub(crate) epoch: u64,
    pub(crate) group_epoch: u64,
    pub(crate) changes: u64,
    pub(crate) committed_changes: u64,
    pub(crate) group_info: Bytes,
    /// By epoch: the commit's seq, the Welcome, and the devices that have not confirmed it.
    pub(crate) welcomes: BTreeMap<u64, (u64, Bytes, Vec<Bytes>)>,
    pub(crate) expired_commits: Vec<v1::ExpiredCommit>,
    pub(crate) receipts: BTreeMap<String, Receipt>,
    pub(crate) resend_requests: BTreeMap<Caller, Request>,
    /// The seq and the request of each client id.
    results: BTreeMap<(Caller, String), (u64, Vec<u8>)>,
}

impl Conversation {
    pub(crate) fn has(&self, user: &str) -> bool {
        self.stays.get(user).and_then(|stays| stays.last()).is_some_and(|stay| *stay.end() == u64::MAX)
    }

    pub(crate) fn participants(&self) -> Vec<String> {
        self.stays.keys().filter(|user| self.has(user)).cloned().collect()
    }

    /// Appends an event without any check, and returns its seq.
    pub(crate) fn append(&mut self, header: EventHeader, body: Bytes) -> u64 {
        self.head += 1;
        self.events
            .insert(self.head, Event { header: EventHeader { seq: self.head, epoch: self.epoch, ..header }, body });
        self.head
    }

    pub(crate) fn add(&mut self, user: &str) {
        let seq = self.change(EventKind::ParticipantAdded, user);
        self.stays.entry(user.into()).or_default().push(seq..=u64::MAX);
    }

    pub(crate) fn remove(&mut self, user: &str) {
        let seq = self.change(EventKind::ParticipantRemoved, user);
        let stay = self.stays.get_mut(user).and_then(|stays| stays.last_mut()).unwrap();
        *stay = *stay.start()..=seq;
    }

    fn change(&mut self, kind: EventKind, user: &str) -> u64 {
        self.changes += 1;
        self.append(EventHeader { kind: kind.into(), subject: text(user), ..<_>::default() }, Bytes::new())
    }

    /// Continues as a restored backup does.
    pub(crate) fn jump(&mut self) {
        (self.head, self.epoch) = (Seq(self.head).next_era().0, Seq(self.epoch).next_era().0);
        (self.group_epoch, self.changes) = (0, self.changes + 1);
        self.welcomes.clear();
        self.expired_commits.clear();
        self.resend_requests.clear();
    }

    /// Removes the events before a seq, as retention does.
    pub(crate) fn expire(&mut self, first_seq: u64) {
        let kept = self.events.split_off(&first_seq);
        for (seq, Event { header, body }) in std::mem::replace(&mut self.events, kept) {
            let is_commit = header.relation() == Relation::Commit;
            self.expired_commits.extend(is_commit.then_some(v1::ExpiredCommit { epoch: header.epoch, seq, body }));
        }
    }

    pub(crate) fn was_participant_at(&self, user: &str, seq: u64) -> bool {
        self.stays.get(user).is_some_and(|stays| stays.iter().any(|stay| stay.contains(&seq)))
    }

    /// What the stream of `user` has after a seq.
    pub(crate) fn items(&self, user: &str, after: u64) -> Vec<v1::Item> {
        self.read(user, after, false)
    }

    fn read(&self, user: &str, after: u64, with_deleted: bool) -> Vec<v1::Item> {
        let hidden = |from, to, reason: HiddenReason| Item::Hidden(v1::Hidden { from, to, reason: reason.into() });
        let (stays, mut items, mut next) = (self.stays.get(user).cloned().unwrap_or_default(), Vec::new(), after + 1);
        for (&seq, event) in self.events.range(after + 1..) {
            if seq > next {
                items.push(hidden(next, seq - 1, HiddenReason::Retention));
            }
            next = seq + 1;
            items.push(if stays.first().is_none_or(|stay| seq < *stay.start()) {
                hidden(seq, seq, HiddenReason::BeforeJoin)
            } else if !stays.iter().any(|stay| stay.contains(&seq)) {
                hidden(seq, seq, HiddenReason::NotParticipant)
            } else if event.header.erased && !with_deleted {
                hidden(seq, seq, HiddenReason::Redacted)
            } else {
                self.record(event)
            });
        }
        if next <= self.head {
            items.push(hidden(next, self.head, HiddenReason::Retention));
        }
        items.into_iter().map(|item| v1::Item { item: Some(item) }).collect()
    }

    pub(crate) fn record(&self, event: &Event) -> Item {
        let (mut bytes, crc) = (Vec::new(), key_crc(APP.as_bytes(), self.id.as_bytes()));
        record::encode(&event.header, &event.body, crc, crc32fast::hash(&event.body), &mut bytes);
        Item::Record(bytes.into())
    }

    /// The seq of an earlier request with this client id.
    fn repeat(&self, caller: &Caller, client_id: &str, request: &impl Message) -> Outcome<Option<u64>> {
        match self.results.get(&(caller.clone(), client_id.into())).filter(|_| !client_id.is_empty()) {
            Some((_, first)) if *first != request.encode_to_vec() => Err(Reason::ClientIdReused.into()),
            result => Ok(result.map(|(seq, _)| *seq)),
        }
    }

    fn accept(&mut self, caller: &Caller, client_id: &str, request: &impl Message, event: Event) -> u64 {
        let (sender, device) = (text(&caller.user), text(&caller.device));
        let seq = self.append(EventHeader { sender, device, client_id: text(client_id), ..event.header }, event.body);
        self.results.insert((caller.clone(), client_id.into()), (seq, request.encode_to_vec()));
        seq
    }

    fn admits(&self, content_type: &str, expect_epoch: Option<u64>) -> Outcome<()> {
        let reason = if expect_epoch.is_some_and(|epoch| epoch != self.epoch) {
            Reason::WrongEpoch
        } else if self.encrypted_seq == 0 {
            return Ok(());
        } else if content_type != MLS_TYPE || expect_epoch.is_none() {
            Reason::EncryptionRequired
        } else if self.changes != self.committed_changes {
            Reason::CommitNeeded
        } else {
            return Ok(());
        };
        Err(reason.into())
    }
}

fn text(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

fn member(caller: &Caller) -> Bytes {
    Bytes::copy_from_slice(&ids::member_id(APP, &caller.user, &caller.device))
}

impl State {
    pub(crate) fn create(&mut self, id: &str, users: &[&str], encrypted: bool) -> &mut Conversation {
        let stays = users.iter().map(|user| (user.to_string(), Vec::from_iter(Some(1..=u64::MAX)))).collect();
        let mut conversation = Conversation { id: id.into(), stays, changes: 1, ..Conversation::default() };
        conversation.encrypted_seq = encrypted.into();
        conversation.append(EventHeader { kind: EventKind::Created.into(), ..self.header() }, Bytes::new());
        self.conversations.entry(id.into()).or_insert(conversation)
    }

    pub(crate) fn conversation(&mut self, id: &str) -> &mut Conversation {
        self.conversations.get_mut(id).unwrap()
    }

    fn header(&self) -> EventHeader {
        EventHeader { stamp_ms: self.now_ms, ..EventHeader::default() }
    }

    fn related(&self, relation: Relation, about_seq: u64) -> EventHeader {
        EventHeader { relation: relation.into(), about_seq, ..self.header() }
    }

    pub(super) fn joined(&mut self, caller: &Caller, id: &str) -> Outcome<&mut Conversation> {
        let conversation = self.conversations.get_mut(id).ok_or(Reason::UnknownConversation)?;
        if conversation.has(&caller.user) { Ok(conversation) } else { Err(Reason::NotAParticipant.into()) }
    }

    /// Also for a user who was removed after the switch. Returns the last seq that the caller may know of.
    pub(super) fn received(&mut self, caller: &Caller, id: &str) -> Outcome<(&mut Conversation, u64)> {
        let conversation = self.conversations.get_mut(id).ok_or(Reason::UnknownConversation)?;
        let last = conversation.stays.get(&caller.user).and_then(|stays| stays.last()).map_or(0, |stay| *stay.end());
        let is_allowed = last == u64::MAX || (1..=last).contains(&conversation.encrypted_seq);
        if is_allowed { Ok((conversation, last)) } else { Err(Reason::NotAParticipant.into()) }
    }

    pub(super) fn encrypted(&mut self, caller: &Caller, id: &str) -> Outcome<&mut Conversation> {
        let conversation = self.joined(caller, id)?;
        if conversation.encrypted_seq > 0 { Ok(conversation) } else { Err(Reason::NotEncrypted.into()) }
    }

    /// Appends a message, an edit or an annotation. Returns its seq, and whether it is a repeat.
    fn post(
        &mut self,
        caller: &Caller,
        (id, client_id, expect_epoch): (&str, &str, Option<u64>),
        request: &impl Message,
        event: Event,
    ) -> Outcome<(u64, bool)> {
        let known = self.conversations.get(id).ok_or(Reason::UnknownConversation)?;
        if let Some(seq) = known.repeat(caller, client_id, request)? {
            return Ok((seq, true));
        }
        let conversation = self.joined(caller, id)?;
        conversation.admits(&String::from_utf8_lossy(&event.header.content_type), expect_epoch)?;
        if event.header.about_seq > conversation.head {
            return Err(Reason::UnknownEvent.into());
        }
        Ok((conversation.accept(caller, client_id, request, event), false))
    }

    pub(super) fn create_conversation(
        &mut self,
        caller: &Caller,
        request: v1::CreateRequest,
    ) -> Outcome<v1::CreateResponse> {
        let users = Vec::from_iter(request.participants.iter().chain([&caller.user]).map(String::as_str));
        self.create(&request.conversation, &users, request.encrypted);
        Ok(v1::CreateResponse { conversation: request.conversation, seq: 1, ..<_>::default() })
    }

    pub(super) fn show(&mut self, caller: &Caller, request: v1::ShowRequest) -> Outcome<v1::Conversation> {
        let &mut Conversation { head, epoch, encrypted_seq, .. } = self.joined(caller, &request.conversation)?;
        Ok(v1::Conversation {
            conversation: request.conversation,
            head,
            epoch,
            encrypted: encrypted_seq > 0,
            ..<_>::default()
        })
    }

    pub(super) fn send(&mut self, caller: &Caller, send: v1::Send) -> Outcome<v1::Sent> {
        let header = EventHeader {
            kind: if send.kind == 0 { EventKind::Message.into() } else { send.kind },
            content_type: text(&send.content_type),
            entities: send.entities.clone(),
            files: send.files.iter().map(|id| v1::Attachment { id: id.clone(), ..<_>::default() }).collect(),
            vanishes_ms: if send.vanish_after_ms > 0 { self.now_ms + send.vanish_after_ms } else { 0 },
            ..self.related(if send.reply_to > 0 { Relation::Reply } else { Relation::Unspecified }, send.reply_to)
        };
        let event = Event { header, body: if send.text.is_empty() { send.body.clone() } else { text(&send.text) } };
        let (seq, repeat) =
            self.post(caller, (&send.conversation, &send.client_id, send.expect_epoch), &send, event)?;
        Ok(v1::Sent { conversation: send.conversation, seq, repeat, stamp_ms: self.now_ms, ..<_>::default() })
    }

    pub(super) fn edit(&mut self, caller: &Caller, edit: v1::EditRequest) -> Outcome<v1::RelateResponse> {
        let header = EventHeader { content_type: text(&edit.content_type), ..self.related(Relation::Edit, edit.seq) };
        let event = Event { header, body: if edit.text.is_empty() { edit.body.clone() } else { text(&edit.text) } };
        let (seq, _) = self.post(caller, (&edit.conversation, &edit.client_id, edit.expect_epoch), &edit, event)?;
        Ok(v1::RelateResponse { seq })
    }

    pub(super) fn annotate(&mut self, caller: &Caller, request: v1::AnnotateRequest) -> Outcome<v1::RelateResponse> {
        self.encrypted(caller, &request.conversation)?;
        let role = if request.moderate { v1::Role::Admin.into() } else { 0 };
        let header =
            EventHeader { content_type: text(MLS_TYPE), role, ..self.related(Relation::Encrypted, request.seq) };
        let key = (&request.conversation[..], &request.client_id[..], Some(request.expect_epoch));
        let (seq, _) = self.post(caller, key, &request, Event { header, body: request.body.clone() })?;
        Ok(v1::RelateResponse { seq })
    }

    pub(crate) fn delete(&mut self, caller: &Caller, request: v1::DeleteRequest) -> Outcome<v1::RelateResponse> {
        let header = self.related(Relation::Deleted, request.seq);
        let conversation = self.joined(caller, &request.conversation)?;
        let event = conversation.events.get_mut(&request.seq).ok_or(Reason::UnknownEvent)?;
        (event.header.erased, event.header.content_type, event.body) = (true, Bytes::new(), Bytes::new());
        let is_edit = |it: &&mut Event| it.header.relation() == Relation::Edit && it.header.about_seq == request.seq;
        for edit in conversation.events.values_mut().filter(is_edit) {
            (edit.header.erased, edit.body) = (true, Bytes::new());
        }
        let seq = conversation.accept(caller, &request.client_id, &request, Event { header, body: Bytes::new() });
        Ok(v1::RelateResponse { seq })
    }

    /// Without `related`.
    pub(super) fn history(&mut self, caller: &Caller, request: v1::HistoryRequest) -> Outcome<v1::HistoryResponse> {
        let conversation = self.joined(caller, &request.conversation)?;
        let mut items = conversation.read(&caller.user, request.after_seq.unwrap_or(0), request.with_deleted);
        let seq = |item: &v1::Item| match item.item.as_ref().unwrap() {
            Item::Record(bytes) => record::header(bytes).unwrap().seq,
            Item::Hidden(hidden) => hidden.from,
        };
        items.retain(|item| request.before_seq.is_none_or(|before| seq(item) < before));
        items.retain(|item| request.seqs.is_empty() || request.seqs.contains(&seq(item)));
        let surplus = if request.limit == 0 { 0 } else { items.len().saturating_sub(request.limit as usize) };
        if request.before_seq.is_some() {
            items.drain(..surplus);
        } else {
            items.truncate(items.len() - surplus);
        }
        Ok(v1::HistoryResponse { items, head: conversation.head, more: surplus > 0, ..<_>::default() })
    }

    pub(super) fn enable(
        &mut self,
        caller: &Caller,
        request: v1::EnableEncryptionRequest,
    ) -> Outcome<v1::UpdateResponse> {
        let header = self.related(Relation::EncryptionEnabled, 0);
        let conversation = self.joined(caller, &request.conversation)?;
        if conversation.encrypted_seq == 0 {
            conversation.encrypted_seq = conversation.append(header, Bytes::new());
        }
        Ok(v1::UpdateResponse { seq: conversation.encrypted_seq, ..<_>::default() })
    }

    pub(crate) fn commit(&mut self, caller: &Caller, request: v1::CommitRequest) -> Outcome<v1::CommitResponse> {
        let header = self.related(Relation::Commit, 0);
        let conversation = self.encrypted(caller, &request.conversation)?;
        if let Some(seq) = conversation.repeat(caller, &request.client_id, &request)? {
            return Ok(v1::CommitResponse { seq, repeat: true });
        }
        let commit = request.commit.clone().ok_or(Reason::Malformed)?;
        if request.expect_epoch != conversation.epoch || (conversation.group_epoch == 0 && !commit.reset) {
            return Err(Reason::WrongEpoch.into());
        }
        if request.expect_changes.is_some_and(|changes| changes != conversation.changes) {
            return Err(Reason::CommitNeeded.into());
        }
        assert!(commit.added.is_empty() == request.welcome.is_empty() && !request.group_info.is_empty());
        conversation.epoch += 1;
        conversation.committed_changes = request.expect_changes.unwrap_or(conversation.committed_changes);
        conversation.group_info = request.group_info.clone();
        if commit.reset {
            conversation.group_epoch = conversation.epoch;
        }
        let event = Event { header, body: commit.encode_to_vec().into() };
        let seq = conversation.accept(caller, &request.client_id, &request, event);
        conversation.welcomes.insert(conversation.epoch, (seq, request.welcome, commit.added));
        Ok(v1::CommitResponse { seq, repeat: false })
    }

    pub(super) fn get_group(&mut self, caller: &Caller, request: v1::GetGroupRequest) -> Outcome<v1::GetGroupResponse> {
        let (conversation, last) = self.received(caller, &request.conversation)?;
        if conversation.encrypted_seq == 0 {
            return Ok(v1::GetGroupResponse { head: conversation.head, ..<_>::default() });
        }
        let welcome = conversation.welcomes.iter().find(|(_, (_, _, devices))| devices.contains(&member(caller)));
        let welcome = welcome.filter(|(_, (seq, ..))| *seq <= last);
        let known = v1::GetGroupResponse {
            encrypted_seq: conversation.encrypted_seq,
            head: conversation.head.min(last),
            welcome_seq: welcome.map_or(0, |(_, (seq, ..))| *seq),
            welcome_epoch: welcome.map_or(0, |(epoch, _)| *epoch),
            ..<_>::default()
        };
        if !conversation.has(&caller.user) {
            return if request.upto_removal { Ok(known) } else { Err(Reason::NotAParticipant.into()) };
        }
        Ok(v1::GetGroupResponse {
            epoch: conversation.epoch,
            group_epoch: conversation.group_epoch,
            needs_commit: conversation.changes != conversation.committed_changes,
            group_info: if request.with_group_info { conversation.group_info.clone() } else { Bytes::new() },
            received_seq: conversation.receipts.get(&caller.user).map_or(0, |receipt| receipt.delivered),
            ..known
        })
    }

    pub(super) fn get_welcome(
        &mut self,
        caller: &Caller,
        request: v1::WelcomeRequest,
    ) -> Outcome<v1::GetWelcomeResponse> {
        let (conversation, last) = self.received(caller, &request.conversation)?;
        let welcome = conversation.welcomes.get(&request.epoch).filter(|(seq, ..)| *seq <= last);
        let (_, welcome, _) =
            welcome.filter(|(.., devices)| devices.contains(&member(caller))).ok_or(Reason::UnknownWelcome)?;
        Ok(v1::GetWelcomeResponse { welcome: welcome.clone() })
    }

    pub(super) fn confirm_welcome(
        &mut self,
        caller: &Caller,
        request: v1::WelcomeRequest,
    ) -> Outcome<v1::ConfirmWelcomeResponse> {
        let id = member(caller);
        for (_, (.., devices)) in self.encrypted(caller, &request.conversation)?.welcomes.range_mut(..=request.epoch) {
            devices.retain(|device| *device != id);
        }
        Ok(<_>::default())
    }
}
