//! Send numbers, refusals, windows and runs.

use super::*;

#[test]
fn a_lost_count_is_adopted_and_the_first_send_goes_alone() {
    let (mut device, frames) = sending(5, &["x", "y", "z"]);
    assert_eq!(numbers(&frames), [(6, 5, &b"x"[..])]);
    give(&mut device, 1, sent(6, 40)).unwrap();
    assert_eq!(numbers(&written(&mut device, 1)), [(7, 6, &b"y"[..]), (8, 6, b"z")]);
    assert_eq!(device.send_position(&id("c")), Some((SendNo(8), SendNo(6))));
}

#[test]
fn a_conversations_state_tells_the_count_without_a_question() {
    let mut device = device();
    device.subscribe(&id("c"), Start::After(Seq(0))).unwrap();
    device.send(0, &id("c"), text("x"), "x").unwrap();
    open(&mut device, 0);
    let state = v1::ConversationState { conversation: "c".into(), last_send_no: 9, ..Default::default() };
    give(&mut device, 0, state).unwrap();
    assert_eq!(numbers(&written(&mut device, 0)), [(10, 9, &b"x"[..])]);
}

#[test]
fn what_is_refused_for_now_goes_again_with_everything_behind_it_after_a_wait() {
    let (mut device, _) = sending(0, &["x", "y", "z"]);
    give(&mut device, 0, sent(1, 1)).unwrap();
    assert_eq!(numbers(&written(&mut device, 0)).len(), 2);
    refuse(&mut device, 10, 2, Reason::Overloaded, 1);
    device.send(10, &id("c"), text("w"), "w").unwrap();
    assert_eq!(written(&mut device, 10_000), [], "the answer to 3 is still out");
    refuse(&mut device, 10, 3, Reason::OutOfOrder, 1);
    let at = device.deadline().unwrap().max(10);
    device.tick(at).unwrap();
    assert_eq!(numbers(&written(&mut device, at)), [(2, 1, &b"y"[..])], "a probe, under its old number");
    give(&mut device, at, sent(2, 2)).unwrap();
    assert_eq!(numbers(&written(&mut device, at)), [(3, 2, &b"z"[..]), (4, 2, b"w")]);
}

#[test]
fn a_taken_number_is_anothers_and_the_send_gets_the_next() {
    let (mut device, _) = sending(5, &["x", "y"]);
    refuse(&mut device, 0, 6, Reason::SendNoTaken, 8);
    let at = 3_000;
    device.tick(at).unwrap();
    assert_eq!(numbers(&written(&mut device, at)), [(9, 8, &b"x"[..])]);
    give(&mut device, at, sent(9, 50)).unwrap();
    assert_eq!(numbers(&written(&mut device, at)), [(10, 9, &b"y"[..])]);
}

#[test]
fn a_passed_window_leaves_an_uncertain_send_unknown_and_a_certain_one_goes_again() {
    let (mut device, _) = sending(5, &["x"]);
    open(&mut device, 1);
    refuse(&mut device, 1, 6, Reason::DedupWindowPassed, 9);
    assert!(matches!(&answers(&mut device)[..], [("x", SendAnswer::Unknown(r))] if r.reason == "DEDUP_WINDOW_PASSED"));

    let (mut device, _) = sending(5, &["x"]);
    refuse(&mut device, 0, 6, Reason::DedupWindowPassed, 9);
    assert_eq!(answers(&mut device), []);
    let at = 3_000;
    device.tick(at).unwrap();
    let asked = question(&written(&mut device, at)).expect("asks again");
    give(&mut device, at, state(asked, 9)).unwrap();
    assert_eq!(numbers(&written(&mut device, at)), [(10, 9, &b"x"[..])]);
}

#[test]
fn a_send_whose_client_id_is_forgotten_does_not_go_again_for_ever() {
    let mut device = device();
    device.send(0, &id("c"), v1::Send { client_id: "k".into(), first_try_ms: 1, ..text("x") }, "x").unwrap();
    for last in [0, 1] {
        let asked = question(&open(&mut device, 0)).expect("asks");
        give(&mut device, 0, state(asked, last)).unwrap();
        written(&mut device, 0);
        refuse(&mut device, 0, last + 1, Reason::DedupWindowPassed, last + 1);
    }
    assert!(matches!(&answers(&mut device)[..], [("x", SendAnswer::Unknown(r))] if r.reason == "DEDUP_WINDOW_PASSED"));
}

