//! The resend requests, copies and receipts of the test server, and its lists.

use stentor_proto::{
    reason::Reason,
    seq_ranges,
    v1::{self, SeqRange},
};

use super::{Caller, Conversation, Outcome, State};

#[derive(Debug, Clone, Default)]
pub(crate) struct Receipt {
    /// As the user's devices have reported it.
    pub(crate) delivered: u64,
    pub(crate) waiting: Vec<SeqRange>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Request {
    pub(crate) ask: v1::AskResendRequest,
    pub(crate) batches: Vec<v1::CopyBatch>,
}

/// A copy that has left its sender's device.
#[derive(Debug, Clone)]
pub(crate) struct Served {
    pub(crate) seq: u64,
    pub(crate) to: Caller,
}

impl Conversation {
    /// Takes a user's delivery receipt.
    pub(crate) fn receive(&mut self, user: &str, seq: u64) {
        let receipt = self.receipts.entry(user.into()).or_default();
        receipt.delivered = receipt.delivered.max(seq);
    }

    pub(crate) fn is_delivered(&self, user: &str, seq: u64) -> bool {
        self.receipts.get(user).is_some_and(|it| seq <= it.delivered && !seq_ranges::contains(&it.waiting, seq))
    }
}

impl State {
    pub(crate) fn notify(&mut self, user: &str, conversation: &str) {
        self.notices.push((user.into(), conversation.into()));
    }

    pub(super) fn list(&mut self, caller: &Caller, request: v1::ListRequest) -> Outcome<v1::ListResponse> {
        let listed = self.conversations.iter().filter(|(_, it)| it.has(&caller.user) && request.request.is_none());
        let describe = |(id, it): (&String, &Conversation)| v1::Conversation {
            conversation: id.clone(),
            head: it.head,
            encrypted: it.encrypted_seq > 0,
            ..<_>::default()
        };
        Ok(v1::ListResponse { conversations: listed.map(describe).collect(), ..<_>::default() })
    }

    pub(super) fn list_participants(
        &mut self,
        caller: &Caller,
        request: v1::ListParticipantsRequest,
    ) -> Outcome<v1::ListParticipantsResponse> {
        let conversation = self.joined(caller, &request.conversation)?;
        let describe = |user: String| {
            let Receipt { delivered, waiting } = conversation.receipts.get(&user).cloned().unwrap_or_default();
            v1::Participant { user, delivered, waiting, ..<_>::default() }
        };
        let participants = conversation.participants().into_iter().map(describe).collect();
        Ok(v1::ListParticipantsResponse { participants, ..<_>::default() })
    }

    /// Its pages are short, so that tests see several.
    pub(super) fn list_expired_commits(
        &mut self,
        caller: &Caller,
        request: v1::ListExpiredCommitsRequest,
    ) -> Outcome<v1::ListExpiredCommitsResponse> {
        let (conversation, _) = self.received(caller, &request.conversation)?;
        let later = conversation.expired_commits.iter().filter(|it| it.epoch > request.after_epoch);
        let visible = later.filter(|it| conversation.was_participant_at(&caller.user, it.seq));
        Ok(v1::ListExpiredCommitsResponse { commits: visible.take(2).cloned().collect() })
    }

    pub(super) fn get_deletion(
        &mut self,
        _: &Caller,
        request: v1::GetDeletionRequest,
    ) -> Outcome<v1::GetDeletionResponse> {
        Ok(v1::GetDeletionResponse { deleted: self.deleted.contains(&request.conversation) })
    }

    pub(super) fn report_missing(
        &mut self,
        caller: &Caller,
        request: v1::ReportMissingRequest,
    ) -> Outcome<v1::ReportMissingResponse> {
        assert!(seq_ranges::is_valid(&request.missing));
        let receipt = self.encrypted(caller, &request.conversation)?.receipts.entry(caller.user.clone()).or_default();
        let later = seq_ranges::of(request.upto_seq + 1, u64::MAX);
        let kept = seq_ranges::union(request.missing.iter().copied().chain(later));
        let new = seq_ranges::of(request.after_seq.max(receipt.delivered) + 1, request.upto_seq);
        let added = seq_ranges::intersection(&request.missing, &new);
        receipt.waiting = seq_ranges::union(seq_ranges::intersection(&receipt.waiting, &kept).into_iter().chain(added));
        if request.missing.last().is_some_and(|last| last.to > request.after_seq) {
            self.notify(&caller.user, &request.conversation);
        }
        Ok(<_>::default())
    }

