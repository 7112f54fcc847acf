//! Two small objects at the top of a store: `cluster` names the cluster that may remove files, and `salt` is the secret
//! from which imports derive ids and keys.

use bytes::Bytes;
use object_store::PutMode;
use ring::rand::{SystemRandom, generate};

use crate::{Store, StoreError};

const CLUSTER: &str = "cluster";
const SALT: &str = "salt";
const PROMOTION: &str = "/promotion-";

/// The name under which a cluster owns its store. Each promotion of a standby region takes the store over from the region
/// before, which may still run.
pub fn owner_name(cluster: &str, promotions: u32) -> String {
    if promotions == 0 { cluster.into() } else { format!("{cluster}{PROMOTION}{promotions}") }
}

fn split_name(name: &str) -> (&str, u32) {
    name.rsplit_once(PROMOTION).and_then(|(cluster, number)| Some((cluster, number.parse().ok()?))).unwrap_or((name, 0))
}

impl Store {
    /// Returns the cluster that owns the store. `cluster` becomes the owner if there is none, or if it is `predecessor`.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`].
    pub async fn claim(&self, cluster: &str, predecessor: Option<&str>) -> Result<String, StoreError> {
        let owner = self.get_or_create(CLUSTER, cluster.to_owned().into()).await?;
        let owner = String::from_utf8_lossy(&owner).trim().to_owned();
        let ((base, promotions), (owner_base, earlier)) = (split_name(cluster), split_name(&owner));
        let is_promoted = base == owner_base && promotions > earlier;
        if owner == cluster || (predecessor != Some(owner.as_str()) && !is_promoted) {
            return Ok(owner);
        }
        self.put(&self.at.prefix.clone().join(CLUSTER), cluster.to_owned().into(), PutMode::Overwrite).await?;
        Ok(cluster.to_owned())
    }

    /// The store's random salt, which the first call creates.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`].
    pub async fn salt(&self) -> Result<Bytes, StoreError> {
        let random = generate::<[u8; 32]>(&SystemRandom::new());
        let random = random.map_err(|_| StoreError::Unavailable("no random numbers".into()))?.expose();
        self.get_or_create(SALT, random.to_vec().into()).await
    }

    async fn get_or_create(&self, name: &str, first: Bytes) -> Result<Bytes, StoreError> {
        let path = self.at.prefix.clone().join(name);
        match self.get(&path).await {
            Err(StoreError::Damaged(_)) => {}
            found => return found,
        }
        match self.put(&path, first.clone().into(), PutMode::Create).await {
            Err(StoreError::Conflict) => self.get(&path).await,
            created => created.map(|()| first),
        }
    }
}
