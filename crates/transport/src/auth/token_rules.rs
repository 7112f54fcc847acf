//! The token rules of apps: their validation, and the lookup of an app by its issuer.

use std::{collections::BTreeMap, sync::Arc};

use stentor_proto::{
    internal::AppInfo,
    reason::Reason,
    text::quoted,
    v1::{Refusal, TokenRules},
};

/// The longest issuer, audience or claim name.
const MAX_TEXT_BYTES: usize = 256;
const MAX_AUDIENCES: usize = 16;

/// Checks the form of an app's rules.
pub fn validate(rules: &TokenRules) -> Result<(), Refusal> {
    text("issuer", &rules.issuer)?;
    Reason::Malformed.at_most("tokens.audiences", rules.audiences.len(), MAX_AUDIENCES, "entries")?;
    for audience in &rules.audiences {
        text("audiences", audience)?;
        if audience.is_empty() {
            return Err(invalid("audiences", audience, "names that are not empty"));
        }
    }
    let names = [
        ("userClaim", &rules.user_claim),
        ("deviceClaim", &rules.device_claim),
        ("deviceKindClaim", &rules.device_kind_claim),
    ];
    for (field, name) in names {
        text(field, name)?;
        if name.contains('=') {
            return Err(invalid(field, name, "a claim's name without `=`"));
        }
    }
    for (field, rule) in [("adminClaim", &rules.admin_claim), ("guestClaim", &rules.guest_claim)] {
        text(field, rule)?;
        if rule.split_once('=').is_some_and(|(name, value)| name.is_empty() || value.is_empty()) {
            return Err(invalid(field, rule, "`NAME` or `NAME=VALUE`"));
        }
    }
    if rules.admins == Some(false) && !rules.admin_claim.is_empty() {
        return Err(invalid("adminClaim", &rules.admin_claim, "none unless `admins` is true"));
    }
    Ok(())
}

fn text(field: &str, value: &str) -> Result<(), Refusal> {
    Reason::Malformed.at_most(&format!("tokens.{field}"), value.len(), MAX_TEXT_BYTES, "bytes")?;
    if value.trim() != value || value.chars().any(char::is_control) {
        return Err(invalid(field, value, "no control characters and no white space at its ends"));
    }
    Ok(())
}

fn invalid(field: &str, value: &str, expected: &str) -> Refusal {
    Reason::Malformed.invalid(&format!("tokens.{field}"), quoted(value), expected)
}

/// The rules of all apps.
#[derive(Debug, Default)]
pub(crate) struct RulesByApp {
    by_app: BTreeMap<String, Arc<TokenRules>>,
    default: Arc<TokenRules>,
    /// The apps of each issuer. Where the brokers' configuration gives an issuer to an app, no other app is listed.
    by_issuer: BTreeMap<String, Vec<String>>,
}

impl RulesByApp {
    pub(crate) fn new(apps: &[AppInfo]) -> Self {
        let entry = |app: &AppInfo| Some((app.app.clone(), Arc::new(app.config.as_ref()?.tokens.clone()?)));
        let by_app: BTreeMap<String, Arc<TokenRules>> = apps.iter().filter_map(entry).collect();
        let mut by_issuer: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (app, rules) in by_app.iter().filter(|(_, rules)| !rules.issuer.is_empty()) {
            by_issuer.entry(rules.issuer.clone()).or_default().push(app.clone());
        }
        let is_configured = |app: &String| by_app.get(app).is_some_and(|rules| rules.configured);
        for sharing in by_issuer.values_mut().filter(|sharing| sharing.iter().any(is_configured)) {
            sharing.retain(is_configured);
        }
        Self { by_app, default: Arc::default(), by_issuer }
    }

    pub(crate) fn of(&self, app: &str) -> &Arc<TokenRules> {
        self.by_app.get(app).unwrap_or(&self.default)
    }

    pub(crate) fn apps_of(&self, issuer: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.by_issuer.get(issuer).into_iter().flatten().map(String::as_str)
    }
}
