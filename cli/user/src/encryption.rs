//! `stentor encryption`: the keys of the acting device, approval, recovery, safety numbers and warnings.

use std::{io::IsTerminal, ops::RangeInclusive, time::Duration};

use clap::Subcommand;
use serde_json::{Value, json};
use stentor_cli_core::{
    args::{ContextArgs, InArgs, duration},
    event_line::{encryption as words, moment, short},
    failure::Failure,
    output::Output,
    session::{self, Need, failure},
    text::one_line,
};
use stentor_client::{
    Client, ConversationId, UserId,
    encryption::{Member, SafetyNumber, Status, WarningKind},
};
use tokio::time::Instant;

/// How often `status --wait` asks.
const POLL: Duration = Duration::from_millis(500);

/// What to do with keys.
#[derive(Debug, Subcommand)]
pub enum EncryptionVerb {
    /// Show whether this device is approved; the first use creates its keys
    Status {
        #[command(flatten)]
        context: ContextArgs,
        /// Wait this long for another device to approve it, such as 5m
        #[arg(long, value_name = "TIME", value_parser = duration)]
        wait: Option<Duration>,
    },
    /// Approve another device of the user, and pass the history to it
    Approve {
        #[command(flatten)]
        context: ContextArgs,
        /// The code that the other device shows
        #[arg(required = true)]
        code: Vec<String>,
    },
    /// Print a new recovery key, which replaces the previous one
    RecoveryKey(ContextArgs),
    /// Approve this device with the recovery key from the standard input, and load the history
    Recover(ContextArgs),
    /// Update the encrypted history archive, and exchange missing messages with other devices
    Sync(ContextArgs),
    /// Replace the user key after a theft or the loss of all devices
    ReplaceKey {
        #[command(flatten)]
        context: ContextArgs,
        /// Confirm that other devices need approval again, and that the recovery key and the archive are lost
        #[arg(long, required = true)]
        yes: bool,
    },
    /// Print the number to compare with another user
    SafetyNumber {
        #[command(flatten)]
        context: ContextArgs,
        /// The other user
        #[arg(value_name = "USER")]
        of: String,
    },
    /// Mark a user as verified, if the safety number that the user has told you is right
    Verify {
        #[command(flatten)]
        context: ContextArgs,
        /// The other user
        #[arg(value_name = "USER")]
        of: String,
        /// The 60 digits
        #[arg(required_unless_present = "accept", conflicts_with = "accept")]
        number: Vec<String>,
        /// Accept the user's present key without verifying it
        #[arg(long)]
        accept: bool,
        /// Also let this key get your earlier messages to the user
        #[arg(long)]
        resend: bool,
    },
    /// List the participants who cannot read some messages yet
    Waiting(InArgs),
    /// List the devices that can decrypt a conversation
    Members(InArgs),
    /// Start a new group of keys in a conversation
    Reset(InArgs),
    /// List the warnings about keys and devices
    Warnings {
        #[command(flatten)]
        context: ContextArgs,
        /// Remove them afterwards
        #[arg(long)]
        dismiss: bool,
    },
}

impl EncryptionVerb {
    fn context(&self) -> &ContextArgs {
        match self {
            Self::Status { context, .. }
            | Self::Approve { context, .. }
            | Self::RecoveryKey(context)
            | Self::Recover(context)
            | Self::Sync(context)
            | Self::ReplaceKey { context, .. }
            | Self::SafetyNumber { context, .. }
            | Self::Verify { context, .. }
            | Self::Warnings { context, .. } => context,
            Self::Members(at) | Self::Waiting(at) | Self::Reset(at) => &at.context,
        }
    }
}

/// Calls the verb.
pub(crate) async fn run(verb: EncryptionVerb, output: Output) -> Result<(), Failure> {
    let recovery_key = if let EncryptionVerb::Recover(_) = verb { read_key(output)? } else { String::new() };
    let session = Box::pin(session::connect_with(verb.context(), 1, Need::Always(None))).await?;
    let done = Box::pin(call(&session.client, verb, &recovery_key, output)).await;
    if done.is_ok() && session.client.keys().status().await.is_ok_and(|status| status.approved) {
        session::sync_resends(&session.client, output).await;
    }
    session.close().await;
    done.and(output.flush())
}

