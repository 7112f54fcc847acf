//! Lets the operator's admin token act on another app. The right comes from a key in the configured source, never
//! from the app's name alone: any admin can create an app of any free name.

use stentor_proto::{reason::Reason, text::quoted, v1::Refusal};
use stentor_transport::{
    for_app::{ForApp, OPERATOR_APP},
    token::{Claims, Keys},
};

/// Checks that a verified caller may act on another app. `has_operator_key`: a key that this broker has read from
/// the configured source has signed the token.
pub(super) fn may_act_for(
    has_operator_key: bool,
    keys: &Keys,
    claims: &Claims,
    target: &ForApp,
) -> Result<(), Refusal> {
    if !claims.admin {
        return Err(Reason::AdminOnly.refusal());
    }
    if claims.app.as_str() != OPERATOR_APP || !has_operator_key {
        return Err(Reason::WrongApp.with(format!(
            "only an admin of the app `{OPERATOR_APP}` may act on another app, and only with a key that the broker has \
             read from the source in `[[apps]]` of its configuration"
        )));
    }
    if !keys.has_app(&target.app) {
        return Err(Reason::WrongApp.with(format!("the cluster has no app {}", quoted(target.app.as_str()))));
    }
    Ok(())
}
