//! Finds the events that the device cannot decrypt, reports them before its receipt can pass them, and takes their copies.

use stentor_proto::{
    encryption::MISSING_RANGES,
    method::{encryption, messages},
    reason::Reason,
    seq_ranges,
    v1::{self, EventKind, Relation, SeqRange},
};

use super::{
    Group,
    log::{Entry, PAGE, decode, fits, has_content, is_ciphertext},
};
use crate::{
    Cause, Result,
    context::Context,
    device::unless_final,
    identity::Identity,
    pb::notice::Notice,
    resend::{
        copy::Recipient,
        due::{self, Work},
    },
    vault,
};

/// The pages that a read waits for. All earlier skipped events are reported as missing until they are scanned.
const URGENT_PAGES: usize = 4;

impl Group {
    /// Leaves the events up to a seq to [`Self::scan`].
    pub(super) fn skip_scan(&mut self, context: &Context, upto: u64) -> Result<()> {
        self.state.unscanned_seq = Some(upto);
        due::mark(context, &mut self.batch, &self.conversation, Work::Ask)
    }

    pub(super) fn note_missing(
        &mut self,
        context: &Context,
        header: &v1::EventHeader,
        cause: Option<&Cause>,
    ) -> Result<()> {
        if cause.is_some_and(|&cause| vault::missing::holds_receipt(context, header, cause)) {
            self.state.missing_seq = self.state.missing_seq.max(header.seq);
        }
        // The server has hidden the device's request in the meantime.
        if header.kind() == EventKind::ParticipantAdded && header.subject == context.user.as_bytes() {
            due::mark(context, &mut self.batch, &self.conversation, Work::Renew)?;
        }
        Ok(())
    }

    /// The server has lost requests and receipts, and it may have brought back events that were set aside.
    pub(super) async fn note_restore(&mut self, context: &Context, upto: u64) -> Result<()> {
        self.state.reported_seq = 0;
        if vault::aside::has_any(context, &self.conversation).await? {
            self.save(context).await?;
            vault::aside::restart(context, &mut self.batch, &self.conversation).await?;
            self.skip_scan(context, upto)?;
        }
        due::mark(context, &mut self.batch, &self.conversation, Work::Renew)
    }

    pub(crate) fn is_scanned(&self) -> bool {
        self.state.unscanned_seq() == 0
    }

    /// Notes the missing events in the latest page of the skipped ones, and erases the deleted ones that an archive has brought.
    pub(crate) async fn scan(&mut self, context: &Context) -> Result<()> {
        let upto = self.state.unscanned_seq();
        let request = v1::HistoryRequest {
            conversation: self.conversation.clone(),
            before_seq: Some(upto.saturating_add(1)),
            limit: PAGE as u32,
            with_deleted: true,
            ..v1::HistoryRequest::default()
        };
        let (items, crc) = (context.call::<messages::History>(request).await?.items, self.crc(context));
        let (has_aside, mut lowest) = (vault::aside::has_any(context, &self.conversation).await?, u64::MAX);
        for item in &items {
            let entry = decode(item, crc)?;
            lowest = lowest.min(entry.range().0);
            let event = match entry {
                Entry::Event(event) if has_content(&event.header) && event.header.seq <= upto => event,
                Entry::Event(event) if event.header.relation() == Relation::Opened => {
                    vault::record(context, &mut self.batch, &self.conversation, &event, None).await?;
                    continue;
                }
                Entry::Event(_) => continue,
                Entry::Hidden(hidden) => {
                    vault::record_hidden(context, &mut self.batch, &self.conversation, &hidden).await?;
                    continue;
                }
            };
            let (header, batch) = (&event.header, &mut self.batch);
            if !header.erased && (header.seq < self.state.encrypted_seq || !is_ciphertext(header)) {
                continue;
            }
            vault::record(context, batch, &self.conversation, &event, Some(Err(Cause::NotAMember))).await?;
            if has_aside && let Some(payload) = vault::aside::take(context, batch, &self.conversation, header).await? {
                vault::fill(context, batch, &self.conversation, header, payload).await?;
            }
            self.note_missing(context, header, Some(&Cause::NotAMember))?;
        }
        let has_more = (self.state.encrypted_seq.saturating_add(1)..=upto).contains(&lowest);
        self.state.unscanned_seq = Some(if has_more { lowest - 1 } else { 0 });
        self.save(context).await?;
        if has_aside {
            context.host.notify(Notice::Reload(self.conversation.clone()));
        }
        Ok(())
    }

