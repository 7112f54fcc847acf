//! Timeouts, streams, cursors and the end of a connection.

use super::*;

#[test]
fn a_request_without_a_response_becomes_overdue_like_a_send() {
    let mut device = opened();
    assert_eq!(device.overdue_at(), None);
    device.send(20_000, &id("c"), text("a"), "a").unwrap();
    let asked = question(&written(&mut device, 20_000)).unwrap();
    assert_eq!(device.overdue_at(), Some(23_000));
    give(&mut device, 21_000, state(asked, 0)).unwrap();
    written(&mut device, 21_000);
    assert_eq!(device.overdue_at(), Some(24_000));
    give(&mut device, 22_000, sent(1, 1)).unwrap();
    assert_eq!(device.overdue_at(), None);
    device.watch_presence(v1::GetPresenceRequest::default());
    written(&mut device, 40_000);
    assert_eq!(device.overdue_at(), Some(43_000));
}

#[test]
fn one_resume_has_every_cursor_and_nothing_else_is_said() {
    let mut device = device();
    (0..300).for_each(|n| device.subscribe(&id(&format!("c{n}")), Start::After(Seq(n))).unwrap());
    let frames = open(&mut device, 0);
    let [ClientFrame::Resume(resume)] = &frames[..] else { panic!("{frames:?}") };
    assert_eq!(resume.delivered.len(), 300);
    assert!(resume.delivered.iter().all(|c| c.conversation == format!("c{}", c.seq)));
    assert_eq!(written(&mut device, 100), []);
}

#[test]
fn no_more_calls_are_out_than_a_gateway_reads_on_with() {
    let mut device = opened();
    let call = || Call::List(v1::ListRequest::default());
    for _ in 0..limits::DEVICE_REQUESTS {
        device.request(call(), "r").unwrap();
    }
    assert_eq!(device.request(call(), "one more"), Err((Full::Requests, "one more")));
    let frames = written(&mut device, 0);
    assert_eq!(frames.len(), limits::SESSION_CALLS_IN_FLIGHT);
    let ClientFrame::Request(first) = &frames[0] else { panic!("{frames:?}") };
    let result = Some(response::Result::List(v1::ListResponse::default()));
    give(&mut device, 0, v1::Response { id: first.id, result }).unwrap();
    assert_eq!(written(&mut device, 0).len(), 1);
    device.disconnected();
    let lost = outputs(&mut device).iter().filter(|o| matches!(o, Output::Lost { maybe_done: true, .. })).count();
    assert_eq!(lost, limits::SESSION_CALLS_IN_FLIGHT, "only what was transmitted");
}

#[test]
fn a_gap_ends_the_connection_and_the_next_resumes_from_the_cursor() {
    let mut device = device();
    device.subscribe(&id("c"), Start::After(Seq(0))).unwrap();
    open(&mut device, 0);
    let events = |seqs: &[u64]| v1::Events {
        conversation: "c".into(),
        items: seqs.iter().map(|&s| v1::Item { item: Some(item::Item::Record(encode("c", s, b"x"))) }).collect(),
    };
    give(&mut device, 0, events(&[1, 2])).unwrap();
    assert!(matches!(give(&mut device, 0, events(&[3, 5])), Err(Violation::Stream { .. })));
    assert_eq!(outputs(&mut device).len(), 3, "what was in order is handed on");
    let frames = open(&mut device, 1);
    let [ClientFrame::Resume(resume)] = &frames[..] else { panic!("{frames:?}") };
    assert_eq!(resume.delivered, [v1::Cursor { conversation: "c".into(), seq: 3 }]);
}

#[test]
fn credit_is_given_back_as_the_application_takes_events_and_not_before() {
    let config = Config { credit_bytes: 1_000, ..Config::default() };
    let mut device = Device::new(config, 1);
    device.subscribe(&id("c"), Start::After(Seq(0))).unwrap();
    open(&mut device, 0);
    let body = [b'x'; 600];
    let item = v1::Item { item: Some(item::Item::Record(encode("c", 1, &body))) };
    give(&mut device, 0, v1::Events { conversation: "c".into(), items: vec![item] }).unwrap();
    let steps = outputs(&mut device);
    let [Output::Step { credit_bytes, .. }] = &steps[..] else { panic!("{steps:?}") };
    assert_eq!(written(&mut device, 0), []);
    let frames = open(&mut device, 1);
    let [ClientFrame::Resume(resume)] = &frames[..] else { panic!("{frames:?}") };
    assert_eq!(resume.credit_bytes, 1_000 - credit_bytes, "what is held is not room");
    device.consumed(*credit_bytes);
    assert_eq!(written(&mut device, 1), [ClientFrame::Credit(v1::Credit { bytes: *credit_bytes })]);
}

