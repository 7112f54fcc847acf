//! The methods of `Encryption` that concern users: their keys, key packages and archives
//! (docs/internals/encryption.md, "Keys on the server").

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::{StreamExt, TryStreamExt, future::try_join_all, stream};
use ring::signature::{ED25519, UnparsedPublicKey};
use stentor_engine::{
    slots,
    user::keys::{self, packages::CLAIM_BYTES},
};
use stentor_proto::{
    Bytes, Message,
    backoff::Backoff,
    encryption::recovery_statement,
    ids::{AppId, DeviceId, UserId},
    internal::{
        KeyClaim, KeyHolders, KeyHoldersRequest, KeyPublication, KeyRevocation, KeyRows, KeyRowsRequest,
        RecoveryChange, RecoverySecrets, change_keys::Change,
    },
    key_queries::{Holders, IDS, Rows},
    method::{Method, encryption::GetKeys},
    reason::Reason,
    v1::{
        ClaimKeyPackagesRequest, ClaimKeyPackagesResponse, GetKeysRequest, GetKeysResponse, ListGroupKeysRequest,
        ListGroupKeysResponse, PublishKeysRequest, PublishKeysResponse, PutArchivePartRequest, PutArchivePartResponse,
        Refusal, ShareSecretsRequest, ShareSecretsResponse, UserKeys,
    },
};
use stentor_transport::{
    sign_in_code,
    token::{Caller, Claims},
};
use tokio::time::{Instant, sleep};

use crate::{
    handlers::{
        Handlers, conversation_id,
        push::{credential_of, remove_revoked},
        splits::regrouped,
        user_id,
    },
    table::Via,
};

/// Devices of one claim: as many as a group has.
const MAX_CLAIMED: usize = 500;
/// Devices in a `ListGroupKeysResponse`, which then stays below 1 MiB.
const MAX_LISTED: usize = 4_000;
/// Lookups in flight for one call.
const LOOKUPS_AT_ONCE: usize = 64;
/// How long `ListGroupKeys` waits for the lists of new participants, and its longest pause between two looks.
const LISTING_TIMEOUT: Duration = Duration::from_secs(5);
const LISTING_POLL: Backoff = Backoff { first_ms: 2, max_ms: 100 };

impl Handlers {
    /// Whether the app has ever set its encryption policy. Other apps store no keys.
    fn may_have_keys(&self, app: &AppId) -> bool {
        self.cluster.app_config(app).encryption.is_some()
    }

    async fn change_keys(&self, app: &AppId, user: &UserId, change: Change) -> Result<(), Refusal> {
        self.submit(app, user.as_str(), &keys::change(app, user, change)).await?.into_result().map(drop)
    }

    pub(crate) async fn get_keys(&self, claims: &Claims, request: GetKeysRequest) -> Result<GetKeysResponse, Refusal> {
        let user = if request.user.is_empty() { claims.user.clone() } else { user_id(&request.user)? };
        self.query::<GetKeys>(claims, user.as_str(), &GetKeysRequest { user: user.to_string() }).await
    }

    pub(crate) async fn publish_keys(
        &self,
        claims: &Claims,
        request: PublishKeysRequest,
        via: Via,
    ) -> Result<PublishKeysResponse, Refusal> {
        let device = claims.device.as_ref().ok_or_else(|| Reason::UnknownDevice.with("the token names no device"))?;
        if !self.may_have_keys(&claims.app) {
            return Err(Reason::EncryptionForbidden.with("the app has not set its encryption policy"));
        }
        let own = self.caller.as_deref().filter(|it| it.backend.is_none() && it.user == claims.user);
        let change = Change::Publish(KeyPublication {
            device: device.to_string(),
            request: Some(Box::new(request)),
            credential: own.map_or(0, credential_of),
            issued_ms: own.map_or(0, Caller::issued_ms),
        });
        let made = keys::change(&claims.app, &claims.user, change);
        if !matches!(via, Via::Frame(_)) {
            stentor_engine::command::validate(&made)?;
            // A device that only calls the API has not been registered by a session.
            self.check_new_users(&claims.app, &[claims.user.as_str()]).await?;
            self.session_of(claims, device).await?;
        }
        let outcome = self.propose_to_user(claims, &made).await?.into_result();
        let missing = || Reason::Malformed.with("`lastResort` is required with the first signature");
        outcome.map(|_| PublishKeysResponse {}).map_err(|refusal| crate::handlers::explained(refusal, Some(missing())))
    }

