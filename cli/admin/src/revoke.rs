//! `stentor admin revoke`: invalidates tokens before they expire.

use std::time::Duration;

use serde_json::json;
use stentor_cli_core::{args::ContextArgs, event_line::moment, failure::Failure, output::Output};
use stentor_proto::{
    ids::{DeviceId, UserId},
    method::admin,
    reason::Reason,
    v1::{InspectUserRequest, RevokeRequest},
};
use stentor_transport::for_app::{claimed_app, claimed_issuer};

use crate::{erase::unknown_user, scope::Scope};

/// A revocation needs the meta shard only, so it does not wait long for the user's shard.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

/// Revokes the tokens of the context's user, or one token.
pub(super) async fn run(
    mut context: ContextArgs,
    for_app: Option<&str>,
    token: Option<String>,
    dry_run: bool,
    output: Output,
) -> Result<(), Failure> {
    let (user, device) = (context.user.take(), context.device.take());
    if user.is_none() && token.is_none() {
        return Err(Failure::misuse(
            "say whose tokens are revoked: --user U, --user U --device D, or --revoked-token T",
        ));
    }
    let scope = Scope::open(&context, for_app, output).await?;
    let [user, device, token] = [user, device, token].map(Option::unwrap_or_default);
    let request = RevokeRequest { user, device, token, ..Default::default() };
    let (app, tokens) = (scope.app.as_str(), tokens(&scope, &request));
    if dry_run {
        check(&scope, &request)?;
        let known = is_known(&scope, &request, output).await;
        let text = format!("would revoke {tokens}, and close their connections");
        return output.result(&json!({ "app": app, "dry_run": true, "known": known }), &text);
    }
    let until_ms = scope.api.call::<admin::Revoke>(request.clone()).await?.until_ms;
    output.news(&format!("revoked {tokens}"));
    let known = is_known(&scope, &request, output).await;
    let text = match request.token.as_str() {
        "" => format!("tokens that were issued until now are refused until {}", moment(until_ms)),
        _ => "the token is refused".to_owned(),
    };
    output.result(&json!({ "app": app, "until_ms": until_ms, "known": known }), &text)
}

fn tokens(scope: &Scope, RevokeRequest { user, device, token, .. }: &RevokeRequest) -> String {
    let tokens = match (token.is_empty(), device.is_empty()) {
        (false, _) => "one token".to_owned(),
        (true, true) => format!("all tokens issued so far to `{user}`"),
        (true, false) => format!("all tokens issued so far to the device `{device}` of `{user}`"),
    };
    format!("{tokens} in the app `{}`", scope.app)
}

/// The broker's checks that a dry run can make without it.
fn check(scope: &Scope, RevokeRequest { user, device, token, .. }: &RevokeRequest) -> Result<(), Failure> {
    if !token.is_empty() {
        let wrong = || Reason::WrongApp.with(format!("the token does not belong to the app `{}`", scope.app));
        // Only the cluster knows the app of a provider's token.
        let fits = claimed_app(token).map_or_else(|| claimed_issuer(token).is_some(), |app| app == scope.app);
        return if fits { Ok(()) } else { Err(Failure::Refused(wrong())) };
    }
    UserId::check_field("user", user.as_bytes()).map_err(Failure::Refused)?;
    if !device.is_empty() {
        DeviceId::check_field("device", device.as_bytes()).map_err(Failure::Refused)?;
    }
    Ok(())
}

/// Whether the app knows the user and the device; it warns if not. `None`: no user is named, or the lookup failed.
async fn is_known(scope: &Scope, RevokeRequest { user, device, .. }: &RevokeRequest, output: Output) -> Option<bool> {
    if user.is_empty() {
        return None;
    }
    let lookup = scope.api.call::<admin::InspectUser>(InspectUserRequest { user: user.clone(), ..Default::default() });
    let Ok(Ok(found)) = tokio::time::timeout(LOOKUP_TIMEOUT, lookup).await else {
        output.news(&format!("warning: cannot check whether the app `{}` has a user `{user}`", scope.app));
        return None;
    };
    let mut devices = found.devices.iter().filter_map(|session| session.device.as_ref());
    let warning = if found.devices.is_empty() && found.conversations.is_empty() && found.next.is_empty() {
        unknown_user(scope, user)
    } else if !device.is_empty() && !devices.any(|known| known.device == *device) {
        format!("warning: no device `{device}` of `{user}` has connected to the app `{}`", scope.app)
    } else {
        return Some(true);
    };
    output.news(&warning);
    Some(false)
}
