//! The notifications that one shard still owes. Each is covered by the feed's position or by a note, so the next worker
//! sends it. A note is per topic, never per participant, and only topics that take long get one.

use std::collections::{BTreeMap, BTreeSet};

use stentor_api::decisions::push::decide::MAX_AGE_MS;
use stentor_engine::integrations::push::providers::{is_configured, selector};
use stentor_proto::{
    Message,
    internal::{FeedNote, Integrations, PushJob, PushJobKind, PushPending, PushRegistration},
    v1::PushToken,
};
use twox_hash::XxHash3_64;

use super::job::{self, Topic};

/// The first byte of the notes' keys. It is not UTF-8, so workers of 0.3.0 leave these notes alone.
const PREFIX: u8 = 0xff;
/// A topic holds the feed's position for this long, and then gets a note.
const HOLD_MS: u64 = 10_000;
/// With more notes, topics keep holding the position. A quarter is reserved for those that hold none.
const NOTES: usize = 4_000;
/// With more recipients, a note names their providers instead.
const NOTE_RECIPIENTS: usize = 64;
/// The wait before lost notifications are decided again, and the jobs that do so at once.
const RERUN_MS: u64 = 10_000;
const RERUNS: usize = 128;
/// At this many topics, the feed is not read further.
const TOPICS: usize = 200_000;
/// Topics that only wait for credentials. Further ones are dropped, since the credentials may never return.
const PARKED: usize = 20_000;

/// Devices that are owed a push, by hashes. 0 stands for any, and a collision only repeats a notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Recipient {
    user: u32,
    device: u16,
    provider: u8,
    is_badge_only: bool,
}

fn hash(id: &str) -> u32 {
    XxHash3_64::oneshot(id.as_bytes()) as u32 | 1
}

impl Recipient {
    /// All devices of all participants.
    pub const ALL: Self = Self { user: 0, device: 0, provider: 0, is_badge_only: false };

    /// One device. `is_badge_only`: it has its notification, but perhaps a wrong badge.
    pub fn new(user: &str, to: &PushRegistration, is_badge_only: bool) -> Self {
        let provider = to.token.as_ref().map_or(0, |token| token.provider as u8);
        Self { user: hash(user), device: hash(&to.device) as u16, provider, is_badge_only }
    }

    fn encode(self) -> u64 {
        (u64::from(self.user) << 32)
            | (u64::from(self.device) << 16)
            | (u64::from(self.provider) << 8)
            | u64::from(self.is_badge_only)
    }

    fn decode(bits: u64) -> Self {
        Self {
            user: (bits >> 32) as u32,
            device: (bits >> 16) as u16,
            provider: (bits >> 8) as u8,
            is_badge_only: bits & 1 == 1,
        }
    }
}

/// Whom one run of a job is for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Recipients(pub BTreeSet<Recipient>);

impl Recipients {
    /// Those of a job's first run.
    pub fn all() -> Self {
        Self([Recipient::ALL].into())
    }

    /// Those who may have a wrong badge, whatever else they are owed.
    pub fn badges(&self) -> Self {
        Self(self.0.iter().copied().filter(|it| it.is_badge_only).collect())
    }

    /// The part that concerns one user.
    pub fn of_user(&self, user: &str) -> Vec<Recipient> {
        let with =
            |user: u32| self.0.range(Recipient { user, ..Recipient::ALL }..).take_while(move |it| it.user == user);
        let user = hash(user);
        with(0).chain(with(user)).map(|it| Recipient { user, ..*it }).collect()
    }

    /// Whether a device is owed only its badge; `None` if it is owed nothing.
    pub fn is_badge_only(&self, user: &str, to: &PushRegistration) -> Option<bool> {
        let own = Recipient::new(user, to, false);
        let covers =
            |it: &Recipient| it.device == own.device || it.device == 0 && [0, own.provider].contains(&it.provider);
        self.of_user(user).into_iter().filter(covers).map(|it| it.is_badge_only).min()
    }
}

#[derive(Debug, Default)]
struct Entry {
    job: PushJob,
    /// With the number of their notifications in a queue.
    queued: BTreeMap<Recipient, u32>,
    lost: BTreeSet<Recipient>,
    rerunning: BTreeSet<Recipient>,
    /// Those whose credentials are removed, by [`selector`]. They cost no read until these are back.
    parked: Vec<(PushToken, BTreeSet<Recipient>)>,
    rerun_ms: Option<u64>,
    hold: Option<u64>,
    /// When it gets a note; 0 if the position does not cover it.
    note_ms: Option<u64>,
    has_note: bool,
    is_changed: bool,
    /// The value of its latest note.
    noted: Vec<u8>,
}

impl Entry {
    fn is_idle(&self) -> bool {
        self.queued.is_empty() && self.lost.is_empty() && self.rerunning.is_empty()
    }

