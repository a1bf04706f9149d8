//! A global allocator that counts, so that tests can limit the allocations of a piece of code.
//!
//! Counts per thread, so that parallel tests do not interfere, and for all threads together, for
//! servers with threads of their own. Forwards all calls to the system's allocator.
//!
//! ```
//! use thalweg_counting::{Counting, measure};
//!
//! #[global_allocator]
//! static ALLOCATOR: Counting = Counting;
//!
//! let (_, heap) = measure(|| vec![0_u8; 1000]);
//! assert_eq!((heap.allocations, heap.bytes_peak), (1, 1000));
//! ```
#![expect(unsafe_code, reason = "a global allocator cannot be written in safe Rust")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicIsize, AtomicUsize, Ordering};

/// The system's allocator with counters. Declare it as the test binary's `#[global_allocator]`.
#[derive(Clone, Copy, Debug)]
pub struct Counting;

/// The allocations of a piece of code on its own thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Heap {
    /// The number of allocations, including reallocations.
    pub allocations: usize,
    /// The largest amount of memory held at a time, beyond that held before.
    pub bytes_peak: usize,
}

/// The allocations of other threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OthersHeap {
    /// The number of allocations, including reallocations.
    pub allocations: usize,
    /// The size of all of them together.
    pub bytes: usize,
}

thread_local! {
    static BYTES: Cell<usize> = const { Cell::new(0) };
    static ALLOCATIONS: Cell<usize> = const { Cell::new(0) };
    static BYTES_LIVE: Cell<isize> = const { Cell::new(0) };
    static BYTES_PEAK: Cell<isize> = const { Cell::new(0) };
}

/// The number of allocations by all threads.
static ALL_ALLOCATIONS: AtomicUsize = AtomicUsize::new(0);

/// The size of all allocations by all threads.
static ALL_BYTES: AtomicUsize = AtomicUsize::new(0);

/// The size of the allocations of all threads that are not freed yet.
static ALL_BYTES_LIVE: AtomicIsize = AtomicIsize::new(0);

/// The memory that the process holds on its heap.
pub fn bytes_live() -> usize {
    ALL_BYTES_LIVE.load(Ordering::SeqCst).unsigned_abs()
}

/// Runs `work` and returns the allocations by all other threads meanwhile.
pub fn measure_others<T>(work: impl FnOnce() -> T) -> (T, OthersHeap) {
    let others = || OthersHeap {
        allocations: ALL_ALLOCATIONS.load(Ordering::SeqCst) - ALLOCATIONS.get(),
        bytes: ALL_BYTES.load(Ordering::SeqCst) - BYTES.get(),
    };
    let before = others();
    let result = work();
    let after = others();
    let heap = OthersHeap {
        allocations: after.allocations - before.allocations,
        bytes: after.bytes - before.bytes,
    };
    (result, heap)
}

/// Runs `work` and returns its allocations; all zero unless [`Counting`] is the global allocator.
pub fn measure<T>(work: impl FnOnce() -> T) -> (T, Heap) {
    let before = (ALLOCATIONS.get(), BYTES_LIVE.get());
    BYTES_PEAK.set(before.1);
    let result = work();
    let heap = Heap {
        allocations: ALLOCATIONS.get() - before.0,
        bytes_peak: BYTES_PEAK.get().abs_diff(before.1),
    };
    (result, heap)
}

/// Updates the counters. Does nothing on a thread that is ending.
fn count(allocations: usize, bytes: isize) {
    let allocated = if allocations > 0 { bytes.unsigned_abs() } else { 0 };
    ALL_ALLOCATIONS.fetch_add(allocations, Ordering::SeqCst);
    ALL_BYTES.fetch_add(allocated, Ordering::SeqCst);
    ALL_BYTES_LIVE.fetch_add(bytes, Ordering::SeqCst);
    let _ = ALLOCATIONS.try_with(|all| all.set(all.get() + allocations));
    let _ = BYTES.try_with(|all| all.set(all.get() + allocated));
    let _ = BYTES_LIVE.try_with(|live| {
        live.set(live.get() + bytes);
        let _ = BYTES_PEAK.try_with(|peak| peak.set(peak.get().max(live.get())));
    });
}

/// The size of a layout, which the language limits to `isize::MAX`.
fn signed(bytes: usize) -> isize {
    isize::try_from(bytes).unwrap_or(isize::MAX)
}

// SAFETY: every call is forwarded unchanged to the system's allocator. Counting allocates nothing,
// because the thread-locals are constants without destructors.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(1, signed(layout.size()));
        // SAFETY: the caller keeps the same contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(1, signed(layout.size()));
        // SAFETY: the caller keeps the same contract.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, place: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // The old and the new memory may both exist while the content is moved.
        count(1, signed(bytes));
        count(0, -signed(layout.size()));
        // SAFETY: the caller keeps the same contract.
        unsafe { System.realloc(place, layout, bytes) }
    }

    unsafe fn dealloc(&self, place: *mut u8, layout: Layout) {
        count(0, -signed(layout.size()));
        // SAFETY: the caller keeps the same contract.
        unsafe { System.dealloc(place, layout) }
    }
}
