//! Runs every `stentor bench` scenario briefly on a small cluster, and checks its counts and report. Timings are not
//! asserted, since they need a quiet machine.

use crate::support;

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, Stdio},
};

use serde_json::Value;
use support::{Ended, eventually, kill, processes::Processes, run, wait_until};

/// Runs a scenario for two repeats and reads its report.
fn bench(cluster: &Processes, scenario: &str) -> Value {
    // Cursors are gathered on their way: all devices' moves may be confirmed only every half a second.
    let shortest = if scenario.starts_with("cursors") { "1.2" } else { "0.4" };
    // Where nothing happened in a moment, since the machine is busy with other tests, there is something to count later.
    let mut phases = [shortest, "4", "30"].into_iter().map(|seconds| bench_for(cluster, scenario, seconds));
    let is_empty = |phase: &Value| phase["runs"].as_array().unwrap().iter().any(|run| run["count"] == 0);
    let phase = phases.find(|phase| !is_empty(phase)).unwrap_or_else(|| panic!("{scenario}: nothing in 30 s"));
    for run in phase["runs"].as_array().unwrap() {
        is_whole(scenario, run);
    }
    phase
}

fn bench_for(cluster: &Processes, scenario: &str, seconds: &str) -> Value {
    let mut args = vec!["bench"];
    args.extend(scenario.split(' '));
    args.extend(["--seconds", seconds, "--warm-up", "0.1", "--repeats", "2", "--json"]);
    let ended = cluster.run(&args, b"").well();
    assert!(ended.stderr.is_empty(), "{scenario}: {}", ended.stderr);
    let report = ended.rows().remove(0);
    let name = scenario.split(' ').next().unwrap();
    assert_eq!((report["format"].as_u64(), report["scenario"].as_str()), (Some(1), Some(name)), "{report}");
    let phase = report["phases"].as_array().unwrap().last().unwrap().clone();
    assert_eq!(phase["runs"].as_array().unwrap().len(), 2, "{phase}");
    phase
}

/// What every outcome has. The run has compared counts itself, and would have failed.
fn is_whole(scenario: &str, run: &Value) {
    let number = |key: &str| run[key].as_f64().unwrap_or(-1.0);
    assert_eq!(run["errors"], 0, "{scenario}: {run}");
    // On a busy machine, an open loop can end with a backlog.
    assert!(run["unanswered"] == 0 || scenario.contains("--rate"), "{scenario}: {run}");
    assert!(number("count") > 0.0 && number("rate_per_s") > 0.0, "{scenario}: {run}");
    let timed = number("count") + number("drained") + number("unanswered");
    assert_eq!(run["latency"]["count"].as_f64(), Some(timed), "{scenario}: {run}");
    assert!(number("server_cpu_us") >= 0.0 && number("flushes_per_message") >= 0.0, "{scenario}: {run}");
    let processes: Vec<&str> = run["processes"].as_object().unwrap().keys().map(String::as_str).collect();
    let mut expected = if scenario.contains("--workers") { vec!["bench-1", "bench-2"] } else { vec!["bench"] };
    expected.extend(["broker-1", "broker-2", "broker-3", "gateway-1"]);
    assert_eq!(processes, expected, "{scenario}");
}

/// A failed run has a report only if it has measured something, and marks it.
pub(crate) fn assert_incomplete(ended: &Ended) {
    assert_eq!(ended.code, 1, "{}", ended.stderr);
    assert!(ended.stdout.is_empty() || ended.stdout.contains("incomplete"), "{}", ended.stdout);
}

fn figure(phase: &Value, name: &str) -> f64 {
    phase["median"]["figures"][name].as_f64().unwrap_or_else(|| panic!("no {name} in {phase}"))
}

/// `bench hold` counts its devices, and ends with a message to each.
fn holds_devices(cluster: &Processes) {
    let mut command = support::stentor(&["bench", "hold", "--devices", "7", "--group", "3", "--json", "--dir"]);
    let mut child = command.arg(cluster.dir()).stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let mut counts = lines.map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
    assert!(counts.any(|counts| counts["connected"]["gateway-1"] == 7 && counts["delivered"] == 0));
    kill("-INT", child.id());
    assert_eq!(counts.last().unwrap()["delivered"], 7);
    assert!(child.wait().unwrap().success());
}