async fn call(client: &Client, verb: EncryptionVerb, recovery_key: &str, output: Output) -> Result<(), Failure> {
    let keys = client.keys();
    // This publishes a new device's keys, and takes an approval that has arrived since the last command.
    let mut status = keys.status().await.map_err(failure)?;
    match verb {
        EncryptionVerb::Status { wait, .. } => {
            if let Some(wait) = wait.filter(|_| !status.approved) {
                output.notice(&format!("waiting for approval; the code is {}", status.approval_code));
                status = approval(client, wait).await?;
            }
            session::load_history(client, &status, output).await;
            print_status(client, &status, output)
        }
        EncryptionVerb::Approve { code, .. } => {
            let device = keys.approve(&code.join(" ")).await.map_err(failure)?;
            output.result(&json!({ "approved": device }), &format!("approved {}", one_line(&device)))
        }
        EncryptionVerb::RecoveryKey(_) => {
            let key = keys.create_recovery_key().await.map_err(failure)?;
            output.result(&json!({ "recovery_key": key }), &key)?;
            output.flush()?;
            output.news("keep it in a safe place: it is not shown again, and it decrypts your history");
            keys.sync_archive().await.map_err(failure)
        }
        EncryptionVerb::Recover(_) => print_status(client, &keys.recover(recovery_key).await.map_err(failure)?, output),
        EncryptionVerb::Sync(_) => {
            keys.catch_up().await.map_err(failure)?;
            keys.sync_archive().await.map_err(failure)?;
            keys.sync_resends().await.map_err(failure)?;
            output.result(&json!({ "synced": true }), "the archive is up to date")
        }
        EncryptionVerb::ReplaceKey { .. } => {
            print_status(client, &keys.replace_user_key().await.map_err(failure)?, output)
        }
        EncryptionVerb::SafetyNumber { of, .. } => {
            print_number(&of, &keys.safety_number(&UserId::new(&of)?).await.map_err(failure)?, output)
        }
        EncryptionVerb::Verify { of, number, accept, resend, .. } => {
            let user = UserId::new(&of)?;
            let number = match accept {
                true => keys.safety_number(&user).await.map_err(failure)?.number,
                false => grouped(&number.concat())?,
            };
            let trusted = match resend {
                true => keys.allow_resend(&user, &number, !accept).await,
                false => keys.trust(&user, &number, !accept).await,
            };
            print_number(&of, &trusted.map_err(failure)?, output)
        }
        EncryptionVerb::Waiting(at) => waiting(client, &ConversationId::new(&at.conversation)?, output).await,
        EncryptionVerb::Members(at) => members(client, &ConversationId::new(&at.conversation)?, output).await,
        EncryptionVerb::Reset(at) => {
            keys.reset_group(&ConversationId::new(&at.conversation)?).await.map_err(failure)?;
            output.result(&json!({ "conversation": at.conversation, "reset": true }), "reset")
        }
        EncryptionVerb::Warnings { dismiss, .. } => warnings(client, dismiss, output).await,
    }
}

/// The key is no argument, since other users of the machine can read those.
fn read_key(output: Output) -> Result<String, Failure> {
    use std::io::{BufRead, Read};
    if std::io::stdin().is_terminal() {
        output.notice("enter the recovery key:");
    }
    let mut key = String::new();
    std::io::stdin().lock().take(1_024).read_line(&mut key).map_err(Failure::misuse)?;
    match key.trim() {
        "" => Err(Failure::misuse("the standard input has no recovery key")),
        key => Ok(key.to_owned()),
    }
}

async fn approval(client: &Client, wait: Duration) -> Result<Status, Failure> {
    let began = Instant::now();
    while began.elapsed() < wait {
        tokio::time::sleep(POLL).await;
        let status = client.keys().status().await.map_err(failure)?;
        if status.approved {
            return Ok(status);
        }
    }
    Err(Failure::failed("no other device has approved this one in time"))
}

/// A safety number in groups of 5, however it was typed.
fn grouped(typed: &str) -> Result<String, Failure> {
    let digits: Vec<char> = typed.chars().filter(|c| !c.is_whitespace() && *c != '-').collect();
    if digits.len() != 60 || !digits.iter().all(char::is_ascii_digit) {
        return Err(Failure::misuse("a safety number has 60 digits"));
    }
    Ok(digits.chunks(5).map(String::from_iter).collect::<Vec<_>>().join(" "))
}

