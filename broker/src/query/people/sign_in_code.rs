//! Reads the encrypted token of a one-time sign-in code. The command that follows decides who gets it.

use stentor_api::Handlers;
use stentor_engine::{rows::Row, user::sign_in_code::codes_key};
use stentor_proto::{
    internal::SignInCode,
    reason::Reason,
    v1::{RedeemSignInCodeRequest, RedeemSignInCodeResponse},
};
use stentor_transport::sign_in_code::to_text;

use crate::query::{Context, Query, access::Caller, reader::NotRead};

/// The API sends hashes in `code` and `client_id`, in the name of the code's user, and gets ciphertext in `token`.
impl Query for RedeemSignInCodeRequest {
    type Response = RedeemSignInCodeResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, Caller(user): Caller) -> Result<Self::Response, NotRead> {
        let Some(Row::SignInCodes(row)) = cx.hosted.reader.row(&codes_key(&user)).await? else {
            return Err(Reason::UnknownCode.into());
        };
        let is_free = |it: &SignInCode| it.redeemer.is_empty() || to_text(&it.redeemer) == self.client_id;
        let found =
            row.codes.iter().find(|it| to_text(&it.hash) == self.code && it.expires_ms > cx.now.0 && is_free(it));
        let found = found.ok_or(Reason::UnknownCode)?;
        let mark = if found.redeemer.is_empty() { "" } else { Handlers::REDEEMED };
        Ok(RedeemSignInCodeResponse { token: format!("{mark}{}", to_text(&found.sealed_token)) })
    }
}