#[test]
fn every_scenario_runs_and_its_counts_are_right() {
    let cluster = Processes::up(1, 4);
    bench(&cluster, "send --conversations 8 --window 32 --size 100");
    bench(&cluster, "send --conversations 40 --window 8");
    bench(&cluster, "send --conversations 1 --window 300 --size 1");
    bench(&cluster, "send --conversations 4 --window 16 --sessions 16 --via api");
    bench(&cluster, "send --conversations 5 --window 3 --via grpc");
    bench(&cluster, "send --conversations 2 --window 4 --via json --rate 100");
    let open = bench(&cluster, "send --conversations 4 --window 64 --rate 200");
    assert!(figure(&open, "late_count") > 0.0);
    let fanout = bench(&cluster, "fanout --conversations 2 --devices 6 --devices-per-user 2 --stuck 1 --window 4");
    assert!(figure(&fanout, "sent_count") > 0.0);
    bench(&cluster, "fanout --devices 3 --rate 50 --size 3");
    bench(&cluster, "fanout --devices 3 --offline 5 --receipts --typing --rate 20");
    let cursors = bench(&cluster, "cursors --devices 4 --window 8");
    assert!(figure(&cursors, "delivery_count") > 0.0);
    let steady = bench(&cluster, "steady --conversations 20 --readers 3 --rate 100");
    assert!(figure(&steady, "sent_count") > 0.0);
    holds_devices(&cluster);
    bench(&cluster, "connect --concurrency 2");
    bench(&cluster, "connect --concurrency 2 --resumed --rate 40");
    bench(&cluster, "connect --concurrency 2 --back");
    let idle = bench(&cluster, "idle --devices 5 --conversations 2");
    assert_eq!(figure(&idle, "connections"), 7.5, "5 in the first repeat, 10 in the second");
    let resume = bench(&cluster, "resume --devices 25 --conversations 3 --missed 4 --within 0.2");
    assert_eq!((figure(&resume, "missed_messages"), resume["median"]["count"].as_u64()), (12.0, Some(25)));
    bench(&cluster, "history --conversations 12 --messages 30 --page 10 --sessions 2");
    let mixed = bench(&cluster, "mixed --users 20 --conversations 30 --largest 20 --rate 200 --churn 300");
    assert!(figure(&mixed, "sent_count") > 0.0);
    for work in ["send --conversations 2 --window 8", "fanout --devices 5 --window 8"] {
        let search = format!("bench {work} --find-p99 60000 --seconds 0.3 --json");
        let searched = cluster.run(&search.split(' ').collect::<Vec<_>>(), b"");
        // A machine that is busy with other tests may hold no rate at all; that is told, and is no wrong count.
        assert!(searched.code == 0 || searched.stderr.contains("no rate holds"), "{}", searched.stderr);
    }
}

/// Runs a scenario that starts its own cluster, and returns its phases by name.
fn feature(arguments: &str, code: i32) -> (BTreeMap<String, Value>, Ended) {
    let arguments = format!("bench {arguments} --local --shards 2 --json");
    let ended = run(&arguments.split(' ').collect::<Vec<_>>(), b"");
    assert_eq!(ended.code, code, "{arguments}: {}", ended.stderr);
    let phases = ended.rows()[0]["phases"].as_array().unwrap().clone();
    (phases.into_iter().map(|phase| (phase["name"].as_str().unwrap().to_owned(), phase)).collect(), ended)
}

#[test]
fn a_figure_above_its_limit_is_reported_and_fails_the_scenario() {
    let (phases, ended) = feature("inbox --conversations 60 --unread 3 --calls 2 --limit-ms 0.001", 1);
    assert!(ended.stderr.contains("above the limit of 0.001"), "{}", ended.stderr);
    assert_eq!(phases["first page"]["runs"].as_array().unwrap().len(), 2);
    assert!(phases["after a restart"]["median"]["server_cpu_us"].as_f64().unwrap() > 0.0);
}

#[test]
fn a_flood_reaches_every_transport_and_is_limited() {
    let (phases, _) = feature("flood --seconds 2 --rounds 1 --users 4 --rate 20 --calls 2 --limit 100000", 0);
    assert!(figure(&phases["beside the flood"], "limited_calls") > 0.0);
    assert_eq!(phases["beside the flood"]["median"]["errors"], 0);
}

