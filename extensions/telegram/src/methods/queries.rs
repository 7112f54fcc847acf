//! Answers the press of a button and the checkout of an invoice.

use serde_json::Value;
use stentor_content::text::prefix;
use stentor_proto::{
    method::{bots, payments},
    reason::Reason,
    v1::{BotAnswerRequest, ConfirmCheckoutRequest},
};

use crate::{Call, Error, ids};

const BAD_QUERY: &str = "query is too old and response timeout expired or query ID is invalid";
const MAX_REFUSAL_BYTES: usize = 256;

pub(super) async fn answer_press(call: &Call<'_>) -> Result<Value, Error> {
    let params = &call.params;
    let [conversation, user, update] =
        ids::unpack(&params.text("callback_query_id")).ok_or_else(|| Error::bad(BAD_QUERY))?;
    let update = update.parse().map_err(|_| Error::bad(BAD_QUERY))?;
    let (text, alert, url) = (params.text("text"), params.flag("show_alert"), params.text("url"));
    call.api::<bots::Answer>(BotAnswerRequest { conversation, user, update, text, alert, url }).await?;
    Ok(true.into())
}

pub(super) async fn answer_checkout(call: &Call<'_>) -> Result<Value, Error> {
    let params = &call.params;
    let [conversation, payment] =
        ids::unpack(&params.text("pre_checkout_query_id")).ok_or_else(|| Error::bad(BAD_QUERY))?;
    let refusal = if params.flag("ok") { String::new() } else { params.required("error_message")? };
    let refusal = prefix(&refusal, MAX_REFUSAL_BYTES).to_owned();
    let confirmed = call.api::<payments::Confirm>(ConfirmCheckoutRequest { conversation, payment, refusal }).await;
    confirmed.map_err(|error| error.or_if(Reason::UnknownPayment, 400, BAD_QUERY))?;
    Ok(true.into())
}
