//! Sessions with the device's encryption keys: their start, the history archive, resends and the warnings at their end.

use std::{path::PathBuf, time::Duration};

use stentor_client::{
    Client, ConversationId, History,
    encryption::{Status, WarningKind},
};

use super::{Connected, Need, builder, failure, patiently, unless_refused};
use crate::{context::SessionContext, event_line::encryption, failure::Failure, output::Output, text::one_line};

/// How long a command waits for the archive.
const ARCHIVE_WAIT: Duration = Duration::from_secs(30);
/// How long it waits for resends. The next command continues them.
const RESEND_WAIT: Duration = Duration::from_secs(10);

/// What a session has used its keys for.
#[derive(Default)]
pub(super) struct Use {
    /// The encrypted conversations of the [`Need`].
    encrypted: Vec<ConversationId>,
    is_approved: bool,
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
        if self.is_approved {
            sync_resends(client, output).await;
            for conversation in &self.encrypted {
                for waiting in client.keys().waiting(conversation).await.unwrap_or_default() {
                    output.news(&one_line(&encryption::waiting(&waiting)));
                }
            }
        }
        for warning in client.keys().warnings().await.unwrap_or_default() {
            output.notice(&format!("warning: {}", one_line(&encryption::warning(&warning))));
            if warning.kind() == WarningKind::ResendAsked {
                let user = one_line(&warning.user);
                output.notice(&format!("`stentor encryption verify {user} --accept --resend` sends them"));
            }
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
        keys.is_approved = status.approved;
        load_history(&client, &status, output).await;
        if status.approved {
            sync_resends(&client, output).await;
        } else {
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

/// Asks for missing messages, fetches their copies, and serves other devices. The SDK does that in the background too.
pub async fn sync_resends(client: &Client, output: Output) {
    if !matches!(tokio::time::timeout(RESEND_WAIT, client.keys().sync_resends()).await, Ok(Ok(()))) {
        output.notice("some messages are still to be sent again; `stentor encryption sync` continues");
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
