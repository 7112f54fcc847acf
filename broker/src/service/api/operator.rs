//! Lets the operator's admin token act on another app. The right comes from the brokers' configuration, never from the
//! app's name alone: any admin can create an app of any free name.

use stentor_proto::{internal::AppInfo, reason::Reason, text::quoted, v1::Refusal};
use stentor_transport::{
    for_app::{ForApp, OPERATOR_APP},
    token::Claims,
};

use crate::base::config::AppKeys;

/// The claims with which a verified caller acts on `target`.
pub(super) fn act_for(
    configured: &[AppKeys],
    apps: &[AppInfo],
    claims: Claims,
    target: ForApp,
) -> Result<Claims, Refusal> {
    if !claims.admin {
        return Err(Reason::AdminOnly.refusal());
    }
    if claims.app.as_str() != OPERATOR_APP || !configured.iter().any(|keys| keys.app == OPERATOR_APP) {
        return Err(Reason::WrongApp.with(format!(
            "only an admin of the app `{OPERATOR_APP}` may act on another app, and only where `[[apps]]` of the brokers' \
             configuration names it"
        )));
    }
    if !apps.iter().any(|known| known.app == target.app.as_str()) {
        return Err(Reason::WrongApp.with(format!("the cluster has no app {}", quoted(target.app.as_str()))));
    }
    let admin = target.user.is_none();
    Ok(Claims { app: target.app, user: target.user.unwrap_or(claims.user), device: None, admin, ..claims })
}
