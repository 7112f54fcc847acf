//! Reads payments: the list of an invoice for its payers and its seller, and a single one for a node.

use stentor_engine::{
    conversation::payment::{self, PaymentId},
    key::{Entity, Kind},
    rows::Row,
};
use stentor_flow::limits;
use stentor_proto::{
    ids::{ConversationId, Seq},
    internal::{FindPaymentRequest, PaymentsRow},
    reason::Reason,
    v1::{ListPaymentsRequest, ListPaymentsResponse, Payment},
};

use super::{
    Context, Query,
    access::{Caller, Member},
    reader::{NotRead, bad_id},
};

/// Payers' rows that one page reads.
const ROWS: usize = 32;

fn payments(row: Option<Row>) -> Option<PaymentsRow> {
    if let Some(Row::Payments(row)) = row { Some(*row) } else { None }
}

impl Query for ListPaymentsRequest {
    type Response = ListPaymentsResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, Member { entity, view }: Member) -> Result<Self::Response, NotRead> {
        if !view.sees(Seq(self.seq)) {
            return Err(Reason::UnknownEvent.into());
        }
        let (reader, user) = (&cx.hosted.reader, &cx.lookup.user);
        let closed = reader.row(&payment::invoice_key(&entity, self.seq)).await?.is_some();
        let after =
            (!self.after.is_empty()).then(|| PaymentId::parse(&self.after).ok().filter(|id| id.seq == self.seq));
        let malformed = || Reason::Malformed.with("`after` is no payment of this invoice");
        let after = after.map(|id| id.map(|id| id.key(&entity)).ok_or_else(malformed)).transpose()?;
        let prefix = entity.key(Kind::Payments, &[&self.seq.to_be_bytes()]);
        // All rows of an invoice have the same seller.
        let first = reader.scan(prefix.as_bytes(), None, 1).await?.pop().map(|(_, row)| row);
        if !cx.lookup.admin && payments(first).is_none_or(|row| row.seller != *user) {
            let own = payments(reader.row(&PaymentId::first(self.seq, user).key(&entity)).await?);
            let own = own.filter(|row| row.payer == *user).unwrap_or_default();
            return Ok(ListPaymentsResponse {
                payments: payment::shown(self.seq, &own).collect(),
                closed,
                next: String::new(),
            });
        }
        let rows = reader.scan(prefix.as_bytes(), after.as_ref(), ROWS).await?;
        let (mut page, mut has_more) = (Vec::new(), rows.len() == ROWS);
        for row in rows.into_iter().filter_map(|(_, row)| payments(Some(row))) {
            if !page.is_empty() && page.len() + row.attempts.len() > limits::LIST_PAGE as usize {
                has_more = true;
                break;
            }
            page.extend(payment::shown(self.seq, &row));
        }
        let next = page.last().filter(|_| has_more).map(|last: &Payment| last.id.clone()).unwrap_or_default();
        Ok(ListPaymentsResponse { payments: page, next, closed })
    }
}

/// Only nodes send it.
impl Query for FindPaymentRequest {
    type Response = Payment;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<Payment, NotRead> {
        ConversationId::check(self.conversation.as_bytes()).map_err(bad_id)?;
        let is_own = self.payment.is_empty();
        let id = if is_own { PaymentId::first(self.seq, &cx.lookup.user) } else { PaymentId::parse(&self.payment)? };
        let key = id.key(&Entity::conversation(&cx.lookup.app, &self.conversation));
        let row = payments(cx.hosted.reader.row(&key).await?).unwrap_or_default();
        let mut all = payment::shown(id.seq, &row);
        Ok(if is_own { all.last() } else { all.find(|it| it.id == self.payment) }.ok_or(Reason::UnknownPayment)?)
    }
}