    pub(crate) fn ask_resend(&mut self, caller: &Caller, ask: v1::AskResendRequest) -> Outcome<v1::AskResendResponse> {
        let requests = &mut self.encrypted(caller, &ask.conversation)?.resend_requests;
        let mut batches = requests.remove(caller).filter(|it| it.ask.key == ask.key).unwrap_or_default().batches;
        batches.retain(|batch| !ask.taken.contains(&batch.id));
        if !ask.wanted.is_empty() {
            requests.insert(caller.clone(), Request { ask: ask.clone(), batches });
        }
        ask.notify.iter().for_each(|sender| self.notify(sender, &ask.conversation));
        Ok(<_>::default())
    }

    pub(super) fn list_resend_notices(
        &mut self,
        caller: &Caller,
        request: v1::ListResendNoticesRequest,
    ) -> Outcome<v1::ListResendNoticesResponse> {
        let own = self.notices.iter().skip(request.after_seq as usize).filter(|(user, _)| *user == caller.user);
        let conversations = own.map(|(_, conversation)| conversation.clone()).collect();
        Ok(v1::ListResendNoticesResponse { conversations, next: String::new(), head: self.notices.len() as u64 })
    }

    pub(super) fn list_resend_requests(
        &mut self,
        caller: &Caller,
        request: v1::ListResendRequestsRequest,
    ) -> Outcome<v1::ListResendRequestsResponse> {
        let is_dishonest = self.is_dishonest;
        let (conversation, _) = self.received(caller, &request.conversation)?;
        let requests =
            conversation.resend_requests.iter().filter_map(|(Caller { user, device }, Request { ask, .. })| {
                let seqs = ask.wanted.iter().find(|wanted| wanted.sender == caller.user)?.seqs.clone();
                let (key, signature) = (ask.key.clone(), ask.signature.clone());
                (is_dishonest || conversation.has(user)).then(|| v1::ResendRequest {
                    user: user.clone(),
                    device: device.clone(),
                    key,
                    signature,
                    seqs,
                })
            });
        Ok(v1::ListResendRequestsResponse { requests: requests.collect(), next: String::new() })
    }

    pub(crate) fn put_copies(&mut self, _: &Caller, put: v1::PutCopiesRequest) -> Outcome<v1::PutCopiesResponse> {
        assert!((1..=256).contains(&put.copies.len()) && put.copies.is_sorted_by(|a, b| a.seq < b.seq));
        let (to, id) = (Caller { user: put.user, device: put.device }, self.requests.len() as u64);
        self.served.extend(put.copies.iter().map(|copy| Served { seq: copy.seq, to: to.clone() }));
        let conversation = self.conversations.get_mut(&put.conversation).ok_or(Reason::UnknownDevice)?;
        let request = conversation.resend_requests.get_mut(&to).filter(|it| it.ask.key == put.key);
        request.ok_or(Reason::UnknownDevice)?.batches.push(v1::CopyBatch { id, copies: put.copies });
        self.notify(&to.user, &put.conversation);
        Ok(<_>::default())
    }

    /// It returns one batch, and also the copies of deleted events: the device must drop those too.
    pub(super) fn get_copies(
        &mut self,
        caller: &Caller,
        request: v1::GetCopiesRequest,
    ) -> Outcome<v1::GetCopiesResponse> {
        let conversation = self.joined(caller, &request.conversation)?;
        let Request { ask, mut batches } = conversation.resend_requests.get(caller).cloned().unwrap_or_default();
        batches.truncate(1);
        let waiting = conversation.receipts.get(&caller.user).map(|it| it.waiting.clone()).unwrap_or_default();
        Ok(v1::GetCopiesResponse { batches, key: ask.key, wanted: ask.wanted, waiting })
    }
}
