//! Typed row access for `apply`. A row of the wrong type is an error, and is never treated as an absent row.

use bytes::Bytes;

use crate::{apply::ApplyError, key::RowKey, kinds::RowValue, rows::Rows};

/// Reads a row.
pub(crate) fn read<'r, T: RowValue>(rows: &'r mut impl Rows, key: &RowKey) -> Result<Option<&'r T>, ApplyError> {
    match rows.get(key)? {
        None => Ok(None),
        Some(row) => T::of(row).map(Some).ok_or_else(|| ApplyError::Damaged(format!("{key:?} holds another row"))),
    }
}

/// Returns a row for in-place modification. The same command must already have read it, and it must exist.
pub(crate) fn change<'r, T: RowValue>(rows: &'r mut impl Rows, key: &RowKey) -> Result<&'r mut T, ApplyError> {
    rows.get_mut(key)
        .and_then(T::of_mut)
        .ok_or_else(|| ApplyError::Damaged(format!("{key:?} was read and is not there any more")))
}

/// Copies bytes out of the entry, so that storing them in a row does not keep the whole entry alive.
pub(crate) fn own(bytes: &Bytes) -> Bytes {
    Bytes::copy_from_slice(bytes)
}
