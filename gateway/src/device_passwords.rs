//! Turns a device password into the caller of a session.

use std::sync::Arc;

use stentor_api::Handlers;
use stentor_engine::user::password::DEVICE_KIND;
use stentor_proto::{
    ids::{AppId, DeviceId, UserId},
    reason::Reason,
    v1::Refusal,
};
use stentor_transport::token::Caller;

use crate::core::Core;

impl Core {
    /// The password's device. An unknown user gets the refusal of a wrong password; only the right password learns another
    /// reason.
    pub async fn verify_password(
        self: &Arc<Self>,
        app: &AppId,
        user: &UserId,
        password: &str,
    ) -> Result<Caller, Refusal> {
        self.keys().check_not_paused(app.as_str())?;
        let found = Handlers::new(self.clone()).find_password(app, user, password).await?;
        let (expires_s, stored) =
            found.ok_or_else(|| Reason::Unauthenticated.with("the user or the password is wrong"))?;
        let mut caller = self.keys().password_caller((app, user), &stored, (expires_s, self.wall_ms() / 1_000))?;
        // A revocation of the creator's device counts too.
        let mut creator = caller.clone();
        creator.claims.device = stored.creator.as_ref().and_then(|it| DeviceId::new(&it.device).ok());
        self.cluster().check_access(&creator).await?;
        self.cluster().check_access(&caller).await?;
        caller.device_kind.get_or_insert_with(|| DEVICE_KIND.into());
        Ok(caller)
    }
}
