//! Detects disk operations that do not return. An operation costs two atomic additions and reads no clock.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

/// Counts running operations in two generations. The next generation begins when the previous one has ended.
#[derive(Default)]
pub(crate) struct Operations {
    running: [AtomicUsize; 2],
    current: AtomicUsize,
    /// The age of the current generation. Every operation of the previous one is older.
    age_ms: AtomicU64,
}

/// An operation, which runs until this is dropped.
pub(crate) struct Running<'a>(&'a AtomicUsize);

impl Operations {
    pub(crate) fn begin(&self) -> Running<'_> {
        let running = &self.running[self.current.load(Relaxed)];
        running.fetch_add(1, Relaxed);
        Running(running)
    }

    pub(crate) fn run<T>(&self, operation: impl FnOnce() -> T) -> T {
        let _running = self.begin();
        operation()
    }

    /// Lets time pass, and returns how long the oldest operation has run at least.
    pub(crate) fn advance(&self, elapsed_ms: u64) -> u64 {
        let previous = self.current.load(Relaxed) ^ 1;
        if self.running[previous].load(Relaxed) > 0 {
            return self.age_ms.fetch_add(elapsed_ms, Relaxed) + elapsed_ms;
        }
        self.current.store(previous, Relaxed);
        self.age_ms.store(0, Relaxed);
        0
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_disk_is_not_stalled_and_quick_operations_do_not_hide_a_hung_one() {
        let operations = Operations::default();
        let check_during_an_operation = || operations.run(|| operations.advance(100));
        assert_eq!([(); 3].map(|()| check_during_an_operation()), [0; 3]);
        let hung = operations.begin();
        assert_eq!([(); 3].map(|()| check_during_an_operation()), [0, 100, 200]);
        drop(hung);
        assert_eq!(check_during_an_operation(), 0);
    }
}
