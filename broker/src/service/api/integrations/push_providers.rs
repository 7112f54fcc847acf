//! Reads and changes an app's credentials for Web Push, APNs and FCM, and its translations. No response
//! contains a private key.

use stentor_api::decisions::push::texts;
use stentor_engine::integrations::push::{GOOGLE_TOKEN_URL, providers};
use stentor_proto::{
    ids::AppId,
    reason::Reason,
    v1::{PushProviders, Refusal, SetPushProvidersRequest},
};

use crate::service::api::{Api, integrations};

pub(in crate::service::api) async fn get(api: &Api, app: &AppId) -> Result<PushProviders, Refusal> {
    Ok((api.node.services.push()?.describe)(&integrations::get(api, app).await?))
}

/// Checks all sections, and then stores them together.
pub(in crate::service::api) async fn set(
    api: &Api,
    app: &AppId,
    request: SetPushProvidersRequest,
) -> Result<PushProviders, Refusal> {
    let SetPushProvidersRequest { remove_apns, remove_fcm, .. } = request;
    for (name, is_both) in
        [("apns", request.apns.is_some() && remove_apns), ("fcm", request.fcm.is_some() && remove_fcm)]
    {
        if is_both {
            return Err(Reason::Malformed.with(format!("`{name}` and `remove_{name}` exclude each other")));
        }
    }
    let checks = api.node.services.push()?;
    let apns = request.apns.as_ref().map(checks.apns).transpose()?;
    let fcm = request.fcm.as_ref().map(checks.fcm).transpose()?;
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
        if let Some(set) = &request.vapid {
            all.vapid = Some((checks.vapid)(all.vapid.as_ref(), set)?);
        }
        providers::remove(&mut all.apns, &mut all.additional_apns, |id| remove_apns || id == request.remove_bundle_id);
        providers::remove(&mut all.fcm, &mut all.additional_fcm, |id| remove_fcm || id == request.remove_project_id);
        if let (Some(new), Some(set)) = (apns.clone(), &request.apns) {
            providers::put(&mut all.apns, &mut all.additional_apns, new, set.add)?;
        }
        if let (Some(mut new), Some(set)) = (fcm.clone(), &request.fcm) {
            // Rotating a key keeps the form of the messages.
            if let (None, Some(old)) = (set.data_only, providers::fcm(all, &new.project_id)) {
                new.data_only = old.data_only;
            }
            providers::put(&mut all.fcm, &mut all.additional_fcm, new, set.add)?;
        }
        texts::change(&mut all.push_texts, &request.translations)?;
        Ok((checks.describe)(all))
    })
    .await
}
