//! The formats of a resend request and of a copy (docs/internals/encryption.md, "Resends").

use bytes::Bytes;
use openmls::prelude::{HpkeCiphertext, OpenMlsCrypto as _, SignatureScheme};
use openmls_traits::signatures::Signer as _;
use prost::Message;
use stentor_proto::v1;

use crate::{
    Error, Result,
    context::Context,
    identity::{Credential, Identity, Own, SUITE},
    ids::{self, Id},
    pb,
};

const REQUEST: &str = "stentor resend request";
const COPY: &str = "stentor copy";
/// Bytes of the encapsulated key, which precedes the ciphertext.
const KEM_BYTES: usize = 32;

/// The device that asks, with the key of its request.
pub(crate) struct Recipient<'a> {
    conversation: &'a str,
    member: Id,
    public_key: &'a [u8],
    /// Empty unless it is this device.
    private_key: &'a [u8],
}

/// A new key pair for a request: the private key, and the public one.
pub(super) fn key_pair(context: &Context) -> Result<(Bytes, Bytes)> {
    let pair = context.crypto.derive_hpke_keypair(SUITE.hpke_config(), &context.random::<32>()?);
    pair.map(|pair| (pair.private.to_vec().into(), pair.public.into())).map_err(Error::internal)
}

fn sign(own: &Own, statement: &[u8]) -> Result<Bytes> {
    own.signer.sign(statement).map(Bytes::from).map_err(|error| Error::internal(format!("{error:?}")))
}

fn is_signed(context: &Context, statement: &[u8], key: &[u8], signature: &[u8]) -> bool {
    context.crypto.verify_signature(SignatureScheme::ED25519, statement, key, signature).is_ok()
}

impl<'a> Recipient<'a> {
    pub(super) fn own(context: &Context, conversation: &'a str, row: &'a crate::rows::AskRow) -> Self {
        let member = ids::member_id(&context.app, &context.user, &context.device);
        Self { conversation, member, public_key: &row.public_key, private_key: &row.private_key }
    }

    /// `None` unless this device key has signed the request.
    pub(super) fn of(
        context: &Context,
        conversation: &'a str,
        request: &'a v1::ResendRequest,
        device_key: &[u8],
    ) -> Option<Self> {
        let member = ids::member_id(&context.app, &request.user, &request.device);
        let recipient = Self { conversation, member, public_key: &request.key, private_key: &[] };
        is_signed(context, &recipient.subject(context, REQUEST), device_key, &request.signature).then_some(recipient)
    }

    fn subject(&self, context: &Context, label: &str) -> Vec<u8> {
        let names = format!("{label}\0{}\0{}\0", context.app, self.conversation);
        [names.as_bytes(), &self.member, self.public_key].concat()
    }

    fn info(&self, context: &Context, seq: u64) -> Vec<u8> {
        [&self.subject(context, COPY)[..], &seq.to_be_bytes()].concat()
    }

    pub(super) fn sign_request(&self, context: &Context, own: &Own) -> Result<Bytes> {
        sign(own, &self.subject(context, REQUEST))
    }

    /// `None` if the request's key is no valid one.
    pub(crate) fn seal(&self, context: &Context, own: &Own, seq: u64, payload: &pb::Payload) -> Result<Option<Bytes>> {
        let (info, payload) = (self.info(context, seq), payload.encode_to_vec());
        let signed = pb::SignedCopy {
            credential: Bytes::copy_from_slice(own.credential.credential.serialized_content()),
            device_key: Bytes::copy_from_slice(own.credential.signature_key.as_slice()),
            signature: sign(own, &[&info[..], &payload].concat())?,
            payload: payload.into(),
        };
        let sealed =
            context.crypto.hpke_seal(SUITE.hpke_config(), self.public_key, &info, &[], &signed.encode_to_vec());
        Ok(sealed.ok().map(|it| [it.kem_output.as_slice(), it.ciphertext.as_slice()].concat().into()))
    }

    fn decrypt(&self, context: &Context, seq: u64, sealed: &[u8]) -> Option<(pb::SignedCopy, Credential)> {
        let ((kem_output, ciphertext), info) = (sealed.split_at_checked(KEM_BYTES)?, self.info(context, seq));
        let sealed = HpkeCiphertext { kem_output: kem_output.into(), ciphertext: ciphertext.into() };
        let plain = context.crypto.hpke_open(SUITE.hpke_config(), &sealed, self.private_key, &info, &[]).ok()?;
        let copy = pb::SignedCopy::decode(&plain[..]).ok()?;
        let credential = Credential::decode(&copy.credential)?;
        is_signed(context, &[&info[..], &copy.payload].concat(), &copy.device_key, &copy.signature)
            .then_some((copy, credential))
    }

    /// The content of a copy, if an approved device of the event's sender has made it for this event and this request.
    pub(crate) async fn open(
        &self,
        context: &Context,
        identity: &Identity,
        header: &v1::EventHeader,
        sealed: &[u8],
    ) -> Result<Option<pb::Payload>> {
        let Some((copy, credential)) = self.decrypt(context, header.seq, sealed) else { return Ok(None) };
        let (sender, sent_ms) = (String::from_utf8_lossy(&header.sender), header.shown_ms());
        let is_genuine = credential.user == ids::user_id(&context.app, &sender)
            && (identity.check(context, &sender, &credential, &copy.device_key, Some(sent_ms)).await?
                || identity.accept_earlier_key(context, &credential, &copy.device_key, sent_ms).await?);
        Ok(pb::Payload::decode(copy.payload).ok().filter(|_| is_genuine))
    }
}
