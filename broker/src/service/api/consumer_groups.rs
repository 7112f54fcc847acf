//! Changes an app's consumer groups, on any broker. Each attempt is a compare-and-set on the version of the app's
//! integrations. Even a refusal is written, unchanged, since only the write shows that this broker's copy was current.

use std::time::Duration;

use stentor_engine::{command, consumer_groups, rules::LEVEL_5};
use stentor_proto::{
    ids::AppId,
    internal::{ChangeGroup, GroupChanged},
    reason::Reason,
    v1::Refusal,
};
use tokio::time::timeout;

use super::{Api, meta};

const ATTEMPTS: usize = 16;
/// How long an attempt waits for a newer copy of the meta shard.
const CATCH_UP: Duration = Duration::from_millis(100);

impl Api {
    /// The caller has checked the admin's token.
    pub(crate) async fn commit_group(&self, change: ChangeGroup) -> Result<GroupChanged, Refusal> {
        self.handlers().check_level(LEVEL_5)?;
        let (app, mut views) = (AppId::from_field("app", &change.app)?, self.node.meta.watch());
        for _ in 0..ATTEMPTS {
            let view = views.borrow_and_update().clone().ok_or(Reason::Unavailable)?;
            let mut integrations = view.integrations.get(app.as_str().as_bytes()).cloned().unwrap_or_default();
            let group = consumer_groups::change(&mut integrations, &change);
            let version = integrations.version.saturating_add(1);
            integrations.version = version;
            match meta::write(&self.node, command::put_integrations(&app, integrations)).await {
                Err(refusal) if refusal.reason == Reason::WrongVersion.code() => {}
                written => return written.and(group).map(|group| GroupChanged { group, version }),
            }
            let _ = timeout(CATCH_UP, views.changed()).await;
        }
        Err(Reason::Overloaded.with("other calls keep changing the app's integrations"))
    }
}