    pub(crate) async fn share_secrets(
        &self,
        claims: &Claims,
        request: ShareSecretsRequest,
    ) -> Result<ShareSecretsResponse, Refusal> {
        let change = match request.device.is_empty() {
            true => self.recovery_change(claims, request).await?,
            false => Change::Share(request),
        };
        self.change_keys(&claims.app, &claims.user, change).await.map(|()| ShareSecretsResponse {})
    }

    /// A token alone must not replace signed secrets, also not by signed ones that it has read earlier.
    async fn recovery_change(&self, claims: &Claims, request: ShareSecretsRequest) -> Result<Change, Refusal> {
        let replaces = self.get_keys(claims, GetKeysRequest::default()).await?.recovery_secrets;
        let [stored, new] = [&replaces, &request.secrets].map(|it| signed_no(&request.expect_user_key, it));
        if stored.is_some() && new <= stored && request.secrets != replaces {
            return Err(Reason::PermissionDenied.with("`secrets` must be newer than the stored ones, and signed"));
        }
        Ok(Change::Recovery(RecoveryChange { share: Some(request), replaces }))
    }

    pub(crate) async fn put_archive_part(
        &self,
        claims: &Claims,
        request: PutArchivePartRequest,
    ) -> Result<PutArchivePartResponse, Refusal> {
        self.change_keys(&claims.app, &claims.user, Change::PutPart(request)).await.map(|()| PutArchivePartResponse {})
    }

    /// Serves a read of the caller's own rows.
    pub(crate) async fn read_own<M: Method>(
        &self,
        claims: &Claims,
        request: M::Request,
    ) -> Result<M::Response, Refusal> {
        self.query::<M>(claims, claims.user.as_str(), &request).await
    }

    pub(crate) async fn list_group_keys(
        &self,
        claims: &Claims,
        ListGroupKeysRequest { conversation }: ListGroupKeysRequest,
    ) -> Result<ListGroupKeysResponse, Refusal> {
        let KeyHolders { changes, head, mut unlisted_seq, users } = self.key_holders(claims, &conversation).await?;
        // A change of keys reaches only the conversations in its user's list. Keys that were read before the list has this
        // one could change unnoticed.
        let (deadline, mut polls) = (Instant::now() + LISTING_TIMEOUT, 0);
        while (1..=head).contains(&unlisted_seq) {
            if Instant::now() >= deadline {
                return Err(
                    Reason::Unavailable.with("the shard of a new participant has not recorded the addition yet")
                );
            }
            sleep(LISTING_POLL.ceiling(polls)).await;
            polls += 1;
            unlisted_seq = self.key_holders(claims, &conversation).await?.unlisted_seq;
        }
        let mut users = self.key_rows(claims, KeyRowsRequest { users, ..KeyRowsRequest::default() }).await?.keys;
        users.sort_unstable_by(|a, b| a.user.cmp(&b.user));
        bound_devices(&mut users, MAX_LISTED);
        Ok(ListGroupKeysResponse { changes, users })
    }

    pub(crate) async fn claim_key_packages(
        &self,
        claims: &Claims,
        ClaimKeyPackagesRequest { conversation, devices, client_id }: ClaimKeyPackagesRequest,
    ) -> Result<ClaimKeyPackagesResponse, Refusal> {
        Reason::TooManyDevices.at_most("devices", devices.len(), MAX_CLAIMED, "entries")?;
        let client_id = crate::handlers::client_key(self.cluster.host(), &client_id, 0).client_id;
        let client_id = stentor_proto::ids::ClientId::check_field("clientId", &client_id)?;
        let mut wanted = BTreeMap::<UserId, BTreeSet<String>>::new();
        for named in &devices {
            let device = DeviceId::from_field("devices.device", &named.device)?;
            wanted.entry(UserId::from_field("devices.user", &named.user)?).or_default().insert(device.to_string());
        }
        let participants = BTreeSet::from_iter(self.key_holders(claims, &conversation).await?.users);
        wanted.retain(|user, _| participants.contains(user.as_str()));
        let caller = format!("{}\0{}\0{conversation}\0{client_id}", claims.user, crate::handlers::device(claims));
        let claim = Bytes::copy_from_slice(&sign_in_code::hash(&caller)[..CLAIM_BYTES]);
        // All at once, so that those of a shard share an entry of its log.
        let mut proposals = Vec::with_capacity(wanted.len());
        for (user, devices) in &wanted {
            let change = Change::Claim(KeyClaim { id: claim.clone(), devices: devices.iter().cloned().collect() });
            proposals.push(Box::pin(self.change_keys(&claims.app, user, change)));
        }
        try_join_all(proposals).await?;
        let users = wanted.keys().map(ToString::to_string).collect();
        let found = self.key_rows(claims, KeyRowsRequest { users, claim, revoked: None }).await?.packages;
        let mut found: BTreeMap<_, _> =
            found.into_iter().map(|it| ((it.user.clone(), it.device.clone()), it)).collect();
        let devices = devices.into_iter().filter_map(|named| found.remove(&(named.user, named.device))).collect();
        Ok(ClaimKeyPackagesResponse { devices })
    }