#[test]
fn a_forgotten_state_makes_uncertain_sends_unknown_and_keeps_the_others() {
    let (mut device, _) = sending(5, &["x"]);
    let frames = open(&mut device, 1);
    assert_eq!(numbers(&frames), [(6, 5, &b"x"[..])], "the same number on the next connection");
    device.send(1, &id("c"), text("y"), "y").unwrap();
    refuse(&mut device, 1, 6, Reason::OutOfOrder, 0);
    let at = 3_000;
    device.tick(at).unwrap();
    let asked = question(&written(&mut device, at)).expect("a refusal alone proves nothing");
    give(&mut device, at, state(asked, 0)).unwrap();
    assert!(matches!(&answers(&mut device)[..], [("x", SendAnswer::Unknown(_))]));
    assert_eq!(numbers(&written(&mut device, at)), [(1, 0, &b"y"[..])]);
}

#[test]
fn a_state_that_is_older_than_the_last_answer_is_not_the_count() {
    let (mut device, _) = sending(5, &["x", "y"]);
    give(&mut device, 0, sent(6, 40)).unwrap();
    written(&mut device, 0);
    open(&mut device, 1);
    // Read before 6 was applied, and here only now.
    refuse(&mut device, 1, 7, Reason::OutOfOrder, 5);
    let state = v1::ConversationState { conversation: "c".into(), last_send_no: 5, ..Default::default() };
    give(&mut device, 1, state).unwrap();
    let at = 3_000;
    device.tick(at).unwrap();
    let frames = written(&mut device, at);
    assert_eq!((answers(&mut device), numbers(&frames)), (vec![], vec![]), "nothing is concluded from it");
    give(&mut device, at, self::state(question(&frames).unwrap(), 6)).unwrap();
    assert_eq!(numbers(&written(&mut device, at)), [(7, 6, &b"y"[..])]);
}

#[test]
fn a_final_refusal_is_the_answer_unless_an_earlier_attempt_may_have_been_accepted() {
    let (mut device, _) = sending(0, &["x"]);
    refuse(&mut device, 0, 1, Reason::NotAParticipant, 1);
    assert!(matches!(&answers(&mut device)[..], [("x", SendAnswer::Refused(_))]));

    let (mut device, _) = sending(0, &["x"]);
    open(&mut device, 1);
    refuse(&mut device, 1, 1, Reason::NotAParticipant, 0);
    assert!(matches!(&answers(&mut device)[..], [("x", SendAnswer::Unknown(_))]));

    let (mut device, _) = sending(0, &["x"]);
    open(&mut device, 1);
    refuse(&mut device, 1, 1, Reason::EmptyBody, 1);
    assert!(matches!(&answers(&mut device)[..], [("x", SendAnswer::Refused(_))]), "its stored result");
}

#[test]
fn an_answer_to_a_question_that_is_no_longer_asked_says_nothing() {
    let state_of =
        |last_send_no| v1::ConversationState { conversation: "c".into(), last_send_no, ..Default::default() };
    let nobody = || Some(response::Result::Refusal(Reason::NotAParticipant.refusal()));
    let mut device = opened();
    device.send(0, &id("c"), text("x"), "x").unwrap();
    let asked = question(&written(&mut device, 0)).unwrap();
    // The user is added meanwhile, and the stream's state tells the count first.
    give(&mut device, 0, state_of(4)).unwrap();
    assert_eq!(numbers(&written(&mut device, 0)), [(5, 4, &b"x"[..])]);
    give(&mut device, 0, v1::Response { id: asked, result: nobody() }).unwrap();
    assert_eq!(answers(&mut device), []);
    // The same with a question that has not gone out yet, and a late answer that is no refusal.
    give(&mut device, 0, sent(5, 9)).unwrap();
    assert_eq!(answers(&mut device).len(), 1);
    device.send(0, &id("d"), text("y"), "y").unwrap();
    give(&mut device, 0, v1::ConversationState { conversation: "d".into(), ..state_of(7) }).unwrap();
    let frames = written(&mut device, 0);
    assert_eq!((question(&frames), numbers(&frames)), (None, vec![(8, 7, &b"y"[..])]));
}

