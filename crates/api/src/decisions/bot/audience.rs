//! Decides which events a bot gets (docs/features/bots.md, "Inbox"). The feed's consumer asks before it queues an
//! event, and a read asks again, since scopes and messages change meanwhile.

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::bot::scope::has;
use stentor_proto::{
    internal::{BotMember, BotUpdateRow},
    v1::{
        Bot, BotScope, BotUpdateKind, ConversationKind, EntityKind, Event, EventKind, PaymentStatus, Relation,
        event::Content,
    },
};

/// The name of the feed's consumer that fills the inboxes.
pub const CONSUMER: &str = "bots";
/// The entry of `allowed_updates` that asks for reactions.
pub const REACTIONS: &str = "message_reaction";
/// The entry that asks for other users' changes of role, and for the changes of participants that the bot makes.
pub const MEMBERS: &str = "chat_member";

/// The kind of update that an event can become.
fn kind_of(event: &Event) -> Option<BotUpdateKind> {
    match (event.kind(), event.relation()) {
        (EventKind::Message | EventKind::Action, _) => Some(BotUpdateKind::Message),
        (EventKind::ParticipantAdded | EventKind::ParticipantRemoved | EventKind::RoleChanged, _) => {
            Some(BotUpdateKind::Participant)
        }
        (_, Relation::Edit) => Some(BotUpdateKind::Edit),
        (_, Relation::Voted | Relation::PollEnded) => Some(BotUpdateKind::Vote),
        (_, Relation::Card) => Some(BotUpdateKind::Card),
        (_, Relation::ReactionAdded | Relation::ReactionRemoved) => Some(BotUpdateKind::Reaction),
        (_, Relation::AskedToJoin) => Some(BotUpdateKind::Applicant),
        _ => None,
    }
}

/// Whether an event can be an update for any bot. It needs no content.
pub fn may_matter(event: &Event, wants_reactions: bool, is_bot: impl Fn(&str) -> bool) -> bool {
    match kind_of(event) {
        Some(BotUpdateKind::Reaction) => wants_reactions,
        Some(BotUpdateKind::Message | BotUpdateKind::Edit) => !event.deleted && !is_bot(&event.sender),
        kind => kind.is_some(),
    }
}

/// Whether an event can change which bots a conversation has. One that is gone may have done so.
pub fn changes_members(event: &Event, is_bot: impl Fn(&str) -> bool) -> bool {
    let is_gone = event.deleted && event.time_ms == 0;
    is_gone
        || is_bot(&event.subject)
        || event.kind() == EventKind::Created
        || event.relation() == Relation::EncryptionEnabled
}

/// Whether an event is about a message of the bot, or edits a reply to one. `known` has the earlier events by seq.
pub fn answers_bot(bot: &Bot, event: &Event, known: &BTreeMap<u64, Event>) -> bool {
    let about = |event: &Event| known.get(&event.about_seq);
    let answered = if event.relation() == Relation::Edit { about(event).and_then(about) } else { about(event) };
    answered.is_some_and(|message| message.sender == bot.user)
}

/// The earlier events that [`answers_bot`] needs for these, and that are not among them.
pub fn missing(known: &BTreeMap<u64, Event>) -> BTreeSet<u64> {
    known.values().map(|event| event.about_seq).filter(|seq| *seq > 0 && !known.contains_key(seq)).collect()
}

/// Whether the bot may see a message or an edit. `answers_bot`: the message is a reply to one of the bot's.
pub fn may_see(bot: &Bot, conversation: ConversationKind, message: &Event, answers_bot: bool) -> bool {
    let reads_all = conversation == ConversationKind::Direct || has(bot, BotScope::ReadAll);
    let is_mentioned = message.entities.iter().any(|it| it.kind() == EntityKind::Mention && it.value == bot.user);
    let is_called = matches!(&message.content, Some(Content::Text(text)) if calls(text, &bot.user));
    reads_all || answers_bot || message.sender == bot.user || is_mentioned || is_called
}

