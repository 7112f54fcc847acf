//! Decides what a repeated import adds to a conversation, and builds the commands for it.
//!
//! A change in the cluster wins. A vote is left out if its user has voted there, or if the poll has ended or has other
//! edits. A ban or a mute is left out if a moderator has changed the same, and a ban also if its user joined or got a
//! role later. A title of Slack or Telegram is left out once the event that set the present one has expired.

use std::collections::{BTreeSet, HashSet};

use stentor_engine::{command, conversation::relate::poll};
use stentor_proto::{
    Bytes, Message,
    ids::UserId,
    internal::{
        Actor, ChangeDetails, ChangeParticipant, Relate, Restrict, RunItem, SendRun, append_imported::Change,
        change_participant,
    },
    record::MAX_BODY_BYTES,
    v1::{AccessChange, Details, EventHeader, EventKind, Relation, Restriction, Role},
};

use super::{
    delta::{Delta, Entry, contains, user_hash},
    warnings::{Caveat, Warnings},
};

/// The engine's bounds for the lifetime of a vanishing message (docs/limits.md).
const MIN_VANISH_MS: u64 = 5_000;
const MAX_VANISH_MS: u64 = 366 * 24 * 3_600_000;

pub(super) const OUTDATED: &str = "a change is left out, because it could undo one in the cluster";

fn is_supported(entry: &Entry, details: Option<&Details>) -> bool {
    use Relation::{Deleted, Edit, Pinned, PollEnded, ReactionAdded, ReactionRemoved, Unpinned, Voted};
    match entry.relation {
        Deleted | Edit | Pinned | PollEnded | ReactionAdded | ReactionRemoved | Unpinned | Voted => true,
        Relation::Details => details.is_some_and(|it| it.title.is_some() || it.description.is_some()),
        Relation::Restricted => {
            entry.restriction != Restriction::Unspecified && ![0, entry.sender].contains(&entry.subject)
        }
        _ => entry.is_message() || entry.is_membership(),
    }
}

/// A ban removes its user, so both events are added or left out together. That of an erased moderator only removes.
fn is_part_of_ban(delta: &Delta<'_>, entry: &Entry) -> bool {
    let is_its_ban = |ban: &Entry| {
        (ban.restriction, ban.subject, ban.time_ms) == (Restriction::Ban, entry.subject, entry.time_ms)
            && ban.sender != 0
            && !delta.erased_users.contains(&ban.sender)
    };
    entry.kind == EventKind::ParticipantRemoved && delta.input.get(entry.seq - 1).is_some_and(is_its_ban)
}

/// The input's seqs of the events to add. `now` has the conversation's details in the cluster.
pub(super) fn events(delta: &Delta<'_>, now: &Details, is_converted: bool, warnings: &mut Warnings) -> BTreeSet<u64> {
    use Relation::{Deleted, Edit};
    let mut added = BTreeSet::new();
    let is_new = |entry: &&Entry| match entry.relation {
        Relation::Details if is_converted => !delta.has_details(entry, now),
        _ => !delta.seqs.contains_key(&entry.seq) && !is_part_of_ban(delta, entry),
    };
    for entry in delta.input.entries.iter().filter(is_new) {
        let details = delta.input.details.get(&entry.seq);
        let is_supported = is_supported(entry, details);
        let is_target = |known: &Entry| !known.is_deleted && (entry.relation != Edit || known.sender == entry.sender);
        let has_target = added.contains(&entry.about_seq) || delta.known(entry.about_seq).is_some_and(is_target);
        let user = if entry.is_membership() { entry.subject } else { entry.sender };
        // Each conversion regenerates the events for creation and visibility.
        if entry.is_deleted || user == 0 || entry.is_annotation() && !has_target || is_converted && !is_supported {
            continue;
        }
        let warning = if !entry.is_annotation() && entry.time_ms < delta.existing.cutoff_ms() {
            "an event from before the start of the remaining history is left out"
        } else if !is_supported {
            "a new event that a repeated import cannot add, such as a call or a setting, is left out"
        } else if delta.erased_users.contains(&user)
            || entry.subject != 0 && delta.erased_users.contains(&entry.subject)
        {
            "an event of an erased user is left out"
        } else if delta.is_outdated(entry) {
            OUTDATED
        } else if is_converted && details.is_some() && contains(now, &delta.new_details(entry)) {
            "a title or description is left out, because it was changed in Stentor"
        } else {
            added.insert(entry.seq);
            if details.is_none_or(|given| *given == delta.new_details(entry)) {
                continue;
            }
            "a change of details is added without its settings, and without what was changed in Stentor"
        };
        warnings.add(Caveat::LeftOut, warning);
    }
    let changes = delta.input.entries.iter().filter(|entry| matches!(entry.relation, Deleted | Edit));
    let changed: HashSet<u64> = changes.map(|entry| entry.about_seq).collect();
    let deleted = delta.messages().filter(|(given, known)| given.is_deleted && !known.is_deleted).map(|it| it.0);
    for _ in delta.differing().chain(deleted).filter(|entry| !changed.contains(&entry.seq)) {
        warnings.add(Caveat::LeftOut, "an imported message is different or deleted in the input, and stays as it is");
    }
    added
}

