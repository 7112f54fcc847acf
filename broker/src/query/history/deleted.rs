//! Replaces the deleted messages in a history page with hidden ranges, for readers who did not ask for them. The page
//! stays free of gaps.

use stentor_proto::{
    reason::Reason,
    record,
    v1::{Hidden, HiddenReason, HistoryResponse, Item, item},
};

/// Hidden stretches take their places.
///
/// # Errors
/// An event is damaged.
pub(crate) fn hide(page: &mut HistoryResponse) -> Result<(), Reason> {
    let mut items = Vec::with_capacity(page.items.len());
    for item in std::mem::take(&mut page.items) {
        let seq = match &item.item {
            Some(item::Item::Record(event)) if record::is_erased(event).map_err(|_| Reason::Damaged)? => {
                record::header(event).map_err(|_| Reason::Damaged)?.seq
            }
            _ => {
                items.push(item);
                continue;
            }
        };
        match items.last_mut() {
            Some(Item { item: Some(item::Item::Hidden(before)) })
                if before.reason() == HiddenReason::Redacted && before.to + 1 == seq =>
            {
                before.to = seq;
            }
            _ => {
                let hidden = Hidden { from: seq, to: seq, reason: HiddenReason::Redacted.into() };
                items.push(Item { item: Some(item::Item::Hidden(hidden)) });
            }
        }
    }
    page.items = items;
    Ok(())
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1::{EventHeader, EventKind};

    use super::*;

    fn event(seq: u64, is_deleted: bool) -> Item {
        let header = EventHeader { seq, kind: EventKind::Message.into(), ..EventHeader::default() };
        let mut event = Vec::new();
        record::encode(&header, b"x", 0, 0, &mut event);
        let event = if is_deleted { record::without_content(&event).unwrap() } else { event };
        Item { item: Some(item::Item::Record(event.into())) }
    }

    #[test]
    fn deleted_messages_in_a_row_are_one_hidden_stretch() {
        let before_join = Hidden { from: 1, to: 2, reason: HiddenReason::BeforeJoin.into() };
        let mut items = vec![Item { item: Some(item::Item::Hidden(before_join)) }];
        items.extend([(3, true), (4, true), (5, false), (6, true)].map(|(seq, is_deleted)| event(seq, is_deleted)));
        let mut page = HistoryResponse { items, ..HistoryResponse::default() };
        hide(&mut page).unwrap();
        let hidden = |item: &Item| match &item.item {
            Some(item::Item::Hidden(hidden)) => Some((hidden.from, hidden.to)),
            _ => None,
        };
        let told: Vec<_> = page.items.iter().map(hidden).collect();
        assert_eq!(told, [Some((1, 2)), Some((3, 4)), None, Some((6, 6))]);
    }
}
