//! The latest attempts to notify devices, for `Push/Explain`. They are kept in memory only, since a durable log would cost a
//! write per participant.

use std::{collections::VecDeque, sync::Arc};

use stentor_proto::{internal::PushRecord, v1::PushAttempt};
use twox_hash::XxHash3_64;

use super::decide::{MAX_AGE_MS, Verdict};

/// Attempts of one shard, of all apps together.
const KEPT: usize = 32_768;
/// Attempts in one response.
const RETURNED: usize = 256;
/// An attempt shares its texts with one of this many before it.
const SHARED: usize = 32;

#[derive(Debug)]
struct Attempt {
    /// A hash of app, user and conversation.
    key: u64,
    seq: u64,
    time_ms: u64,
    device: Box<str>,
    /// Result and message.
    texts: Arc<(String, String)>,
}

/// The attempts of one shard's conversations.
#[derive(Debug, Default)]
pub struct Attempts {
    kept: VecDeque<Attempt>,
    term: u64,
}

fn key(app: &str, user: &str, conversation: &str) -> u64 {
    XxHash3_64::oneshot(format!("{app}/{user}/{conversation}").as_bytes())
}

impl Attempts {
    /// Forgets the attempts of earlier Raft terms, since another leader may have recorded how they ended.
    pub fn set_term(&mut self, term: u64) {
        if self.term < term {
            *self = Self { kept: VecDeque::new(), term };
        }
    }

    /// Adds attempts, and drops the oldest.
    pub fn add(&mut self, app: &str, records: &[PushRecord]) {
        for record in records {
            let Some(PushAttempt { device, seq, time_ms, result, message }) = record.attempt.clone() else { continue };
            let texts = (result, message);
            let equal = self.kept.iter().rev().take(SHARED).find(|it| *it.texts == texts);
            let texts = equal.map_or_else(|| Arc::new(texts), |it| it.texts.clone());
            if self.kept.len() == KEPT {
                self.kept.pop_front();
            }
            let key = key(app, &record.user, &record.conversation);
            self.kept.push_back(Attempt { key, seq, time_ms, device: device.into(), texts });
        }
    }

    /// The attempts of the last day for one user and conversation, the newest first.
    pub fn of(&self, app: &str, user: &str, conversation: &str, now_ms: u64) -> Vec<PushAttempt> {
        let key = key(app, user, conversation);
        let own = self.kept.iter().rev().filter(|it| it.key == key && now_ms.saturating_sub(it.time_ms) < MAX_AGE_MS);
        let shown = |it: &Attempt| {
            let (result, message) = (*it.texts).clone();
            PushAttempt { device: it.device.to_string(), seq: it.seq, time_ms: it.time_ms, result, message }
        };
        own.take(RETURNED).map(shown).collect()
    }
}

/// The verdict on a past message, and in words what became of its notification. `present` is the verdict by the present
/// state, and `attempts` are one device's, the newest first. Records get lost, so it infers nothing from a missing one.
pub fn outcome(present: Verdict, seq: u64, attempts: &[PushAttempt]) -> (Verdict, String) {
    let told = |past: &str| format!("{past}; by the present state, {}", present.text());
    if let Some(at) = attempts.iter().position(|it| it.result == "SENT" && it.seq == seq) {
        // A preference that was set later has not stopped it.
        let is_preference = matches!(
            present,
            Verdict::Muted | Verdict::Paused | Verdict::QuietHours | Verdict::LevelNone | Verdict::NotMentioned
        );
        let text = if attempts[..at].iter().any(|it| it.result == "CLEARED" && it.seq >= seq) {
            "the notification was sent, and later withdrawn"
        } else {
            "the notification was sent"
        };
        return (if is_preference { Verdict::Notify } else { present }, told(text));
    }
    let latest = attempts.iter().find(|it| it.seq == seq && it.result != "CLEARED").map(|it| it.result.as_str());
    if let Some(verdict) = Verdict::ALL.iter().find(|verdict| Some(verdict.code()) == latest) {
        return (*verdict, format!("the last recorded decision was not to send: {}", verdict.text()));
    }
    let text = match latest {
        Some("UPDATED") => "it was sent as a silent update",
        Some("REJECTED" | "DEAD_TOKEN") => "the push service has refused the notification",
        Some("DROPPED") => "the notification was given up",
        // These never notify, whatever the state was.
        _ if matches!(present, Verdict::NotAMessage | Verdict::Silent | Verdict::Suppressed | Verdict::OwnMessage) => {
            return (present, present.text().into());
        }
        _ if attempts.iter().any(|it| it.result == "SENT" && it.seq > seq) => {
            "whether it was sent is unknown, but a later message's notification was"
        }
        Some(_) => "by the last record, the notification waits for a retry",
        None => "no attempt is recorded, so whether it was sent is unknown",
    };
    (present, told(text))
}
