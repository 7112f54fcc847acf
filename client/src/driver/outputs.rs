//! Turns the session's outputs into replies to callers and items of the application's inbox.

use stentor_engine::session::client::{Output, Step};
use stentor_proto::v1;
use tokio::time::Instant;

use super::{Driver, End};
use crate::{
    AppId, ClientError, ConversationId, DeviceId, Identity, Incoming, Reason, Seq, UserId,
    released::list,
    shared::{Reply, SendTicket},
};

impl Driver {
    /// Delivers the session's outputs. Returns `Some` if one of them ends the connection.
    pub(super) fn outputs(&mut self) -> Option<End> {
        let mut end = None;
        while let Some(output) = self.session.poll() {
            match output {
                Output::Step { conversation, step, credit_bytes } => {
                    let item = match step {
                        Step::Event(event) => Incoming::Event { conversation, event: event.into() },
                        Step::Hidden(hidden) => Incoming::Hidden { conversation, hidden: hidden.into() },
                    };
                    self.batch.push((item, credit_bytes));
                }
                Output::Answered { ticket, answer } => {
                    self.answered += 1;
                    *self.shared.retry_reason.lock() = None;
                    if self.store.sync_interval().is_some() && !self.counted.contains(&ticket.conversation) {
                        self.counted.insert(ticket.conversation.clone());
                    }
                    ticket.decide(answer);
                }
                Output::Response { ticket, result } => drop(ticket.send(Reply::Answer(result))),
                Output::Lost { ticket, maybe_done } => drop(ticket.send(Reply::Lost { maybe_done })),
                Output::Abandoned { ticket, maybe_accepted } => self.abandon(ticket, maybe_accepted),
                Output::Gateways(others) => self.dialer.learn(others),
                Output::GoAway => self.look_elsewhere(),
                Output::Leave => end = Some(End::Leave("the gateway is going away")),
                Output::Final(refusal) if self.needs_new_token(&refusal) => end = Some(End::Lost(refusal.reason)),
                Output::Final(refusal) => end = Some(End::Final(refusal.into())),
                Output::Welcome(welcome) => {
                    self.notify(Incoming::Connected { gateway: welcome.gateway.clone() });
                    self.welcomed = Some(welcome);
                }
                Output::State { conversation, head, delivered, read } => {
                    self.notify(Incoming::State { conversation, head, delivered, read });
                }
                Output::UpToDate => self.notify(Incoming::UpToDate),
                Output::Presence(users) => self.notify(Incoming::Presence { users: list(users) }),
                Output::PresenceEnded(refusal) => self.notify(Incoming::PresenceEnded { refusal: refusal.into() }),
                Output::Profiles(users) => self.notify(Incoming::ProfilesChanged { users }),
                Output::Ended { conversation, refusal } => {
                    self.notify(Incoming::Ended { conversation, refusal: refusal.into() });
                }
                Output::CursorsMoved(moved) => self.notify(cursors_moved(moved)),
                Output::Received { conversation, positions } => {
                    self.notify(Incoming::Received { conversation, positions: list(positions) });
                }
                Output::ViewChanged { conversation, view } => {
                    self.notify(Incoming::ViewChanged { conversation, view: view.into() });
                }
                Output::Expired { conversation, first } => self.notify(Incoming::Expired { conversation, first }),
                Output::Signaled { conversation, signaled } => {
                    self.notify(crate::signals::incoming(conversation, signaled));
                }
                Output::SignalRefused { conversation, id, refusal } => {
                    self.notify(Incoming::SignalRefused { conversation, id, refusal: refusal.into() });
                }
            }
        }
        if let Some(refusal) = self.session.take_retry_reason() {
            *self.shared.retry_reason.lock() = Some(refusal.into());
        }
        if self.first.is_none() {
            self.shared.deliver(&mut self.batch);
        }
        end
    }

    /// Delivers an item that costs no credit.
    fn notify(&mut self, item: Incoming) {
        self.batch.push((item, 0));
    }

    fn needs_new_token(&self, refusal: &v1::Refusal) -> bool {
        let reason = Reason::from_code(&refusal.reason);
        matches!(reason, Some(Reason::TokenExpired | Reason::TokenRevoked)) && self.token.gives_fresh_ones()
    }

    pub(super) fn abandon(&self, ticket: SendTicket, maybe_accepted: bool) {
        let error = match self.shared.ended.get() {
            _ if maybe_accepted => ClientError::Unknown("the session ended before the answer came".into()),
            Some(refusal) => ClientError::Ended(refusal.clone()),
            None => ClientError::Closed,
        };
        ticket.fail_or(Err(error));
    }

    /// Handles `Welcome`. The session ends if the cursor store is unusable or belongs to another device.
    pub(super) fn welcome(&mut self, welcome: &v1::Welcome) -> Option<End> {
        // This comes first, because the caller of `connect` may check the state as soon as it is woken.
        self.shared.connection.lock().online(Instant::now(), &welcome.gateway);
        self.dialer.learn(welcome.gateways.clone());
        if let Some(first) = self.first.take() {
            let bound = identity(welcome).and_then(|identity| {
                self.store.bind(&identity)?;
                let _ = self.shared.identity.set(identity);
                Ok(())
            });
            let failed = bound.is_err();
            if first.send(bound).is_err() || failed {
                return Some(End::Closed);
            }
        }
        self.shared.deliver(&mut self.batch);
        None
    }
}

fn identity(welcome: &v1::Welcome) -> Result<Identity, ClientError> {
    let bad = |e: stentor_proto::ids::BadId| ClientError::Damaged(format!("the gateway's welcome: {e}"));
    Ok(Identity {
        app: AppId::new(&welcome.app).map_err(bad)?,
        user: UserId::new(&welcome.user).map_err(bad)?,
        device: DeviceId::new(&welcome.device).map_err(bad)?,
    })
}

fn cursors_moved(moved: v1::CursorsMoved) -> Incoming {
    let cursors = |cursors: Vec<v1::Cursor>| {
        let good = cursors.into_iter().filter_map(|c| Some((ConversationId::new(&c.conversation).ok()?, Seq(c.seq))));
        good.collect()
    };
    let refused = moved.refused.into_iter().filter_map(|refused| {
        Some((ConversationId::new(&refused.conversation).ok()?, refused.refusal.unwrap_or_default().into()))
    });
    Incoming::CursorsMoved {
        refused: refused.collect(),
        delivered: cursors(moved.delivered),
        read: cursors(moved.read),
    }
}
