//! Typed row access for `apply`. A row of the wrong type is an error, and is never treated as an absent row.

use bytes::Bytes;
use stentor_proto::internal;

use crate::{
    apply::ApplyError,
    key::RowKey,
    rows::{Row, Rows},
};

/// A protobuf message that is stored as a row.
pub(crate) trait RowValue: Sized {
    fn of(row: &Row) -> Option<&Self>;
    fn of_mut(row: &mut Row) -> Option<&mut Self>;
}

macro_rules! row_values {
    ($($variant:ident($message:ident),)*) => {
        $(impl RowValue for internal::$message {
            fn of(row: &Row) -> Option<&Self> {
                match row { Row::$variant(value) => Some(value), _ => None }
            }

            fn of_mut(row: &mut Row) -> Option<&mut Self> {
                match row { Row::$variant(value) => Some(value), _ => None }
            }
        })*
    };
}

row_values! {
    Conversation(ConversationRow),
    Participant(ParticipantRow),
    SendState(SendStateRow),
    ClientKey(ClientKeyRow),
    ClientScope(ClientScopeRow),
    ClientOrder(ClientOrderRow),
    Related(RelatedRow),
    Gaps(GapsRow),
    Erased(ErasedRow),
    Details(DetailsRow),
    Hold(HoldRow),
    Access(AccessRow),
    Ban(BanRow),
    Links(LinksRow),
    Applicant(ApplicantRow),
    Due(DueRow),
    Mentions(MentionsRow),
    Unopened(UnopenedRow),
    Tally(TallyRow),
    User(UserRow),
    Device(DeviceRow),
    UserConversation(UserConversationRow),
    Cursor(CursorRow),
    Profile(ProfileRow),
    Draft(DraftRow),
    Blocked(BlockedRow),
    Cluster(ClusterRow),
    Broker(BrokerRow),
    Placement(PlacementRow),
    Revoked(RevokedRow),
}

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
