//! Warnings for the user. Each is reported once; a dismissed one keeps its row, so that it does not return.

use super::Identity;
use crate::{
    Result,
    context::{Batch, Context, decode},
    ids,
    pb::{self, WarningKind},
    rows::WarningRow,
};

const PREFIX: &str = "w/";
/// A server can invent devices without end. Key changes are stored beyond this limit.
const MAX_WARNINGS: usize = 200;

impl Identity {
    /// Stores and reports a warning, unless that has been done.
    pub(crate) async fn warn(
        &self,
        context: &Context,
        kind: WarningKind,
        conversation: &str,
        user: &str,
        device: &str,
    ) -> Result<()> {
        let warning = new(context, kind, conversation, user, device);
        let _turn = self.pinning.lock().await;
        if context.get::<WarningRow>(&key(&warning)).await?.is_some() {
            return Ok(());
        }
        let mut batch = Batch::default();
        let mut rows = all(context).await?;
        rows.retain(|(_, warning)| warning.kind() != WarningKind::KeyChanged);
        if rows.len() >= MAX_WARNINGS
            && let Some((_, oldest)) = rows.iter().min_by_key(|(dismissed, warning)| (!dismissed, warning.time_ms))
        {
            batch.remove(key(oldest));
        }
        put(&mut batch, &warning);
        batch.write(context).await?;
        context.host.notify(pb::notice::Notice::Warning(warning));
        Ok(())
    }

    pub(crate) async fn list_warnings(
        &self,
        context: &Context,
        _: pb::ListWarningsRequest,
    ) -> Result<pb::ListWarningsResponse> {
        let mut warnings = Vec::from_iter(all(context).await?.into_iter().filter(|row| !row.0).map(|row| row.1));
        warnings.sort_by_key(|warning| warning.time_ms);
        Ok(pb::ListWarningsResponse { warnings })
    }

    pub(crate) async fn dismiss_warning(&self, context: &Context, warning: pb::Warning) -> Result<pb::Done> {
        let _turn = self.pinning.lock().await;
        let mut batch = Batch::default();
        if let Some(row) = context.get::<WarningRow>(&key(&warning)).await? {
            batch.put(key(&warning), &WarningRow { dismissed: true, ..row });
        }
        batch.write(context).await.map(|()| pb::Done {})
    }
}

pub(super) fn new(context: &Context, kind: WarningKind, conversation: &str, user: &str, device: &str) -> pb::Warning {
    let (conversation, user, device) = (conversation.into(), user.into(), device.into());
    pb::Warning { kind: kind.into(), conversation, user, device, time_ms: context.host.now_ms() }
}

/// Stores a warning, also if it has been dismissed before.
pub(super) fn put(batch: &mut Batch, warning: &pb::Warning) {
    batch.put(key(warning), &WarningRow { warning: Some(warning.clone()), dismissed: false });
}

/// Removes a warning about a user whose cause has gone.
pub(super) fn clear(context: &Context, batch: &mut Batch, kind: WarningKind, user: &str) {
    batch.remove(key(&new(context, kind, "", user, "")));
}

/// As [`clear`], with a write of its own if there is such a warning.
pub(crate) async fn withdraw(context: &Context, kind: WarningKind, user: &str) -> Result<()> {
    let (key, mut batch) = (key(&new(context, kind, "", user, "")), Batch::default());
    if context.get::<WarningRow>(&key).await?.is_some() {
        batch.remove(key);
    }
    batch.write(context).await
}

/// Each with whether it is dismissed.
async fn all(context: &Context) -> Result<Vec<(bool, pb::Warning)>> {
    let rows = context.list(PREFIX).await?.into_iter().map(|(key, value)| decode::<WarningRow>(&key, value));
    rows.map(|row| row.map(|row| (row.dismissed, row.warning.unwrap_or_default()))).collect()
}

fn key(warning: &pb::Warning) -> String {
    let kind = warning.kind.to_be_bytes();
    let parts = [&kind[..], warning.conversation.as_bytes(), warning.user.as_bytes(), warning.device.as_bytes()];
    format!("{PREFIX}{}", ids::hex(&ids::hash(&parts)))
}
