//! Starts, signals and awaits the processes of a cluster. Pids are reused, so a process is signalled only after
//! checking that it is the expected node.

use std::{
    fs::{self, File},
    net::SocketAddr,
    os::unix::process::CommandExt,
    path::Path,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal};
use stentor_cli_core::{
    cluster_file::{Node, Role},
    failure::Failure,
};
use stentor_transport::probe;

use crate::{layout, runtime::WORKERS};

const PROBE_WITHIN: Duration = Duration::from_secs(1);
/// Between two looks at a process that starts or stops.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Starts a node in a process group of its own, its output appended to its log. All nodes share this machine.
pub(crate) fn spawn(
    dir: &Path,
    node: &Node,
    file: &stentor_cli_core::cluster_file::ClusterFile,
) -> Result<Child, Failure> {
    let log_path = layout::log_path(dir, &node.name);
    let failed = |error| Failure::failed(format_args!("cannot start {}: {error}", node.name));
    fs::create_dir_all(dir.join("logs")).map_err(failed)?;
    let log = File::options().create(true).append(true).open(&log_path).map_err(failed)?;
    let mut command = Command::new(std::env::current_exe().map_err(failed)?);
    if std::env::var_os(WORKERS).is_none() {
        // A runtime takes a thread a core; together they would only wake one another.
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        command.env(WORKERS, (cores / file.nodes.len().max(1)).max(1).to_string());
    }
    if node.role == Role::Gateway {
        command.envs(layout::file_store::variable(dir, &node.name));
        command.envs(layout::search::variables(dir, file, &node.name));
    }
    if node.role == Role::Worker {
        // A worker would refuse these keys.
        let names = std::env::vars_os().map(|(name, _)| name);
        for name in names.filter(|name| name.to_string_lossy().starts_with("STENTOR__CALLS")) {
            command.env_remove(name);
        }
    }
    let config = layout::config_path(dir, &node.name);
    command
        .arg(node.role.name())
        .arg("--config")
        .arg(&config)
        // What is relative in the configuration can mean nothing else from here.
        .current_dir(config.parent().unwrap_or(dir))
        .stdin(Stdio::null())
        .stdout(log.try_clone().map_err(failed)?)
        .stderr(log)
        // Ctrl-C at the command must not reach the cluster.
        .process_group(0)
        .spawn()
        .map_err(failed)
}

/// Whether the node's process is there, and is that node's. One that is dying still is: it holds its ports and its
/// data directory until its last thread, perhaps in an fsync, has ended.
pub(crate) fn is_running(dir: &Path, node: &Node) -> bool {
    let Some(pid) = node.pid else { return false };
    match state_of(Path::new(&format!("/proc/{pid}"))) {
        None => false,
        Some(ProcessState::Ending) => true,
        Some(ProcessState::Dead) => has_living_threads(pid),
        Some(ProcessState::Alive) => {
            let config = layout::config_path(dir, &node.name);
            fs::read(format!("/proc/{pid}/cmdline"))
                .is_ok_and(|line| line.split(|&b| b == 0).any(|arg| arg == config.as_os_str().as_encoded_bytes()))
        }
    }
}

/// Whether the node's process has been killed and is still ending.
pub(crate) fn is_dying(node: &Node) -> bool {
    let Some(pid) = node.pid else { return false };
    match state_of(Path::new(&format!("/proc/{pid}"))) {
        Some(ProcessState::Ending) => true,
        Some(ProcessState::Dead) => has_living_threads(pid),
        _ => false,
    }
}

#[derive(Debug, PartialEq, Eq)]
enum ProcessState {
    Alive,
    /// It gives its memory back, and has no command line any more; its files are closed after that.
    Ending,
    /// A zombie: only its exit code is left, of this thread at least.
    Dead,
}

fn state_of(proc: &Path) -> Option<ProcessState> {
    state_in(&fs::read_to_string(proc.join("stat")).ok()?)
}

/// From `stat` (proc(5)), where the state follows the command's name, which is in parentheses, and the kernel's flags come six
/// fields later.
fn state_in(stat: &str) -> Option<ProcessState> {
    const EXITING: u32 = 0x4;
    let mut fields = stat.rsplit_once(") ")?.1.split_ascii_whitespace();
    let state = fields.next()?;
    let flags: u32 = fields.nth(5)?.parse().ok()?;
    Some(match state {
        "Z" | "X" => ProcessState::Dead,
        _ if flags & EXITING != 0 => ProcessState::Ending,
        _ => ProcessState::Alive,
    })
}

