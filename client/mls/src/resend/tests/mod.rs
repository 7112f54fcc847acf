//! Resends between devices on the in-memory server.

mod delivery;
mod intruders;
mod lives;

use stentor_proto::v1::{self, SeqRange};

use super::copy::{self, Recipient};
use crate::{
    Device, Result,
    groups::tests::{CHAT, Peer, texts},
    pb::{self, WaitingCause},
    rows::AskRow,
    testing::{Server, block_on},
};

impl Peer {
    /// Connects, follows the stream and confirms it, as an SDK does. Returns the messages.
    fn try_visit(&self) -> Result<Vec<String>> {
        let maintain = |connected| {
            block_on(self.device.maintain(pb::MaintainRequest { online: true, connected, retention_ms: None }))
        };
        maintain(true)?;
        let follow = || {
            let user = &self.host.caller.user;
            let (items, head) = match self.server.state().conversations.get(CHAT).filter(|it| it.has(user)) {
                Some(conversation) => (conversation.items(user, 0), conversation.head),
                None => return Ok(Vec::new()),
            };
            let items = block_on(self.device.receive(CHAT, items))?;
            self.server.state().conversation(CHAT).receive(user, head);
            Ok::<_, crate::Error>(texts(&items))
        };
        follow()?;
        // The device's own work causes notices and marks.
        for _ in 0..2 {
            self.device.resends.poll_now(&self.device.context);
            maintain(false)?;
        }
        follow()
    }

    #[track_caller]
    fn visit(&self) -> Vec<String> {
        self.try_visit().unwrap()
    }

    fn recovery_key(&self) -> Result<pb::RecoveryKey> {
        block_on(self.device.identity.create_recovery_key(&self.device.context, <_>::default()))
    }

    fn recover(&self, key: &pb::RecoveryKey) -> Result<()> {
        block_on(self.device.identity.recover(&self.device.context, key.clone())).map(drop)
    }

    fn replace_user_key(&self) -> Result<()> {
        block_on(self.device.identity.replace_user_key(&self.device.context, <_>::default())).map(drop)
    }

    /// Updates the archive, and removes the device.
    fn sign_out(&self) -> Result<()> {
        let rpc = v1::Rpc { method: "/stentor.device.v1.Keys/SyncArchive".into(), request: <_>::default() };
        block_on(self.device.call(v1::request::Call::Rpc(rpc)))?;
        self.server.state().remove_device(&self.host.caller.user, &self.host.caller.device);
        Ok(())
    }

    fn trust(&self, user: &str, resend: bool) -> Result<()> {
        let Device { identity, context, .. } = &self.device;
        let number = block_on(identity.get_safety_number(context, pb::GetSafetyNumberRequest { user: user.into() }))?;
        let request = pb::TrustRequest { user: user.into(), number: number.number, verified: false, resend };
        block_on(identity.trust(context, request)).map(drop)
    }

    /// The users who ask for earlier messages under another key.
    fn questions(&self) -> Vec<String> {
        let listed = block_on(self.device.identity.list_warnings(&self.device.context, <_>::default())).unwrap();
        listed.warnings.into_iter().filter(|it| it.kind() == pb::WarningKind::ResendAsked).map(|it| it.user).collect()
    }

    /// For whom a message waits.
    fn waiting(&self, seq: u64) -> Vec<(String, WaitingCause)> {
        let users = block_on(self.device.list_waiting(CHAT)).unwrap().users.into_iter();
        let waiting = users.filter(|it| stentor_proto::seq_ranges::contains(&it.seqs, seq));
        waiting.map(|it| (it.user.clone(), it.cause())).collect()
    }

    /// Puts a signed request for all events on the server, whatever its rules say.
    fn ask_for_everything(&self, senders: &[&str]) -> Result<()> {
        let Device { identity, context, .. } = &self.device;
        let ((private_key, public_key), own) = (copy::key_pair(context)?, block_on(identity.own(context))?);
        let row = AskRow { private_key, public_key, ..<_>::default() };
        let signature = Recipient::own(context, CHAT, &row).sign_request(context, &own)?;
        let all = |sender: &&str| v1::WantedEvents {
            sender: sender.to_string(),
            seqs: vec![SeqRange { from: 0, to: u64::MAX }],
        };
        let (wanted, mut state) = (senders.iter().map(all).collect(), self.server.state());
        let ask = v1::AskResendRequest { key: row.public_key, signature, wanted, ..<_>::default() };
        state.conversation(CHAT).resend_requests.entry(self.host.caller.clone()).or_default().ask = ask;
        senders.iter().for_each(|sender| state.notify(sender, CHAT));
        Ok(())
    }
}

/// The seqs of the copies that have left for a user since the last call.
fn served(server: &Server, user: &str) -> Vec<u64> {
    server.state().served.extract_if(.., |it| it.to.user == user).map(|it| it.seq).collect()
}

fn is_delivered(server: &Server, user: &str, seq: u64) -> bool {
    server.state().conversation(CHAT).is_delivered(user, seq)
}

/// A conversation of ann, who has a device, and bob, who has never signed in.
fn with_newcomer() -> (Server, Peer) {
    let server = Server::new();
    let ann = Peer::new(&server, "ann");
    server.state().create(CHAT, &["ann", "bob"], true);
    (server, ann)
}
