//! The queries behind the inboxes of bots. They travel in `Lookup.query` like public reads, but the API's method table does
//! not have them.

use crate::{
    internal,
    method::{Method, Retry},
};

macro_rules! queries {
    ($($(#[$doc:meta])* $name:ident($request:ident) -> $response:ident $(, by $field:ident)?;)*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy)]
        pub struct $name;

        impl Method for $name {
            type Request = internal::$request;
            type Response = internal::$response;
            const PATH: &'static str = concat!("/stentor.internal.v1.BotInboxes/", stringify!($name));
            const RETRY: Retry = Retry::Read;

            $(fn conversation(request: &Self::Request) -> Option<&str> {
                Some(&request.$field)
            })?
        }
    )*};
}

queries! {
    /// Reads updates and the state of an inbox.
    Inbox(BotInboxRead) -> BotInboxPage;
    /// Reads what a number stands for.
    Number(BotNumberRead) -> BotNumberRow;
    /// Finds rows to remove.
    Rows(BotRowsRead) -> BotRows;
    /// Finds the bots of a conversation.
    Members(BotMembersRead) -> BotMembers, by conversation;
    /// Reads the seqs that a conversation has skipped.
    Skipped(SkippedSeqsRead) -> SkippedSeqs, by conversation;
}
