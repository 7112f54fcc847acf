//! Tests the invariants on edits, deletions and votes: correct histories pass, and each violation is detected.

use stentor_proto::v1::Relation;

use super::story::{Story, about, ann, bob};
use crate::oracle::{Answer, Call, Content, Event, History, Item, Outcome, Start, judge};

/// Message 3 is edited twice, 4 is deleted after an edit, and both of them vote.
fn correct() -> History {
    let mut s = Story::new(&ann(), &["bob"], false);
    s.subscribe(&bob(), Start::After(0));
    s.send(&ann(), "a1"); // 3
    s.send(&ann(), "a2"); // 4
    s.deliver(0);
    s.done(&ann(), about(Relation::Edit, 3, "a1, then")); // 5
    s.done(&ann(), about(Relation::Edit, 3, "a1, now")); // 6
    s.done(&ann(), about(Relation::Edit, 4, "a2, then")); // 7
    s.done(&bob(), about(Relation::Edit, 3, "refused"));
    s.done(&bob(), Call::Read { linearizable: true, after: Some(0) });
    s.done(&ann(), about(Relation::Deleted, 4, "")); // 8
    s.done(&ann(), about(Relation::Deleted, 4, ""));
    s.done(&ann(), about(Relation::Voted, 3, "[1]")); // 9
    s.done(&bob(), about(Relation::Voted, 3, "[1]")); // 10
    s.deliver(0);
    s.subscribe(&bob(), Start::After(0));
    s.deliver(1);
    s.end(&ann())
}

fn broken(change: impl FnOnce(&mut History)) -> Vec<&'static str> {
    let mut history = correct();
    change(&mut history);
    judge(&history).broken()
}

fn in_the_end(history: &mut History, seq: usize) -> &mut Event {
    let Item::Event(event) = &mut history.finals[0].items[seq - 1] else { unreachable!() };
    event
}

/// Forgets that it was asked for, or what became of it.
fn calls(history: &mut History, relation: Relation, outcome: Option<Outcome<Answer>>) {
    let is_it = |call: &Call| matches!(call, Call::Relate(about) if about.relation == relation);
    match outcome {
        Some(outcome) => {
            history.operations.iter_mut().filter(|operation| is_it(&operation.call)).for_each(|operation| {
                operation.outcome = outcome.clone();
            })
        }
        None => history.operations.retain(|operation| !is_it(&operation.call)),
    }
}

#[test]
fn what_is_done_about_earlier_events_breaks_nothing() {
    let mut history = correct();
    assert_eq!(judge(&history).violations, []);
    let shown = [3, 4].map(|seq| in_the_end(&mut history, seq).clone());
    assert_eq!(
        shown.map(|event| (event.body, event.content)),
        [("a1, now".into(), Content::Edited), ("".into(), Content::Deleted)]
    );
    assert_eq!(broken(|history| calls(history, Relation::Edit, Some(Outcome::Unknown))), Vec::<&str>::new());
}

#[test]
fn i3_a_vote_or_an_edit_that_stands_there_twice_or_was_refused() {
    let refused = || Some(Outcome::Refused("POLL_ENDED".into()));
    assert_eq!(broken(|history| calls(history, Relation::Voted, refused())), ["I3"]);
    assert_eq!(broken(|history| calls(history, Relation::Voted, Some(Outcome::Acknowledged(Answer::Nothing)))), ["I3"]);
    let twice = |history: &mut History| {
        // The second edit is the first one again.
        history.operations.retain(|operation| operation.event() != Some((6, false)));
        let streamed = history.streams.iter_mut().flat_map(|stream| stream.items.iter_mut().map(|(_, item)| item));
        let read = history.operations.iter_mut().filter_map(|operation| match &mut operation.outcome {
            Outcome::Acknowledged(Answer::Page(page)) => Some(&mut page.items),
            _ => None,
        });
        for item in streamed.chain(read.flatten()).chain(&mut history.finals[0].items) {
            match item {
                Item::Event(event) if event.seq == 6 => {
                    event.about.iter_mut().for_each(|about| about.what = "a1, then".into());
                }
                Item::Event(event) if event.content == Content::Edited && event.seq == 3 => {
                    event.body = "a1, then".into();
                }
                _ => {}
            }
        }
    };
    assert_eq!(broken(twice), ["I3"]);
}

#[test]
fn i4_a_content_that_is_gone_before_anybody_asked() {
    let early = |history: &mut History| {
        let Item::Event(event) = &mut history.streams[0].items[3].1 else { unreachable!() };
        (event.body, event.content) = ("".into(), Content::Deleted);
    };
    assert_eq!(broken(early), ["I4"]);
}

#[test]
fn i4_old_words_or_invented_ones_or_deleted_ones_in_the_end() {
    for (seq, body, content) in [
        (3, "a1", Content::AsSent),
        (3, "a1, then", Content::Edited),
        (3, "nobody's", Content::Edited),
        (4, "a2", Content::AsSent),
        (4, "a2, then", Content::Edited),
    ] {
        let changed = |history: &mut History| {
            let event = in_the_end(history, seq);
            (event.body, event.content) = (body.into(), content);
        };
        assert_eq!(broken(changed), ["I4"], "{seq} {body}");
    }
}

#[test]
fn a_late_joiner_gets_the_changes_of_later_messages_only() {
    let mut s = Story::new(&ann(), &[], false);
    s.send(&ann(), "before"); // 2
    s.done(&ann(), Call::Add("bob".into())); // 3
    s.send(&ann(), "after"); // 4
    s.done(&ann(), about(Relation::Edit, 2, "before, now")); // 5
    s.done(&ann(), about(Relation::Edit, 4, "after, now")); // 6
    s.subscribe(&bob(), Start::After(4));
    s.deliver(0);
    let correct = s.end(&ann());
    assert_eq!(correct.streams[0].items[0].1, Item::Hidden { from: 5, to: 5 });
    assert!(judge(&correct).broken().is_empty());
    for (at, item, invariant) in
        [(0, correct.finals[0].items[4].clone(), "I7"), (1, Item::Hidden { from: 6, to: 6 }, "I2")]
    {
        let mut history = correct.clone();
        history.streams[0].items[at].1 = item;
        assert_eq!(judge(&history).broken(), [invariant]);
    }
}