#[test]
fn a_refused_question_answers_nothing_that_came_after_it_was_asked() {
    let mut device = opened();
    device.send(0, &id("c"), text("x"), "x").unwrap();
    let asked = question(&written(&mut device, 0)).unwrap();
    // The user is added meanwhile, knows it, and sends.
    device.send(1, &id("c"), text("y"), "y").unwrap();
    assert_eq!(question(&written(&mut device, 1)), None);
    let result = Some(response::Result::Refusal(Reason::NotAParticipant.refusal()));
    give(&mut device, 2, v1::Response { id: asked, result }).unwrap();
    assert!(matches!(&answers(&mut device)[..], [("x", SendAnswer::Refused(_))]));
    let again = question(&written(&mut device, 2)).expect("it is asked for the second");
    give(&mut device, 3, state(again, 3)).unwrap();
    assert_eq!(numbers(&written(&mut device, 3)), [(4, 3, &b"y"[..])]);
}

#[test]
fn a_body_over_the_limit_is_refused_here_and_holds_up_nothing() {
    static LARGE: [u8; 101] = [b'x'; 101];
    let mut device = opened();
    device.send(0, &id("c"), v1::Send { body: (&LARGE[..]).into(), ..Default::default() }, "large").unwrap();
    device.send(0, &id("c"), text("small"), "small").unwrap();
    let asked = question(&written(&mut device, 0)).unwrap();
    give(&mut device, 0, state(asked, 0)).unwrap();
    assert_eq!(numbers(&written(&mut device, 0)), [(1, 0, &b"small"[..])]);
    assert!(matches!(&answers(&mut device)[..], [("large", SendAnswer::Refused(r))] if r.reason == "BODY_TOO_LARGE"));
}

#[test]
fn the_connections_window_holds_over_all_conversations() {
    let mut device = opened();
    let names = ["c1", "c2", "c3", "c4", "c5", "c6"];
    names.iter().for_each(|name| device.send(0, &id(name), text("x"), name).unwrap());
    let mut out = 0;
    while let Some(asked) = question(&written(&mut device, 0)) {
        give(&mut device, 0, state(asked, 0)).unwrap();
        out += numbers(&written(&mut device, 0)).len();
        if out == 4 {
            break;
        }
    }
    for n in 0..6 {
        let _ = give(&mut device, 0, state(n, 0));
    }
    assert_eq!(out + numbers(&written(&mut device, 0)).len(), 4);
    give(&mut device, 0, v1::Sent { conversation: "c1".into(), send_no: 1, seq: 1, ..Default::default() }).unwrap();
    assert_eq!(numbers(&written(&mut device, 0)).len(), 1);
}

#[test]
fn what_is_left_at_the_end_says_whether_it_was_transmitted() {
    let (mut device, _) = sending(0, &["x", "y"]);
    device.request(Call::List(v1::ListRequest::default()), "list").unwrap();
    device.finish();
    let left = outputs(&mut device);
    let expected = [
        Output::Abandoned { ticket: "x", maybe_accepted: true },
        Output::Abandoned { ticket: "y", maybe_accepted: false },
        Output::Lost { ticket: "list", maybe_done: false },
    ];
    assert_eq!(left, expected);
}

