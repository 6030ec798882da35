//! A SIGBUS handler that lets the process survive the truncation of a mapped file.
//!
//! Address ranges are registered in blocks that are linked by atomic pointers and never freed, so
//! the handler takes no lock and allocates nothing. If a fault is within a registered range, the
//! handler replaces the range with private zero pages and marks it as truncated, and the access is
//! repeated. Any other fault goes to the previously installed handler, which in a Rust program is
//! the standard library's.
//!
//! A thread that blocks SIGBUS must not touch the mapped memory, because the kernel would kill the
//! process.
#![allow(unsafe_code)]

use std::io;
use std::mem::MaybeUninit;
use std::ptr;
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicUsize, Ordering, compiler_fence};
use std::sync::{Mutex, OnceLock, PoisonError};

const SLOTS_PER_BLOCK: usize = 128;

/// A registered range. A free slot has length zero.
struct Slot {
    start: AtomicUsize,
    len: AtomicUsize,
    is_truncated: AtomicBool,
}

struct Block {
    slots: [Slot; SLOTS_PER_BLOCK],
    next: AtomicPtr<Block>,
}

static FIRST_BLOCK: AtomicPtr<Block> = AtomicPtr::new(ptr::null_mut());
/// Held while a slot is claimed or freed. The handler never takes it.
static REGISTRY_LOCK: Mutex<()> = Mutex::new(());
static PREVIOUS_ACTION: OnceLock<libc::sigaction> = OnceLock::new();

/// The registration of one range. Dropping it ends the protection.
pub(crate) struct SigbusGuard {
    slot: &'static Slot,
}

impl SigbusGuard {
    /// Protects the `len` bytes from `start`. They must be whole pages that the caller has mapped,
    /// and that it unmaps only after dropping the guard.
    pub(crate) fn new(start: usize, len: usize) -> io::Result<Self> {
        install()?;
        let _lock = REGISTRY_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        let slot = free_slot();
        slot.is_truncated.store(false, Ordering::Relaxed);
        slot.start.store(start, Ordering::Release);
        slot.len.store(len, Ordering::Release);
        Ok(Self { slot })
    }

    /// Whether an access to the range has faulted.
    pub(crate) fn is_truncated(&self) -> bool {
        // The handler runs during the access that faults. An acquire load alone would allow the
        // compiler to move that access after this check.
        compiler_fence(Ordering::SeqCst);
        self.slot.is_truncated.load(Ordering::Acquire)
    }
}

impl Drop for SigbusGuard {
    fn drop(&mut self) {
        let _lock = REGISTRY_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        self.slot.len.store(0, Ordering::Release);
    }
}

fn blocks() -> impl Iterator<Item = &'static Block> {
    let mut at = FIRST_BLOCK.load(Ordering::Acquire);
    std::iter::from_fn(move || {
        // SAFETY: blocks are leaked boxes, so they stay valid forever once they are linked.
        let block = unsafe { at.as_ref() }?;
        at = block.next.load(Ordering::Acquire);
        Some(block)
    })
}

/// Finds or allocates a free slot. The caller must hold `REGISTRY_LOCK`.
fn free_slot() -> &'static Slot {
    let free = |slot: &&Slot| slot.len.load(Ordering::Relaxed) == 0;
    if let Some(slot) = blocks().flat_map(|b| &b.slots).find(free) {
        return slot;
    }
    let slots = std::array::from_fn(|_| Slot {
        start: AtomicUsize::new(0),
        len: AtomicUsize::new(0),
        is_truncated: AtomicBool::new(false),
    });
    let next = AtomicPtr::new(FIRST_BLOCK.load(Ordering::Relaxed));
    let block: &'static mut Block = Box::leak(Box::new(Block { slots, next }));
    FIRST_BLOCK.store(block, Ordering::Release);
    &block.slots[0]
}