/// The update that an event of this conversation is for the bot. `answers_bot`: the event is about a message of the bot, or
/// edits a reply to one. `allowed` is the bot's `allowed_updates`.
pub fn update(
    (bot, allowed): (&Bot, &[String]),
    (conversation, kind): (&str, ConversationKind),
    event: &Event,
    answers_bot: bool,
    is_bot: impl Fn(&str) -> bool,
) -> Option<BotUpdateRow> {
    // The consumer reads recent events again for a new bot. An earlier bot with the same user id may have handled those.
    let is_news = !event.deleted && event.time_ms >= bot.created_ms;
    let update_kind = kind_of(event).filter(|_| is_news && has(bot, BotScope::Receive))?;
    let payment = event.card.as_deref().filter(|card| !card.payment.is_empty());
    let user = if payment.is_some() { &event.subject } else { &event.sender };
    // Bots cannot set each other off.
    let is_human = (!user.is_empty() || event.anonymous) && !is_bot(user);
    let asks_for = |name: &str| allowed.iter().any(|it| it == name);
    let is_wanted = match update_kind {
        BotUpdateKind::Participant if kind == ConversationKind::Direct => false,
        BotUpdateKind::Participant if event.subject == bot.user => true,
        // A channel can conceal its subscribers.
        BotUpdateKind::Participant if kind != ConversationKind::Group => false,
        BotUpdateKind::Participant if asks_for(MEMBERS) => is_human || *user == bot.user,
        BotUpdateKind::Participant => is_human && event.kind() != EventKind::RoleChanged,
        BotUpdateKind::Applicant => is_human && has(bot, BotScope::Manage) && event.subject == *user,
        BotUpdateKind::Reaction => is_human && asks_for(REACTIONS) && may_see(bot, kind, event, answers_bot),
        BotUpdateKind::Message | BotUpdateKind::Edit => is_human && may_see(bot, kind, event, answers_bot),
        _ => {
            let is_final =
                payment.is_none_or(|it| matches!(it.status(), PaymentStatus::Paid | PaymentStatus::Refunded));
            is_human && answers_bot && is_final
        }
    };
    let named = |user: &String| if event.anonymous { String::new() } else { user.clone() };
    is_wanted.then(|| BotUpdateRow {
        kind: update_kind as i32,
        conversation: conversation.to_owned(),
        user: named(user),
        seq: event.seq,
        about_seq: event.about_seq,
        payment: payment.map(|card| card.payment.clone()).unwrap_or_default(),
        subject: named(&event.subject),
        ..BotUpdateRow::default()
    })
}

/// Whether the member was a participant at this event. `events` are those that are handled together with it: a conversation
/// with full history shows earlier events to a new participant, and they are no news for a bot.
pub fn was_present(member: &BotMember, seq: u64, events: &[Event]) -> bool {
    let moves = |event: &&Event| {
        event.subject == member.user
            && matches!(event.kind(), EventKind::ParticipantAdded | EventKind::ParticipantRemoved)
    };
    let joins_later =
        events.iter().find(moves).is_some_and(|it| it.kind() == EventKind::ParticipantAdded && it.seq > seq);
    !joins_later && member.stays.iter().any(|stay| stay.from <= seq && (stay.to == 0 || seq <= stay.to))
}

/// Whether a text begins with `/name` or `/name@bot`, or has the word `@bot`.
fn calls(text: &str, bot: &str) -> bool {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    // What follows must not continue the id, as in `@bot2` or `@bot.old`.
    let names_bot = |rest: &str| {
        let after = rest.get(..bot.len()).filter(|name| name.eq_ignore_ascii_case(bot)).map(|_| &rest[bot.len()..]);
        after.is_some_and(|after| !after.trim_start_matches(['.', '-']).starts_with(is_name))
    };
    if let Some(command) = text.strip_prefix('/').filter(|it| it.starts_with(is_name)) {
        let rest = command.trim_start_matches(is_name);
        match rest.strip_prefix('@') {
            Some(target) if names_bot(target) => return true,
            None if rest.is_empty() || rest.starts_with(char::is_whitespace) => return true,
            _ => {}
        }
    }
    text.match_indices('@')
        .any(|(at, _)| !text[..at].ends_with(|c| is_name(c) || c == '/') && names_bot(&text[at + 1..]))
}

