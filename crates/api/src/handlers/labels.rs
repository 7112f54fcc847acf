//! Applies word filters to the texts that are not messages: names, titles, ids that users choose, and the values of fields.
//! These are refused for a word of any filter, and never masked. `tests/policy/paths.txt` lists every path.

use std::collections::{BTreeMap, BTreeSet};

use stentor_content::buttons::MENU;
use stentor_proto::{
    ids::UserId,
    v1::{Details, Profile, Refusal},
};
use stentor_transport::token::Claims;

use super::Handlers;

/// The longest label, which is a description.
const MAX_LABEL_BYTES: usize = 4 * 1024;

impl Handlers {
    /// Checks short texts, each with the name of its field.
    pub(super) fn check_labels(&self, claims: &Claims, labels: &[(&str, &str)]) -> Result<(), Refusal> {
        let Some(checks) = self.checks(claims) else { return Ok(()) };
        // A longer one is refused for its length.
        let mut short = labels.iter().filter(|(_, text)| text.len() <= MAX_LABEL_BYTES);
        short.try_for_each(|(field, text)| checks.check_label(field, text))
    }

    pub(super) async fn check_details(&self, claims: &Claims, details: Option<&Details>) -> Result<(), Refusal> {
        let Some(details) = details else { return Ok(()) };
        let labels = [
            ("details.title", details.title()),
            ("details.description", details.description()),
            ("details.picture", details.picture()),
        ];
        self.check_labels(claims, &labels)?;
        self.check_values(claims, "details.fields", &details.fields).await?;
        self.check_values(claims, "details.conversations", &details.conversations).await
    }

    pub(super) async fn check_profile(&self, claims: &Claims, profile: &Profile) -> Result<(), Refusal> {
        self.check_labels(claims, &[("profile.name", profile.name()), ("profile.picture", profile.picture())])?;
        self.check_values(claims, "profile.fields", &profile.fields).await
    }

    /// The keys are not checked: they belong to the app's schema, which can have a field such as `sex`.
    async fn check_values(
        &self,
        claims: &Claims,
        field: &'static str,
        map: &BTreeMap<String, String>,
    ) -> Result<(), Refusal> {
        let Some(checks) = self.checks(claims).filter(|_| !map.is_empty()) else { return Ok(()) };
        // Clients parse this value, so its escapes must not hide a word.
        if let Some(menu) = map.get(MENU).filter(|menu| menu.len() <= MAX_LABEL_BYTES) {
            checks.check_json(field, menu)?;
        }
        // With white space between two values, they could match as a phrase.
        let text = map.values().map(String::as_str).collect::<Vec<_>>().join("|");
        Box::pin(checks.check_text(&crate::queue_owner(claims), field, text)).await
    }

    /// Checks the ids of users who are added to a conversation. Any text can be added as a user, and clients then show it.
    /// A real user passes with any id.
    pub(super) async fn check_added(&self, claims: &Claims, field: &str, users: &[String]) -> Result<(), Refusal> {
        let Some(checks) = self.checks(claims) else { return Ok(()) };
        // An invalid id is refused with the command.
        let ids = users.iter().filter_map(|user| UserId::new(user).ok());
        let listed: BTreeSet<UserId> = ids.filter(|user| checks.has_word(user.as_str())).collect();
        for user in listed {
            if !Box::pin(self.is_known(&claims.app, &user)).await? {
                checks.check_label(field, user.as_str())?;
            }
        }
        Ok(())
    }
}
