//! `stentor admin revoke`: invalidates tokens before they expire.

use serde_json::json;
use stentor_cli_core::{args::ContextArgs, event_line::moment, failure::Failure, output::Output};
use stentor_proto::{method::admin, v1::RevokeRequest};

use super::api;

/// Revokes the tokens of the context's user, or one token. An admin of his app asks for it.
pub(super) async fn run(mut context: ContextArgs, token: Option<String>, output: Output) -> Result<(), Failure> {
    let (user, device) = (context.user.take(), context.device.take());
    if user.is_none() && token.is_none() {
        return Err(Failure::misuse(
            "say whose tokens are revoked: --user U, --user U --device D, or --revoked-token T",
        ));
    }
    let api = api(&context)?;
    let [user, device, token] = [user, device, token].map(Option::unwrap_or_default);
    let asked = RevokeRequest { user, device, token };
    let answer = api.call::<admin::Revoke>(asked.clone()).await?;
    if output.json() {
        return output.value(&json!({ "until_ms": answer.until_ms }));
    }
    output.text(&match asked.token.as_str() {
        "" => format!("tokens that were issued until now are refused until {}", moment(answer.until_ms)),
        _ => "the token is refused".to_owned(),
    })
}
