//! A device for the tests of the identity and the archive.

mod approval;
mod pins;
mod publish;

use std::sync::Arc;

use super::Credential;
use crate::{
    Device, Error, Result,
    pb::{self, WarningKind},
    testing::{Server, TestHost, User, block_on},
};

/// Calls a method of a device's identity.
macro_rules! call {
    ($phone:expr, $method:ident $(, $argument:expr)*) => {
        $crate::testing::block_on($phone.device.identity.$method(&$phone.device.context $(, $argument)*))
    };
}
pub(crate) use call;

pub(crate) struct Phone {
    pub(crate) host: Arc<TestHost>,
    pub(crate) device: Device,
}

impl Phone {
    /// A device that has made no request yet.
    pub(crate) fn new(server: &Server, user: &str, device: &str) -> Self {
        let host = server.host(user, device);
        Self { device: host.open(), host }
    }

    pub(crate) fn connected(server: &Server, user: &str, device: &str) -> Self {
        let phone = Self::new(server, user, device);
        phone.connect();
        phone
    }

    /// A further device of this user, approved by this one.
    pub(crate) fn add(&self, server: &Server, device: &str) -> Self {
        let other = Self::new(server, &self.host.caller.user, device);
        assert_eq!(self.approve(&other.status().approval_code).unwrap(), device);
        other.connect();
        other
    }

    pub(crate) fn restart(&mut self) {
        self.device = self.host.open();
    }

    /// Returns when `maintain` is due.
    pub(crate) fn connect(&self) -> u64 {
        call!(self, maintain, true).unwrap()
    }

    pub(crate) fn status(&self) -> pb::Status {
        call!(self, get_status, <_>::default()).unwrap()
    }

    pub(crate) fn approve(&self, code: &str) -> Result<String> {
        call!(self, approve, pb::ApproveRequest { code: code.into() }).map(|response| response.device)
    }

    pub(crate) fn recovery_key(&self) -> String {
        call!(self, create_recovery_key, <_>::default()).unwrap().key
    }

    pub(crate) fn recover(&self, key: &str) -> Result<pb::Status> {
        call!(self, recover, pb::RecoveryKey { key: key.into() })
    }

    pub(crate) fn replace_key(&self) {
        assert!(call!(self, replace_user_key, <_>::default()).unwrap().approved);
    }

    pub(crate) fn number(&self, user: &str) -> Result<pb::SafetyNumber> {
        call!(self, get_safety_number, pb::GetSafetyNumberRequest { user: user.into() })
    }

    pub(crate) fn trust(&self, user: &str, number: &str, verified: bool) -> Result<pb::SafetyNumber> {
        call!(self, trust, pb::TrustRequest { user: user.into(), number: number.into(), verified, resend: false })
    }

    pub(crate) fn warnings(&self) -> Vec<(WarningKind, String)> {
        let warnings = call!(self, list_warnings, <_>::default()).unwrap().warnings;
        warnings.into_iter().map(|warning| (warning.kind(), warning.user)).collect()
    }

    /// The credential and the key of its leaves.
    fn leaf(&self) -> (Credential, Vec<u8>) {
        let own = block_on(self.device.identity.own(&self.device.context)).unwrap();
        (Credential::parse(&own.credential.credential).unwrap(), own.signer.to_public_vec())
    }
}

/// What the server has of a user.
pub(crate) fn stored(server: &Server, user: &str) -> User {
    server.state().users[user].clone()
}

pub(crate) fn change(server: &Server, user: &str, change: impl FnOnce(&mut User)) {
    change(server.state().users.get_mut(user).unwrap());
}

pub(crate) fn reason<T>(result: Result<T>) -> String {
    match result {
        Ok(_) => "OK".into(),
        Err(Error::Refused(refusal)) => refusal.reason,
        Err(Error::Lost(_)) => "LOST".into(),
        Err(Error::Storage(_)) => "STORAGE".into(),
    }
}