#[test]
fn a_conversation_without_answers_leaves_the_window_to_the_others() {
    let mut device = opened();
    let count = |device: &mut Device, now| {
        let question = question(&written(device, now)).unwrap();
        give(device, now, state(question, 0)).unwrap();
    };
    device.send(1, &id("c"), text("c1"), "c1").unwrap();
    count(&mut device, 1);
    assert_eq!(numbers(&written(&mut device, 1)).len(), 1);
    give(&mut device, 2, sent(1, 1)).unwrap();
    // Its shard dies with a whole window of sends.
    for ticket in ["c2", "c3", "c4", "c5", "c6"] {
        device.send(2, &id("c"), text(ticket), ticket).unwrap();
    }
    assert_eq!(numbers(&written(&mut device, 2)).len(), 4);
    device.send(3, &id("d"), text("d1"), "d1").unwrap();
    count(&mut device, 3);
    let stuck_at = 2 + limits::STUCK_SHARD_MS;
    device.tick(stuck_at - 1).unwrap();
    assert!(written(&mut device, stuck_at - 1).is_empty());
    assert_eq!(device.deadline(), Some(stuck_at));
    assert_eq!(numbers(&written(&mut device, stuck_at)), [(1, 0, &b"d1"[..])], "the other one goes on");
    assert!(written(&mut device, stuck_at + 1).is_empty(), "and the stuck one sends no more");
    give(&mut device, stuck_at + 2, v1::Sent { conversation: "d".into(), ..sent(1, 1) }).unwrap();
    // The shard lives again: its sends count again, and go on.
    for n in 2..=5 {
        give(&mut device, stuck_at + 3, sent(n, n)).unwrap();
    }
    assert_eq!(numbers(&written(&mut device, stuck_at + 3)), [(6, 5, &b"c6"[..])]);
    assert_eq!(answers(&mut device).len(), 6);
}

/// With what waits for answers that do not come.
fn frames_in_the_end(device: &mut Device, now: u64) -> Vec<ClientFrame> {
    let mut all = frames(device, now);
    let later = now + limits::RUN_LINGER_MS;
    device.tick(later).unwrap();
    all.extend(frames(device, later));
    all
}

#[test]
fn what_is_ready_goes_as_one_run_and_its_answers_come_as_one() {
    let (mut device, _) = sending(7, &["probe"]);
    give(&mut device, 0, sent(8, 1)).unwrap();
    answers(&mut device);
    for body in ["a", "b", "c", "d", "e"] {
        device.send(0, &id("c"), text(body), body).unwrap();
    }
    let [ClientFrame::SendRun(run)] = &frames(&mut device, 0)[..] else { panic!("no run") };
    let bodies: Vec<_> = run.items.iter().map(|item| &item.body[..]).collect();
    assert_eq!((run.send_no, run.done_no, &run.conversation[..]), (9, 8, "c"));
    assert_eq!(bodies, [b"a", b"b", b"c", b"d"], "as far as the window goes");
    give(&mut device, 0, v1::Sent { more: 2, ..sent(9, 2) }).unwrap();
    let seqs = |(body, answer)| match answer {
        SendAnswer::Sent { send_no, seq, .. } => (body, send_no.0, seq.0),
        other => panic!("{other:?}"),
    };
    assert_eq!(
        answers(&mut device).into_iter().map(seqs).collect::<Vec<_>>(),
        [("a", 9, 2), ("b", 10, 3), ("c", 11, 4)]
    );
    assert_eq!(numbers(&frames_in_the_end(&mut device, 0)), [(13, 11, &b"e"[..])], "one alone is no run");
    // A gateway that says more than was sent, or the same again, is believed no further.
    give(&mut device, 0, v1::Sent { more: u32::MAX, ..sent(11, 4) }).unwrap();
    assert_eq!(answers(&mut device).into_iter().map(seqs).collect::<Vec<_>>(), [("d", 12, 5), ("e", 13, 6)]);
}

#[test]
fn a_send_with_a_key_or_a_condition_goes_alone() {
    let (mut device, _) = sending(0, &["probe"]);
    give(&mut device, 0, sent(1, 1)).unwrap();
    device.send(0, &id("c"), text("a"), "a").unwrap();
    device.send(0, &id("c"), v1::Send { client_id: "k".into(), ..text("b") }, "b").unwrap();
    device.send(0, &id("c"), v1::Send { expect_version: Some(1), ..text("c") }, "c").unwrap();
    let sent: Vec<_> = frames(&mut device, 0).iter().map(ClientFrame::kind).collect();
    assert_eq!(sent, [5, 5, 5]);
}