/// The input's participants who must be added. Whoever has left the conversation or is banned stays out.
pub(super) fn joiners<'u>(
    (delta, added): (&Delta<'_>, &BTreeSet<u64>),
    (listed, present): (&'u [(UserId, Role)], &BTreeSet<String>),
    warnings: &mut Warnings,
) -> Vec<&'u (UserId, Role)> {
    let existing = &delta.existing.entries;
    let new = || added.iter().filter_map(|&seq| delta.input.get(seq));
    let named: HashSet<u64> = existing.iter().chain(new()).map(|entry| entry.subject).collect();
    let senders: HashSet<u64> = new().map(|entry| entry.sender).collect();
    // After an erasure or an expiry, the history no longer names everybody who has left.
    let is_complete =
        delta.existing.cutoff_ms() == 0 && !existing.iter().any(|it| it.is_membership() && it.subject == 0);
    let mut joiners = Vec::new();
    for member @ (user, _) in listed {
        let hash = user_hash(user.as_str().as_bytes());
        if present.contains(user.as_str()) || named.contains(&hash) || delta.erased_users.contains(&hash) {
            continue;
        }
        if is_complete || senders.contains(&hash) {
            joiners.push(member);
        } else {
            warnings.add(Caveat::Users, &format!("`{user}` may have been removed or erased, and is not added"));
        }
    }
    // Only Slack's exports list all members without events for those who have left.
    if delta.input.source_id.as_ref().is_some_and(|id| id.starts_with("slack:")) {
        let listed: HashSet<&str> = listed.iter().map(|(user, _)| user.as_str()).collect();
        for user in present.iter().filter(|user| !listed.contains(user.as_str())) {
            warnings.add(Caveat::Users, &format!("`{user}` is no member in the input, and stays a participant"));
        }
    }
    joiners
}

/// Permissions applied where the event was first written.
fn actor(user: &Bytes) -> Option<Actor> {
    Some(Actor { user: user.clone(), admin: true, ..Actor::default() })
}

/// The command for an event that [`events`] has chosen. `target` is the cluster's seq for its `about_seq`, or 0.
/// `version` is the conversation's version, up to which `delta` knows the changes of details.
pub(super) fn change(delta: &Delta<'_>, header: EventHeader, body: Bytes, (target, version): (u64, u64)) -> Change {
    let membership = match header.kind() {
        EventKind::Message | EventKind::Action => return send(header, body, target),
        EventKind::ParticipantAdded => change_participant::Change::Add,
        EventKind::ParticipantRemoved => change_participant::Change::Remove,
        EventKind::RoleChanged => change_participant::Change::Role,
        _ if header.relation() == Relation::Restricted => return restrict(&header, body),
        _ if header.relation() == Relation::Details => {
            return Change::Details(Box::new(ChangeDetails {
                actor: actor(&header.sender),
                details: delta.input.get(header.seq).map(|entry| delta.new_details(entry)),
                expect_version: Some(version),
                ..ChangeDetails::default()
            }));
        }
        _ => return relate(delta, header, body, target),
    };
    let is_erased = header.sender.is_empty() || delta.erased_users.contains(&user_hash(&header.sender));
    Change::Participant(Box::new(ChangeParticipant {
        actor: actor(if is_erased { &header.subject } else { &header.sender }),
        user: header.subject,
        change: membership.into(),
        role: header.role,
        ..ChangeParticipant::default()
    }))
}

fn restrict(header: &EventHeader, body: Bytes) -> Change {
    let AccessChange { restriction, lifted, until_ms, .. } = AccessChange::decode(body).unwrap_or_default();
    Change::Restrict(Box::new(Restrict {
        actor: actor(&header.sender),
        user: header.subject.clone(),
        restriction,
        lift: lifted,
        for_ms: if until_ms == 0 { 0 } else { until_ms.saturating_sub(header.shown_ms()).max(1) },
        client_key: None,
    }))
}

fn send(header: EventHeader, body: Bytes, reply_to: u64) -> Change {
    let lifetime_ms = match (header.vanishes_ms, header.vanish_after_read_ms) {
        (0, 0) => None,
        (at_ms, 0) => Some(at_ms.saturating_sub(header.shown_ms())),
        (_, after_read_ms) => Some(after_read_ms),
    };
    let item = RunItem {
        kind: header.kind,
        content_type: header.content_type,
        sent_at_ms: header.sent_at_ms,
        body,
        reply_to,
        vanish_after_ms: lifetime_ms.map_or(0, |ms| ms.clamp(MIN_VANISH_MS, MAX_VANISH_MS)),
        vanish_from_read: header.vanish_after_read_ms > 0,
        entities: header.entities,
        fields: header.fields,
        silent: header.silent,
        system: header.system,
        files: header.files.into_iter().map(|file| file.id).collect(),
        ..RunItem::default()
    };
    let items = vec![command::checked_item(item, MAX_BODY_BYTES)];
    Change::Send(Box::new(SendRun { actor: actor(&header.sender), items, ..SendRun::default() }))
}

fn relate(delta: &Delta<'_>, header: EventHeader, body: Bytes, seq: u64) -> Change {
    let added_parent = || delta.seqs.get(&delta.input.get(header.about_seq)?.about_seq).copied();
    let parent = delta.existing.get(seq).map(|known| known.about_seq).or_else(added_parent);
    let is_of_poll = matches!(header.relation(), Relation::Voted | Relation::PollEnded);
    Change::Relate(Box::new(Relate {
        actor: actor(&header.sender),
        seq,
        answers: parent.unwrap_or_default(),
        has_files: header.relation() == Relation::Edit && body.is_empty(),
        // The poll's own rules applied where the vote was cast.
        poll: is_of_poll.then(|| poll::rules_of(&header)),
        edited_seq: (header.relation() == Relation::Voted).then(|| delta.poll_version(&header)),
        choices: header.choices,
        relation: header.relation,
        reaction: header.reaction,
        author: header.sender,
        user: header.subject,
        content_type: header.content_type,
        body,
        entities: header.entities,
        fields: header.fields,
        ..Relate::default()
    }))
}
