//! The parameters about privacy, access and money that Stentor cannot honour. A call that sets one is refused, since a bot
//! would otherwise rely on it.

use crate::{Error, Params};

const VISIBLE: &str = "every participant sees a message";
const PROVIDER: &str = "the app's payment provider gets only the prices";
const VOTERS: &str = "everybody who sees a poll can vote, and sees its totals";

/// Each name has the same meaning in all methods.
const REFUSED: &[(&str, &str)] = &[
    ("protect_content", "a reader can forward and save every message"),
    ("has_spoiler", "clients do not blur files"),
    ("ephemeral_message_parameters", VISIBLE),
    ("receiver_user_id", VISIBLE),
    ("direct_messages_topic_id", VISIBLE),
    ("business_connection_id", "a bot acts only in its own name"),
    ("actor_chat_id", "only users react"),
    ("suggested_post_parameters", "there are no suggested posts"),
    ("ip_address", "the address of a webhook comes from DNS"),
    ("hide_results_until_closes", VOTERS),
    ("members_only", VOTERS),
    ("country_codes", VOTERS),
    ("allow_adding_options", "only its author changes a poll"),
    ("max_tip_amount", PROVIDER),
    ("suggested_tip_amounts", PROVIDER),
    ("provider_data", PROVIDER),
    ("need_name", PROVIDER),
    ("need_phone_number", PROVIDER),
    ("need_email", PROVIDER),
    ("need_shipping_address", PROVIDER),
    ("send_phone_number_to_provider", PROVIDER),
    ("send_email_to_provider", PROVIDER),
    ("is_flexible", PROVIDER),
];

pub(crate) fn refused(name: &str, reason: &str) -> Error {
    Error::bad(format!("{name} is not supported: {reason}"))
}

/// Checks the parameters of a call, or the members of an `InputMedia`.
pub(crate) fn check(params: &Params) -> Result<(), Error> {
    REFUSED.iter().find(|(name, _)| params.is_set(name)).map_or(Ok(()), |(name, reason)| Err(refused(name, reason)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_option_is_refused_unless_it_has_its_default() {
        let check = |value| check(&Params::of(json!({"text": "hi", "protect_content": value})));
        for default in [json!(null), json!(false), json!("False"), json!(0), json!(""), json!([]), json!("{}")] {
            assert_eq!(check(default), Ok(()));
        }
        for set in [json!(true), json!("True"), json!(7), json!({"a": 1}), json!("[0]")] {
            assert!(check(set).unwrap_err().to_string().contains("protect_content is not supported"));
        }
    }
}