#[test]
fn cursor_moves_go_together_and_again_after_a_loss() {
    let mut device = device();
    device.subscribe(&id("c"), Start::After(Seq(7))).unwrap();
    open(&mut device, 0);
    assert_eq!(device.move_cursors(0, &id("c"), Seq(9), Seq(0)), Ok(Seq(7)), "no further than what came");
    device.move_cursors(50, &id("c"), Seq(0), Seq(5)).unwrap();
    assert_eq!(written(&mut device, 100), []);
    let moves = |delivered: &[u64], read: &[u64]| {
        let cursors =
            |seqs: &[u64]| seqs.iter().map(|&seq| v1::Cursor { conversation: "c".into(), seq }).collect::<Vec<_>>();
        ClientFrame::MoveCursors(v1::MoveCursors { delivered: cursors(delivered), read: cursors(read) })
    };
    assert_eq!(device.deadline(), Some(200));
    assert_eq!(written(&mut device, 200), [moves(&[7], &[5])]);
    let confirmed =
        v1::CursorsMoved { delivered: vec![v1::Cursor { conversation: "c".into(), seq: 7 }], ..Default::default() };
    give(&mut device, 210, confirmed).unwrap();
    let frames = open(&mut device, 300);
    assert_eq!(frames.last(), Some(&moves(&[], &[5])));
    let confirmed =
        v1::CursorsMoved { read: vec![v1::Cursor { conversation: "c".into(), seq: 5 }], ..Default::default() };
    give(&mut device, 310, confirmed).unwrap();
    let told = Some(v1::ReceivedPosition { delivered: 7, read: 4, ..Default::default() });
    give(&mut device, 320, v1::ConversationState { conversation: "c".into(), head: 7, told, ..Default::default() })
        .unwrap();
    assert_eq!(written(&mut device, 520), [moves(&[], &[5])], "the other participants have not heard of it");
}

#[test]
fn going_away_waits_for_answers_and_stops_sending() {
    let (mut device, _) = sending(0, &["x", "y"]);
    let others = vec!["gateway-2:7443".to_owned()];
    give(&mut device, 0, v1::GoAway { reason: "drain".into(), within_ms: 1_000, gateways: others.clone() }).unwrap();
    assert!(matches!(&outputs(&mut device)[..], [Output::Gateways(told)] if *told == others));
    let at = device.deadline().unwrap();
    assert!(at <= 1_000);
    device.tick(at).unwrap();
    assert!(matches!(&outputs(&mut device)[..], [Output::GoAway]), "it looks for another one first");
    device.leave(at);
    device.tick(at).unwrap();
    assert_eq!(outputs(&mut device).len(), 0);
    give(&mut device, at, sent(1, 1)).unwrap();
    assert_eq!(numbers(&written(&mut device, at)), [], "the next gateway gets it");
    device.tick(at).unwrap();
    assert!(matches!(outputs(&mut device).last(), Some(Output::Leave)));
}

#[test]
fn silence_is_pinged_and_then_ends_the_connection() {
    let mut device = opened();
    let at = device.deadline().unwrap();
    device.tick(at).unwrap();
    assert!(matches!(&written(&mut device, at)[..], [ClientFrame::Ping(_)]));
    give(&mut device, at + 1, v1::Pong::default()).unwrap();
    let at = device.deadline().unwrap();
    device.tick(at).unwrap();
    let end = device.deadline().unwrap();
    assert_eq!(device.tick(end - 1), Ok(()));
    assert_eq!(device.tick(end), Err(Violation::Silent));
}