/// A `SendItem` has no field for them.
#[test]
fn a_send_with_files_goes_alone() {
    let (mut device, _) = sending(0, &["probe"]);
    give(&mut device, 0, sent(1, 1)).unwrap();
    device.send(0, &id("c"), text("a"), "a").unwrap();
    device.send(0, &id("c"), v1::Send { files: vec!["0".repeat(32)], ..text("b") }, "b").unwrap();
    let sent: Vec<_> = frames(&mut device, 0).iter().map(ClientFrame::kind).collect();
    assert_eq!(sent, [5, 5]);
}

/// The numbers of what was answered are behind the gap: no run may reach across it.
#[test]
fn a_run_stops_at_a_gap_in_the_numbers() {
    let (mut device, _) = sending(0, &["probe"]);
    give(&mut device, 0, sent(1, 1)).unwrap();
    for body in ["a", "b", "c", "d"] {
        device.send(0, &id("c"), text(body), body).unwrap();
    }
    assert_eq!(numbers(&written(&mut device, 0)).iter().map(|n| n.0).collect::<Vec<_>>(), [2, 3, 4, 5]);
    // 2 and 3 may have been applied, 4 and 5 were.
    refuse(&mut device, 0, 2, Reason::OutcomeUnknown, 0);
    refuse(&mut device, 0, 3, Reason::OutcomeUnknown, 0);
    give(&mut device, 0, v1::Sent { more: 1, ..sent(4, 4) }).unwrap();
    answers(&mut device);
    for body in ["x", "y"] {
        device.send(0, &id("c"), text(body), body).unwrap();
    }
    let later = 60_000;
    device.tick(later).unwrap();
    let runs: Vec<_> = frames_in_the_end(&mut device, later)
        .into_iter()
        .filter_map(|frame| match frame {
            ClientFrame::SendRun(run) => Some((run.send_no, run.items.into_iter().map(|i| i.body).collect::<Vec<_>>())),
            _ => None,
        })
        .collect();
    assert_eq!(runs, [(2, vec!["a".into(), "b".into()]), (6, vec!["x".into(), "y".into()])]);
}

#[test]
fn a_run_keeps_within_the_limits_of_its_connection() {
    let run_of = |welcome: v1::Welcome| {
        let mut device = opened();
        device.send(0, &id("c"), text("probe"), "probe").unwrap();
        let asked = question(&written(&mut device, 0)).unwrap();
        give(&mut device, 0, state(asked, 0)).unwrap();
        written(&mut device, 0);
        device.connected(0, "token", &[1; 16]);
        written(&mut device, 0);
        give(&mut device, 0, welcome).unwrap();
        written(&mut device, 0);
        give(&mut device, 0, sent(1, 1)).unwrap();
        for _ in 0..4 {
            device.send(0, &id("c"), text("twelve bytes"), "x").unwrap();
        }
        frames_in_the_end(&mut device, 0).iter().map(ClientFrame::kind).collect::<Vec<_>>()
    };
    assert_eq!(run_of(welcome()), [10], "all in one");
    assert_eq!(run_of(v1::Welcome { max_run_sends: 0, ..welcome() }), [5; 4], "this gateway knows no runs");
    assert_eq!(run_of(v1::Welcome { max_run_sends: 2, ..welcome() }), [10, 10]);
    assert_eq!(run_of(v1::Welcome { max_frame_bytes: 49 + 2 * 60, ..welcome() }), [10, 10], "two to a frame");
}

#[test]
fn what_is_no_more_than_what_is_in_flight_waits_for_its_answers_but_not_for_long() {
    let mut device = device();
    device.connected(0, "token", &[1; 16]);
    written(&mut device, 0);
    give(&mut device, 0, v1::Welcome { max_in_flight: 64, ..welcome() }).unwrap();
    device.send(0, &id("c"), text("probe"), "probe").unwrap();
    let asked = question(&written(&mut device, 0)).unwrap();
    give(&mut device, 0, state(asked, 0)).unwrap();
    written(&mut device, 0);
    give(&mut device, 0, sent(1, 1)).unwrap();
    let say = |device: &mut Device, now, count: usize| {
        (0..count).for_each(|_| device.send(now, &id("c"), text("x"), "x").unwrap());
        frames(device, now).len()
    };
    assert_eq!(say(&mut device, 10, 1), 1, "nothing is in flight");
    assert_eq!(say(&mut device, 10, 1), 0, "as much is in flight");
    assert_eq!(device.deadline(), Some(10 + limits::RUN_LINGER_MS));
    assert_eq!(say(&mut device, 10, 1), 1, "less is: one run of two");
    assert_eq!(say(&mut device, 10, 3), 0);
    give(&mut device, 11, sent(2, 2)).unwrap();
    assert_eq!(frames(&mut device, 11).len(), 1, "an answer to one of three leaves less than is ready");
    assert_eq!(say(&mut device, 11, 1), 0);
    device.tick(11 + limits::RUN_LINGER_MS - 1).unwrap();
    assert_eq!(frames(&mut device, 11 + limits::RUN_LINGER_MS - 1).len(), 0);
    device.tick(11 + limits::RUN_LINGER_MS).unwrap();
    assert_eq!(frames(&mut device, 11 + limits::RUN_LINGER_MS).len(), 1, "no answer came, and it goes");
}

