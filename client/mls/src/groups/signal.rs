//! Keys from the epoch's exporter: for signals, which are not in the log and so cannot use its ratchets, and for the media of
//! calls. All members share a signal key, so the sending device also signs.
//!
//! ```text
//! signal = u64 BE epoch ‖ nonce (12) ‖ AES-256-GCM(signature (64) ‖ Payload), with the epoch as associated data
//! signed = "stentor signal" ‖ 0 ‖ app ‖ 0 ‖ conversation ‖ 0 ‖ u64 BE epoch ‖ member id ‖ Payload
//! ```

use openmls::prelude::{AeadType, OpenMlsCrypto as _, SignatureScheme};
use openmls_traits::signatures::Signer as _;
use prost::Message;

use super::{Env, Group, contended, own_id};
use crate::{
    Cause, ENCRYPTED_TYPE, Error, Result,
    context::Context,
    identity::Identity,
    ids::{self, Id},
    pb,
};

/// The server does not check the epoch of a signal, so a sender asks for it if its knowledge is older than this.
const FRESH_MS: u64 = 1_000;

impl Group {
    pub(crate) async fn encrypt_signal(
        &mut self,
        context: &Context,
        identity: &Identity,
        signal: pb::DeviceSignal,
    ) -> Result<pb::DeviceSignal> {
        let fresh = context.host.now_ms().abs_diff(self.memory.synced_ms) < FRESH_MS;
        Box::pin(self.ready_to_export(Env { context, identity }, !fresh)).await?;
        let own = identity.own(context).await?;
        let (key, epoch) = (self.signal_key(context)?.ok_or_else(contended)?, self.state.epoch.to_be_bytes());
        let payload = pb::Payload { content_type: signal.content_type, body: signal.body, ..pb::Payload::default() };
        let payload = payload.encode_to_vec();
        let signature = own.signer.sign(&self.signed(context, epoch, own_id(context), &payload));
        let signature = signature.map_err(|error| Error::internal(format!("{error:?}")))?;
        let nonce = context.random::<12>()?;
        let sealed =
            context.crypto.aead_encrypt(AeadType::Aes256Gcm, &key, &[signature, payload].concat(), &nonce, &epoch);
        let body = [&epoch[..], &nonce[..], &sealed.map_err(Error::internal)?[..]].concat().into();
        Ok(pb::DeviceSignal { content_type: ENCRYPTED_TYPE.into(), body, ..signal })
    }

    /// Accepts signals of the present and the previous epoch, from devices that are still members.
    pub(crate) async fn decrypt_signal(
        &mut self,
        context: &Context,
        identity: &Identity,
        signal: pb::DeviceSignal,
    ) -> Result<pb::DeviceSignal> {
        let env = Env { context, identity };
        let (epoch, rest) = signal.body.split_first_chunk::<8>().ok_or_else(|| undecryptable(Cause::Invalid))?;
        let (nonce, sealed) = rest.split_first_chunk::<12>().ok_or_else(|| undecryptable(Cause::Invalid))?;
        let number = u64::from_be_bytes(*epoch);
        if number > self.state.epoch || !self.started {
            Box::pin(self.catch_up(env, false)).await?;
        }
        let key = match self.signal_key(context)? {
            Some(key) if number == self.state.epoch => key,
            Some(_) if number == self.state.previous_epoch => self.state.previous_signal_key.to_vec(),
            _ => Vec::new(),
        };
        if key.len() != 32 {
            return Err(undecryptable(Cause::NotAMember));
        }
        let opened = context.crypto.aead_decrypt(AeadType::Aes256Gcm, &key, sealed, nonce, epoch).unwrap_or_default();
        let (signature, payload) = opened.split_at_checked(64).ok_or_else(|| undecryptable(Cause::Invalid))?;
        let id = ids::member_id(&context.app, &signal.user, &signal.device);
        let signed = self.signed(context, *epoch, id, payload);
        let signer = self.mls.iter().flat_map(|mls| mls.members()).find(|member| {
            member.credential.serialized_content().get(16..32) == Some(&id[..])
                && context
                    .crypto
                    .verify_signature(SignatureScheme::ED25519, &signed, &member.signature_key, signature)
                    .is_ok()
        });
        let index = signer.filter(|_| !signal.user.is_empty()).ok_or_else(|| undecryptable(Cause::Forged))?.index;
        if !Box::pin(self.is_sender(env, index, (&signal.user, &signal.device), None)).await? {
            return Err(undecryptable(Cause::Forged));
        }
        let payload = pb::Payload::decode(payload).map_err(|_| undecryptable(Cause::Invalid))?;
        Ok(pb::DeviceSignal { content_type: payload.content_type, body: payload.body, ..signal })
    }

    /// The key of a call's media in the present epoch, after any commit that is due.
    pub(crate) async fn call_key(&mut self, context: &Context, identity: &Identity, call: u64) -> Result<pb::CallKey> {
        Box::pin(self.ready_to_export(Env { context, identity }, true)).await?;
        let key = self.export(context, "stentor call", &call.to_be_bytes())?.ok_or_else(contended)?;
        Ok(pb::CallKey { epoch: self.state.epoch, key: key.into() })
    }

    async fn ready_to_export(&mut self, env: Env<'_>, ask: bool) -> Result<()> {
        if ask {
            self.catch_up(env, false).await?;
        }
        self.ready_to_encrypt(env).await
    }

    /// `None` while the device is no member.
    pub(super) fn signal_key(&self, context: &Context) -> Result<Option<Vec<u8>>> {
        self.export(context, "stentor signal", &[])
    }

    fn export(&self, context: &Context, label: &str, about: &[u8]) -> Result<Option<Vec<u8>>> {
        self.mls
            .as_ref()
            .map(|mls| mls.export_secret(&context.crypto, label, about, 32))
            .transpose()
            .map_err(Error::internal)
    }

    fn signed(&self, context: &Context, epoch: [u8; 8], member: Id, payload: &[u8]) -> Vec<u8> {
        let names = format!("stentor signal\0{}\0{}\0", context.app, self.conversation);
        [names.as_bytes(), &epoch[..], &member[..], payload].concat()
    }
}

fn undecryptable(cause: Cause) -> Error {
    Error::refused("UNDECRYPTABLE", format!("the signal cannot be decrypted: {}", cause.code()))
}
