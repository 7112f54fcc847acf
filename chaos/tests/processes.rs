//! A few seconds of each fault test on real processes, one cluster at a time. `make chaos` runs the full versions.

use std::process::Command;

use stentor_chaos::cluster::{Kind, Scenario, find, table::Outcome};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_acknowledged_is_lost_and_nothing_comes_twice_while_nodes_are_killed() {
    let binary = find().unwrap_or_else(|error| panic!("{error}"));
    for kind in Kind::ALL {
        let report = Scenario::short(kind, binary.clone(), 7).run().await.unwrap_or_else(|error| panic!("{error}"));
        assert!(report.ok, "{report}");
        assert!(report.verdict.judged.deliveries > 100, "{report}");
    }
}

#[test]
fn a_power_loss_loses_nothing_unless_fsyncs_were_skipped() {
    let tun = Command::new("unshare").args(["--map-root-user", "--net", "sh", "-c", ": <>/dev/net/tun"]).status();
    if !tun.is_ok_and(|status| status.success()) {
        return eprintln!("skipped: this machine has no user namespaces or no TUN devices");
    }
    let page = tempfile::NamedTempFile::new().unwrap();
    let mut table = Command::new(env!("CARGO_BIN_EXE_stentor-chaos"));
    table.args(["table", "power-loss-all", "skipped-fsync", "--seconds=5", "--jobs=2", "--json", "--page"]);
    let output = table.arg(page.path()).output().unwrap();
    let outcomes: Vec<Outcome> = serde_json::Deserializer::from_slice(&output.stdout).into_iter().flatten().collect();
    let [synced, skipped] = &outcomes[..] else { panic!("{output:?}") };
    // T has deadlines and thresholds, which a busy machine can break.
    assert!(synced.violations.iter().all(|it| it.starts_with("T:")) && synced.acknowledged > 20, "{synced}");
    assert!(skipped.lost > 0 && !output.status.success(), "{skipped}");
    std::fs::remove_dir_all(skipped.kept.as_ref().unwrap().parent().unwrap()).unwrap();
    assert!(std::fs::read_to_string(page).unwrap().contains("<h2 id=skipped-fsync>"));
}