#[test]
fn a_stopped_run_reports_its_outage_and_continues_after_a_restart() {
    let cluster = Processes::with(&["--brokers", "1", "--shards", "1"]);
    let args = "bench send --via api --conversations 2 --rate 50 --warm-up 0 --seconds 3 --repeats 100 --json --dir";
    let mut command = support::stentor(&args.split(' ').collect::<Vec<_>>());
    let mut child = command.arg(cluster.dir()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let mut lines = lines.map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
    let is_served = |line: &Value| line["interval"]["rate_per_s"].as_f64() > Some(0.0);
    assert!(lines.any(|line| line["repeat"] != 0 && is_served(&line)));
    cluster.node("kill", "broker-1");
    assert!(lines.any(|line| !is_served(&line) && line["interval"]["errors"] != 0));
    cluster.node("start", "broker-1");
    let back = lines.find(is_served).unwrap()["repeat"].as_u64().unwrap();
    assert!(lines.any(|line| line["repeat"].as_u64() > Some(back + 2)));
    kill("-TERM", child.id());
    let ended = Ended::new(child.wait_with_output().unwrap());
    assert_incomplete(&ended);
    let phase = ended.rows().remove(0)["phases"][0].take();
    assert!(phase["median"]["warnings"].to_string().contains("server figures are missing: broker-1"), "{phase}");
    assert!(phase["median"]["latency"]["max_ms"].as_f64() > Some(500.0), "{phase}");
    assert!(phase["runs"][back as usize]["processes"]["broker-1"].is_object(), "{phase}");
}

#[test]
fn a_run_that_is_stopped_in_an_outage_counts_the_waiting_units_of_all_workers() {
    let cluster = Processes::with(&["--brokers", "1", "--shards", "1"]);
    let workers = [(); 2].map(|()| Worker::start(&cluster));
    let addresses = format!("{},{}", workers[0].address, workers[1].address);
    let args = "bench send --conversations 2 --window 8 --warm-up 0 --seconds 600 --repeats 1 --json --workers";
    let mut command = support::stentor(&args.split(' ').chain([&addresses, "--dir"]).collect::<Vec<_>>());
    let mut child = command.arg(cluster.dir()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let mut lines = lines.map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
    assert!(lines.any(|line| line["repeat"] == 1 && line["interval"]["rate_per_s"] != 0.0));
    cluster.node("kill", "broker-1");
    assert!(lines.any(|line| line["interval"]["rate_per_s"] == 0.0));
    kill("-TERM", child.id());
    let ended = Ended::new(child.wait_with_output().unwrap());
    assert_incomplete(&ended);
    let run = ended.rows().remove(0)["phases"][0]["runs"][0].take();
    assert_eq!(run["unanswered"], 8, "{run}");
    assert!(run["latency"]["max_ms"].as_f64() > Some(2_000.0), "{run}");
}

/// A load generator that waits for coordinators; killed when dropped.
struct Worker {
    child: Child,
    address: String,
}

impl Worker {
    fn start(cluster: &Processes) -> Self {
        let mut command = support::stentor(&["bench", "worker", "--listen", "127.0.0.1:0", "--json", "--dir"]);
        // What is killed cannot clear away its keys: they go with the cluster's folder.
        command.env("TMPDIR", cluster.dir());
        let mut child = command.arg(cluster.dir()).stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let said: Value = serde_json::from_str(&line).unwrap();
        Self { child, address: said["listening"].as_str().unwrap().to_owned() }
    }

    fn kill(&mut self) {
        let _ = self.child.kill();
        self.child.wait().unwrap();
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.kill();
    }
}

#[test]
fn several_workers_make_one_load() {
    let cluster = Processes::up(1, 4);
    let workers = [Worker::start(&cluster), Worker::start(&cluster)];
    let addresses = format!("{},{}", workers[0].address, workers[1].address);
    let together = |scenario: &str| bench(&cluster, &format!("{scenario} --workers {addresses}"));
    together("send --conversations 9 --window 32 --size 100");
    together("send --conversations 4 --window 16 --sessions 4 --via api");
    together("send --conversations 4 --window 4 --via json");
    let day = together("day --users 41 --rate 40 --no-search");
    assert!(day["median"]["allocations_per_message"].as_f64() > Some(10.0));
    assert!(figure(&day, "delivery_p99_ms") > 0.0 && day["median"]["entries_per_message"].as_f64() > Some(0.0));
    let open = together("send --conversations 4 --window 64 --rate 200");
    assert!(figure(&open, "late_count") > 0.0);
    together("fanout --conversations 3 --devices 4 --devices-per-user 2 --stuck 1 --window 4");
    together("cursors --conversations 2 --devices 3 --window 8");
    together("connect --concurrency 3");
    let idle = together("idle --devices 5 --conversations 2");
    assert_eq!(figure(&idle, "connections"), 7.5, "5 in the first repeat, 10 in the second");
    let resume = together("resume --devices 25 --conversations 3 --missed 4 --within 0.2");
    assert_eq!((figure(&resume, "missed_messages"), resume["median"]["count"].as_u64()), (12.0, Some(25)));
    together("history --conversations 12 --messages 30 --page 10 --sessions 2");
    for refused in ["send --conversations 1", "mixed", "day --users 30", "fanout --local"] {
        let mut args: Vec<_> = ["bench"].into_iter().chain(refused.split(' ')).collect();
        args.extend(["--json", "--workers", &addresses]);
        let ended = cluster.run(&args, b"");
        assert_eq!((ended.code, ended.stdout.as_str()), (2, ""), "{refused}: {}", ended.stderr);
    }
}

#[test]
fn a_worker_that_dies_fails_the_run_and_one_that_is_left_alone_is_free_again() {
    let cluster = Processes::up(1, 2);
    let mut workers = [Worker::start(&cluster), Worker::start(&cluster)];
    let addresses = format!("{},{}", workers[0].address, workers[1].address);
    let dir = cluster.dir().to_str().unwrap().to_owned();
    let endless = |addresses: &str| {
        let args = ["bench", "send", "--conversations", "4", "--seconds", "600", "--json", "--dir", &dir, "--workers"];
        support::stentor(&args)
            .arg(addresses)
            .env("TMPDIR", &dir)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap()
    };
    let sessions = || cluster.metric("gateway-1", "stentor_gateway_sessions ");
    let once = |address: &str| {
        let args = ["bench", "send", "--conversations", "4", "--seconds", "0.2", "--warm-up", "0", "--repeats", "1"];
        cluster.run(&[&args[..], &["--json", "--workers", address]].concat(), b"")
    };
    let led = endless(&addresses);
    wait_until("both workers' devices are connected", || sessions() >= 2);
    let busy = once(&workers[0].address);
    assert_eq!((busy.code, busy.error()["reason"].as_str()), (3, Some("WORKER_BUSY")), "{}", busy.stderr);
    workers[1].kill();
    let ended = Ended::new(led.wait_with_output().unwrap());
    assert_incomplete(&ended);
    assert!(ended.stderr.contains(&workers[1].address), "{}", ended.stderr);
    let free = |what| {
        eventually(what, || {
            let ended = once(&workers[0].address);
            (ended.code != 3).then(|| ended.well())
        });
        wait_until("all devices are gone", || sessions() == 0);
    };
    free("the other worker serves the next coordinator");
    let mut led = endless(&workers[0].address);
    wait_until("the worker's devices are connected", || sessions() >= 1);
    led.kill().unwrap();
    led.wait().unwrap();
    free("the worker serves on when its coordinator has died");
}

#[test]
fn a_cluster_of_its_own_is_started_measured_shown_and_taken_down() {
    let folder = tempfile::tempdir().unwrap();
    let (page, report) = (folder.path().join("report.html"), folder.path().join("a.json"));
    let mut command = support::stentor(&["bench", "send", "--local", "--shards", "2", "--size", "64"]);
    command.args(["--seconds", "0.4", "--warm-up", "0", "--repeats", "3", "--json", "--html"]).arg(&page);
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let prefix = format!("stentor-bench-{}-", child.id());
    let ended = Ended::new(child.wait_with_output().unwrap()).well();
    assert_eq!(ended.rows()[0]["cluster"]["shards"], 2);
    assert!(std::fs::read_to_string(&page).unwrap().contains("<svg"));
    std::fs::write(&report, &ended.stdout).unwrap();
    assert_eq!(folders(&prefix), Vec::<PathBuf>::new(), "the cluster's folder is gone");
    let report = report.to_str().unwrap();
    let compared = run(&["bench", "compare", report, report, "--json"], b"").well().rows().remove(0);
    assert_eq!(compared["worse"], 0);
    let nothing = run(&["bench", "send", "--json"], b"");
    assert_eq!((nothing.code, nothing.stdout.as_str()), (2, ""));
}

/// Those beside us that need nothing installed, and our own side by both doors: that each is driven and measured.
#[cfg(feature = "peers")]
#[test]
fn the_baselines_are_measured_beside_us() {
    let works = ["handshake", "forward", "raw-api"];
    let mut args = vec!["bench", "peers", "--quick", "--repeats", "1", "--seconds", "2", "--json"];
    works.iter().for_each(|work| args.extend(["--only", work]));
    let table = run(&args, b"").well().rows().remove(0);
    let rows = table["rows"].as_array().unwrap();
    for row in rows {
        let positive = |key: &str| row[key].as_f64().is_some_and(|figure| figure > 0.0);
        assert!(["ours", "theirs", "ratio"].into_iter().all(positive) && row["note"].is_null(), "{row}");
    }
    let measured = |work: &str| rows.iter().any(|row| row["work"] == work);
    assert!(works.into_iter().all(measured), "{table}");
}

#[test]
fn a_run_that_is_stopped_takes_its_cluster_down() {
    let args = ["bench", "send", "--local", "--shards", "2", "--seconds", "600", "--warm-up", "0", "--json"];
    let child = support::stentor(&args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let prefix = format!("stentor-bench-{}-", child.id());
    let folder = eventually("the cluster has been started", || folders(&prefix).pop());
    // Whenever it comes, in the start as well as under load.
    let pids =
        eventually("all nodes have a process", || pids(&folder.join("cluster.json")).filter(|all| all.len() == 4));
    kill("-INT", child.id());
    let ended = Ended::new(child.wait_with_output().unwrap());
    assert_incomplete(&ended);
    assert!(folders(&prefix).is_empty());
    let alive = pids.iter().filter(|pid| {
        let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        String::from_utf8_lossy(&line).contains(&prefix)
    });
    assert_eq!(alive.count(), 0);
}

/// Folders of clusters whose names begin so.
fn folders(prefix: &str) -> Vec<PathBuf> {
    let all = std::fs::read_dir(std::env::temp_dir()).unwrap().map(|entry| entry.unwrap());
    all.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix)).map(|entry| entry.path()).collect()
}

/// The processes of a cluster; `None` while it has no file.
fn pids(cluster_json: &Path) -> Option<Vec<u64>> {
    let file: Value = serde_json::from_slice(&std::fs::read(cluster_json).ok()?).ok()?;
    Some(file["nodes"].as_array()?.iter().filter_map(|node| node["pid"].as_u64()).collect())
}

#[test]
fn a_worse_report_ends_with_1_and_says_what_is_worse() {
    let folder = tempfile::tempdir().unwrap();
    let report = |name: &str, slower: f64| {
        let run = |n: f64| {
            serde_json::json!({
                "seconds": 1.0, "count": 100, "rate_per_s": (1000.0 + n) / slower, "errors": 0,
                "latency": { "count": 100, "mean_ms": 1.0, "p50_ms": 1.0, "p90_ms": 1.0, "p99_ms": 1.0,
                             "p999_ms": 1.0, "max_ms": 1.0 },
                "server_cpu_us": (30.0 + n / 100.0) * slower, "client_cpu_us": null,
                "flushes_per_message": null, "bytes_written_per_message": null,
            })
        };
        let value = serde_json::json!({
            "format": 1, "version": "0.1.0", "began": "", "scenario": "send", "settings": {},
            "machine": { "cpus": 2, "cpu": "", "memory_mib": 1, "kernel": "", "file_system": "", "load_before": 0.0 },
            "cluster": { "local": true, "brokers": 3, "gateways": 1, "shards": 16 },
            "timing": { "warm_up_s": 1.0, "seconds": 1.0, "repeats": 3 },
            "phases": [{ "name": "send", "runs": [run(1.0), run(2.0), run(3.0)], "median": run(2.0) }],
        });
        let path = folder.path().join(name);
        std::fs::write(&path, value.to_string()).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let (fast, slow) = (report("fast.json", 1.0), report("slow.json", 1.2));
    let worse = run(&["bench", "compare", &fast, &slow], b"");
    assert_eq!(worse.code, 1, "{}", worse.stdout);
    assert!(worse.stdout.contains("worse") && worse.stderr.contains("2 figures got worse"), "{}", worse.stdout);
    run(&["bench", "compare", &slow, &fast], b"").well();
    assert_eq!(run(&["bench", "compare", &fast, "no-such.json"], b"").code, 2);
}
