//! Sessions of guests, which only read public conversations. A guest has no fencing number, no presence and no rows, and
//! does not disturb the sessions of a user with the same id.

use std::sync::Arc;

use stentor_engine::conversation::public::NOBODY;
use stentor_flow::limits;
use stentor_proto::{
    frame::ClientFrame,
    ids::{ConversationId, DeviceId, SessionNo},
    internal::Audience,
    reason::Reason,
    v1::{self, Refusal, request::Call, response},
};
use stentor_session::server::Server;
use stentor_transport::token::Caller;

use super::Session;
use crate::{
    core::{Core, Who},
    inbox::Inbox,
};

/// The device of a guest whose token names none.
const DEVICE: &str = "guest";

/// Opens a guest's session after its `Hello`.
pub(super) fn open(core: &Arc<Core>, caller: Caller, mut server: Server) -> Result<Box<Session>, Refusal> {
    let device = caller.device.clone().map_or_else(|| DeviceId::from_field("device", DEVICE), Ok)?;
    let who = Who { app: caller.app.clone(), user: caller.user.clone(), device };
    let rates = super::Rates::open(core, &who, &caller)?;
    server.opened(SessionNo(0));
    Ok(Session::new(core, who, server, Arc::new(Inbox::of(caller)), rates))
}

impl Session {
    pub(super) fn is_guest(&self) -> bool {
        self.inbox.caller().is_some_and(|caller| caller.guest)
    }

    /// The id by which events are this session's own. A guest has none.
    pub(super) fn name(&self) -> &str {
        if self.is_guest() { NOBODY } else { self.who.user.as_str() }
    }

    /// Whom this session's streams are opened for.
    pub(super) fn audience(&self) -> Audience {
        if self.is_guest() { Audience::Guest } else { Audience::Public }
    }

    /// Returns a guest's frame if it is on the allow-list. Other frames are refused, and one that has no response of its own
    /// ends the session.
    pub(super) fn filter_guest_frame(&mut self, frame: ClientFrame) -> Result<Option<ClientFrame>, Refusal> {
        let refusal = || Reason::GuestReadOnly.refusal();
        match frame {
            ClientFrame::Request(v1::Request { id, call: Some(Call::WatchPresence(_)) }) => {
                self.out.push(v1::Response { id, result: Some(response::Result::Refusal(refusal())) });
            }
            // Requests have an allow-list of their own in the method table.
            ClientFrame::Request(_)
            | ClientFrame::Resume(_)
            | ClientFrame::Subscribe(_)
            | ClientFrame::Unsubscribe(_)
            | ClientFrame::Credit(_)
            | ClientFrame::WatchRoom(_)
            | ClientFrame::Ping(_) => return Ok(Some(frame)),
            ClientFrame::Send(send) => self.refuse_guest_sends(&send.conversation, send.send_no, 1)?,
            ClientFrame::SendRun(run) => self.refuse_guest_sends(&run.conversation, run.send_no, run.items.len())?,
            ClientFrame::MoveCursors(moves) => {
                let cursors = moves.delivered.into_iter().chain(moves.read).take(limits::CURSOR_MOVES_PER_COMMAND);
                let refused =
                    cursors.map(|it| v1::CursorRefused { conversation: it.conversation, refusal: Some(refusal()) });
                self.out.push(v1::CursorsMoved { refused: refused.collect(), ..Default::default() });
            }
            // SDKs send these by themselves, and expect no response.
            ClientFrame::Activity(_) | ClientFrame::Applaud(_) | ClientFrame::Signal(v1::Signal { id: 0, .. }) => {}
            ClientFrame::Signal(signal) => self.refuse_signal(&signal.conversation, signal.id, refusal()),
            _ => return Err(refusal()),
        }
        Ok(None)
    }

    fn refuse_guest_sends(&mut self, conversation: &str, send_no: u64, count: usize) -> Result<(), Refusal> {
        ConversationId::check_field("conversation", conversation.as_bytes())?;
        Reason::Malformed.at_most("items", count, limits::RUN_SENDS, "sends")?;
        for place in 0..count as u64 {
            let (conversation, refusal) = (conversation.to_owned(), Some(Reason::GuestReadOnly.refusal()));
            self.out.push(v1::SendRefused { conversation, send_no: send_no.saturating_add(place), refusal });
        }
        Ok(())
    }
}
