//! Turns huge allocations and stack overflows into findings. libFuzzer relies on a sanitizer for
//! both, and stable Rust has none.
#![allow(unsafe_code, reason = "an allocator and a signal stack have no safe interface")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::ptr::null_mut;

const MAX_ALLOCATION_BYTES: usize = 512 << 20;
const SIGNAL_STACK_BYTES: usize = 256 << 10;

/// Refuses huge allocations, which aborts the process. The limit on resident memory misses them
/// while their pages are untouched.
struct LimitedAllocator;

#[global_allocator]
static ALLOCATOR: LimitedAllocator = LimitedAllocator;

fn limited(size: usize, allocate: impl FnOnce() -> *mut u8) -> *mut u8 {
    if size > MAX_ALLOCATION_BYTES { null_mut() } else { allocate() }
}

// SAFETY: Each method either reports failure or passes its arguments to `System` unchanged.
unsafe impl GlobalAlloc for LimitedAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: The caller has the same contract.
        limited(layout.size(), || unsafe { System.alloc(layout) })
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: The caller has the same contract.
        limited(layout.size(), || unsafe { System.alloc_zeroed(layout) })
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: The caller has the same contract, and `System` allocated the block.
        limited(size, || unsafe { System.realloc(block, layout, size) })
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: The caller has the same contract, and `System` allocated the block.
        unsafe { System.dealloc(block, layout) }
    }
}

/// Gives libFuzzer's signal handler a stack, so that it can save an input that overflows the main
/// thread's.
pub(crate) fn install_signal_stack() {
    let memory = vec![0_u8; SIGNAL_STACK_BYTES].leak();
    let stack =
        libc::stack_t { ss_sp: memory.as_mut_ptr().cast(), ss_flags: 0, ss_size: memory.len() };
    // SAFETY: The memory is never freed, and nothing else uses it.
    let status = unsafe { libc::sigaltstack(&stack, null_mut()) };
    assert_eq!(status, 0, "sigaltstack: {}", std::io::Error::last_os_error());
    // libFuzzer uses that stack only if the action that it replaces has this flag.
    // SAFETY: All zeros are the default action with an empty mask.
    let status = unsafe {
        let action = libc::sigaction { sa_flags: libc::SA_ONSTACK, ..std::mem::zeroed() };
        libc::sigaction(libc::SIGSEGV, &action, null_mut())
    };
    assert_eq!(status, 0, "sigaction: {}", std::io::Error::last_os_error());
}
