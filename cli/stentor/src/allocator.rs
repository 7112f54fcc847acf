//! The system's allocator: counts its allocations, and makes it keep a broker's freed memory. A gateway's memory should shrink
//! with its load.

use std::alloc::{GlobalAlloc, Layout, System};

use stentor_telemetry::count_allocation;

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

// SAFETY: every call goes to `System` with the caller's arguments, and counting neither allocates nor unwinds.
#[expect(unsafe_code, reason = "the trait is unsafe")]
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count_allocation();
        // SAFETY: see above.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count_allocation();
        // SAFETY: see above.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        count_allocation();
        // SAFETY: see above.
        unsafe { System.realloc(block, layout, new_size) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: see above.
        unsafe { System.dealloc(block, layout) }
    }
}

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