#[cfg(test)]
mod tests {
    use stentor_proto::{
        internal::BotStay,
        v1::{CardChange, TextEntity},
    };

    use super::*;

    const GROUP: ConversationKind = ConversationKind::Group;

    fn said(sender: &str, text: &str) -> Event {
        let content = Some(Content::Text(text.into()));
        Event { seq: 5, kind: EventKind::Message as i32, sender: sender.into(), content, ..Event::default() }
    }

    fn gets(scopes: &[BotScope], kind: ConversationKind, event: &Event, answers_bot: bool) -> bool {
        let bot = Bot { user: "echo".into(), scopes: scopes.iter().map(|&it| it as i32).collect(), ..Bot::default() };
        update((&bot, &[]), ("tea", kind), event, answers_bot, |user| ["echo", "other"].contains(&user)).is_some()
    }

    #[test]
    fn a_bot_in_a_group_gets_only_what_addresses_it() {
        let gets = |event: &Event, answers_bot| gets(&[BotScope::Receive], GROUP, event, answers_bot);
        for text in
            ["/go", "/go now", "/go\nnow", "/go@echo now", "/Go@ECHO", "hi @echo.", "问@echo好", "/go@other @echo"]
        {
            assert!(gets(&said("ann", text), false), "{text}");
        }
        for text in
            ["hi", "/", "/ go", " /go", "/usr/bin", "/go@other", "/go@echo2", "@echo.old", "a@echo", "x/@echo", "@é"]
        {
            assert!(!gets(&said("ann", text), false), "{text}");
        }
        let mention = |kind: EntityKind| {
            let entities = vec![TextEntity { kind: kind as i32, value: "echo".into(), ..TextEntity::default() }];
            Event { entities, ..said("ann", "hi") }
        };
        assert!(gets(&mention(EntityKind::Mention), false) && !gets(&mention(EntityKind::MentionAll), false));
        assert!(gets(&said("ann", "hi"), true));
        assert!(!gets(&Event { deleted: true, ..said("ann", "/go") }, true));
    }

    #[test]
    fn no_scope_brings_the_messages_of_bots() {
        let all = [BotScope::Receive, BotScope::ReadAll];
        assert!(gets(&all, GROUP, &said("ann", "hi"), false));
        assert!(gets(&all[..1], ConversationKind::Direct, &said("ann", "hi"), false));
        assert!(!gets(&all[1..], ConversationKind::Direct, &said("ann", "/go"), false));
        for sender in ["echo", "other", ""] {
            assert!(!gets(&all, GROUP, &said(sender, "/go@echo"), true), "{sender}");
        }
    }

    #[test]
    fn a_bot_gets_nothing_from_before_its_creation() {
        let bot = Bot { user: "echo".into(), scopes: vec![BotScope::Receive as i32], created_ms: 7, ..Bot::default() };
        let gets = |time_ms: u64| {
            let event = Event { time_ms, ..said("ann", "/go") };
            update((&bot, &[]), ("tea", GROUP), &event, false, |_| false).is_some()
        };
        assert_eq!([gets(6), gets(7)], [false, true]);
    }

