//! Edits, deletions, reactions and files that wait in the outbox, in order with the messages.

use std::sync::Arc;

use stentor_client::{self as sdk, store::MessageChange as Queued};

use crate::{
    client::{Core, NativeClient, conversation_id},
    error::{Failure, Result, signed},
    event::{Event, Reaction},
    files::Upload,
    messages::{Message, Outgoing, PendingSend, client_id_of, seq},
    runtime,
};

/// A change of an earlier message.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Enum)]
#[allow(clippy::large_enum_variant, reason = "UniFFI has no boxes")]
pub enum MessageChange {
    /// Replaces the content, the entities and the fields.
    Edit {
        message: Message,
    },
    Delete,
    React {
        reaction: String,
    },
    Unreact {
        reaction: String,
    },
}

/// A change in the outbox.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct PendingChange {
    pub conversation: String,
    pub client_id: String,
    pub seq: i64,
    pub change: MessageChange,
    /// It is unset while the client keeps trying. A failed change stays until it is cancelled.
    pub failure: Option<Failure>,
}

/// A file that is uploaded when its message has its turn. It must stay at `path` until then.
#[derive(Debug, Clone, uniffi::Record)]
pub struct LocalFile {
    pub path: String,
    pub upload: Upload,
}

#[derive(Debug, Clone)]
pub(crate) struct Outbox {
    pub(crate) sends: Vec<PendingSend>,
    pub(crate) changes: Vec<PendingChange>,
}

impl PendingChange {
    fn of(pending: sdk::store::PendingChange) -> Option<Self> {
        let change = match pending.change {
            Queued::Edit(content, entities, fields) => {
                let (options, mut extras) =
                    (sdk::SendOptions { entities, ..Default::default() }, sdk::Extras::default());
                extras.fields = fields;
                let edit =
                    PendingSend::new(&pending.conversation, Outgoing(content, options, extras), Vec::new(), None);
                MessageChange::Edit { message: edit.message }
            }
            Queued::Delete => MessageChange::Delete,
            Queued::React(reaction) => MessageChange::React { reaction },
            Queued::Unreact(reaction) => MessageChange::Unreact { reaction },
            _ => return None,
        };
        let (conversation, client_id) = (pending.conversation.to_string(), pending.client_id.to_string());
        Some(Self {
            conversation,
            client_id,
            seq: signed(pending.seq.0),
            change,
            failure: pending.failure.map(Into::into),
        })
    }

    /// Shows its effect before the server has it. Applying it to an event that already has it changes nothing.
    pub(crate) fn apply(&self, events: &mut [Event]) {
        let Some(event) = events.iter_mut().find(|event| event.seq == self.seq && !event.deleted) else { return };
        match &self.change {
            MessageChange::Edit { message } => {
                (event.text, event.entities) = (message.text.clone(), message.entities.clone());
                (event.body, event.fields, event.edited) = (message.body.clone(), message.fields.clone(), true);
            }
            MessageChange::Delete => {
                let Event { seq, kind, sender, client_id, time_ms, reply_to, replies, .. } = std::mem::take(event);
                *event = Event {
                    seq,
                    kind,
                    sender,
                    client_id,
                    time_ms,
                    reply_to,
                    replies,
                    deleted: true,
                    ..Event::default()
                };
            }
            MessageChange::React { reaction } => set_own(&mut event.reactions, reaction, true),
            MessageChange::Unreact { reaction } => set_own(&mut event.reactions, reaction, false),
        }
    }
}

fn set_own(reactions: &mut Vec<Reaction>, name: &str, own: bool) {
    if !reactions.iter().any(|it| it.name == name) {
        reactions.push(Reaction { name: name.into(), count: 0, own: false });
    }
    for reaction in reactions.iter_mut().filter(|it| it.name == name && it.own != own) {
        (reaction.count, reaction.own) = (reaction.count.saturating_add(if own { 1 } else { -1 }), own);
    }
    reactions.retain(|it| it.count > 0);
}

impl Core {
    /// The outbox; during a pause, as it was before.
    pub(crate) fn outbox_now(&self) -> Outbox {
        let current = self.current.borrow();
        current.paused.clone().unwrap_or_else(|| Outbox {
            sends: current.client.pending_sends().into_iter().map(Into::into).collect(),
            changes: current.client.pending_changes().into_iter().filter_map(PendingChange::of).collect(),
        })
    }
}

#[uniffi::export]
impl NativeClient {
    pub async fn enqueue_change(&self, conversation: String, seq: i64, change: MessageChange) -> Result<String> {
        let (core, id, seq) = (Arc::clone(self.core()), conversation_id(&conversation)?, self::seq(seq)?);
        core.check_open()?;
        let change = match change {
            MessageChange::Edit { message } => {
                let Outgoing(content, options, extras) = message.try_into()?;
                Queued::Edit(content, options.entities, extras.fields)
            }
            MessageChange::Delete => Queued::Delete,
            MessageChange::React { reaction } => Queued::React(reaction),
            MessageChange::Unreact { reaction } => Queued::Unreact(reaction),
        };
        runtime::finish(async move {
            let handle = core.client().enqueue_change(&id, seq, change).await?;
            core.outbox.send_modify(|_| ());
            Ok(client_id_of(&handle))
        })
        .await
    }

    pub async fn enqueue_with_files(
        &self,
        conversation: String,
        message: Message,
        files: Vec<LocalFile>,
    ) -> Result<String> {
        let files = files.into_iter().map(|file| Ok(sdk::store::LocalFile::new(file.path, file.upload.checked()?)));
        let (id, files) = (conversation_id(&conversation)?, files.collect::<Result<_>>()?);
        Ok(client_id_of(&self.core().enqueue(id, message.try_into()?, files).await?))
    }

    pub async fn pending_changes(&self) -> Result<Vec<PendingChange>> {
        let changes =
            |client: sdk::Client| client.pending_changes().into_iter().filter_map(PendingChange::of).collect();
        self.run(|client| async move { Ok(changes(client)) }).await
    }
}
