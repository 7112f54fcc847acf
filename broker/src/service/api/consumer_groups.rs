//! Changes an app's consumer groups, on any broker.

use stentor_engine::{consumer_groups, rules::LEVEL_5};
use stentor_proto::{
    ids::AppId,
    internal::{ChangeGroup, GroupChanged},
    v1::Refusal,
};

use super::{Api, integrations};

impl Api {
    /// The caller has checked the admin's token.
    pub(crate) async fn commit_group(&self, change: ChangeGroup) -> Result<GroupChanged, Refusal> {
        self.handlers().check_level(LEVEL_5)?;
        let app = AppId::from_field("app", &change.app)?;
        let changed = integrations::change_anywhere(self, &app, |all| consumer_groups::change(all, &change)).await;
        changed.map(|(group, version)| GroupChanged { group, version })
    }
}