fn print_status(client: &Client, status: &Status, output: Output) -> Result<(), Failure> {
    let this = client.identity().map_or("", |me| me.device.as_str());
    let Status { approved, approval_code, has_recovery_key, devices, .. } = status;
    if output.json() {
        let devices: Vec<Value> = devices
            .iter()
            .map(|it| json!({ "device": it.device, "approved": it.approved, "created_ms": it.created_ms }))
            .collect();
        let code = (!approved).then_some(approval_code);
        return output.value(&json!({
            "device": this, "approved": approved, "approval_code": code, "has_recovery_key": has_recovery_key, "devices": devices,
        }));
    }
    output.text(&match approved {
        true => format!("{this} is approved"),
        false => session::awaits_approval(this, status),
    })?;
    output.text(if *has_recovery_key { "there is a recovery key" } else { "there is no recovery key" })?;
    let state = |approved| if approved { "approved" } else { "awaits approval" };
    let rows = devices.iter().map(|it| vec![it.device.clone(), state(it.approved).to_owned(), moment(it.created_ms)]);
    output.table(&["device", "state", "since"], rows)
}

fn print_number(user: &str, number: &SafetyNumber, output: Output) -> Result<(), Failure> {
    let SafetyNumber { number, verified, changed, .. } = number;
    let state = match (changed, verified) {
        (true, _) => "the key has changed",
        (false, true) => "verified",
        (false, false) => "not verified",
    };
    let value = json!({ "user": user, "number": number, "verified": verified, "changed": changed });
    output.result(&value, &format!("{number}\n{state}"))
}

fn kind_name(kind: WarningKind) -> Option<String> {
    (kind != WarningKind::Unspecified).then(|| short(kind.as_str_name(), "WARNING_KIND_"))
}

async fn members(client: &Client, conversation: &ConversationId, output: Output) -> Result<(), Failure> {
    let listed = client.keys().members(conversation).await.map_err(failure)?;
    if output.json() {
        let member = |it: &Member| json!({ "user": it.user, "device": it.device, "verified": it.verified, "warning": kind_name(it.warning()) });
        let members: Vec<Value> = listed.members.iter().map(member).collect();
        return output.value(&json!({ "epoch": listed.epoch, "members": members, "left_out": listed.left_out }));
    }
    let row = |it: &Member| {
        let state = kind_name(it.warning()).unwrap_or_else(|| if it.verified { "verified" } else { "" }.to_owned());
        vec![it.user.clone(), it.device.clone(), state.replace('_', " ")]
    };
    let left_out = listed.left_out.iter().map(|user| vec![user.clone(), String::new(), "cannot read".to_owned()]);
    output.table(&["user", "device", "state"], listed.members.iter().map(row).chain(left_out))
}

async fn waiting(client: &Client, conversation: &ConversationId, output: Output) -> Result<(), Failure> {
    let all = client.keys().waiting(conversation).await.map_err(failure)?;
    if all.is_empty() {
        output.news("no message waits");
    }
    for waiting in all {
        let range =
            |it: &RangeInclusive<u64>| json!({ "from": it.start(), "to": (*it.end() < u64::MAX).then_some(it.end()) });
        let (cause, seqs) =
            (short(waiting.cause.as_str_name(), "WAITING_CAUSE_"), Vec::from_iter(waiting.seqs.iter().map(range)));
        output.result(
            &json!({ "user": waiting.user, "cause": cause, "seqs": seqs }),
            &one_line(&words::waiting(&waiting)),
        )?;
    }
    Ok(())
}

async fn warnings(client: &Client, dismiss: bool, output: Output) -> Result<(), Failure> {
    let all = client.keys().warnings().await.map_err(failure)?;
    if all.is_empty() {
        output.news("no warnings");
    }
    for warning in all {
        let value = json!({
            "kind": kind_name(warning.kind()), "conversation": warning.conversation, "user": warning.user,
            "device": warning.device, "time_ms": warning.time_ms,
        });
        output.result(&value, &format!("{}  {}", moment(warning.time_ms), one_line(&words::warning(&warning))))?;
        if dismiss {
            client.keys().dismiss(warning).await.map_err(failure)?;
        }
    }
    Ok(())
}
