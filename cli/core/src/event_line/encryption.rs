//! Describes undecryptable messages and warnings about keys in words. The caller escapes the result for display.

/// What stands in the place of a message that cannot be decrypted.
pub fn undecryptable(cause: &str) -> String {
    let why = match cause {
        "NOT_A_MEMBER" | "MISSED_COMMIT" => return "‹waiting for its sender to send it again›".into(),
        "NOT_APPROVED" => "this device awaits approval",
        "INVALID" => "it is not valid",
        "FORGED" => "it does not come from an approved device of its sender",
        "NOT_ENCRYPTED" => "it was sent without encryption",
        "ENCRYPTION_OFF" => "this command has no keys",
        other => other,
    };
    format!("‹cannot be decrypted: {why}›")
}

/// A warning as a sentence.
#[cfg(feature = "encryption")]
pub fn warning(warning: &stentor_client::encryption::Warning) -> String {
    use stentor_client::encryption::{Warning, WarningKind};
    let Warning { user, device, conversation, .. } = warning;
    let what = match warning.kind() {
        WarningKind::KeyChanged => format!("the key of {user} has changed"),
        WarningKind::UnapprovedDevice if device.is_empty() => format!("{user} has a device that is not approved"),
        WarningKind::UnapprovedDevice => format!("the device {device} of {user} is not approved"),
        WarningKind::UnknownMember => "the group has a device of no participant".to_owned(),
        WarningKind::MemberReturned => format!("{user} was removed, and is back without having been added"),
        WarningKind::ArchiveFull => "the history archive is full".to_owned(),
        WarningKind::ResendAsked => format!("{user} has a new key, and asks for your earlier messages"),
        _ => "a warning that this version does not know".to_owned(),
    };
    if conversation.is_empty() { what } else { format!("{what} (in {conversation})") }
}

/// For whom messages wait, and why.
#[cfg(feature = "encryption")]
pub fn waiting(waiting: &stentor_client::encryption::Waiting) -> String {
    use stentor_client::encryption::WaitingCause;
    let why = match waiting.cause {
        WaitingCause::NoDevice => "who has no device yet",
        WaitingCause::KeyChanged => "whose key has changed",
        _ => "who cannot decrypt them yet",
    };
    format!("messages wait for {}, {why}", waiting.user)
}