    /// The seqs up to the position that may be missing. Those up to `after` are not examined.
    async fn missing(&self, context: &Context, after: u64) -> Result<Vec<SeqRange>> {
        let rows = vault::missing::list(context, &self.conversation, after).await?;
        let seqs = rows.iter().filter(|row| row.holds_receipt).map(|row| SeqRange { from: row.seq, to: row.seq });
        let unexamined = seq_ranges::of(1, after.max(self.state.unscanned_seq()));
        Ok(seq_ranges::coarsen(seq_ranges::union(seqs.chain(unexamined)), MISSING_RANGES))
    }

    /// Tells the server of missing messages that no receipt has passed yet. It makes no request as a rule.
    pub(crate) async fn report(&mut self, context: &Context) -> Result<()> {
        let (after_seq, upto_seq) = (self.state.reported_seq, self.state.position);
        #[cfg(test)]
        if crate::planted::is(crate::planted::Bug::ReportsNothing) {
            return Ok(());
        }
        if self.state.missing_seq.max(self.state.unscanned_seq()) <= after_seq {
            return Ok(());
        }
        for _ in 0..URGENT_PAGES {
            if self.state.unscanned_seq() > after_seq {
                self.scan(context).await?;
            }
        }
        let missing = self.missing(context, after_seq).await?;
        if missing.last().is_some_and(|last| last.to > after_seq) {
            let conversation = self.conversation.clone();
            let request = v1::ReportMissingRequest { conversation, missing, after_seq, upto_seq };
            unless_final(context.call::<encryption::ReportMissing>(request).await)?;
        }
        self.state.reported_seq = upto_seq;
        self.save(context).await
    }

    /// Tells the server which of the user's waiting messages this device can read, or knows to be deleted.
    pub(crate) async fn release(&self, context: &Context, waiting: &[SeqRange]) -> Result<()> {
        let upto_seq = self.state.position;
        let waiting = seq_ranges::intersection(waiting, &seq_ranges::of(1, upto_seq));
        let Some(first) = waiting.first() else { return Ok(()) };
        let missing = self.missing(context, first.from - 1).await?;
        if seq_ranges::intersection(&waiting, &missing) == waiting {
            return Ok(());
        }
        let conversation = self.conversation.clone();
        let request = v1::ReportMissingRequest { conversation, missing, after_seq: upto_seq, upto_seq };
        context.call::<encryption::ReportMissing>(request).await.map(drop)
    }

    /// Stores the copies of missing events. The log says who has sent each, and whether it is deleted.
    pub(crate) async fn take_copies(
        &mut self,
        context: &Context,
        identity: &Identity,
        recipient: &Recipient<'_>,
        mut copies: Vec<v1::EventCopy>,
    ) -> Result<()> {
        copies.retain(|copy| (1..=self.state.position).contains(&copy.seq));
        copies.sort_by_key(|copy| copy.seq);
        let (crc, mut rest, mut has_filled) = (self.crc(context), &copies[..], false);
        while let Some((first, last)) = rest.first().zip(rest.last()) {
            let before = rest.len();
            for item in self.history(context, first.seq - 1, last.seq).await? {
                let entry = decode(&item, crc)?;
                let (passed, later) = rest.split_at(rest.partition_point(|copy| copy.seq <= entry.range().1));
                rest = later;
                let Entry::Event(event) = entry else { continue };
                let header = &event.header;
                for copy in passed.iter().filter(|copy| copy.seq == header.seq && !header.erased) {
                    let payload = recipient.open(context, identity, header, &copy.sealed).await?;
                    if let Some(payload) = payload.filter(|payload| fits(payload, header)) {
                        has_filled |=
                            vault::fill(context, &mut self.batch, &self.conversation, header, payload).await?;
                    }
                }
            }
            if rest.len() == before {
                return Err(Reason::Unavailable.with(format!("the history ends before seq {}", first.seq)).into());
            }
        }
        self.save(context).await?;
        if has_filled {
            context.host.notify(Notice::Reload(self.conversation.clone()));
        }
        Ok(())
    }
}
