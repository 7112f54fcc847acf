//! The device's presence watch and activity state, which are sent again on every connection. A watch that gets a
//! retryable refusal is retried.

use stentor_flow::limits;
use stentor_proto::v1::{self, GetPresenceRequest, Refusal, request::Call, response};

use super::{DeviceSession, Output, Phase};

#[derive(Debug, Default)]
pub(super) struct Presence {
    away: Option<bool>,
    watched: Option<GetPresenceRequest>,
    /// The request without an answer.
    asked: Option<u64>,
    /// When it goes again after a refusal.
    pub(super) again_ms: Option<u64>,
}

impl<S, R> DeviceSession<S, R> {
    /// Says whether somebody uses the application, now and on later connections.
    pub fn set_away(&mut self, away: bool) {
        if self.presence.away.replace(away) != Some(away) && self.phase == Phase::Open {
            self.control.push_back(v1::Activity { away }.into());
        }
    }

    /// Watches the presence of these from now on, instead of those before. An empty request ends it.
    pub fn watch_presence(&mut self, request: GetPresenceRequest) {
        self.presence.watched = Some(request);
        self.ask_presence();
    }

    /// There is a connection (again).
    pub(super) fn resume_presence(&mut self) {
        if let Some(away) = self.presence.away {
            self.control.push_back(v1::Activity { away }.into());
        }
        self.presence.watched.take_if(|watched| *watched == GetPresenceRequest::default());
        self.ask_presence();
    }

    pub(super) fn ask_presence(&mut self) {
        self.presence.again_ms = None;
        let Some(watched) = self.presence.watched.clone().filter(|_| self.phase == Phase::Open) else { return };
        let id = self.request_id();
        self.presence.asked = Some(id);
        self.calls_out += 1;
        self.control.push_back(v1::Request { id, call: Some(Call::WatchPresence(watched)) }.into());
    }

    /// Whether a response was to this; then it has been taken.
    pub(super) fn presence_response(&mut self, now: u64, id: u64, result: &Result<response::Result, Refusal>) -> bool {
        if self.presence.asked != Some(id) {
            return false;
        }
        self.presence.asked = None;
        match result {
            Ok(response::Result::Presence(all)) => self.outputs.push_back(Output::Presence(all.users.clone())),
            Err(refusal) if !refusal.retryable => {
                self.presence.watched = None;
                self.outputs.push_back(Output::PresenceEnded(refusal.clone()));
            }
            _ => self.presence.again_ms = Some(now + limits::RETRY_MS),
        }
        true
    }
}
