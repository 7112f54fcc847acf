//! A cluster of real processes, with access to their metrics and memory usage.

use std::{
    collections::BTreeMap,
    fs,
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use serde_json::Value;
use stentor_client::{Builder, Client, ClientTls};
use stentor_proto::ids::{AppId, DeviceId, UserId};
use stentor_transport::{
    grpc::{self, Channel},
    token::{self, Claims},
};
use tempfile::TempDir;

use crate::{
    DEADLINE, Ended, Folder,
    command::{binary, run_in},
    eventually,
};

/// The app of a development cluster.
pub const APP: &str = "demo";

/// Running processes; killed when dropped.
pub struct Processes {
    /// The cluster's folder.
    pub dir: PathBuf,
    /// Trusts its authority, if the folder had one at the start.
    pub tls: ClientTls,
    folder: Folder,
}

impl Processes {
    /// Three brokers and some gateways, ready.
    pub fn up(gateways: u32, shards: u32) -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self::up_in(folder.path().to_owned(), folder, gateways, shards)
    }

    /// The same in a directory of a folder.
    pub fn up_in(dir: PathBuf, folder: TempDir, gateways: u32, shards: u32) -> Self {
        let (gateways, shards) = (gateways.to_string(), shards.to_string());
        Self::start(dir, folder, &["--brokers", "3", "--gateways", &gateways, "--shards", &shards])
    }

    /// A cluster with these options of `cluster up`.
    pub fn with(options: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self::start(folder.path().to_owned(), folder, options)
    }

    /// Starts the cluster that is in `dir` already.
    pub fn existing(dir: PathBuf, folder: TempDir) -> Self {
        Self::start(dir, folder, &[])
    }

    /// A cluster with these options of `cluster up`, whose nodes inherit these variables.
    pub fn with_variables(options: &[&str], variables: &[(&str, String)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self::start_with(folder.path().to_owned(), folder, options, variables)
    }

    fn start(dir: PathBuf, folder: TempDir, size: &[&str]) -> Self {
        Self::start_with(dir, folder, size, &[])
    }

    fn start_with(dir: PathBuf, folder: TempDir, size: &[&str], variables: &[(&str, String)]) -> Self {
        let folder = Folder::new(binary(), dir, folder);
        let mut up = folder.command(&[&["cluster", "up"], size].concat());
        Ended::new(up.envs(variables.iter().cloned()).output().unwrap()).well();
        Self::of(folder)
    }

    /// What lies in a folder already; nothing is started.
    pub fn at(folder: TempDir) -> Self {
        Self::of(Folder::new(binary(), folder.path().to_owned(), folder))
    }

    fn of(folder: Folder) -> Self {
        let ca = folder.file()["ca"].as_str().and_then(|ca| ClientTls::public(ca.as_ref()).ok());
        Self { dir: folder.path().to_owned(), tls: ca.unwrap_or_else(|| ClientTls::system().unwrap()), folder }
    }

    /// Runs a command against it.
    pub fn run(&self, args: &[&str], stdin: &[u8]) -> Ended {
        run_in(&self.dir, args, stdin)
    }

    /// Runs a command whose words have no blanks.
    pub fn run_line(&self, command: &str) -> Ended {
        self.run(&command.split(' ').collect::<Vec<_>>(), b"")
    }

    /// Its folder.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// A node's configuration.
    pub fn config(&self, node: &str) -> PathBuf {
        self.dir.join("config").join(format!("{node}.toml"))
    }

    /// All nodes, as `cluster status` tells them.
    pub fn nodes(&self) -> Vec<Value> {
        let status = self.run(&["cluster", "status", "--json"], b"").well().rows().remove(0);
        status["nodes"].as_array().unwrap().clone()
    }

    fn entry(&self, name: &str) -> Value {
        let file = self.folder.file();
        let node = file["nodes"].as_array().unwrap().iter().find(|node| node["name"] == name);
        node.unwrap_or_else(|| panic!("no {name} in {file}")).clone()
    }

    /// Where a gateway takes devices.
    pub fn quic(&self, gateway: &str) -> SocketAddr {
        self.entry(gateway)["quic"].as_str().unwrap().parse().unwrap()
    }

    /// Where a broker takes calls.
    pub fn api(&self, broker: &str) -> SocketAddr {
        self.entry(broker)["api"].as_str().unwrap().parse().unwrap()
    }

    /// A channel for calls to a broker or a gateway.
    pub fn channel(&self, node: &str) -> Channel {
        let address = if node.starts_with("broker") { self.api(node) } else { self.quic(node) };
        grpc::channel(address, &self.tls).unwrap()
    }

    /// The process of a node.
    pub fn pid(&self, node: &str) -> u32 {
        self.entry(node)["pid"].as_u64().unwrap() as u32
    }

    /// A token for a user's device.
    pub fn token(&self, user: &str, device: &str) -> String {
        self.token_for(user, device, Duration::from_secs(86_400))
    }

    /// The same with a lifetime, which is rounded down to a whole second.
    pub fn token_for(&self, user: &str, device: &str, lifetime: Duration) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let claims = Claims {
            app: AppId::new(APP).unwrap(),
            user: UserId::new(user).unwrap(),
            device: Some(DeviceId::new(device).unwrap()),
            admin: false,
            expires_s: (now + lifetime).as_secs(),
        };
        let key = fs::read_to_string(self.folder.file()["signing_key"]["private_key"].as_str().unwrap()).unwrap();
        token::mint(&key, "dev", &claims).unwrap()
    }

    /// The cluster's own admin token.
    pub fn admin_token(&self) -> String {
        self.folder.file()["admin_token"].as_str().unwrap().to_owned()
    }

    /// The SDK as a user's device, at the first gateway.
    pub fn client(&self, user: &str, device: &str) -> Builder {
        let token = self.token(user, device);
        let builder = Client::builder().gateway(self.quic("gateway-1")).tls(self.tls.clone()).token(token);
        builder.connect_timeout(DEADLINE).request_timeout(DEADLINE)
    }

    /// The response to a GET at a node's HTTP port, with its status line.
    fn get(&self, node: &str, path: &str) -> std::io::Result<String> {
        let mut stream = TcpStream::connect(self.entry(node)["http"].as_str().unwrap())?;
        write!(stream, "GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n")?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        Ok(text)
    }

    /// Whether a node's readiness probe succeeds.
    pub fn is_ready(&self, node: &str) -> bool {
        self.get(node, "/readyz").is_ok_and(|response| response.starts_with("HTTP/1.1 200"))
    }

    /// All metrics of a node: its lines by name and labels.
    pub fn metrics(&self, node: &str) -> BTreeMap<String, f64> {
        let text = self.get(node, "/metrics").unwrap();
        let line =
            |line: &str| line.rsplit_once(' ').and_then(|(name, value)| Some((name.into(), value.parse().ok()?)));
        text.lines().filter(|line| line.starts_with("stentor_")).filter_map(line).collect()
    }

    /// Frames that a gateway got from devices, by kind.
    pub fn device_frames(&self, gateway: &str) -> BTreeMap<String, u64> {
        let kind = |(name, count): (String, f64)| {
            let kind = name.strip_prefix("stentor_gateway_device_frames_total{kind=\"")?.strip_suffix("\"}")?;
            Some((kind.to_owned(), count as u64))
        };
        self.metrics(gateway).into_iter().filter_map(kind).collect()
    }

    /// Waits until a node's metric is as wanted.
    pub async fn until(&self, node: &str, metric: &str, wanted: impl Fn(f64) -> bool) {
        let deadline = Instant::now() + 5 * DEADLINE;
        loop {
            let value = self.metrics(node).get(metric).copied();
            if value.is_some_and(&wanted) {
                return;
            }
            assert!(Instant::now() < deadline, "{node}: {metric} stays at {value:?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// One figure of a node's `/metrics`; 0 when it has none or does not run.
    pub fn metric(&self, node: &str, name: &str) -> u64 {
        metric(&self.dir, node, name)
    }

    /// [`Self::run`] for another thread.
    pub fn runner(&self) -> impl Fn(&[&str], &[u8]) -> Ended + Send + 'static {
        let dir = self.dir.clone();
        move |args, stdin| run_in(&dir, args, stdin)
    }

    /// One verb of `stentor cluster` for a node, that must succeed.
    pub fn node(&self, verb: &str, node: &str) {
        self.run(&["cluster", verb, node], b"").well();
    }

    /// A broker's data directory.
    pub fn data_dir(&self, broker: &str) -> PathBuf {
        self.dir.join(broker)
    }

    /// Removes it.
    pub fn wipe(&self, broker: &str) {
        fs::remove_dir_all(self.data_dir(broker)).unwrap();
    }

    /// Sets a number of a broker's configuration; it counts from its next start on.
    pub fn configure(&self, broker: &str, key: &str, value: u64) {
        let path = self.config(broker);
        let text = fs::read_to_string(&path).unwrap();
        let line = text.lines().find(|line| line.starts_with(&format!("{key} ="))).unwrap();
        fs::write(&path, text.replace(line, &format!("{key} = {value}"))).unwrap();
    }

    /// What a node wrote to its log so far.
    pub fn log(&self, node: &str) -> String {
        self.folder.log(node)
    }

    /// A node's state in `cluster status`.
    pub fn state(&self, node: &str) -> String {
        let node = self.nodes().into_iter().find(|n| n["name"] == node).unwrap();
        node["state"].as_str().unwrap().to_owned()
    }

    /// `admin verify` until it is clean, with three replicas of every shard and nobody but the placed members.
    pub fn verified(&self, shards: u64) -> Value {
        let report = eventually("verify is clean", || {
            let ended = self.run(&["admin", "verify", "--json"], b"");
            (ended.code == 0).then(|| ended.rows().remove(0))
        });
        assert_eq!((report["shards"].as_u64(), report["replicas"].as_u64()), (Some(shards), Some(3 * shards)));
        report
    }

    /// Every shard has a leader that a quorum answers.
    pub fn has_a_quorum_everywhere(&self) {
        eventually("every shard has a quorum", || {
            let ended = self.run(&["admin", "status", "--json"], b"");
            let status = (ended.code == 0).then(|| ended.rows().remove(0))?;
            let shards = status["shards"].as_array()?;
            (!shards.is_empty() && shards.iter().all(|shard| shard["quorum"] == true)).then_some(())
        });
    }

    /// Creates a group of ann and others; returns its id.
    pub fn group(&self, participants: &[&str]) -> String {
        let mut args = vec!["conversation", "create", "--kind", "group", "--user", "ann", "--json"];
        participants.iter().for_each(|user| args.extend(["--participant", user]));
        self.run(&args, b"").well().rows()[0]["conversation"].as_str().unwrap().to_owned()
    }

    /// The bodies of all messages, with their seqs.
    pub fn messages(&self, conversation: &str) -> Vec<(u64, String)> {
        let rows = eventually("the conversation can be read", || {
            let ended = self.run(&["history", conversation, "--json", "--kind", "message", "--linearizable"], b"");
            (ended.code == 0).then(|| ended.rows())
        });
        rows.iter().map(|row| (row["seq"].as_u64().unwrap(), row["body"].as_str().unwrap().to_owned())).collect()
    }
}

/// One metric of a node of the cluster in `dir`; 0 when it has none.
pub fn metric(dir: &Path, node: &str, name: &str) -> u64 {
    let text = fs::read_to_string(dir.join("cluster.json")).unwrap();
    let file: Value = serde_json::from_str(&text).unwrap();
    let nodes = file["nodes"].as_array().unwrap();
    let http = nodes.iter().find(|n| n["name"] == node).unwrap()["http"].as_str().unwrap().to_owned();
    let mut answer = String::new();
    let Ok(mut stream) = TcpStream::connect(http) else { return 0 };
    let asked = stream.write_all(b"GET /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    if asked.is_err() || stream.read_to_string(&mut answer).is_err() {
        return 0;
    }
    answer.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap_or(0)
}

/// Memory of a process, in bytes, as its kernel has it in `/proc/<pid>/status`.
#[derive(Debug, Clone, Copy)]
pub struct Memory {
    /// All that is resident.
    pub resident: u64,
    /// The part that is not of files: heap and stacks.
    pub anonymous: u64,
}

impl Memory {
    /// Of a process that runs.
    pub fn of(pid: u32) -> Self {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
        let kib = |name: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
            line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() * 1024
        };
        Self { resident: kib("VmRSS:"), anonymous: kib("RssAnon:") }
    }
}

/// CPU time that a process has used so far.
pub fn cpu(pid: u32) -> Duration {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    // The name may have spaces; fields are counted from behind it.
    let fields: Vec<&str> = stat.rsplit_once(')').unwrap().1.split_whitespace().collect();
    let ticks: u64 = fields[11].parse::<u64>().unwrap() + fields[12].parse::<u64>().unwrap();
    // USER_HZ is 100 on every Linux that we know.
    Duration::from_millis(ticks * 10)
}
