//! Tests of the schedule, the rounds and the queue.

use std::collections::BTreeMap;

use stentor_api::decisions::push::decide::MAX_AGE_MS;
use stentor_proto::internal::PushJob;

use super::{
    queue::{Finish, Key, Queue},
    rounds::Rounds,
    schedule::Schedule,
};

const NOW_MS: u64 = 10 * MAX_AGE_MS;

#[test]
fn messages_wait_merge_and_hold_the_position() {
    let job = |id: &str, seq: u64| PushJob {
        conversation: id.into(),
        after_seq: seq - 1,
        upto_seq: seq,
        ..PushJob::default()
    };
    let mut schedule = Schedule::new(10);
    schedule.add(11, job("tea", 5), 3_000);
    schedule.add(12, job("milk", 9), 3_000);
    schedule.add(13, job("tea", 6), 3_000);
    schedule.add(14, job("tea", 8), 3_100);
    schedule.skip(15);
    assert_eq!((schedule.poll(2_999), schedule.due_ms(), schedule.done()), (None, Some(3_000), 10));
    let [tea, milk] = [(); 2].map(|()| schedule.poll(3_000).unwrap());
    assert_eq!((tea.job.after_seq, tea.job.upto_seq, milk.job.upto_seq), (4, 6, 9));
    assert_eq!(schedule.poll(3_200), None, "one batch of a conversation at a time");
    schedule.decided(&tea, 3_200, 3_000);
    assert_eq!((schedule.done(), schedule.poll(4_199)), (11, None));
    let later = schedule.poll(4_200).unwrap();
    schedule.decided(&milk, 4_200, 0);
    assert_eq!((later.job.after_seq, later.job.upto_seq, schedule.done()), (7, 8, 13));
    schedule.decided(&later, 4_200, 0);
    assert_eq!(schedule.done(), 15);
}

#[test]
fn rounds_are_spaced_resume_their_scan_and_are_forgotten() {
    let mut rounds = Rounds::new(BTreeMap::new());
    let poll = |rounds: &mut Rounds, ms: u64| {
        rounds.poll(NOW_MS + ms, 30_000).map(|step| (step.after_seq, step.upto_seq, step.after))
    };
    rounds.add("news", 4, 5);
    assert_eq!(poll(&mut rounds, 0), Some((4, 5, String::new())));
    rounds.add("news", 5, 9);
    rounds.stepped("news", "kim".into());
    let saved = rounds.take_changes().into_iter().map(|(id, round)| (id, round.unwrap()));
    let mut rounds = Rounds::new(saved.collect());
    assert_eq!(poll(&mut rounds, 10), Some((4, 5, "kim".into())), "another worker continues");
    rounds.stepped("news", String::new());
    assert_eq!((poll(&mut rounds, 29_999), rounds.due_ms()), (None, Some(NOW_MS + 30_000)));
    assert_eq!(poll(&mut rounds, 30_000), Some((5, 9, String::new())));
    rounds.stepped("news", String::new());
    rounds.add("news", 5, 9);
    assert_eq!(poll(&mut rounds, 90_000), None, "a repeated entry");
    rounds.add("news", 9, 12);
    assert_eq!(poll(&mut rounds, MAX_AGE_MS), Some((9, 12, String::new())));
    rounds.stepped("news", String::new());
    assert_eq!((poll(&mut rounds, 2 * MAX_AGE_MS), rounds.due_ms()), (None, None));
    assert_eq!(rounds.take_changes(), [("news".to_owned(), None)]);
}

fn key(user: u32) -> Key {
    Key { user: user.to_string(), device: "phone".into(), conversation: "tea".into() }
}

#[test]
fn a_hanging_service_delays_no_other_and_its_backlog_is_bounded() {
    let mut queue = Queue::default();
    let dropped: Vec<u32> = (0..30_002).flat_map(|n| queue.push("slow", key(n), true, n)).collect();
    assert_eq!(dropped, [0, 1]);
    assert_eq!(queue.push("slow", key(40_000), false, 40_000), [2]);
    queue.push("slow", key(3), true, 50_000);
    let hanging: Vec<_> = std::iter::from_fn(|| queue.pop(0)).map(|(_, item)| item).collect();
    assert_eq!((hanging, queue.due_ms()), (vec![40_000, 50_000, 4, 5], None));
    queue.push("well", key(1), false, 1);
    assert_eq!(queue.pop(0).map(|it| it.1), Some(1));
    (0..1_000).for_each(|n| drop(queue.push(&format!("origin {n}"), key(n), false, n)));
    assert_eq!(queue.waiting(), 29_996 + 254);
}

