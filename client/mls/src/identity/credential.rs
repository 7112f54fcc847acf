//! The credential of a leaf: a user key's signature of a device key.

use openmls::prelude::{BasicCredential, Credential as MlsCredential, CredentialType};
use openmls_traits::{crypto::OpenMlsCrypto, types::SignatureScheme};
use stentor_proto::v1;

use crate::{
    Error, Result,
    context::Context,
    ids::{self, Id},
    rows::UserSecrets,
};

/// What a leaf says about itself. Nothing in it is checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Credential {
    pub(crate) user: Id,
    pub(crate) member: Id,
    pub(crate) user_key: [u8; 32],
    pub(crate) signature: [u8; 64],
}

impl Credential {
    pub(crate) fn parse(credential: &MlsCredential) -> Option<Self> {
        if credential.credential_type() != CredentialType::Basic {
            return None;
        }
        Self::decode(credential.serialized_content())
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (user, rest) = bytes.split_first_chunk()?;
        let (member, rest) = rest.split_first_chunk()?;
        let (user_key, signature) = rest.split_first_chunk()?;
        Some(Self { user: *user, member: *member, user_key: *user_key, signature: signature.try_into().ok()? })
    }

    /// The credential that the leaves of a device in the server's list must have.
    pub(crate) fn listed(app: &str, user: &v1::UserKeys, device: &v1::DeviceKey) -> Option<Self> {
        Some(Self {
            user: ids::user_id(app, &user.user),
            member: ids::member_id(app, &user.user, &device.device),
            user_key: user.user_key[..].try_into().ok()?,
            signature: device.signature[..].try_into().ok()?,
        })
    }

    /// Signs the key of this device.
    pub(super) fn sign(context: &Context, secrets: &UserSecrets, device_key: &[u8]) -> Result<Self> {
        let user = ids::user_id(&context.app, &context.user);
        let member = ids::member_id(&context.app, &context.user, &context.device);
        let signed = statement(&user, &member, device_key);
        let signature =
            context.crypto.sign(SignatureScheme::ED25519, &signed, &secrets.private_key).map_err(Error::internal)?;
        Ok(Self {
            user,
            member,
            user_key: secrets.public_key[..].try_into().map_err(Error::internal)?,
            signature: signature[..].try_into().map_err(Error::internal)?,
        })
    }

    pub(super) fn signs(&self, context: &Context, device_key: &[u8]) -> bool {
        let signed = statement(&self.user, &self.member, device_key);
        context.crypto.verify_signature(SignatureScheme::ED25519, &signed, &self.user_key, &self.signature).is_ok()
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        [&self.user[..], &self.member, &self.user_key, &self.signature].concat()
    }

    pub(super) fn to_mls(&self) -> MlsCredential {
        BasicCredential::new(self.encode()).into()
    }
}

fn statement(user: &Id, member: &Id, device_key: &[u8]) -> Vec<u8> {
    [&b"stentor device key\0"[..], user, member, device_key].concat()
}
