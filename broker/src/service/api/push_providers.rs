//! Reads and changes an app's credentials for Web Push, APNs and FCM. No response contains a private key.

use stentor_engine::push::GOOGLE_TOKEN_URL;
use stentor_proto::{
    ids::AppId,
    reason::Reason,
    v1::{PushProviders, Refusal, SetPushProvidersRequest},
};

use super::{Api, integrations};

pub(super) async fn get(api: &Api, app: &AppId) -> Result<PushProviders, Refusal> {
    Ok((api.node.services.push()?.describe)(&integrations::get(api, app).await?))
}

/// Checks all sections, and then stores them together.
pub(super) async fn set(api: &Api, app: &AppId, request: SetPushProvidersRequest) -> Result<PushProviders, Refusal> {
    let SetPushProvidersRequest { vapid, apns, fcm, remove_apns, remove_fcm } = request;
    for (name, is_both) in [("apns", apns.is_some() && remove_apns), ("fcm", fcm.is_some() && remove_fcm)] {
        if is_both {
            return Err(Reason::Malformed.with(format!("`{name}` and `remove_{name}` exclude each other")));
        }
    }
    let checks = api.node.services.push()?;
    let apns = apns.as_ref().map(checks.apns).transpose()?;
    let fcm = fcm.as_ref().map(checks.fcm).transpose()?;
    let urls = [
        ("apns.url", apns.as_ref().map(|apns| apns.url.as_str())),
        ("fcm.url", fcm.as_ref().map(|fcm| fcm.url.as_str())),
        ("fcm.service_account.token_uri", fcm.as_ref().map(|fcm| fcm.token_url.as_str())),
    ];
    for (field, url) in urls {
        if let Some(url) = url.filter(|url| !url.is_empty() && *url != GOOGLE_TOKEN_URL) {
            api.node.services.outbound.check(field, url).await?;
        }
    }
    integrations::change(api, app, |all| {
        if let Some(set) = &vapid {
            all.vapid = Some((checks.vapid)(all.vapid.as_ref(), set)?);
        }
        if apns.is_some() || remove_apns {
            all.apns.clone_from(&apns);
        }
        if fcm.is_some() || remove_fcm {
            all.fcm.clone_from(&fcm);
        }
        Ok((checks.describe)(all))
    })
    .await
}
