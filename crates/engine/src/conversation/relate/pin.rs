//! Pins and unpins messages.

use stentor_proto::{
    internal::{Relate, RelatedRow},
    reason::Reason,
    v1::Permission,
};

use super::{Also, Kind};

pub(super) struct Pin;
pub(super) struct Unpin;

impl Kind for Pin {
    fn needs(&self) -> Option<Permission> {
        Some(Permission::Pin)
    }

    fn count(&self, row: &mut RelatedRow, _: &Relate, seq: u64) -> Result<Option<Also>, Reason> {
        if row.pinned_seq > 0 {
            return Ok(None);
        }
        row.pinned_seq = seq;
        Ok(Some(Also { pinned: Some(true), ..Also::default() }))
    }
}

impl Kind for Unpin {
    fn needs(&self) -> Option<Permission> {
        Some(Permission::Pin)
    }

    fn count(&self, row: &mut RelatedRow, _: &Relate, _: u64) -> Result<Option<Also>, Reason> {
        if row.pinned_seq == 0 {
            return Ok(None);
        }
        row.pinned_seq = 0;
        Ok(Some(Also { pinned: Some(false), ..Also::default() }))
    }
}
