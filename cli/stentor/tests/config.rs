//! Tests `stentor config`, and nodes configured by environment variables.

use std::fs;

use crate::support::{Ended, processes::Processes, run, stentor, wait_until};

#[test]
fn all_mistakes_of_a_file_are_told_and_so_are_those_of_its_certificates() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path().to_str().unwrap();
    let made = ["config", "certificates", dir, "--name", "broker-1", "--role", "broker", "--host", "b.internal"];
    let section = run(&made, b"").well().stdout;
    assert!(section.starts_with("[tls]\nca = "), "{section}");
    let default = run(&["config", "print-default", "broker"], b"").well().stdout;
    let (head, rest) = default.split_once("[tls]").unwrap();
    let own = format!("{head}{section}\n{}", &rest[rest.find("\n[store]").unwrap()..]);
    let file = folder.path().join("broker.toml");
    let check = |text: &str| {
        fs::write(&file, text).unwrap();
        run(&["config", "check", file.to_str().unwrap(), "--json"], b"")
    };
    check(&own).well();
    let wrong = own.replace("replicas = 3", "replica = 3").replace("park_after_ms = 1000", "park_after_ms = \"10s\"");
    let ended = check(&wrong);
    let told = ended.rows()[0]["mistakes"].to_string();
    assert!(ended.code == 2 && told.contains("did you mean `replicas`") && told.contains("`park_after_ms`"), "{told}");
    let foreign = check(&default);
    let told = foreign.rows()[0]["mistakes"].to_string();
    assert!(foreign.code == 2 && told.contains("/etc/stentor/"), "{told}");
    let gateway = run(&["config", "check", file.to_str().unwrap(), "--role", "gateway"], b"");
    assert!(gateway.code == 2 && gateway.stdout.contains("`quic_listen`"), "{}", gateway.stdout);
}

#[test]
fn a_node_needs_no_file() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Processes::up_in(folder.path().to_owned(), folder, 1, 2);
    cluster.run(&["cluster", "stop", "gateway-1"], b"").well();
    let config: toml::Table = fs::read_to_string(cluster.config("gateway-1")).unwrap().parse().unwrap();
    let mut command = stentor(&["gateway"]);
    command.current_dir(cluster.dir.join("config"));
    for (key, value) in &config {
        command.env(format!("STENTOR__{}", key.to_uppercase()), value.to_string());
    }
    let nobody = Ended::new(stentor(&["gateway"]).output().unwrap());
    assert!(nobody.code == 2 && nobody.stderr.contains("--config"), "{}", nobody.stderr);
    let wrong = Ended::new(stentor(&["gateway"]).env("STENTOR__NAM", "x").output().unwrap());
    assert!(wrong.code == 2 && wrong.stderr.contains("STENTOR__NAM: unknown key"), "{}", wrong.stderr);
    let created = cluster.run(&["conversation", "create", "--json"], b"").well().rows().remove(0);
    let group = created["conversation"].as_str().unwrap();
    let mut gateway = command.spawn().unwrap();
    wait_until("the gateway is ready", || cluster.is_ready("gateway-1"));
    let sent = cluster.run(&["send", group, "by the environment"], b"");
    gateway.kill().unwrap();
    gateway.wait().unwrap();
    sent.well();
}
