//! Builds the Tokio runtime. A task that was just woken goes to the back of the queue, so that socket writers find
//! several frames to batch instead of one.

use std::{io, num::NonZeroUsize, thread::available_parallelism};

use rustix::process::{Resource, getrlimit, setrlimit};
use tokio::runtime::{Builder, Runtime};

/// How many threads there are to be; what tokio itself reads.
pub(crate) const WORKERS: &str = "TOKIO_WORKER_THREADS";

/// What a process is there for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A node has its machine, or its part of it, for itself.
    Node,
    /// What it measures is on the other half of the machine.
    Load,
    /// People and pipes, which may make it wait when it writes.
    Tool,
}

/// Starts the runtime.
pub(crate) fn build(purpose: Purpose) -> io::Result<Runtime> {
    let asked = std::env::var(WORKERS).ok().and_then(|workers| workers.parse().ok());
    let workers = threads(asked, available_parallelism().map_or(1, NonZeroUsize::get), purpose);
    // A single worker beside the main thread would be two threads that wake one another. Where the main thread may have to
    // wait for a reader, connections need one of their own.
    let mut runtime = match (workers, purpose) {
        (1, Purpose::Node | Purpose::Load) => Builder::new_current_thread(),
        _ => Builder::new_multi_thread(),
    };
    // `cargo install` ignores .cargo/config.toml, which sets this flag. Without it, socket writes are batched less.
    #[cfg(tokio_unstable)]
    runtime.disable_lifo_slot();
    runtime.worker_threads(workers).enable_all().build()
}

/// Every connection and every file of a store takes one. What cannot be raised shows when they run out.
pub(crate) fn raise_file_limit() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    let _ = setrlimit(Resource::Nofile, limit);
}

fn threads(asked: Option<usize>, cores: usize, purpose: Purpose) -> usize {
    let free = if purpose == Purpose::Load { cores.div_ceil(2) } else { cores };
    asked.filter(|&workers| workers > 0).unwrap_or(free)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_load_generator_leaves_half_of_the_machine_unless_told_otherwise() {
        assert_eq!([1, 2, 3, 8].map(|cores| threads(None, cores, Purpose::Load)), [1, 1, 2, 4]);
        assert_eq!(threads(None, 8, Purpose::Node), 8);
        assert_eq!(threads(Some(3), 8, Purpose::Load), 3);
        assert_eq!(threads(Some(0), 8, Purpose::Tool), 8);
    }

    #[test]
    fn every_purpose_gets_a_runtime() {
        for purpose in [Purpose::Node, Purpose::Load, Purpose::Tool] {
            let runtime = build(purpose).unwrap();
            assert_eq!(runtime.block_on(async { tokio::spawn(async { 7 }).await.unwrap() }), 7);
        }
    }
}