    #[test]
    fn participants_votes_and_payments_reach_the_bot_that_they_concern() {
        let gets = |kind, event: &Event, answers_bot| gets(&[BotScope::Receive], kind, event, answers_bot);
        let added = |sender: &str, subject: &str| Event {
            kind: EventKind::ParticipantAdded as i32,
            subject: subject.into(),
            ..said(sender, "")
        };
        assert!(gets(GROUP, &added("ann", "bob"), false) && !gets(GROUP, &added("other", "bob"), false));
        assert!(gets(ConversationKind::Channel, &added("other", "echo"), false));
        assert!(!gets(ConversationKind::Channel, &added("ann", "bob"), false));
        let vote = Event { relation: Relation::Voted as i32, sender: "ann".into(), ..Event::default() };
        assert!(gets(GROUP, &vote, true) && !gets(GROUP, &vote, false));
        let payment = |status: PaymentStatus| {
            let card = CardChange { payment: "p".into(), status: status as i32, ..CardChange::default() };
            Event {
                relation: Relation::Card as i32,
                subject: "ann".into(),
                card: Some(card.into()),
                ..Event::default()
            }
        };
        assert!(gets(GROUP, &payment(PaymentStatus::Paid), true) && !gets(GROUP, &payment(PaymentStatus::Open), true));
    }

    #[test]
    fn reactions_roles_and_applicants_need_a_request_or_a_scope() {
        let update = |event: &Event, scope: BotScope, allowed: &str| {
            let bot =
                Bot { user: "echo".into(), scopes: vec![BotScope::Receive as i32, scope as i32], ..Bot::default() };
            update((&bot, &[allowed.into()]), ("tea", GROUP), event, event.anonymous, |user| user == "echo")
        };
        let related = |relation: Relation, subject: &str| Event {
            kind: 0,
            relation: relation as i32,
            subject: subject.into(),
            ..said("ann", "")
        };
        let promotion = Event { kind: EventKind::RoleChanged as i32, ..related(Relation::Unspecified, "bob") };
        for (event, scope, allowed) in [
            (related(Relation::ReactionAdded, ""), BotScope::ReadAll, REACTIONS),
            (related(Relation::AskedToJoin, "ann"), BotScope::Manage, ""),
            (promotion, BotScope::Send, MEMBERS),
        ] {
            assert!(update(&event, scope, allowed).is_some(), "{event:?}");
            assert!(scope == BotScope::Send || update(&event, BotScope::Send, allowed).is_none(), "{event:?}");
            assert!(allowed.is_empty() || update(&event, scope, "").is_none(), "{event:?}");
        }
        assert_eq!(update(&related(Relation::AskedToJoin, "bob"), BotScope::Manage, ""), None, "a refusal");
        let vote = update(&Event { anonymous: true, ..related(Relation::Voted, "bob") }, BotScope::Send, "").unwrap();
        assert_eq!((vote.user, vote.subject), Default::default());
    }

    #[test]
    fn a_reply_and_its_edit_answer_the_bot() {
        let about = |seq, relation: Relation, about_seq| Event {
            seq,
            relation: relation as i32,
            about_seq,
            ..said("ann", "x")
        };
        let events = [about(2, Relation::Reply, 1), about(3, Relation::Edit, 2), about(4, Relation::Reply, 2)];
        let mut known: BTreeMap<u64, Event> = events.iter().map(|event| (event.seq, event.clone())).collect();
        assert_eq!(missing(&known), BTreeSet::from([1]));
        known.insert(1, said("echo", "x"));
        let bot = Bot { user: "echo".into(), ..Bot::default() };
        assert_eq!(events.map(|event| answers_bot(&bot, &event, &known)), [true, true, false]);
    }

    #[test]
    fn only_events_during_a_stay_count() {
        let stays = vec![BotStay { from: 1, to: 6 }, BotStay { from: 9, to: 0 }];
        let member = BotMember { user: "echo".into(), stays, present: true };
        let joined =
            Event { seq: 4, kind: EventKind::ParticipantAdded as i32, subject: "echo".into(), ..Event::default() };
        let seen: Vec<u64> = (1..11).filter(|&seq| was_present(&member, seq, std::slice::from_ref(&joined))).collect();
        assert_eq!(seen, [4, 5, 6, 9, 10]);
    }
}
