//! Takes a push token from the user who had it before, so that a phone's next user does not get the previous user's messages.
//!
//! The index from token to user has 65,536 buckets per app, each stored as a user. It holds the user's id encrypted with the
//! token, so it names nobody once the user's rows are erased. A full bucket overflows into 256 further ones.

use stentor_engine::user::push::is_same_target;
use stentor_proto::{
    Bytes,
    ids::UserId,
    internal::{PushOwner, PushOwnersRequest, change_push::Change},
    push_queries::Owners,
    v1::{PushToken, Refusal},
};
use stentor_transport::{sign_in_code, token::Claims};

use crate::Handlers;

/// A bucket with this many owners takes no new token. `apply` evicts above 64, which leaves room for concurrent registrations.
/// Buckets never shrink, so a token that has overflowed is found again.
const OVERFLOW_AT: usize = 56;

impl Handlers {
    /// The bucket of the tokens whose digests begin with `prefix`, and its entries.
    async fn owner_bucket(&self, claims: &Claims, prefix: &[u8]) -> Result<(UserId, Vec<PushOwner>), Refusal> {
        let id = prefix.iter().fold("push-owners-".to_owned(), |id, byte| format!("{id}{byte:02x}"));
        let as_bucket = Claims { user: UserId::from_field("token", id)?, ..claims.clone() };
        let row = self.query::<Owners>(&as_bucket, as_bucket.user.as_str(), &PushOwnersRequest {}).await?;
        Ok((as_bucket.user, row.owners))
    }

    pub(super) async fn claim_push_token(&self, claims: &Claims, token: &PushToken) -> Result<(), Refusal> {
        let secret = format!("{} {} {}", claims.app, token.provider, token.token);
        let digest = sign_in_code::hash(&format!("push {secret}"));
        let hash = Bytes::copy_from_slice(&digest[2..18]);
        let (mut bucket, mut owners) = self.owner_bucket(claims, &digest[..2]).await?;
        let overflows = owners.len() >= OVERFLOW_AT && owners.iter().all(|owner| owner.hash != hash);
        if overflows {
            (bucket, owners) = self.owner_bucket(claims, &digest[..3]).await?;
        }
        let previous = owners.iter().find(|owner| owner.hash == hash).and_then(|owner| {
            let user =
                sign_in_code::open(&format!("{} {secret}", owner.salt), &sign_in_code::to_text(&owner.sealed_user))?;
            UserId::new(user).ok()
        });
        match previous {
            Some(previous) if previous == claims.user => return Ok(()),
            Some(previous) => {
                self.remove_push_tokens(&claims.app, &previous, |it| {
                    !it.shared && is_same_target(it.token.as_ref(), Some(token))
                })
                .await?;
            }
            None => {}
        }
        // With the salt, no key encrypts two ids.
        let salt = self.cluster.host().random::<u64>();
        let sealed_user =
            sign_in_code::seal(&format!("{salt} {secret}"), claims.user.as_str()).unwrap_or_default().into();
        self.change_push(&claims.app, &bucket, Change::Owner(PushOwner { hash, salt, sealed_user })).await
    }
}