fn install() -> io::Result<()> {
    static INSTALLING: Mutex<()> = Mutex::new(());
    let _installing = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
    if PREVIOUS_ACTION.get().is_some() {
        return Ok(());
    }
    let mut previous = MaybeUninit::<libc::sigaction>::zeroed();
    // SAFETY: the call only writes the current action to `previous`.
    if unsafe { libc::sigaction(libc::SIGBUS, ptr::null(), previous.as_mut_ptr()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the call above has initialised it. It is stored before the handler can run.
    let _ = PREVIOUS_ACTION.set(unsafe { previous.assume_init() });
    // SAFETY: zeroes are a valid action, whose mask and flags are set below.
    let mut action: libc::sigaction = unsafe { MaybeUninit::zeroed().assume_init() };
    action.sa_sigaction = on_sigbus as extern "C" fn(_, _, _) as usize;
    action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
    // SAFETY: `on_sigbus` has the signature that SA_SIGINFO requires, and calls only functions that
    // a signal handler may call.
    if unsafe { libc::sigaction(libc::SIGBUS, &raw const action, ptr::null_mut()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

extern "C" fn on_sigbus(signal: i32, info: *mut libc::siginfo_t, context: *mut libc::c_void) {
    // SAFETY: with SA_SIGINFO the kernel passes a valid pointer, and SIGBUS has
    // an address.
    let (address, is_from_process) = unsafe { ((*info).si_addr() as usize, (*info).si_code <= 0) };
    if is_from_process {
        // A signal that a process has sent has no fault address.
        return call_previous_handler(signal, info, context);
    }
    for slot in blocks().flat_map(|b| &b.slots) {
        let len = slot.len.load(Ordering::Acquire);
        let start = slot.start.load(Ordering::Acquire);
        // Another thread may be reusing the slot for another range, whose start must not be
        // combined with the old length. Reading the length again detects that.
        let is_unchanged = slot.len.load(Ordering::Acquire) == len;
        if is_unchanged
            && len > 0
            && address.wrapping_sub(start) < len
            && map_zero_pages(start, len)
        {
            slot.is_truncated.store(true, Ordering::Release);
            return;
        }
    }
    call_previous_handler(signal, info, context);
}

/// Replaces the mapped files in a range with private zero pages. Returns whether that succeeded.
fn map_zero_pages(start: usize, len: usize) -> bool {
    let protection = libc::PROT_READ | libc::PROT_WRITE;
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED | libc::MAP_NORESERVE;
    let start = ptr::with_exposed_provenance_mut(start);
    // SAFETY: the range is a registered mapping, and keeps its size and protection. errno is
    // restored for the code that was interrupted.
    unsafe {
        let errno = *libc::__errno_location();
        let mapped = libc::mmap(start, len, protection, flags, -1, 0);
        *libc::__errno_location() = errno;
        mapped == start
    }
}

/// Handles a signal outside the registered ranges as if this handler were not installed.
fn call_previous_handler(signal: i32, info: *mut libc::siginfo_t, context: *mut libc::c_void) {
    type WithInfo = extern "C" fn(i32, *mut libc::siginfo_t, *mut libc::c_void);
    type Plain = extern "C" fn(i32);
    let Some(previous) = PREVIOUS_ACTION.get() else { return };
    match previous.sa_sigaction {
        libc::SIG_DFL | libc::SIG_IGN => {
            // SAFETY: `info` is the valid pointer that the kernel passed to `on_sigbus`.
            let is_from_process = unsafe { (*info).si_code } <= 0;
            if is_from_process && previous.sa_sigaction == libc::SIG_IGN {
                return;
            }
            // SAFETY: this restores the default action. A faulting access is then repeated, and
            // kills the process with the right signal and address. A signal from a process is
            // raised again.
            unsafe {
                libc::signal(libc::SIGBUS, libc::SIG_DFL);
                if is_from_process {
                    libc::raise(libc::SIGBUS);
                }
            }
        }
        handler if previous.sa_flags & libc::SA_SIGINFO != 0 => {
            // SAFETY: with this flag, the handler has this signature.
            let handler = unsafe { std::mem::transmute::<usize, WithInfo>(handler) };
            handler(signal, info, context);
        }
        handler => {
            // SAFETY: without the flag the handler has this signature.
            let handler = unsafe { std::mem::transmute::<usize, Plain>(handler) };
            handler(signal);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::{Command, ExitStatus};

    use super::*;

    /// The environment variable that selects what a child process of this test does.
    const ROLE: &str = "QB_IPC_SIGBUS_ROLE";
    const HANDLED: i32 = 42;

    extern "C" fn foreign_with_info(_: i32, info: *mut libc::siginfo_t, _: *mut libc::c_void) {
        // SAFETY: `info` comes from the kernel, and `_exit` may be called in a handler.
        unsafe { libc::_exit(if (*info).si_code > 0 { HANDLED } else { HANDLED + 1 }) };
    }

    extern "C" fn foreign_plain(_: i32) {
        // SAFETY: `_exit` may be called in a handler.
        unsafe { libc::_exit(HANDLED) };
    }

    fn set_handler(handler: usize, flags: i32) {
        // SAFETY: zeroes are a valid action, and the handler's signature matches the flags.
        unsafe {
            let mut action: libc::sigaction = MaybeUninit::zeroed().assume_init();
            action.sa_sigaction = handler;
            action.sa_flags = flags;
            assert_eq!(libc::sigaction(libc::SIGBUS, &raw const action, ptr::null_mut()), 0);
        }
    }

    /// Reads a mapped page beyond the end of its file, outside any registered range.
    fn fault() {
        // SAFETY: a fresh mapping of one page; reading it raises SIGBUS.
        unsafe {
            let fd = libc::memfd_create(c"fault".as_ptr(), 0);
            let page = libc::mmap(ptr::null_mut(), 4096, libc::PROT_READ, libc::MAP_SHARED, fd, 0);
            page.cast::<u8>().read_volatile();
        }
    }

    fn play_role(role: &str) {
        // SAFETY: this only disables core files, and the limit outlives the call.
        unsafe { libc::setrlimit(libc::RLIMIT_CORE, &libc::rlimit { rlim_cur: 0, rlim_max: 0 }) };
        match role.split('-').next() {
            Some("info") => set_handler(foreign_with_info as *const () as usize, libc::SA_SIGINFO),
            Some("plain") => set_handler(foreign_plain as *const () as usize, 0),
            Some("default") => set_handler(libc::SIG_DFL, 0),
            _ => set_handler(libc::SIG_IGN, 0),
        }
        install().unwrap();
        if role.ends_with("sent") {
            // SAFETY: sends a signal to this thread.
            unsafe { libc::raise(libc::SIGBUS) };
        } else {
            fault();
        }
        std::process::exit(0);
    }

    fn run(role: &str) -> ExitStatus {
        let this = "sigbus::tests::what_is_not_ours_goes_to_whom_it_went_before";
        let mut copy = Command::new(std::env::current_exe().unwrap());
        copy.args(["--exact", this, "--nocapture"]).env(ROLE, role);
        copy.output().unwrap().status
    }

    #[test]
    fn what_is_not_ours_goes_to_whom_it_went_before() {
        if let Ok(role) = std::env::var(ROLE) {
            play_role(&role);
        }
        assert_eq!(run("info-fault").code(), Some(HANDLED));
        assert_eq!(run("info-sent").code(), Some(HANDLED + 1));
        assert_eq!(run("plain-fault").code(), Some(HANDLED));
        assert_eq!(run("plain-sent").code(), Some(HANDLED));
        assert_eq!(run("default-fault").signal(), Some(libc::SIGBUS));
        assert_eq!(run("default-sent").signal(), Some(libc::SIGBUS));
        assert_eq!(run("ignored-fault").signal(), Some(libc::SIGBUS));
        assert_eq!(run("ignored-sent").code(), Some(0));
    }
}
