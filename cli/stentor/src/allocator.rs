//! Makes the allocator keep freed memory. Only brokers use this: a gateway's memory should shrink with its load.

/// Memory that was used once stays with the process. A broker under load lets go of a memtable or a checkpoint every second
/// or so, and would get all of it back page by page, with a fault and 4 KiB of zeroes for each: an eighth of its CPU.
/// To be called before any thread is started. Nothing changes where the C library is not glibc.
pub(crate) fn keep_what_was_used() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    for (parameter, bytes) in [
        // The most that glibc takes; what is larger must not be mapped by itself either, or it goes back at once.
        (libc::M_MMAP_THRESHOLD, 32 << 20),
        (libc::M_MMAP_MAX, 0),
        (libc::M_TRIM_THRESHOLD, 1 << 30),
        // Without it the heaps of threads go when nothing is in them.
        (libc::M_TOP_PAD, 128 << 20),
    ] {
        // SAFETY: it takes two numbers by value; no other thread is there yet that could use the allocator meanwhile. One that
        // it does not take is left as it was.
        #[expect(unsafe_code, reason = "no crate that has a safe face for it")]
        let taken = unsafe { libc::mallopt(parameter, bytes) };
        if taken == 0 {
            tracing::debug!(parameter, bytes, "the allocator goes on as it was");
        }
    }
}
