//! Typed requests and rows on top of the host, and the batch in which an operation collects its writes.
//!
//! A key is a letter and further parts, each followed by `/`. Ids in keys are hex, so that they contain no `/` and all stores
//! order them alike. `g` belongs to groups; `k`, `p`, `w` and `a` to the identity; `y` and `z` to resends; the other
//! letters to the vault.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use openmls_rust_crypto::RustCrypto;
use openmls_traits::random::OpenMlsRand;
use prost::Message;
use stentor_proto::{method::Method, reason::Reason};

use crate::{Error, Host, Result, Scan, ids, pb::notice::Notice};

/// The rows of one read.
const PAGE: usize = 512;

/// A device's names and its host.
pub(crate) struct Context {
    pub(crate) app: String,
    pub(crate) user: String,
    pub(crate) device: String,
    pub(crate) host: Arc<dyn Host>,
    pub(crate) crypto: RustCrypto,
}

impl Context {
    /// One attempt of a request. The caller sets the client id.
    pub(crate) async fn call<M: Method>(&self, request: M::Request) -> Result<M::Response> {
        let result = self.host.call(M::into_call(request)).await?;
        M::from_result(result).ok_or_else(|| Reason::Damaged.with("the response belongs to another method").into())
    }

    pub(crate) async fn get<M: Message + Default>(&self, key: &str) -> Result<Option<M>> {
        self.host.get(key.into()).await?.map(|value| decode(key, value)).transpose()
    }

    /// All rows from `from` to before `to`.
    pub(crate) async fn range(&self, mut from: String, to: String) -> Result<Vec<(String, Bytes)>> {
        let mut rows = Vec::new();
        loop {
            let page = self.host.scan(Scan { from, to: to.clone(), limit: PAGE, reverse: false }).await?;
            let next = page.get(PAGE - 1).map(|(key, _)| format!("{key} "));
            rows.extend(page);
            let Some(next) = next else { return Ok(rows) };
            from = next;
        }
    }

    /// All rows whose keys begin with `prefix`.
    pub(crate) async fn list(&self, prefix: &str) -> Result<Vec<(String, Bytes)>> {
        self.range(prefix.into(), end_of(prefix)).await
    }

    pub(crate) fn random<const N: usize>(&self) -> Result<[u8; N]> {
        self.crypto.random_array().map_err(Error::internal)
    }

    /// A random idempotency key.
    pub(crate) fn client_id(&self) -> Result<String> {
        Ok(ids::hex(&self.random::<16>()?))
    }
}

/// The prefix of the rows of one kind that belong to a conversation or a user.
pub(crate) fn prefix(kind: &str, id: &str) -> String {
    format!("{kind}/{}/", ids::hex(&ids::hash(&[id.as_bytes()])))
}

/// The first key after all that begin with `prefix`.
pub(crate) fn end_of(prefix: &str) -> String {
    format!("{prefix}~")
}

pub(crate) fn decode<M: Message + Default>(key: &str, value: Bytes) -> Result<M> {
    M::decode(value).map_err(|error| Error::Storage(format!("row {key}: {error}")))
}

/// Changes that are written together. Its reads see them.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    changes: BTreeMap<String, Option<Bytes>>,
    needs_maintain: bool,
}

impl Batch {
    pub(crate) fn put(&mut self, key: String, row: &impl Message) {
        self.put_bytes(key, row.encode_to_vec().into());
    }

    pub(crate) fn put_bytes(&mut self, key: String, value: Bytes) {
        self.changes.insert(key, Some(value));
    }

    pub(crate) fn remove(&mut self, key: String) {
        self.changes.insert(key, None);
    }

    /// Asks for `Maintain` once the changes can be read.
    pub(crate) fn maintain_after_write(&mut self) {
        self.needs_maintain = true;
    }

    /// Whether it changes a key that begins with `prefix`.
    pub(crate) fn has_any(&self, prefix: &str) -> bool {
        self.changes.range(prefix.to_owned()..end_of(prefix)).next().is_some()
    }

    pub(crate) async fn get<M: Message + Default>(&self, context: &Context, key: &str) -> Result<Option<M>> {
        match self.changes.get(key) {
            Some(value) => value.clone().map(|value| decode(key, value)).transpose(),
            None => context.get(key).await,
        }
    }

    /// As [`Context::range`].
    pub(crate) async fn range(&self, context: &Context, from: String, to: String) -> Result<Vec<(String, Bytes)>> {
        if from >= to {
            return Ok(Vec::new());
        }
        let mut rows = BTreeMap::from_iter(context.range(from.clone(), to.clone()).await?);
        for (key, value) in self.changes.range(from..to) {
            match value {
                Some(value) => rows.insert(key.clone(), value.clone()),
                None => rows.remove(key),
            };
        }
        Ok(rows.into_iter().collect())
    }

    /// Writes the changes durably, and leaves the batch empty.
    pub(crate) async fn write(&mut self, context: &Context) -> Result<()> {
        let Self { changes, needs_maintain } = std::mem::take(self);
        if !changes.is_empty() {
            context.host.write(Vec::from_iter(changes)).await?;
        }
        if needs_maintain {
            context.host.notify(Notice::MaintainMs(context.host.now_ms()));
        }
        Ok(())
    }
}
