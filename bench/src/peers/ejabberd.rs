//! A single ejabberd server, driven by `tokio-xmpp`: one-to-one chat with and without an SQLite archive. TLS, passwords
//! and shapers are off, so that they do not slow it down.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use futures_util::future::LocalBoxFuture;
use tempfile::TempDir;
use tokio_xmpp::{Client, connect::DnsConfig, xmlstream::Timeouts};

use super::{
    Gauge, Load, Peer, PeerError, idle,
    server::{Server, folder, free_ports, local, need, write},
    xmpp::{self, Chat},
};
use crate::{Outcome, Timing};

/// Where Debian puts its code.
const CODE: &str = "/usr/lib";
/// Where Debian puts the libraries of Erlang.
const LIBRARIES: &str = "/usr/lib/erlang/lib";

/// A server that runs.
#[derive(Debug)]
pub struct Ejabberd {
    servers: [Server; 1],
    port: u16,
    runs: usize,
    _folder: TempDir,
}

/// The folder of its compiled code, `…/ejabberd-VERSION/ebin`.
fn code() -> Result<PathBuf, PeerError> {
    let under = |dir: &Path| std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut found: Vec<_> = under(Path::new(CODE))
        .filter(|dir| dir.is_dir())
        .flat_map(|dir| under(&dir).collect::<Vec<_>>())
        .map(|dir| dir.join("ebin"))
        .filter(|ebin| ebin.join("ejabberd.app").is_file())
        .collect();
    found.sort();
    found.pop().ok_or_else(|| PeerError::Missing("ejabberd is not installed".into()))
}

/// Whether its archive can lie in SQLite.
fn has_sqlite() -> bool {
    let libraries = std::fs::read_dir(LIBRARIES).into_iter().flatten().flatten();
    libraries.map(|library| library.file_name()).any(|name| name.to_string_lossy().starts_with("p1_sqlite3"))
}

impl Ejabberd {
    /// Starts one server; `archive` keeps every message for both sides before it goes on.
    pub async fn start(archive: bool) -> Result<Self, PeerError> {
        let (erl, code, dir, [port]) = (need("erl")?, code()?, folder()?, free_ports()?);
        if archive && !has_sqlite() {
            let missing = "ejabberd's archive needs erlang-p1-sqlite3, which is not installed";
            return Err(PeerError::Missing(missing.into()));
        }
        let config = dir.path().join("ejabberd.yml");
        write(&config, &configuration(dir.path(), port, archive))?;
        let spool = dir.path().join("spool");
        let mut command = Command::new(erl);
        command.args(["-noinput", "-boot", "start_sasl", "+K", "true", "+P", "250000", "-pa"]).arg(code);
        // Without a name of its own it needs no port mapper.
        command.args(["-mnesia", "dir"]).arg(format!("\"{}\"", spool.display())).args(["-s", "ejabberd"]);
        command.current_dir(dir.path()).env("HOME", dir.path()).env("EJABBERD_CONFIG_PATH", &config);
        command.env("EJABBERD_LOG_PATH", dir.path().join("messages.log")).env("SPOOL_DIR", &spool);
        command.env("ERL_CRASH_DUMP_SECONDS", "0");
        let mut server = Server::start("ejabberd", command, dir.path())?;
        server.listens(port).await?;
        Ok(Self { servers: [server], port, runs: 0, _folder: dir })
    }

    fn client(&self, name: &str) -> Result<Client, PeerError> {
        let address = DnsConfig::addr(&local(self.port).to_string());
        Ok(Client::new_plaintext(xmpp::jid(name)?, "any", address, Timeouts::default()))
    }
}

fn configuration(dir: &Path, port: u16, archive: bool) -> String {
    let modules = match archive {
        false => "{}".to_owned(),
        true => "\n  mod_mam:\n    db_type: sql\n    default: always\n    assume_mam_usage: true".into(),
    };
    format!(
        "loglevel: error\nlog_rotate_count: 0\nhosts: [\"localhost\"]\n\
         listen:\n  - port: {port}\n    ip: \"127.0.0.1\"\n    module: ejabberd_c2s\n    backlog: 1000\n    \
         max_stanza_size: 262144\n    starttls: false\n\
         auth_method: [anonymous]\nanonymous_protocol: login_anon\nallow_multiple_connections: true\n\
         sql_type: sqlite\nsql_database: \"{}\"\nshaper: {{}}\nmodules: {modules}\n",
        dir.join("archive.sqlite").display()
    )
}

impl Peer for Ejabberd {
    fn run<'a>(&'a mut self, load: &'a Load, timing: Timing) -> LocalBoxFuture<'a, Result<Outcome, PeerError>> {
        Box::pin(async move {
            self.servers.iter_mut().try_for_each(Server::lives)?;
            self.runs += 1;
            let (server, run) = (&*self, &format!("run{}", self.runs));
            let online = |n| xmpp::online(move || server.client(&format!("{run}-{n}")));
            match *load {
                Load::Chat { pairs } => {
                    Chat::connect(pairs, online).await?.run(&Gauge::of(&self.servers), timing).await
                }
                Load::Idle { connections } => idle::hold(&Gauge::of(&self.servers), connections, timing, online).await,
                _ => Err(PeerError::unable("ejabberd", load)),
            }
        })
    }
}
