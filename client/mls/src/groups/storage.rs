//! The storage of openmls for one group: named CBOR values in memory, whose changes the group moves into its next batch.
//! A message changes only `message_secrets`. Released devices have these names.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openmls_rust_crypto::RustCrypto;
use openmls_traits::{
    OpenMlsProvider,
    storage::{CURRENT_VERSION as V, StorageProvider, traits},
};
use parking_lot::Mutex;
use serde::{Serialize, de::DeserializeOwned};

use crate::{Error, Result, context::Batch, ids};

/// The values of a group, by name.
pub(super) type Values = BTreeMap<String, Bytes>;

#[derive(Default)]
struct Inner {
    values: Values,
    changed: BTreeSet<String>,
}

#[derive(Default)]
pub(crate) struct Storage(Mutex<Inner>);

impl Storage {
    pub(super) fn new(values: Values) -> Self {
        Self(Mutex::new(Inner { values, changed: BTreeSet::new() }))
    }

    pub(super) fn into_values(self) -> Values {
        self.0.into_inner().values
    }

    /// Replaces all values.
    pub(super) fn replace(&mut self, values: Values) {
        let inner = self.0.get_mut();
        inner.changed.extend(inner.values.keys().chain(values.keys()).cloned());
        inner.values = values;
    }

    /// Moves the changes since the last flush into `batch`.
    pub(super) fn flush(&mut self, prefix: &str, batch: &mut Batch) {
        let inner = self.0.get_mut();
        for name in std::mem::take(&mut inner.changed) {
            match inner.values.get(&name) {
                Some(value) => batch.put_bytes(format!("{prefix}{name}"), value.clone()),
                None => batch.remove(format!("{prefix}{name}")),
            }
        }
    }

    pub(crate) fn with<'a>(&'a self, crypto: &'a RustCrypto) -> Provider<'a> {
        Provider { storage: self, crypto }
    }

    fn put(&self, name: &str, value: &(impl Serialize + ?Sized)) -> Result<()> {
        let value = Bytes::from(encode(value)?);
        let mut inner = self.0.lock();
        if inner.values.get(name) != Some(&value) {
            inner.values.insert(name.into(), value);
            inner.changed.insert(name.into());
        }
        Ok(())
    }

    fn get<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>> {
        let value = self.0.lock().values.get(name).cloned();
        let decoded = value.map(|value| ciborium::from_reader(&value[..])).transpose();
        decoded.map_err(|error| Error::Storage(format!("the MLS state `{name}`: {error}")))
    }

    fn remove(&self, name: &str) -> Result<()> {
        let mut inner = self.0.lock();
        if inner.values.remove(name).is_some() {
            inner.changed.insert(name.into());
        }
        Ok(())
    }

    /// The names that begin with `kind`, in order.
    fn names(&self, kind: &str) -> Vec<String> {
        self.0.lock().values.keys().filter(|name| name.starts_with(kind)).cloned().collect()
    }

    fn all<T: DeserializeOwned>(&self, kind: &str) -> Result<Vec<T>> {
        self.names(kind).iter().filter_map(|name| self.get(name).transpose()).collect()
    }

    fn remove_all(&self, kind: &str) -> Result<()> {
        self.names(kind).iter().try_for_each(|name| self.remove(name))
    }
}

fn encode(value: &(impl Serialize + ?Sized)) -> Result<Vec<u8>> {
    let mut out = Vec::new();
    ciborium::into_writer(value, &mut out).map_err(Error::internal)?;
    Ok(out)
}

/// The name of the value that has this key.
fn named(kind: &str, key: &impl Serialize) -> Result<String> {
    Ok(format!("{kind}/{}", ids::hex(&ids::hash(&[&encode(key)?]))))
}

pub(crate) struct Provider<'a> {
    storage: &'a Storage,
    crypto: &'a RustCrypto,
}

impl OpenMlsProvider for Provider<'_> {
    type CryptoProvider = RustCrypto;
    type RandProvider = RustCrypto;
    type StorageProvider = Storage;

    fn storage(&self) -> &Storage {
        self.storage
    }

    fn crypto(&self) -> &RustCrypto {
        self.crypto
    }

    fn rand(&self) -> &RustCrypto {
        self.crypto
    }
}

/// The writer, the reader and the remover of values that a group has once.
macro_rules! single {
    ($($name:literal, $entity:ident: $write:ident, $read:ident, $remove:ident;)*) => {$(
        fn $write<G: traits::GroupId<V>, T: traits::$entity<V>>(&self, _: &G, value: &T) -> Result<()> {
            self.put($name, value)
        }

        fn $read<G: traits::GroupId<V>, T: traits::$entity<V>>(&self, _: &G) -> Result<Option<T>> {
            self.get($name)
        }

        fn $remove<G: traits::GroupId<V>>(&self, _: &G) -> Result<()> {
            self.remove($name)
        }
    )*};
}

/// The writer and the remover of values that have a key.
macro_rules! keyed {
    ($($kind:literal, $key:ident, $entity:ident: $write:ident, $remove:ident;)*) => {$(
        fn $write<K: traits::$key<V>, T: traits::$entity<V>>(&self, key: &K, value: &T) -> Result<()> {
            self.put(&named($kind, key)?, value)
        }

        fn $remove<K: traits::$key<V>>(&self, key: &K) -> Result<()> {
            self.remove(&named($kind, key)?)
        }
    )*};
}

impl StorageProvider<V> for Storage {
    type Error = Error;

