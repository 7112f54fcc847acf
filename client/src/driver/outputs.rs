//! Turns the session's outputs into replies to callers and items of the application's inbox.

use stentor_proto::v1;
use stentor_session::client::{Output, Step};
use tokio::time::Instant;

use super::{Driver, End};
#[cfg(feature = "store")]
use crate::store::pump::{Raw, Tap};
use crate::{
    AppId, ClientError, ConversationId, DeviceId, Identity, Incoming, Reason, Seq, StoreError, UserId,
    convert::list,
    shared::{Reply, RequestTicket, SendTicket},
};

impl Driver {
    /// Delivers the session's outputs. Returns `Some` if one of them ends the connection.
    pub(super) fn outputs(&mut self) -> Option<End> {
        let mut end = None;
        while let Some(output) = self.session.poll() {
            #[cfg(feature = "store")]
            let Some(output) = self.divert(output) else { continue };
            end = self.output(output).or(end);
        }
        if let Some(refusal) = self.session.take_retry_reason() {
            *self.shared.retry_reason.lock() = Some(refusal.into());
        }
        // Nothing of a connection is delivered before its device was checked.
        if self.first.is_none() && self.welcomed.is_none() {
            self.deliver();
        }
        end
    }

    fn output(&mut self, output: Output<SendTicket, RequestTicket>) -> Option<End> {
        match output {
            Output::Step { conversation, step, credit_bytes } => {
                let item = match step {
                    Step::Event(event) => Incoming::Event { conversation, event: event.into() },
                    Step::Hidden(hidden) => Incoming::Hidden { conversation, hidden: hidden.into() },
                };
                self.batch.push((item, credit_bytes));
            }
            Output::Viewed { conversation, step, credit_bytes } => {
                self.batch.push((crate::calls::live::viewed(conversation, step), credit_bytes));
            }
            Output::Skipped { conversation, upto } => self.batch.push((Incoming::Skipped { conversation, upto }, 0)),
            Output::HistorySkipped { conversation, upto } => {
                self.notify(Incoming::HistorySkipped { conversation, upto })
            }
            Output::Viewers { conversation, count, applause } => {
                self.batch.push((Incoming::Viewers { conversation, count, applause }, 0));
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
            Output::Leave => return Some(End::Leave("the gateway is going away")),
            Output::Final(refusal) if self.needs_new_token(&refusal) => return Some(End::Lost(refusal.reason)),
            Output::Final(refusal) => return Some(End::Final(refusal.into())),
            Output::Welcome(welcome) => {
                self.shared.retries.set_server_time(welcome.server_ms);
                self.notify(Incoming::Connected { gateway: welcome.gateway.clone() });
                self.welcomed = Some(welcome);
            }
            Output::State { conversation, head, delivered, read } => {
                self.notify(Incoming::State { conversation, head, delivered, read });
            }
            Output::UpToDate => self.notify(Incoming::UpToDate),
            Output::Delayed(delayed) => self.notify(streams_delayed(&delayed)),
            Output::Presence(users) => self.notify(Incoming::Presence { users: list(users) }),
            Output::PresenceEnded(refusal) => self.notify(Incoming::PresenceEnded { refusal: refusal.into() }),
            Output::Contacts(_) => {}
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
        None
    }

    pub(super) fn deliver(&mut self) {
        #[cfg(feature = "store")]
        self.tap.iter_mut().for_each(|tap| tap.flush());
        self.shared.deliver(&mut self.batch);
    }

    /// Delivers an item that costs no credit.
    pub(super) fn notify(&mut self, item: Incoming) {
        #[cfg(feature = "store")]
        if let Some(tap) = &mut self.tap {
            return tap.push(Raw::Other(item));
        }
        self.batch.push((item, 0));
    }

    fn needs_new_token(&self, refusal: &v1::Refusal) -> bool {
        let reason = Reason::from_code(&refusal.reason);
        if reason == Some(Reason::TokenRevoked) && self.shared.is_signing_out.load(std::sync::atomic::Ordering::Relaxed)
        {
            return false;
        }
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

    /// Handles `Welcome`. The session ends if a store is unusable or belongs to another device.
    pub(super) fn welcome(&mut self, welcome: &v1::Welcome) -> Option<End> {
        let bound = self.bind(welcome);
        if bound.is_ok() {
            // This comes first, because the caller of `connect` may check the state as soon as it is woken.
            self.shared.connection.lock().online(Instant::now(), &welcome.gateway);
            *self.shared.encryption_mode.lock() = welcome.encryption;
            #[cfg(feature = "store")]
            self.tap.iter().for_each(|tap| tap.online(welcome));
            self.dialer.learn(welcome.gateways.clone());
            self.schedule_renewal(welcome.server_ms);
            tracing::info!(gateway = welcome.gateway, "connected");
        }
        let end = match (self.first.take(), bound) {
            (None, Ok(())) => None,
            (None, Err(error)) => {
                let reason = if matches!(error, ClientError::Store(StoreError::OtherDevice { .. })) {
                    "OTHER_DEVICE"
                } else {
                    "STORAGE"
                };
                let refusal = v1::Refusal { reason: reason.into(), message: error.to_string(), ..Default::default() };
                Some(End::Final(refusal.into()))
            }
            (Some(first), bound) => {
                let failed = bound.is_err();
                (first.send(bound).is_err() || failed).then_some(End::Closed)
            }
        };
        match end {
            Some(_) => self.batch.clear(),
            None => self.deliver(),
        }
        end
    }

    /// Binds the stores to the device. A device store is checked on every connection, since a token source can change the user.
    fn bind(&mut self, welcome: &v1::Welcome) -> Result<(), ClientError> {
        #[cfg(feature = "store")]
        if let Some(tap) = &self.tap {
            tap.bind(&identity(welcome)?)?;
        }
        if !self.is_bound {
            let identity = identity(welcome)?;
            self.store.bind(&identity)?;
            let _ = self.shared.identity.set(identity);
            self.is_bound = true;
        }
        Ok(())
    }
}

#[cfg(feature = "store")]
impl Driver {
    /// Passes all items for the application through a device store.
    pub(crate) fn tap_into(&mut self, tap: Option<Tap>) {
        self.tap = tap.map(Box::new);
    }

    /// Takes the outputs that the device store needs as the gateway has sent them, and returns the others.
    fn divert(&mut self, output: Output<SendTicket, RequestTicket>) -> Option<Output<SendTicket, RequestTicket>> {
        let Some(tap) = &mut self.tap else { return Some(output) };
        tap.push(match output {
            Output::Step { conversation, step, credit_bytes } => Raw::Step { conversation, step, credit_bytes },
            Output::ViewChanged { conversation, view } => Raw::View { conversation, view, is_local: false },
            Output::Signaled { conversation, signaled } => Raw::Signal { conversation, signaled },
            other => return Some(other),
        });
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

fn streams_delayed(delayed: &v1::StreamsDelayed) -> Incoming {
    let conversations = delayed.conversations.iter().filter_map(|id| ConversationId::new(id).ok()).collect();
    Incoming::StreamsDelayed { conversations, count: delayed.count }
}
