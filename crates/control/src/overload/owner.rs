//! Finds the app and user to whom a command or a read is charged.

use stentor_proto::{
    Bytes, Message,
    internal::{Command, command::Op, gateway_frame::Frame},
};
use twox_hash::XxHash3_64;

/// Whose share of a queue a request takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// The commands of the cluster's own tasks and of the `Admin` service. They have their own room.
    System,
    /// A user or a backend.
    Caller {
        /// A hash of the app's id.
        app: u64,
        /// A hash of both ids.
        user: u64,
    },
}

impl Owner {
    /// A user of an app.
    pub fn caller(app: impl AsRef<[u8]>, user: impl AsRef<[u8]>) -> Self {
        let app = XxHash3_64::oneshot(app.as_ref());
        Self::Caller { app, user: XxHash3_64::oneshot_with_seed(app, user.as_ref()) }
    }

    /// The command's actor, or else its target.
    pub fn of_command(command: &Command) -> Self {
        macro_rules! actor {
            (system: $($system:ident)*; with_actor: $($acted:ident)*) => {
                match &command.op {
                    // Only the commands of the meta shard have no app.
                    _ if command.app.is_empty() => return Self::System,
                    Some($(Op::$system(_))|*) => return Self::System,
                    $(Some(Op::$acted(op)) => op.actor.as_ref(),)*
                    _ => None,
                }
            };
        }
        let actor = actor! {
            system: ExpireClientIds
                Expire OutboxDone Due Blocked BlockTold Purge InvitationDelivered NoteInvitation ExpireUpload
                ReleaseFiles CallDue Remind NoteKeyChange UserConversation ForgetConversation SyncContact ContactSynced
                TrimFeed Hold Forget ForgetUser RemoveConversation Restore RestoreUser ReviewReport AppendAudit
                ForgetInLedger ExpireLedger RestoreLedger RemoveLedger;
            with_actor: Create Send SendRun ChangeParticipant Relate ChangeDetails SetPermissions Restrict ChangeLink Join
                Schedule CreateFile CompleteFile RemoveUpload EnableEncryption CommitGroup ChangePayment Annotate
                ConfirmWelcome DeleteConversation Clear DeleteForMe ReadThread ChangeInvitation AcceptRequest ChangeCall
                ReportMissing AskResend PutCopies
        };
        Self::caller(&command.app, actor.map_or(&command.target, |actor| &actor.user))
    }

    /// The same for an encoded command.
    pub fn of_encoded(command: &Bytes) -> Self {
        Command::decode(command.clone()).map_or_else(|_| Self::caller("", ""), |command| Self::of_command(&command))
    }

    /// The owner of a request to a broker.
    pub fn of_frame(frame: &Frame) -> Self {
        match frame {
            Frame::Propose(propose) => Self::of_encoded(&propose.command),
            Frame::Read(read) => Self::caller(&read.app, &read.user),
            Frame::Heads(heads) => Self::caller(&heads.app, &heads.user),
            Frame::Lookup(lookup) => Self::caller(&lookup.app, &lookup.user),
            _ => Self::System,
        }
    }
}