/// Queues 300 messages per second for 20 s at a gateway that accepts 100, and then lets it recover.
#[test]
fn under_overload_few_sends_are_repeated_and_all_arrive_in_order() {
    for conversations in [1, 200] {
        let mut device = device();
        device.connected(0, "token", &[1; 16]);
        give(&mut device, 0, v1::Welcome { max_in_flight: 1_024, ..welcome() }).unwrap();
        let (mut accepted, mut attempts, mut capacity) = (vec![0; conversations], 0, 0);
        for tick in 0..2_600 {
            let now = tick as u64 * 10;
            capacity = if tick < 2_000 { (capacity + 1).min(10) } else { 10_000 };
            for n in (3 * tick..3 * tick + 3).filter(|&n| n < 6_000) {
                let send = v1::Send { body: (n / conversations).to_string().into(), ..Default::default() };
                device.send(now, &id(&(n % conversations).to_string()), send, "").unwrap();
            }
            device.tick(now).unwrap();
            for frame in written(&mut device, now) {
                let response: ServerFrame = match frame {
                    ClientFrame::Request(request) => state(request.id, 0).into(),
                    ClientFrame::Send(send) => {
                        attempts += 1;
                        let last = &mut accepted[send.conversation.parse::<usize>().unwrap()];
                        if capacity == 0 {
                            refused(&send, Reason::Overloaded, *last).into()
                        } else {
                            assert_eq!((send.send_no, &send.body[..]), (*last + 1, last.to_string().as_bytes()));
                            (*last, capacity) = (*last + 1, capacity - 1);
                            v1::Sent { conversation: send.conversation, ..sent(*last, *last) }.into()
                        }
                    }
                    _ => continue,
                };
                give(&mut device, now, response).unwrap();
            }
            assert!(tick != 1_999 || accepted.iter().sum::<u64>() > 1_400, "capacity is left unused: {accepted:?}");
        }
        assert_eq!(accepted.iter().sum::<u64>(), 6_000);
        assert!(attempts < 7_000, "{attempts} attempts in {conversations} conversations");
    }
}

#[test]
fn a_send_waits_for_the_retry_time_on_the_gateways_clock() {
    for (until_ms, expected) in [(1_003_000, 3_100), (u64::MAX, 10_100), (5, 100)] {
        let mut device = device();
        device.connected(100, "token", &[1; 16]);
        give(&mut device, 100, v1::Welcome { server_ms: 1_000_000, ..welcome() }).unwrap();
        device.send(100, &id("c"), text("a"), "a").unwrap();
        let asked = question(&written(&mut device, 100)).unwrap();
        give(&mut device, 100, state(asked, 0)).unwrap();
        written(&mut device, 100);
        let refusal = Some(v1::Refusal { until_ms, ..Reason::RateLimited.refusal() });
        let send = v1::Send { conversation: "c".into(), send_no: 1, ..Default::default() };
        give(&mut device, 100, v1::SendRefused { refusal, ..refused(&send, Reason::RateLimited, 0) }).unwrap();
        let retried =
            (100..20_000).find(|&now| device.tick(now).is_ok() && !numbers(&written(&mut device, now)).is_empty());
        assert!((expected..=expected + 50).contains(&retried.unwrap()), "{retried:?}");
    }
}