    single! {
        "config", MlsGroupJoinConfig: write_mls_join_config, mls_group_join_config, delete_group_config;
        "tree", TreeSync: write_tree, tree, delete_tree;
        "transcript", InterimTranscriptHash:
            write_interim_transcript_hash, interim_transcript_hash, delete_interim_transcript_hash;
        "context", GroupContext: write_context, group_context, delete_context;
        "confirmation_tag", ConfirmationTag: write_confirmation_tag, confirmation_tag, delete_confirmation_tag;
        "message_secrets", MessageSecrets: write_message_secrets, message_secrets, delete_message_secrets;
        "resumption", ResumptionPskStore:
            write_resumption_psk_store, resumption_psk_store, delete_all_resumption_psk_secrets;
        "own_index", LeafNodeIndex: write_own_leaf_index, own_leaf_index, delete_own_leaf_index;
        "epoch_secrets", GroupEpochSecrets: write_group_epoch_secrets, group_epoch_secrets, delete_group_epoch_secrets;
    }

    keyed! {
        "signature_key", SignaturePublicKey, SignatureKeyPair: write_signature_key_pair, delete_signature_key_pair;
        "encryption_key", EncryptionKey, HpkeKeyPair: write_encryption_key_pair, delete_encryption_key_pair;
        "key_package", HashReference, KeyPackage: write_key_package, delete_key_package;
        "psk", PskId, PskBundle: write_psk, delete_psk;
    }

    fn signature_key_pair<K: traits::SignaturePublicKey<V>, T: traits::SignatureKeyPair<V>>(
        &self,
        key: &K,
    ) -> Result<Option<T>> {
        self.get(&named("signature_key", key)?)
    }

    fn encryption_key_pair<T: traits::HpkeKeyPair<V>, K: traits::EncryptionKey<V>>(
        &self,
        key: &K,
    ) -> Result<Option<T>> {
        self.get(&named("encryption_key", key)?)
    }

    fn key_package<K: traits::HashReference<V>, T: traits::KeyPackage<V>>(&self, key: &K) -> Result<Option<T>> {
        self.get(&named("key_package", key)?)
    }

    fn psk<T: traits::PskBundle<V>, K: traits::PskId<V>>(&self, key: &K) -> Result<Option<T>> {
        self.get(&named("psk", key)?)
    }

    fn write_group_state<T: traits::GroupState<V>, G: traits::GroupId<V>>(&self, _: &G, value: &T) -> Result<()> {
        self.put("state", value)
    }

    fn group_state<T: traits::GroupState<V>, G: traits::GroupId<V>>(&self, _: &G) -> Result<Option<T>> {
        self.get("state")
    }

    fn delete_group_state<G: traits::GroupId<V>>(&self, _: &G) -> Result<()> {
        self.remove("state")
    }

    fn write_encryption_epoch_key_pairs<G: traits::GroupId<V>, E: traits::EpochKey<V>, T: traits::HpkeKeyPair<V>>(
        &self,
        _: &G,
        epoch: &E,
        leaf: u32,
        pairs: &[T],
    ) -> Result<()> {
        self.put(&named("epoch_keys", &(epoch, leaf))?, pairs)
    }

    fn encryption_epoch_key_pairs<G: traits::GroupId<V>, E: traits::EpochKey<V>, T: traits::HpkeKeyPair<V>>(
        &self,
        _: &G,
        epoch: &E,
        leaf: u32,
    ) -> Result<Vec<T>> {
        Ok(self.get(&named("epoch_keys", &(epoch, leaf))?)?.unwrap_or_default())
    }

    fn delete_encryption_epoch_key_pairs<G: traits::GroupId<V>, E: traits::EpochKey<V>>(
        &self,
        _: &G,
        epoch: &E,
        leaf: u32,
    ) -> Result<()> {
        self.remove(&named("epoch_keys", &(epoch, leaf))?)
    }

    fn append_own_leaf_node<G: traits::GroupId<V>, T: traits::LeafNode<V>>(&self, _: &G, leaf: &T) -> Result<()> {
        self.put(&format!("own_leaf/{:08x}", self.names("own_leaf/").len()), leaf)
    }

    fn own_leaf_nodes<G: traits::GroupId<V>, T: traits::LeafNode<V>>(&self, _: &G) -> Result<Vec<T>> {
        self.all("own_leaf/")
    }

    fn delete_own_leaf_nodes<G: traits::GroupId<V>>(&self, _: &G) -> Result<()> {
        self.remove_all("own_leaf/")
    }

    fn queue_proposal<G: traits::GroupId<V>, R: traits::ProposalRef<V>, T: traits::QueuedProposal<V>>(
        &self,
        _: &G,
        reference: &R,
        proposal: &T,
    ) -> Result<()> {
        self.put(&named("proposal", reference)?, &(reference, proposal))
    }

    fn queued_proposal_refs<G: traits::GroupId<V>, R: traits::ProposalRef<V>>(&self, _: &G) -> Result<Vec<R>> {
        let proposals = self.all::<(R, serde::de::IgnoredAny)>("proposal/")?;
        Ok(proposals.into_iter().map(|(reference, _)| reference).collect())
    }

    fn queued_proposals<G: traits::GroupId<V>, R: traits::ProposalRef<V>, T: traits::QueuedProposal<V>>(
        &self,
        _: &G,
    ) -> Result<Vec<(R, T)>> {
        self.all("proposal/")
    }

    fn remove_proposal<G: traits::GroupId<V>, R: traits::ProposalRef<V>>(&self, _: &G, reference: &R) -> Result<()> {
        self.remove(&named("proposal", reference)?)
    }

    fn clear_proposal_queue<G: traits::GroupId<V>, R: traits::ProposalRef<V>>(&self, _: &G) -> Result<()> {
        self.remove_all("proposal/")
    }
}