    fn encode(&self) -> Vec<u8> {
        let mut all: BTreeSet<Recipient> =
            self.queued.keys().chain(&self.lost).chain(&self.rerunning).copied().collect();
        all.extend(self.parked.iter().flat_map(|it| it.1.iter().copied()));
        // Nothing but this list tells who has missed a call.
        if all.len() > NOTE_RECIPIENTS && self.job.kind() != PushJobKind::MissedCall {
            all = all.into_iter().map(|it| if it.is_badge_only { by_provider(it) } else { it }).collect();
            if all.len() > NOTE_RECIPIENTS {
                all = all.into_iter().map(by_provider).collect();
            }
        }
        let recipients = all.into_iter().take(NOTE_RECIPIENTS).map(Recipient::encode).collect();
        PushPending { job: Some(self.job.clone()), recipients }.encode_to_vec()
    }
}

fn by_provider(recipient: Recipient) -> Recipient {
    Recipient { user: 0, device: 0, ..recipient }
}

fn note((kind, conversation, user, seq): &Topic, value: Vec<u8>) -> FeedNote {
    let hash = XxHash3_64::oneshot(format!("{kind}/{seq}/{user}/{conversation}").as_bytes());
    FeedNote { key: [&[PREFIX][..], &hash.to_be_bytes()[..]].concat().into(), value: value.into() }
}

/// Each [`Self::add`] needs one [`Self::remove`], and each job of [`Self::reruns`] one [`Self::finish_rerun`].
#[derive(Debug, Default)]
pub struct Pending {
    entries: BTreeMap<Topic, Entry>,
    reruns: usize,
}

impl Pending {
    /// Continues with the saved notes. `is_own` tells the shard's jobs from those that a split has moved.
    pub fn new(notes: &[FeedNote], is_own: impl Fn(&PushJob) -> bool) -> Self {
        let mut entries = BTreeMap::new();
        for note in notes.iter().filter(|note| note.key.first() == Some(&PREFIX)) {
            let Ok(PushPending { job: Some(job), recipients }) = PushPending::decode(note.value.clone()) else {
                continue;
            };
            let lost = recipients.into_iter().filter(|_| is_own(&job)).map(Recipient::decode).collect();
            entries
                .insert(job::topic(&job), Entry { job, lost, rerun_ms: Some(0), has_note: true, ..Entry::default() });
        }
        Self { entries, reruns: 0 }
    }

    /// A notification is on its way. `hold` is the position from which the feed would repeat its job.
    pub fn add(&mut self, job: &PushJob, hold: Option<u64>, recipient: Recipient) {
        let entry =
            self.entries.entry(job::topic(job)).or_insert_with(|| Entry { job: job.clone(), ..Entry::default() });
        job::merge(&mut entry.job, job);
        *entry.queued.entry(recipient).or_default() += 1;
        entry.is_changed = true;
        match hold {
            Some(hold) => entry.hold = Some(hold.min(entry.hold.unwrap_or(hold))),
            None => entry.note_ms = Some(0),
        }
    }

    /// It has left the queue. Unless it is settled, its job runs again for the recipient.
    pub fn remove(&mut self, job: &PushJob, recipient: Recipient, is_settled: bool) {
        let Some(entry) = self.entries.get_mut(&job::topic(job)) else { return };
        if let Some(count) = entry.queued.remove(&recipient).filter(|count| *count > 1) {
            entry.queued.insert(recipient, count - 1);
        }
        entry.lost.extend((!is_settled).then_some(recipient));
        entry.is_changed = true;
    }

    /// A job that is not from the feed runs for a recipient at once.
    pub fn schedule(&mut self, job: &PushJob, hold: Option<u64>, recipient: Recipient) {
        self.add(job, hold, recipient);
        self.remove(job, recipient, false);
        self.entries.entry(job::topic(job)).and_modify(|entry| entry.rerun_ms = Some(0));
    }

    /// The job runs again for a recipient when the app has credentials for this token.
    pub fn park(&mut self, job: &PushJob, hold: Option<u64>, recipient: Recipient, token: &PushToken) {
        self.add(job, hold, recipient);
        self.remove(job, recipient, true);
        let Some(entry) = self.entries.get_mut(&job::topic(job)) else { return };
        let needed = selector(token);
        match entry.parked.iter_mut().find(|it| it.0 == needed) {
            Some((_, recipients)) => _ = recipients.insert(recipient),
            None => entry.parked.push((needed, [recipient].into())),
        }
    }

