//! An app's credentials for several bundle ids and Firebase projects, and the choice among them for a token.

use stentor_proto::{
    internal::{ApnsCredentials, FcmCredentials, Integrations},
    reason::Reason,
    v1::{PushProvider, PushToken, Refusal},
};

/// Credentials of one provider, besides the default ones.
const MAX_ADDITIONAL: usize = 15;

/// The credentials for one bundle id or project.
pub trait Credentials {
    /// The bundle id or project.
    fn id(&self) -> &str;
}

impl Credentials for ApnsCredentials {
    fn id(&self) -> &str {
        &self.topic
    }
}

impl Credentials for FcmCredentials {
    fn id(&self) -> &str {
        &self.project_id
    }
}

fn find<'a, T: Credentials>(default: Option<&'a T>, additional: &'a [T], id: &str) -> Option<&'a T> {
    if id.is_empty() { default } else { default.into_iter().chain(additional).find(|it| it.id() == id) }
}

/// The key for a bundle id; the default one if it is empty.
pub fn apns<'a>(all: &'a Integrations, bundle_id: &str) -> Option<&'a ApnsCredentials> {
    find(all.apns.as_ref(), &all.additional_apns, bundle_id)
}

/// The service account for a project; the default one if it is empty.
pub fn fcm<'a>(all: &'a Integrations, project_id: &str) -> Option<&'a FcmCredentials> {
    find(all.fcm.as_ref(), &all.additional_fcm, project_id)
}

/// Stores credentials. A known id is replaced in place, so that rotating one key never drops another. A new id replaces the
/// default, unless `add` is set.
pub fn put<T: Credentials>(default: &mut Option<T>, additional: &mut Vec<T>, new: T, add: bool) -> Result<(), Refusal> {
    let is_additional = additional.iter().any(|it| it.id() == new.id());
    let is_default = match default.as_ref() {
        Some(old) => old.id() == new.id() || !(add || is_additional),
        None => !add || additional.is_empty(),
    };
    additional.retain(|it| it.id() != new.id());
    if is_default {
        *default = Some(new);
    } else if additional.len() < MAX_ADDITIONAL {
        additional.insert(additional.partition_point(|it| it.id() < new.id()), new);
    } else {
        let message = format!("`add` exceeds the limit of {MAX_ADDITIONAL} additional credentials per provider");
        return Err(Reason::Malformed.with(message));
    }
    Ok(())
}

/// Removes the credentials with the chosen ids. No others become the default, since its tokens would not work with them.
pub fn remove<T: Credentials>(default: &mut Option<T>, additional: &mut Vec<T>, is_chosen: impl Fn(&str) -> bool) {
    default.take_if(|it| is_chosen(it.id()));
    additional.retain(|it| !is_chosen(it.id()));
}

/// Whether the app can send to this token.
pub fn is_configured(all: &Integrations, token: Option<&PushToken>) -> bool {
    token.is_some_and(|token| match token.provider() {
        PushProvider::Web => all.vapid.is_some(),
        PushProvider::Apns => apns(all, &token.bundle_id).is_some(),
        PushProvider::Fcm => fcm(all, &token.project_id).is_some(),
        PushProvider::Custom => !super::webhook_url(all).is_empty(),
        PushProvider::Unspecified => false,
    })
}

/// The part of a token that selects its credentials.
pub fn selector(token: &PushToken) -> PushToken {
    let (bundle_id, project_id) = (token.bundle_id.clone(), token.project_id.clone());
    PushToken { provider: token.provider, bundle_id, project_id, ..PushToken::default() }
}

/// Whether the app behind an FCM token shows notifications itself.
pub fn is_data_only(all: &Integrations, token: &PushToken) -> bool {
    token.data_only || fcm(all, &token.project_id).is_some_and(|it| it.data_only)
}

/// Whether a token can get a push that only withdraws a notification. A browser must show something after each push.
/// Android apps and push webhooks opt in, since older ones would show an empty notification.
pub fn accepts_clear(all: &Integrations, token: Option<&PushToken>) -> bool {
    token.is_some_and(|token| match token.provider() {
        PushProvider::Apns => true,
        PushProvider::Custom => token.data_only,
        PushProvider::Fcm => is_data_only(all, token),
        PushProvider::Web | PushProvider::Unspecified => false,
    })
}

/// Whether the push settings have fields that a broker of level 5 would drop.
pub fn needs_level_6(all: &Integrations) -> bool {
    !(all.additional_apns.is_empty() && all.additional_fcm.is_empty() && all.push_texts.is_empty())
        || all.fcm.as_ref().is_some_and(|it| it.data_only)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        command,
        rules::{LEVEL_5, LEVEL_6},
        samples::app,
    };

    /// Stores twice, as a retry does.
    fn set(all: &mut Integrations, project: &str, key: &str, add: bool) -> Result<(), Refusal> {
        let new = FcmCredentials { project_id: project.into(), key_id: key.into(), ..Default::default() };
        put(&mut all.fcm, &mut all.additional_fcm, new.clone(), add)?;
        let first = all.clone();
        put(&mut all.fcm, &mut all.additional_fcm, new, add)?;
        assert_eq!(*all, first);
        Ok(())
    }

    fn keys(all: &Integrations) -> [&str; 4] {
        ["", "a", "b", "c"].map(|id| fcm(all, id).map_or("-", |it| it.key_id.as_str()))
    }

    #[test]
    fn a_change_of_one_project_keeps_the_others() {
        let mut all = Integrations::default();
        for (project, key, add, expected, level) in [
            ("a", "1", true, ["1", "1", "-", "-"], LEVEL_5),
            ("b", "2", true, ["1", "1", "2", "-"], LEVEL_6),
            ("b", "3", false, ["1", "1", "3", "-"], LEVEL_6),
            ("a", "4", true, ["4", "4", "3", "-"], LEVEL_6),
            ("c", "5", false, ["5", "-", "3", "5"], LEVEL_6),
        ] {
            set(&mut all, project, key, add).unwrap();
            assert_eq!(keys(&all), expected);
            assert_eq!(command::since(&command::put_integrations(&app(), all.clone())), level);
        }
        remove(&mut all.fcm, &mut all.additional_fcm, |id| id == "c");
        set(&mut all, "b", "6", true).unwrap();
        assert_eq!(keys(&all), ["-", "-", "6", "-"]);
        set(&mut all, "b", "7", false).unwrap();
        assert_eq!((keys(&all), all.additional_fcm.len()), (["7", "-", "7", "-"], 0));
    }

    #[test]
    fn a_key_can_be_rotated_at_the_limit() {
        let mut all = Integrations::default();
        (0..=MAX_ADDITIONAL).for_each(|n| set(&mut all, &n.to_string(), "old", true).unwrap());
        assert_eq!(set(&mut all, "more", "new", true).unwrap_err().reason, "MALFORMED");
        set(&mut all, "3", "new", true).unwrap();
    }

    #[test]
    fn an_android_app_gets_a_clear_only_if_its_token_or_its_project_is_data_only() {
        let mut all = Integrations::default();
        ["a", "b"].into_iter().for_each(|project| set(&mut all, project, "1", true).unwrap());
        all.additional_fcm[0].data_only = true;
        for (project, data_only, expected) in [("", false, false), ("", true, true), ("b", false, true)] {
            let provider = PushProvider::Fcm.into();
            let token = PushToken { provider, project_id: project.into(), data_only, ..Default::default() };
            assert_eq!(accepts_clear(&all, Some(&token)), expected);
        }
    }
}
