//! A thread that makes the semaphore of the response ring buffer pollable.
//!
//! Over SHM, a response is signalled only by a semaphore, and no descriptor becomes readable. The
//! thread sleeps until it is asked to watch. It then waits for the semaphore or for a change of its
//! own state, and writes to an eventfd when a response has arrived. While it is idle, it uses no
//! CPU and the server need not wake it.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sys::eventfd::{EfdFlags, EventFd};

use crate::ring::Ring;
use crate::semaphore::{wait_private, wake_private};

const IDLE: u32 = 0;
const WATCHING: u32 = 1;
const STOPPING: u32 = 2;
/// How often the watching thread checks whether the files were truncated, which does not wake it.
const WATCH_TIMEOUT: Duration = Duration::from_millis(500);
const IDLE_TIMEOUT: Duration = Duration::from_secs(3600);

pub(super) struct ResponseWaiter {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    state: AtomicU32,
    ring: Ring,
    event: EventFd,
}

impl ResponseWaiter {
    pub(super) fn start(ring: Ring) -> io::Result<Self> {
        let event = EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK)?;
        let shared = Arc::new(Shared { state: AtomicU32::new(IDLE), ring, event });
        let thread_shared = Arc::clone(&shared);
        let thread = std::thread::Builder::new().name("qb-ipc-waiter".into()).stack_size(64 << 10);
        let thread = thread.spawn(move || thread_shared.run())?;
        Ok(Self { shared, thread: Some(thread) })
    }

    /// A descriptor that becomes readable after [`ResponseWaiter::watch`].
    pub(super) fn descriptor(&self) -> io::Result<OwnedFd> {
        self.shared.event.as_fd().try_clone_to_owned()
    }

    /// Requests one wake-up through the descriptor when a response is available.
    pub(super) fn watch(&self) {
        let state = &self.shared.state;
        if state.compare_exchange(IDLE, WATCHING, Ordering::AcqRel, Ordering::Acquire).is_ok() {
            wake_private(state);
        }
    }

    /// Resets the eventfd, so that it becomes readable again at the next wake-up.
    pub(super) fn clear(&self) {
        let _ = self.shared.event.read();
    }
}

impl Drop for ResponseWaiter {
    fn drop(&mut self) {
        self.shared.state.store(STOPPING, Ordering::Release);
        wake_private(&self.shared.state);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl Shared {
    fn run(&self) {
        loop {
            match self.state.load(Ordering::Acquire) {
                IDLE => wait_private(&self.state, IDLE, IDLE_TIMEOUT),
                WATCHING => self.watch(),
                _ => return,
            }
        }
    }

    fn watch(&self) {
        let semaphore = self.ring.semaphore();
        if semaphore.value() == 0 && !self.ring.is_truncated() {
            return semaphore.wait_or(&self.state, WATCHING, WATCH_TIMEOUT);
        }
        let idle = (WATCHING, IDLE);
        if self.state.compare_exchange(idle.0, idle.1, Ordering::AcqRel, Ordering::Acquire).is_ok()
        {
            let _ = self.event.write(1);
        }
    }
}

impl AsFd for ResponseWaiter {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.shared.event.as_fd()
    }
}
