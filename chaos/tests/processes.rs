//! A few seconds of each fault test on real processes, one cluster at a time. `make chaos` runs the full versions.

use stentor_chaos::cluster::{Kind, Scenario, find};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_acknowledged_is_lost_and_nothing_comes_twice_while_nodes_are_killed() {
    let binary = find().unwrap_or_else(|error| panic!("{error}"));
    for kind in Kind::ALL {
        let report = Scenario::short(kind, binary.clone(), 7).run().await.unwrap_or_else(|error| panic!("{error}"));
        assert!(report.ok, "{report}");
        assert!(report.verdict.judged.deliveries > 100, "{report}");
    }
}
