//! The device's key packages. Their private keys outlive their replacement, because a Welcome can wait for a long time.

use bytes::Bytes;
use openmls::prelude::{KeyPackage, KeyPackageBundle, KeyPackageRef, Lifetime, Welcome, tls_codec::Serialize as _};
use openmls_rust_crypto::OpenMlsRustCrypto;

use super::{DAY_MS, Identity, Own, SUITE};
use crate::{
    Error, Result,
    context::{Batch, Context, decode},
    ids, pb,
    rows::PackageRow,
};

const PREFIX: &str = "k/package/";
/// The single-use packages that a device publishes. It replaces them when half are gone.
pub(super) const PACKAGES: u32 = 32;
const KEEP_REPLACED_MS: u64 = 180 * DAY_MS;
/// Bounds the rows of a device whose packages are claimed and never used.
const MAX_REPLACED: usize = 2000;

impl Identity {
    /// The package of this device that a Welcome is for.
    pub(crate) async fn key_package(
        &self,
        context: &Context,
        welcome: &Welcome,
    ) -> Result<Option<(KeyPackageRef, KeyPackageBundle)>> {
        let rows = std::collections::BTreeMap::from_iter(context.list(PREFIX).await?);
        for reference in welcome.secrets().iter().map(|secrets| secrets.new_member()) {
            let key = key(&reference);
            let Some(value) = rows.get(&key) else { continue };
            let row: PackageRow = decode(&key, value.clone())?;
            let bundle = ciborium::from_reader(&row.bundle[..])
                .map_err(|error| Error::Storage(format!("row {key}: {error}")))?;
            return Ok(Some((reference, bundle)));
        }
        Ok(None)
    }

    /// Erases the private keys of a single-use package, and asks for a check of how many are left.
    pub(crate) async fn key_package_used(
        &self,
        context: &Context,
        batch: &mut Batch,
        reference: &KeyPackageRef,
    ) -> Result<()> {
        let key = key(reference);
        if batch.get::<PackageRow>(context, &key).await?.is_some_and(|row| !row.last_resort) {
            batch.remove(key);
        }
        let due_ms = context.host.now_ms() + 5000;
        if self.check_by(due_ms) {
            context.host.notify(pb::notice::Notice::MaintainMs(due_ms));
        }
        Ok(())
    }
}

/// Makes a set of packages, of which the first is the last resort, and erases those that were replaced long ago.
pub(super) async fn renew(context: &Context, batch: &mut Batch, own: &Own, no: u64) -> Result<Vec<Bytes>> {
    let now_ms = context.host.now_ms();
    let mut old = Vec::new();
    for (key, value) in context.list(PREFIX).await? {
        old.push((decode::<PackageRow>(&key, value)?, key));
    }
    old.sort_by_key(|(row, _)| std::cmp::Reverse(row.no));
    for (at, (row, key)) in old.into_iter().enumerate() {
        if row.replaced_ms == 0 {
            batch.put(key, &PackageRow { replaced_ms: now_ms, ..row });
        } else if at >= MAX_REPLACED || now_ms.saturating_sub(row.replaced_ms) > KEEP_REPLACED_MS {
            batch.remove(key);
        }
    }
    let provider = OpenMlsRustCrypto::default();
    let mut packages = Vec::new();
    for at in 0..=PACKAGES {
        // openmls compares lifetimes with today's clock, also in old commits and trees. So renewal replaces expiry.
        let bundle = KeyPackage::builder()
            .key_package_lifetime(Lifetime::init(0, u64::MAX >> 1))
            .build(SUITE, &provider, &own.signer, own.credential.clone())
            .map_err(Error::internal)?;
        let mut stored = Vec::new();
        ciborium::into_writer(&bundle, &mut stored).map_err(Error::internal)?;
        let reference = bundle.key_package().hash_ref(&context.crypto).map_err(Error::internal)?;
        batch.put(key(&reference), &PackageRow { bundle: stored.into(), no, last_resort: at == 0, replaced_ms: 0 });
        packages.push(bundle.key_package().tls_serialize_detached().map_err(Error::internal)?.into());
    }
    Ok(packages)
}

fn key(reference: &KeyPackageRef) -> String {
    format!("{PREFIX}{}", ids::hex(reference.as_slice()))
}