#[test]
fn a_gateway_that_answers_pings_but_no_sends_is_left() {
    let (mut device, _) = sending(0, &["x"]);
    for now in (0..30_000).step_by(1_000) {
        assert_eq!(device.tick(now), Ok(()));
        written(&mut device, now);
        give(&mut device, now, v1::Pong::default()).unwrap();
    }
    assert_eq!(device.tick(30_000), Err(Violation::NoAnswer));
}

#[test]
fn fatal_is_final_unless_it_may_pass() {
    let mut device = opened();
    let fatal = |reason: Reason| v1::Fatal { refusal: Some(reason.refusal()) };
    assert!(matches!(give(&mut device, 0, fatal(Reason::Draining)), Err(Violation::Ended(_))));
    give(&mut device, 0, fatal(Reason::SessionSuperseded)).unwrap();
    assert!(matches!(&outputs(&mut device)[..], [Output::Final(r)] if r.reason == "SESSION_SUPERSEDED"));
}

#[test]
fn a_stream_that_is_refused_ends_or_is_tried_again() {
    let mut device = device();
    device.subscribe(&id("c"), Start::After(Seq(4))).unwrap();
    open(&mut device, 0);
    let state = |reason: Reason| v1::ConversationState {
        conversation: "c".into(),
        refusal: Some(reason.refusal()),
        ..Default::default()
    };
    give(&mut device, 0, state(Reason::Unavailable)).unwrap();
    let at = device.deadline().unwrap();
    device.tick(at).unwrap();
    let subscribe = v1::Subscribe { conversation: "c".into(), after_seq: 4, from_head: false };
    assert_eq!(written(&mut device, at), [ClientFrame::Subscribe(subscribe)]);
    give(&mut device, at, state(Reason::NotAParticipant)).unwrap();
    assert!(matches!(&outputs(&mut device)[..], [Output::Ended { .. }]));
    assert!(matches!(&open(&mut device, at)[..], [ClientFrame::Resume(r)] if r.delivered.is_empty()));
}

#[test]
fn frames_in_the_wrong_state_and_unknown_versions_are_violations() {
    let mut device = device();
    assert!(matches!(give(&mut device, 0, v1::UpToDate::default()), Err(Violation::UnexpectedFrame(67))));
    device.connected(0, "token", &[1; 16]);
    assert!(matches!(give(&mut device, 0, sent(1, 1)), Err(Violation::UnexpectedFrame(68))));
    assert_eq!(give(&mut device, 0, v1::Welcome { version: 2, ..welcome() }), Err(Violation::Version(2)));
    give(&mut device, 0, welcome()).unwrap();
    assert!(matches!(give(&mut device, 0, welcome()), Err(Violation::UnexpectedFrame(64))));
}

#[test]
fn short_timeouts_are_suspended_for_a_minute_after_a_timeout() {
    let mut device = device();
    device.send(0, &id("c"), text("a"), "a").unwrap();
    for (begin, is_phone, timeout) in
        [(0, false, 7_500), (8_000, true, 15_000), (83_000, false, 7_500), (160_000, true, 4_700)]
    {
        open(&mut device, begin);
        device.shorten_timeouts(is_phone);
        let end = (begin..begin + 20_000).step_by(100).find(|now| device.tick(*now) == Err(Violation::Silent));
        assert_eq!(end, Some(begin + timeout));
        device.disconnected();
    }
}

#[test]
fn a_link_that_stays_slow_times_out_only_once() {
    let (mut device, _) = sending(0, &["a"]);
    device.shorten_timeouts(false);
    assert_eq!((device.tick(1_500), device.tick(7_500)), (Ok(()), Err(Violation::Silent)));
    device.disconnected();
    open(&mut device, 12_000);
    device.shorten_timeouts(false);
    // Only a question waits, which has no timeout of its own.
    device.send(12_000, &id("d"), text("b"), "b").unwrap();
    written(&mut device, 12_000);
    give(&mut device, 12_000, sent(1, 1)).unwrap();
    for now in (13_000..200_000).step_by(1_000) {
        assert_eq!(device.tick(now), Ok(()), "at {now}");
        if now % 12_000 == 0 {
            give(&mut device, now, v1::Pong::default()).unwrap();
        }
    }
}