    async fn key_holders(&self, claims: &Claims, conversation: &str) -> Result<KeyHolders, Refusal> {
        let request = KeyHoldersRequest { conversation: conversation_id(conversation)?.to_string() };
        self.query::<Holders>(claims, conversation, &request).await
    }

    /// Asks the shards of all users of a request.
    async fn key_rows(&self, claims: &Claims, request: KeyRowsRequest) -> Result<KeyRows, Refusal> {
        regrouped(|| self.key_rows_by_shard(claims, &request)).await
    }

    async fn key_rows_by_shard(&self, claims: &Claims, request: &KeyRowsRequest) -> Result<KeyRows, Refusal> {
        let mut lookups = Vec::new();
        for (_, users) in self.batches(&claims.app, &request.users, IDS)? {
            let (claim, revoked) = (request.claim.clone(), request.revoked.clone());
            lookups.push(self.key_rows_in_shard(claims, KeyRowsRequest { users, claim, revoked }));
        }
        let (mut results, mut all) = (stream::iter(lookups).buffer_unordered(LOOKUPS_AT_ONCE), KeyRows::default());
        while let Some(KeyRows { keys, packages, .. }) = results.try_next().await? {
            all.keys.extend(keys);
            all.packages.extend(packages);
        }
        Ok(all)
    }

    async fn key_rows_in_shard(&self, claims: &Claims, mut request: KeyRowsRequest) -> Result<KeyRows, Refusal> {
        let mut all = KeyRows::default();
        while !request.users.is_empty() {
            let slots = slots::of_ids(claims.app.as_str(), &request.users);
            let KeyRows { handled, keys, packages } = self.query_slots::<Rows>(claims, slots, &request).await?;
            all.keys.extend(keys);
            all.packages.extend(packages);
            request.users.drain(..(handled as usize).clamp(1, request.users.len()));
        }
        Ok(all)
    }

    /// Removes the keys that devices have published with revoked tokens.
    pub(in crate::handlers) async fn revoke_keys(
        &self,
        app: &AppId,
        user: &UserId,
        revoked: KeyRevocation,
    ) -> Result<(), Refusal> {
        if !self.may_have_keys(app) {
            return Ok(());
        }
        let claims = Claims { app: app.clone(), user: user.clone(), device: None, admin: false, expires_s: 0 };
        let removal = async {
            let (users, claim) = (vec![user.to_string()], Bytes::new());
            let found = self.key_rows(&claims, KeyRowsRequest { users, claim, revoked: Some(revoked.clone()) }).await?;
            if found.keys.iter().all(|it| it.devices.is_empty()) {
                return Ok(());
            }
            self.change_keys(app, user, Change::Revoke(revoked)).await
        };
        remove_revoked("the devices' keys", Box::pin(removal)).await
    }
}

/// The number of secrets for the recovery key, if this user key has signed them.
fn signed_no(user_key: &[u8], secrets: &Bytes) -> Option<u64> {
    let RecoverySecrets { sealed, no, signature } = RecoverySecrets::decode(secrets.clone()).ok()?;
    UnparsedPublicKey::new(&ED25519, user_key).verify(&recovery_statement(no, &sealed), &signature).ok().map(|()| no)
}

/// Drops the newest devices of the users who have the most, until at most `most` remain.
fn bound_devices(users: &mut [UserKeys], most: usize) {
    let total = |each: usize| users.iter().map(|it| it.devices.len().min(each)).sum::<usize>();
    let longest = users.iter().map(|it| it.devices.len()).max().unwrap_or_default();
    let each = (1..=longest).rev().find(|each| total(*each) <= most).unwrap_or(1);
    users.iter_mut().for_each(|it| it.devices.truncate(each));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_with_many_devices_displace_no_other_users_devices() {
        let bounded = |counts: [usize; 3], most| {
            let mut users =
                counts.map(|count| UserKeys { devices: vec![Default::default(); count], ..Default::default() });
            bound_devices(&mut users, most);
            users.map(|it| it.devices.len())
        };
        assert_eq!(bounded([200, 2, 0], 202), [200, 2, 0]);
        assert_eq!(bounded([200, 2, 30], 20), [9, 2, 9]);
    }
}
