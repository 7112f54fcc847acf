//! Fails an input whose CPU time or memory outgrow its size. Both are those of the thread, so other load hardly counts.
//!
//! Fuzzers make short inputs, on which quadratic code is fast. An input is therefore a template: the parts between two
//! [`MARK`]s are repeated up to a small and a large size, and the two costs are compared.

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
};

use rustix::time::{ClockId, clock_gettime};

use crate::Target;

/// Begins and ends a part that is repeated.
pub const MARK: &[u8] = "¦".as_bytes();
/// In such a part, it stands for the number of the repetition, so that names can differ.
const COUNTER: &[u8] = "§".as_bytes();
/// The repeated parts of the small input together.
const SMALL_BYTES: usize = 4_000;
const GROWTH: usize = 15;
/// How much more a byte may cost in the large input. Sorting, caches and vectors that double need some of it.
const TOLERANCE: u64 = 3;
/// Coverage instrumentation makes all code slower.
const SLOWDOWN: u64 = if cfg!(feature = "libfuzzer") { 10 } else { 1 };
/// What any input may cost.
const FIXED: Cost = Cost { micros: 20_000 * SLOWDOWN, bytes: 1 << 20 };
/// A parsed JSON object of 7 bytes takes 100 times as much, and can be copied.
const BYTES_PER_BYTE: u64 = 400;
/// The first run can initialize tables, and any run can lose its caches to another process.
const MEASUREMENTS: usize = 3;

#[derive(Debug, Clone, Copy)]
struct Cost {
    micros: u64,
    /// The peak of allocated memory.
    bytes: u64,
}

impl Target {
    /// Runs a template once as it is, and at two sizes if it has parts to repeat.
    ///
    /// # Panics
    /// On a finding.
    pub fn check(&self, template: &[u8]) {
        self.measure_within(&expand(template, 0), None);
        if split(template, MARK).len() > 2 {
            let small = self.measure_within(&expand(template, 1), None);
            self.measure_within(&expand(template, GROWTH), Some(small));
        }
    }

    fn measure_within(&self, input: &[u8], small: Option<Cost>) -> Cost {
        let limit = |per_byte: u64, small: Option<u64>| {
            (per_byte * input.len() as u64).min(small.map_or(u64::MAX, |cost| cost * GROWTH as u64 * TOLERANCE))
        };
        let limit = Cost {
            micros: FIXED.micros + limit(self.micros_per_byte * SLOWDOWN, small.map(|it| it.micros)),
            bytes: FIXED.bytes + limit(BYTES_PER_BYTE, small.map(|it| it.bytes)),
        };
        let fits = |cost: Cost| cost.micros <= limit.micros && cost.bytes <= limit.bytes;
        let mut cost = self.measure(input);
        for _ in 1..MEASUREMENTS {
            if !fits(cost) {
                cost = self.measure(input);
            }
        }
        assert!(fits(cost), "{}: {} bytes take {cost:?}; the limit is {limit:?}", self.name, input.len());
        cost
    }

    fn measure(&self, input: &[u8]) -> Cost {
        let began = thread_micros();
        ALLOCATED.set((0, 0));
        (self.run)(input);
        Cost { micros: thread_micros() - began, bytes: ALLOCATED.get().1.unsigned_abs() as u64 }
    }
}

/// The input of a template, with its repeated parts at `scale` times the small size. With 0, each stands once.
pub fn expand(template: &[u8], scale: usize) -> Vec<u8> {
    let (parts, mut input) = (split(template, MARK), Vec::new());
    for (index, part) in parts.iter().enumerate() {
        if index % 2 == 0 || index + 1 == parts.len() {
            input.extend_from_slice(part);
            continue;
        }
        // `GROWTH` is odd, so a repeated quote or backslash has the same effect at both sizes.
        let count = (SMALL_BYTES / ((parts.len() - 1) / 2)).div_ceil(part.len().max(1)) * scale;
        let pieces = split(part, COUNTER);
        (1..=count.max(1)).for_each(|number| input.extend(pieces.join(number.to_string().as_bytes())));
    }
    input
}

fn split<'a>(mut bytes: &'a [u8], separator: &[u8]) -> Vec<&'a [u8]> {
    let mut parts = Vec::new();
    while let Some(at) = bytes.windows(separator.len()).position(|window| window == separator) {
        parts.push(&bytes[..at]);
        bytes = &bytes[at + separator.len()..];
    }
    parts.push(bytes);
    parts
}

fn thread_micros() -> u64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    (time.tv_sec * 1_000_000 + time.tv_nsec / 1_000).unsigned_abs()
}

thread_local! {
    /// The bytes that this thread has allocated and not freed during a measurement, and their peak.
    static ALLOCATED: Cell<(isize, isize)> = const { Cell::new((0, 0)) };
}

fn count(bytes: isize) {
    let (now, peak) = ALLOCATED.get();
    let now = now.saturating_add(bytes);
    ALLOCATED.set((now, peak.max(now)));
}

struct CountingAllocator;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

// SAFETY: every call goes to the system's allocator unchanged, and counting neither allocates nor panics.
#[allow(unsafe_code, reason = "an allocator has no safe interface")]
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed());
        unsafe { System.dealloc(block, layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size.cast_signed() - layout.size().cast_signed());
        unsafe { System.realloc(block, layout, size) }
    }
}