    /// Passes parked recipients to [`Self::reruns`] if their credentials are back, or their job has expired.
    pub fn unpark(&mut self, integrations: &Integrations, now_ms: u64) {
        for entry in self.entries.values_mut() {
            let is_expired = now_ms.saturating_sub(entry.job.time_ms) > MAX_AGE_MS;
            for (_, recipients) in
                entry.parked.extract_if(.., |it| is_expired || is_configured(integrations, Some(&it.0)))
            {
                entry.lost.extend(recipients);
                entry.rerun_ms = Some(now_ms);
            }
        }
    }

    /// The jobs to run again now, the longest overdue first, each with its hold. It visits all topics.
    pub fn reruns(&mut self, now_ms: u64) -> Vec<(PushJob, Option<u64>, Recipients)> {
        let mut due = Vec::new();
        for entry in self.entries.values_mut().filter(|it| !it.lost.is_empty() && it.rerunning.is_empty()) {
            if now_ms.saturating_sub(entry.job.time_ms) > MAX_AGE_MS {
                entry.lost.clear();
            } else if *entry.rerun_ms.get_or_insert(now_ms + RERUN_MS) <= now_ms {
                due.push(entry);
            }
        }
        due.sort_by_key(|entry| entry.rerun_ms);
        due.truncate(RERUNS - self.reruns);
        self.reruns += due.len();
        let start = |entry: &mut Entry| {
            (entry.rerunning, entry.rerun_ms) = (std::mem::take(&mut entry.lost), None);
            (entry.job.clone(), entry.hold, Recipients(entry.rerunning.clone()))
        };
        due.into_iter().map(start).collect()
    }

    /// The job has added the notifications that are still needed.
    pub fn finish_rerun(&mut self, job: &PushJob) {
        self.reruns = self.reruns.saturating_sub(1);
        if let Some(entry) = self.entries.get_mut(&job::topic(job)) {
            (entry.rerunning, entry.is_changed) = (BTreeSet::new(), true);
        }
    }

    /// The changed notes, and the position that must not be passed once they are saved. It visits all topics. With the time
    /// `u64::MAX`, all topics get their notes at once.
    pub fn checkpoint(&mut self, now_ms: u64) -> (Vec<FeedNote>, u64) {
        let (mut notes, mut hold, mut parked) = (Vec::new(), u64::MAX, 0);
        let mut count = self.entries.values().filter(|entry| entry.has_note).count();
        self.entries.retain(|topic, entry| {
            let is_idle = entry.is_idle();
            parked += usize::from(is_idle && !entry.parked.is_empty());
            if is_idle && (entry.parked.is_empty() || parked > PARKED) {
                notes.extend(entry.has_note.then(|| note(topic, Vec::new())));
                return false;
            }
            let note_ms = *entry.note_ms.get_or_insert(now_ms.saturating_add(HOLD_MS));
            let room = match note_ms {
                _ if is_idle => NOTES / 2,
                0 => NOTES,
                _ => NOTES * 3 / 4,
            };
            // Otherwise a restart would repeat up to a day for the other providers.
            if is_idle && count >= room {
                entry.hold = None;
            }
            if !entry.has_note && note_ms <= now_ms && count < room {
                (entry.has_note, count) = (true, count + 1);
            }
            if !entry.has_note {
                hold = hold.min(entry.hold.unwrap_or(hold));
            } else if std::mem::take(&mut entry.is_changed) {
                let value = entry.encode();
                if std::mem::replace(&mut entry.noted, value) != entry.noted {
                    notes.push(note(topic, entry.noted.clone()));
                }
            }
            true
        });
        (notes, hold)
    }