#[test]
fn one_device_backs_off_alone_and_several_pause_their_lane() {
    let (mut queue, mut times) = (Queue::default(), Vec::new());
    queue.push("apns", key(0), false, 0);
    for _ in 0..5 {
        let now_ms = queue.due_ms().unwrap();
        let (ticket, item) = queue.pop(now_ms).unwrap();
        times.push(now_ms / 1_000);
        assert_eq!(queue.finish(ticket, Finish::Retry(item, 2_000), now_ms, 0), None);
    }
    assert_eq!(times, [0, 2, 6, 10, 14]);
    for user in 1..=2 {
        queue.push("apns", key(user), false, user);
        let (ticket, item) = queue.pop(0).unwrap();
        queue.finish(ticket, Finish::Retry(item, 20_000), 0, 0);
    }
    queue.push("apns", key(3), false, 3);
    assert_eq!(queue.due_ms(), Some(20_000));
    let (ticket, item) = queue.pop(20_000).unwrap();
    queue.push("apns", key(3), false, 4);
    assert_eq!(queue.finish(ticket, Finish::Retry(item, 0), 20_000, 0), Some(3));
}

#[test]
fn a_round_does_not_starve_a_retry() {
    let mut queue = Queue::default();
    (0..9).for_each(|n| drop(queue.push("apns", key(n), n > 0, n)));
    let (ticket, item) = queue.pop(0).unwrap();
    queue.finish(ticket, Finish::Retry(item, 0), 0, 0);
    assert_eq!([999, 1_000, 1_000].map(|now_ms| queue.pop(now_ms).unwrap().1), [1, 0, 2]);
}

#[test]
fn an_outage_of_hours_is_probed_slowly_loses_nothing_and_ends_promptly() {
    const END_MS: u64 = 3 * 3_600_000;
    let failures: [fn(u32) -> Finish<u32>; 2] = [|item| Finish::Retry(item, 0), Finish::Later];
    for fail in failures {
        let (mut queue, mut now_ms, mut failed, mut sent) = (Queue::default(), 0, 0, 0);
        (0..500).for_each(|n| drop(queue.push("apns", key(n), false, n)));
        while let Some(due_ms) = queue.due_ms() {
            now_ms = due_ms.max(now_ms);
            let (ticket, item) = queue.pop(now_ms).unwrap();
            (failed, sent) = (failed + u32::from(now_ms < END_MS), sent + u32::from(now_ms >= END_MS));
            queue.finish(ticket, if now_ms < END_MS { fail(item) } else { Finish::Answered }, now_ms, 0);
        }
        assert!(sent == 500 && failed < 3_000 && now_ms <= END_MS + 10_000, "{sent} {failed} {now_ms}");
    }
}

#[test]
fn origins_of_users_do_not_displace_a_provider() {
    let mut queue = Queue::default();
    for n in 0..300 {
        queue.push(&format!("origin {n}"), key(n), false, n);
        queue.pop(0);
    }
    assert!(queue.push("fcm", key(0), false, 1_000).is_empty());
    assert_eq!(queue.push("another origin", key(0), false, 1_001), [1_001]);
    assert_eq!(queue.pop(0).map(|it| it.1), Some(1_000));
}

#[test]
fn the_devices_of_one_user_do_not_pause_their_lane() {
    let mut queue = Queue::default();
    for n in 0..5_u32 {
        queue.push("fcm", Key { device: n.to_string(), ..key(0) }, false, n);
        let (ticket, item) = queue.pop(0).unwrap();
        queue.finish(ticket, Finish::Retry(item, 60_000), 0, 0);
    }
    queue.push("fcm", key(1), false, 9);
    assert_eq!(queue.pop(0).map(|it| it.1), Some(9));
}
