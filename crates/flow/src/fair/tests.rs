//! The shares and the bounds of the fair queue and the quota.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;

const SERIAL: QueueLimits = QueueLimits { capacity: 1, per_app: 1, per_user: 1, waiting: 8, waiting_per_user: 6 };

/// The percentages of the time that owners get who always have a job of these µs waiting. The user `new` has another
/// name for each job.
fn shares<const N: usize>(loads: [(&str, &str, u64); N]) -> [u64; N] {
    let (mut queue, mut now_us, mut served) = (FairQueue::new(SERIAL), 0, [0; N]);
    let push = |queue: &mut FairQueue<usize>, at: usize, now_us: u64| {
        let owner = Owner::new(loads[at].0, &loads[at].1.replace("new", &format!("{at}-{now_us}")));
        (queue.push(&owner, 1, at), owner)
    };
    let mut jobs: [_; N] = std::array::from_fn(|at| push(&mut queue, at, 0));
    while now_us < 2_000_000 {
        let at = queue.start_next(now_us).unwrap();
        now_us += loads[at].2;
        served[at] += loads[at].2;
        let (id, owner) = std::mem::replace(&mut jobs[at], push(&mut queue, at, now_us));
        queue.remove(&owner, id, now_us);
    }
    served.map(|us| (us * 100 + now_us / 2) / now_us)
}

#[test]
fn time_is_shared_by_app_and_then_by_user_whatever_a_job_costs() {
    assert_eq!(shares([("a", "ann", 5_000), ("a", "bob", 100)]), [50, 50]);
    assert_eq!(shares([("a", "ann", 5_000), ("a", "bob", 100), ("b", "cat", 700)]), [25, 25, 50]);
}

#[test]
fn a_stream_of_new_users_does_not_starve_a_known_one() {
    let [known, _] = shares([("a", "ann", 5_000), ("a", "new", 100)]);
    assert!((20..=60).contains(&known), "{known}");
}

#[test]
fn a_full_queue_sheds_the_busiest_user_of_the_busiest_app() {
    let mut queue = FairQueue::new(SERIAL);
    let mut push = |app, user: &'static str| {
        queue.push(&Owner::new(app, user), 1, user);
        queue.shed(&Owner::new(app, user))
    };
    assert!((0..6).all(|_| push("a", "ann").is_none()));
    assert_eq!([push("a", "ann"), push("a", "bob"), push("a", "bob")], [Some("ann"), None, None]);
    assert_eq!([push("a", "cat"), push("b", "dan")], [Some("ann"); 2]);
}

#[test]
fn a_quota_has_a_reserve_for_other_users_and_other_apps() {
    let mut quota = Quota::<64>::default();
    let mut fill = |app, users: std::ops::Range<usize>| -> usize {
        users.map(|user| (0..1_000).filter(|_| quota.take(app, &user.to_string(), 1)).count()).sum()
    };
    let taken = [fill("a", 0..1), fill("a", 1..2), fill("a", 2..99), fill("b", 0..99), fill("c", 0..1)];
    assert_eq!(taken, [64, 4, 28, 32, 0]);
    quota.release("a", "0", 1);
    assert!(!quota.take("a", "0", 1) && quota.take("c", "0", 1));
}

proptest! {
    #[test]
    fn bounds_hold_and_every_job_ends(
        steps in prop::collection::vec((0..3u8, 0..3u8, 0..6usize, prop::option::of(0..200usize)), 1..200),
    ) {
        let mut queue = FairQueue::new(QueueLimits { capacity: 8, per_app: 6, per_user: 4, waiting: 9, waiting_per_user: 3 });
        let (mut jobs, mut waiting, mut running) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        for (at, (app, user, units, ended)) in steps.into_iter().enumerate() {
            let (owner, now_us) = (Owner::new(&app.to_string(), &user.to_string()), at as u64 * 10);
            jobs.push((owner.clone(), queue.push(&owner, units, at), units.min(4)));
            waiting.insert(at);
            if let Some(ended) = ended.map(|it| it % jobs.len()) {
                prop_assert_eq!(queue.remove(&jobs[ended].0, jobs[ended].1, now_us), waiting.take(&ended));
                running.remove(&ended);
            }
            while let Some(job) = queue.start_next(now_us) {
                prop_assert!(waiting.remove(&job) && running.insert(job));
            }
            prop_assert!(queue.shed(&owner).is_none_or(|job| waiting.remove(&job)));
            let held = |by: &dyn Fn(&Owner) -> bool| -> usize {
                running.iter().filter(|&&job| by(&jobs[job].0)).map(|&job| jobs[job].2).sum()
            };
            prop_assert_eq!((queue.held(), queue.waiting()), (held(&|_| true), waiting.len()));
            prop_assert!(queue.held() <= 8 && held(&|it| it.app == owner.app) <= 6 && held(&|it| *it == owner) <= 4);
            prop_assert!(waiting.len() <= 9 && waiting.iter().filter(|&&job| jobs[job].0 == owner).count() <= 3);
        }
        while let Some(job) = running.pop_first().or_else(|| queue.start_next(9_000)) {
            queue.remove(&jobs[job].0, jobs[job].1, 9_000);
        }
        prop_assert!(queue.is_empty());
    }
}