    /// Whether nothing is owed, and no note is left.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether more jobs may be read from the feed.
    pub fn has_room(&self) -> bool {
        self.entries.len() < TOPICS
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use stentor_engine::feed::MAX_NOTE_VALUE_BYTES;
    use stentor_proto::{ids::MAX_CONVERSATION_BYTES, internal::FcmCredentials, v1::PushProvider};

    use super::*;

    fn phone(provider: i32) -> PushRegistration {
        PushRegistration {
            device: "phone".into(),
            token: Some(PushToken { provider, ..Default::default() }),
            ..Default::default()
        }
    }

    fn job_in(conversation: usize) -> PushJob {
        PushJob { conversation: conversation.to_string(), ..PushJob::default() }
    }

    fn recipient(user: usize) -> Recipient {
        Recipient::new(&user.to_string(), &phone(1), false)
    }

    #[test]
    fn a_note_fits_and_spares_other_users_or_else_other_providers() {
        let (conversation, user) = ("c".repeat(MAX_CONVERSATION_BYTES), u64::MAX);
        let job = PushJob { kind: 1, conversation, user, after_seq: u64::MAX, upto_seq: u64::MAX, time_ms: u64::MAX };
        for (users, other) in [(NOTE_RECIPIENTS, None), (10_000, Some(false))] {
            let mut pending = Pending::default();
            (0..users).for_each(|user| pending.add(&job, Some(7), recipient(user)));
            assert_eq!(pending.checkpoint(0), (Vec::new(), 7));
            let (notes, hold) = pending.checkpoint(HOLD_MS);
            assert!(hold == u64::MAX && notes.len() == 1 && notes[0].value.len() <= MAX_NOTE_VALUE_BYTES);
            let (_, _, owed) = Pending::new(&notes, |_| true).reruns(0).remove(0);
            let found = [("3", 1), ("other", 1), ("other", 2)]
                .map(|(user, provider)| owed.is_badge_only(user, &phone(provider)));
            assert_eq!(found, [Some(false), other, None]);
            assert!(Pending::new(&notes, |_| false).checkpoint(0).0[0].value.is_empty(), "a split has moved it");
        }
    }

    #[test]
    fn beyond_the_notes_the_position_waits_and_old_jobs_expire() {
        let mut pending = Pending::default();
        for n in 0..NOTES {
            pending.add(&job_in(n), Some(9), Recipient::ALL);
            pending.remove(&job_in(n), Recipient::ALL, false);
        }
        let (notes, hold) = pending.checkpoint(u64::MAX);
        assert_eq!((notes.len(), hold), (NOTES * 3 / 4, 9));
        assert!(pending.reruns(MAX_AGE_MS + 1).is_empty());
        assert_eq!((pending.checkpoint(0).0.len(), pending.is_empty()), (notes.len(), true));
    }

    #[test]
    fn parked_recipients_wait_for_their_own_credentials_and_are_bounded() {
        let token = PushToken { provider: PushProvider::Fcm.into(), project_id: "own".into(), ..Default::default() };
        let with = |project: &str| Integrations {
            fcm: Some(FcmCredentials { project_id: project.into(), ..Default::default() }),
            ..Default::default()
        };
        let mut pending = Pending::default();
        (0..=PARKED).for_each(|n| pending.park(&job_in(n), Some(9), recipient(1), &token));
        assert_eq!(pending.checkpoint(0), (Vec::new(), 9));
        let (notes, hold) = pending.checkpoint(HOLD_MS);
        assert_eq!((notes.len(), hold, pending.entries.len()), (NOTES / 2, u64::MAX, PARKED));
        assert_eq!(Pending::new(&notes, |_| true).reruns(0)[0].2, Recipients([recipient(1)].into()));
        for (project, reruns) in [("other", 0), ("own", RERUNS)] {
            pending.unpark(&with(project), MAX_AGE_MS);
            assert_eq!(pending.reruns(MAX_AGE_MS).len(), reruns);
        }

        let mut expired = Pending::default();
        expired.park(&job_in(0), None, recipient(1), &token);
        expired.unpark(&with("other"), MAX_AGE_MS + 1);
        assert!(expired.reruns(MAX_AGE_MS + 1).is_empty() && expired.checkpoint(0).0.is_empty() && expired.is_empty());
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 32, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]
        #[test]
        fn a_successor_finds_every_unsettled_notification(steps in prop::collection::vec((0..4_u8, 0..99_usize), 0..80)) {
            // A notification's number is its user and its hold.
            let (mut pending, mut saved) = (Pending::default(), BTreeMap::new());
            let (mut queued, mut lost) = (Vec::<usize>::new(), Vec::<usize>::new());
            for (n, (step, pick)) in steps.into_iter().enumerate() {
                if step < 2 || queued.is_empty() {
                    pending.add(&job_in(n % 5), Some(n as u64), recipient(n));
                    queued.push(n);
                } else {
                    let ended = queued.swap_remove(pick % queued.len());
                    pending.remove(&job_in(ended % 5), recipient(ended), step == 2);
                    lost.extend((step == 3).then_some(ended));
                }
                for (job, hold, owed) in pending.reruns(n as u64 * 1_000) {
                    for again in lost.extract_if(.., |it| owed.0.contains(&recipient(*it))) {
                        pending.add(&job, hold, recipient(again));
                        queued.push(again);
                    }
                    pending.finish_rerun(&job);
                }
                let (notes, hold) = pending.checkpoint(n as u64 * 1_000);
                saved.extend(notes.into_iter().map(|note| (note.key.clone(), note)));
                let reruns = Pending::new(&Vec::from_iter(saved.values().cloned()), |_| true).reruns(0);
                for user in 0..=n {
                    let is_noted = reruns.iter().any(|(_, _, owed)| owed.0.contains(&recipient(user)));
                    let is_owed = queued.contains(&user) || lost.contains(&user);
                    let is_right = if is_owed { is_noted || hold <= user as u64 } else { !is_noted };
                    prop_assert!(is_right, "{} after step {}", user, n);
                }
            }
        }
    }
}
