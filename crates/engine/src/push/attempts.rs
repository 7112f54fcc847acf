//! The latest attempts to notify devices, for `Push/Explain`. They are kept in memory only, since a durable log would cost a
//! write per participant.

use std::collections::VecDeque;

use stentor_proto::{internal::PushRecord, v1::PushAttempt};

use super::MAX_AGE_MS;

/// Attempts of one shard, of all apps together.
const KEPT: usize = 512;
/// Attempts in one response.
const RETURNED: usize = 20;

/// The attempts of one shard's conversations, with their apps.
#[derive(Debug, Default)]
pub struct Attempts(VecDeque<(String, PushRecord)>);

impl Attempts {
    /// Adds attempts, and drops the oldest.
    pub fn add(&mut self, app: &str, records: &[PushRecord]) {
        self.0.extend(records.iter().map(|record| (app.to_owned(), record.clone())));
        self.0.drain(..self.0.len().saturating_sub(KEPT));
    }

    /// The attempts of the last hour for one user and conversation, the newest first.
    pub fn of(&self, app: &str, user: &str, conversation: &str, now_ms: u64) -> Vec<PushAttempt> {
        let own =
            self.0.iter().rev().filter(|(of, it)| of == app && it.user == user && it.conversation == conversation);
        let attempts = own.filter_map(|(_, record)| record.attempt.clone());
        attempts.filter(|it| now_ms.saturating_sub(it.time_ms) < MAX_AGE_MS).take(RETURNED).collect()
    }
}
