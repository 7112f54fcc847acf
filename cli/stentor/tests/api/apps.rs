//! Tests creating apps and changing their keys through a gateway while the cluster runs.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use stentor_proto::ids::{AppId, UserId};
use stentor_transport::token::{self, Claims};

use super::ways::{Way, until};
use crate::support::processes::Processes;

pub(super) fn token_of(private_key: &str, kid: &str, admin: bool) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let expires_s = (now + Duration::from_secs(3_600)).as_secs();
    let (app, user) = (AppId::new("shop").unwrap(), UserId::new("eve").unwrap());
    token::mint(private_key, kid, &Claims { app, user, device: None, admin, expires_s }).unwrap()
}

pub(super) fn put(kid: &str, public_key: &str) -> Value {
    json!({ "app": { "app": "shop", "keys": [{ "kid": kid, "algorithm": "EdDSA", "publicKeyPem": public_key }] } })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_app_comes_and_changes_its_keys_while_the_cluster_runs() {
    let cluster = Processes::up(1, 2);
    let channel = cluster.channel("gateway-1");
    let caller = |token: String| Way::Http(channel.clone(), token);
    let (first, first_public) = token::generate_key().unwrap();
    let (second, second_public) = token::generate_key().unwrap();
    let refused = |reason: &str| Err(reason.to_owned());

    let nobody = caller(cluster.token("ann", "phone"));
    assert_eq!(nobody.call("Admin/PutApp", &put("k1", &first_public)).await, refused("ADMIN_ONLY"));
    let operator = caller(cluster.admin_token());
    assert_eq!(operator.call("Admin/PutApp", &put("k1", "no key")).await, refused("MALFORMED"));
    for attempt in ["the first", "a repeat"] {
        assert_eq!(operator.call("Admin/PutApp", &put("k1", &first_public)).await, Ok(json!({})), "{attempt}");
    }

    let eve = caller(token_of(&first, "k1", true));
    until(&eve, "Conversations/List", json!({}), Result::is_ok).await.unwrap();
    assert_eq!(operator.call("Admin/PutApp", &put("k2", &second_public)).await, refused("WRONG_APP"));
    assert_eq!(eve.call("Admin/PutApp", &put("k2", &second_public)).await, Ok(json!({})));
    until(&eve, "Conversations/List", json!({}), |answer| *answer == refused("UNAUTHENTICATED")).await.unwrap_err();
    until(&caller(token_of(&second, "k2", false)), "Conversations/List", json!({}), Result::is_ok).await.unwrap();
    let apps = operator.call("Admin/ListApps", &json!({})).await.unwrap();
    let shop = apps["apps"].as_array().unwrap().iter().find(|app| app["app"] == "shop").unwrap();
    assert_eq!(shop["keys"][0]["kid"], "k2");
}
