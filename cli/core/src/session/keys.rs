//! Sessions with the device's encryption keys: their start, the history archive and the warnings at their end.

use std::{path::PathBuf, time::Duration};

use stentor_client::{Client, ConversationId, History, encryption::Status};

use super::{Connected, Need, builder, failure, patiently, unless_refused};
use crate::{context::SessionContext, event_line::encryption, failure::Failure, output::Output, text::one_line};

/// How long a command waits for the archive.
const ARCHIVE_WAIT: Duration = Duration::from_secs(30);

/// What a session has used its keys for.
#[derive(Default)]
pub(super) struct Use {
    /// The encrypted conversations of the [`Need`].
    encrypted: Vec<ConversationId>,
    has_archive: bool,
    /// `None` unless there are such conversations.
    output: Option<Output>,
}

impl Use {
    pub(super) async fn finish(&self, client: &Client) {
        let Some(output) = self.output else { return };
        if self.has_archive {
            for conversation in &self.encrypted {
                // The device's own messages join its history when it reads them back.
                let _ = client.history(conversation, History::last(1).linearizable()).await;
            }
            sync_archive(client, output).await;
        }
        for warning in client.keys().warnings().await.unwrap_or_default() {
            output.notice(&format!("warning: {}", one_line(&encryption::warning(&warning))));
        }
    }
}

/// Connects with the key store. If a conversation is encrypted, it publishes the device's keys before the command can end.
pub(super) async fn connect(
    context: SessionContext,
    window: usize,
    store: Option<PathBuf>,
    need: Need<'_>,
    output: Output,
) -> Result<Connected, Failure> {
    let store = store.ok_or_else(|| Failure::misuse("say where the device's keys are kept: --key-store FILE"))?;
    let client = patiently(builder(&context, window)?.key_store(store).encryption(), &context.gateways, output).await?;
    let conversations = match &need {
        Need::For(conversations) => conversations,
        Need::Always(conversation) => conversation.as_slice(),
        Need::Never | Need::Direct(_) | Need::IfPolicy => &[],
    };
    let mut keys = Use::default();
    for conversation in conversations {
        if unless_refused(client.keys().is_encrypted(conversation).await)? {
            keys.encrypted.push((*conversation).clone());
        }
    }
    let is_encrypted = !keys.encrypted.is_empty();
    if is_encrypted {
        let status = client.keys().status().await.map_err(failure)?;
        (keys.has_archive, keys.output) = (status.approved && status.has_recovery_key, Some(output));
        load_history(&client, &status, output).await;
        if !status.approved {
            output.news(&awaits_approval(client.identity().map_or("", |me| me.device.as_str()), &status));
        }
    }
    Ok(Connected { client, has_keys: true, is_encrypted, keys, _held: context.held })
}

/// Loads what the user's other devices have passed to this one. The SDK does that in the background, which a command does not wait for.
pub async fn load_history(client: &Client, status: &Status, output: Output) {
    if status.approved && (status.devices.len() > 1 || status.has_recovery_key) {
        sync_archive(client, output).await;
    }
}

async fn sync_archive(client: &Client, output: Output) {
    if !matches!(tokio::time::timeout(ARCHIVE_WAIT, client.keys().sync_archive()).await, Ok(Ok(()))) {
        output.notice("the history archive is not up to date; `stentor encryption sync` tries again");
    }
}

/// What a device that is not approved tells its user.
pub fn awaits_approval(device: &str, status: &Status) -> String {
    let code = &status.approval_code;
    format!(
        "{device} awaits approval: run `stentor encryption approve {code}` as another device, or `stentor encryption recover`"
    )
}