fn has_living_threads(pid: u32) -> bool {
    let Ok(tasks) = fs::read_dir(format!("/proc/{pid}/task")) else { return false };
    tasks.flatten().any(|task| matches!(state_of(&task.path()), Some(ProcessState::Alive | ProcessState::Ending)))
}

/// Sends a signal to the node's process, if it is there.
pub(crate) fn signal(dir: &Path, node: &Node, signal: Signal) -> Result<(), Failure> {
    let pid = node.pid.filter(|_| is_running(dir, node)).and_then(|pid| Pid::from_raw(pid as i32));
    let Some(pid) = pid else { return Ok(()) };
    match rustix::process::kill_process(pid, signal) {
        Ok(()) | Err(rustix::io::Errno::SRCH) => Ok(()),
        Err(error) => Err(Failure::failed(format_args!("cannot signal {}: {error}", node.name))),
    }
}

/// Waits until the node's process is gone; false when it still is there at the deadline.
pub(crate) async fn gone(dir: &Path, node: &Node, deadline: Instant) -> bool {
    while is_running(dir, node) {
        if Instant::now() >= deadline {
            return false;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    true
}

/// Waits until these nodes are `/readyz`, and says so of each. `children` are those that were started just now. One that ends
/// fails it at once: the others may need it.
pub(crate) async fn ready(
    dir: &Path,
    nodes: &[Node],
    children: &mut [(String, Child)],
    deadline: Instant,
    mut is_ready: impl FnMut(),
) -> Result<(), Failure> {
    let mut waited_for: Vec<&Node> = nodes.iter().collect();
    loop {
        if let Some(node) = nodes.iter().find(|node| has_ended(dir, node, children)) {
            return Err(Failure::failed(format_args!("{} has ended; {}", node.name, last_words(dir, node))));
        }
        let mut late = Vec::new();
        for node in waited_for {
            match says_ready(node).await? {
                true => is_ready(),
                false => late.push(node),
            }
        }
        let Some(node) = late.first() else { return Ok(()) };
        if Instant::now() >= deadline {
            return Err(Failure::failed(format_args!("{} is not ready in time; {}", node.name, last_words(dir, node))));
        }
        waited_for = late;
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// A child of this command has another command line until it is fully there.
fn has_ended(dir: &Path, node: &Node, children: &mut [(String, Child)]) -> bool {
    match children.iter_mut().find(|(name, _)| *name == node.name) {
        Some((_, child)) => child.try_wait().is_ok_and(|status| status.is_some()),
        None => !is_running(dir, node),
    }
}

/// Whether the node says that it is ready: another one may answer at its port.
async fn says_ready(node: &Node) -> Result<bool, Failure> {
    let http = node.http.ok_or_else(|| Failure::failed(format_args!("{} has no probes", node.name)))?;
    let Ok(told) = probe::readiness(http, PROBE_WITHIN).await else { return Ok(false) };
    Ok(told.ready && told.process == node.pid)
}

/// Whether any node answers there.
pub(crate) async fn answers(http: SocketAddr) -> bool {
    probe::readiness(http, PROBE_WITHIN).await.is_ok()
}

/// The end of a node's log: why it ended, most likely.
fn last_words(dir: &Path, node: &Node) -> String {
    let path = layout::log_path(dir, &node.name);
    let text = fs::read(&path).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    // Not its news: what it lacks is said before the next of them.
    match text.lines().rev().find(|line| !line.trim().is_empty() && !line.contains(" INFO ")) {
        Some(line) => format!("its last words: {line}"),
        None => format!("it said nothing in {}", path.display()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_gives_its_memory_back_has_not_ended() {
        let of = |state: &str, flags: u32| state_in(&format!("7 (a) b) {state} 1 7 7 0 -1 {flags} 12 0"));
        // PF_RANDOMIZE and PF_FORKNOEXEC stand for any others.
        assert_eq!(of("S", 0x40_0040), Some(ProcessState::Alive));
        assert_eq!(of("R", 0x40_0044), Some(ProcessState::Ending));
        assert_eq!(of("Z", 0x40_0044), Some(ProcessState::Dead));
        assert_eq!(state_of(Path::new("/proc/self")), Some(ProcessState::Alive));
        assert_eq!(state_in("nonsense"), None);
    }
}
