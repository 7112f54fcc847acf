//! Replaces the content of the author's own message. The original event is kept.

use stentor_content::fields;
use stentor_proto::{
    internal::{Relate, RelatedRow},
    reason::Reason,
    v1::Refusal,
};

use super::{Also, By, Kind};
use crate::{
    conversation::{encryption, files, send::check_content},
    rights::Denied,
    rules::Rules,
};

/// Edits of one message whose contents are kept. Frozen: another value needs a new apply level.
const KEPT: usize = 100;

pub(super) struct Edit;

impl Kind for Edit {
    fn check(&self, relate: &Relate, rules: &Rules) -> Result<(), Refusal> {
        check_content(&relate.content_type, (relate.body.len(), relate.has_files || !relate.files.is_empty()), rules)?;
        encryption::check_entities(&relate.content_type, &relate.entities, &relate.body)?;
        files::check_ids(&relate.files)?;
        fields::check_within(&relate.fields, &relate.entities, rules.bytes_with_buttons)
    }

    fn may(&self, relate: &Relate, by: &By) -> Result<(), Denied> {
        if by.user == relate.author { Ok(()) } else { Err(Reason::PermissionDenied.into()) }
    }

    fn count(&self, row: &mut RelatedRow, relate: &Relate, seq: u64) -> Result<Option<Also>, Reason> {
        let bytes =
            relate.body.len() + fields::entity_header_bytes(&relate.entities) + fields::header_bytes(&relate.fields);
        (row.edited_seq, row.edited_bytes) = (seq, bytes as u32);
        row.edits.push(seq);
        if let Some((card, rules)) = row.card.as_deref_mut().zip(relate.card.as_deref()) {
            super::card::keep_tasks(card, rules);
        }
        let older = row.edits.len().saturating_sub(KEPT);
        Ok(Some(Also { erase: row.edits.drain(..older).collect(), ..Also::default() }))
    }
}
