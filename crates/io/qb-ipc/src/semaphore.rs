//! glibc's process-shared `sem_t` on 64-bit machines, implemented directly on its memory.
//!
//! One 64-bit word holds the value in its low half and the number of waiters in its high half. The
//! futex is the low half. Bypassing libc lets a reader check the value without a system call,
//! busy-wait briefly, and wait for the semaphore and another word at the same time.
#![allow(unsafe_code)]

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

#[cfg(not(all(target_pointer_width = "64", target_endian = "little")))]
compile_error!("the layout of sem_t is known for 64-bit little-endian machines only");

const ONE_WAITER: u64 = 1 << 32;
const VALUE_MASK: u64 = ONE_WAITER - 1;
/// glibc's `SEM_VALUE_MAX`.
const MAX_VALUE: u64 = i32::MAX as u64;
/// The flag that `sem_init(.., pshared = 1, ..)` stores after the word.
pub(crate) const SHARED: u32 = 0x80;

/// A view of a semaphore in shared memory.
#[derive(Clone, Copy)]
pub(crate) struct Semaphore<'a> {
    word: &'a AtomicU64,
}

impl<'a> Semaphore<'a> {
    pub(crate) fn new(word: &'a AtomicU64) -> Self {
        Self { word }
    }

    /// The current value, which the peer can set to anything.
    pub(crate) fn value(self) -> u32 {
        (self.word.load(Ordering::Acquire) & VALUE_MASK) as u32
    }

    /// Decrements the value, and returns false if it is zero.
    pub(crate) fn try_wait(self) -> bool {
        let take = |data: u64| (data & VALUE_MASK > 0).then(|| data - 1);
        self.word.try_update(Ordering::Acquire, Ordering::Relaxed, take).is_ok()
    }

    /// Increments the value, and wakes a waiter. Returns false if the value is at its maximum,
    /// which happens only if the peer has corrupted it.
    pub(crate) fn post(self) -> bool {
        let add = |data: u64| (data & VALUE_MASK < MAX_VALUE).then(|| data + 1);
        match self.word.try_update(Ordering::Release, Ordering::Relaxed, add) {
            Ok(before) if before >= ONE_WAITER => wake(self.futex()),
            Ok(_) => {}
            Err(_) => return false,
        }
        true
    }

    /// Waits until the value is not zero or the timeout expires, without decrementing the value. It
    /// may return early.
    pub(crate) fn wait(self, timeout: Duration) {
        self.word.fetch_add(ONE_WAITER, Ordering::Relaxed);
        if self.value() == 0 {
            wait_while(self.futex(), 0, true, timeout);
        }
        self.remove_waiter();
    }

    /// Like [`Semaphore::wait`], but also returns when the process-private word `other` differs
    /// from `expected`.
    pub(crate) fn wait_or(self, other: &AtomicU32, expected: u32, timeout: Duration) {
        self.word.fetch_add(ONE_WAITER, Ordering::Relaxed);
        if self.value() == 0 {
            wait_two(self.futex(), other, expected, timeout);
        }
        self.remove_waiter();
    }

    /// Decrements the number of waiters. It cannot underflow, even if the peer has overwritten it.
    fn remove_waiter(self) {
        let fewer = |data: u64| (data >= ONE_WAITER).then(|| data - ONE_WAITER);
        let _ = self.word.try_update(Ordering::Relaxed, Ordering::Relaxed, fewer);
    }

    fn futex(self) -> *const u32 {
        self.word.as_ptr().cast_const().cast()
    }
}

/// Waits while the process-private `word` equals `expected`. It may return early.
pub(crate) fn wait_private(word: &AtomicU32, expected: u32, timeout: Duration) {
    wait_while(word.as_ptr(), expected, false, timeout);
}

/// Wakes all threads that wait for the process-private `word`.
pub(crate) fn wake_private(word: &AtomicU32) {
    let operation = libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG;
    // SAFETY: waking reads no memory.
    unsafe { libc::syscall(libc::SYS_futex, word.as_ptr(), operation, i32::MAX) };
}

fn wake(futex: *const u32) {
    // SAFETY: waking reads no memory.
    unsafe { libc::syscall(libc::SYS_futex, futex, libc::FUTEX_WAKE, 1) };
}

fn wait_while(futex: *const u32, expected: u32, shared: bool, timeout: Duration) {
    let operation = libc::FUTEX_WAIT | if shared { 0 } else { libc::FUTEX_PRIVATE_FLAG };
    let timeout = timespec(timeout);
    // SAFETY: the kernel reads one word, and reports a lost page as an error.
    unsafe { libc::syscall(libc::SYS_futex, futex, operation, expected, &raw const timeout) };
}

/// On kernels without `futex_waitv`, the longest time for which the second word goes unchecked.
const FALLBACK_TIMEOUT: Duration = Duration::from_millis(20);

/// Waits for two words at once (`futex_waitv`, Linux 5.16).
fn wait_two(shared: *const u32, private: &AtomicU32, expected: u32, timeout: Duration) {
    const FUTEX2_SIZE_U32: u32 = 2;
    const FUTEX2_PRIVATE: u32 = 128;
    #[repr(C)]
    struct Waiter {
        value: u64,
        address: u64,
        flags: u32,
        reserved: u32,
    }
    let waiter = |value: u32, address: *const u32, flags| Waiter {
        value: u64::from(value),
        address: address.expose_provenance() as u64,
        flags,
        reserved: 0,
    };
    let waiters = [
        waiter(0, shared, FUTEX2_SIZE_U32),
        waiter(expected, private.as_ptr(), FUTEX2_SIZE_U32 | FUTEX2_PRIVATE),
    ];
    let deadline = deadline(timeout);
    // SAFETY: the array and the deadline outlive the call; the kernel reads the
    // two words and reports a lost page as an error.
    let result = unsafe {
        libc::syscall(
            libc::SYS_futex_waitv,
            waiters.as_ptr(),
            waiters.len(),
            0,
            &raw const deadline,
            libc::CLOCK_MONOTONIC,
        )
    };
    if result == -1 && std::io::Error::last_os_error().raw_os_error() == Some(libc::ENOSYS) {
        wait_while(shared, 0, true, timeout.min(FALLBACK_TIMEOUT));
    }
}

fn timespec(duration: Duration) -> libc::timespec {
    libc::timespec {
        tv_sec: libc::time_t::try_from(duration.as_secs()).unwrap_or(libc::time_t::MAX / 2),
        tv_nsec: libc::c_long::from(duration.subsec_nanos().cast_signed()),
    }
}

/// The time on the monotonic clock at which `timeout` expires.
fn deadline(timeout: Duration) -> libc::timespec {
    let mut now = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the call only fills in `now`.
    unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC, &raw mut now) };
    let mut at = timespec(timeout);
    at.tv_sec = at.tv_sec.saturating_add(now.tv_sec);
    at.tv_nsec += now.tv_nsec;
    if at.tv_nsec >= 1_000_000_000 {
        at.tv_nsec -= 1_000_000_000;
        at.tv_sec = at.tv_sec.saturating_add(1);
    }
    at
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    #[test]
    fn it_counts() {
        let word = AtomicU64::new(0);
        let semaphore = Semaphore::new(&word);
        assert!(!semaphore.try_wait());
        assert!(semaphore.post() && semaphore.post());
        assert_eq!(semaphore.value(), 2);
        assert!(semaphore.try_wait() && semaphore.try_wait() && !semaphore.try_wait());
        word.store(MAX_VALUE, Ordering::Relaxed);
        assert!(!semaphore.post());
    }

    #[test]
    fn a_post_ends_a_wait() {
        let word = AtomicU64::new(0);
        std::thread::scope(|s| {
            let waiter = s.spawn(|| {
                while Semaphore::new(&word).value() == 0 {
                    Semaphore::new(&word).wait(LONG);
                }
            });
            Semaphore::new(&word).post();
            waiter.join().unwrap();
        });
        assert_eq!(word.load(Ordering::Relaxed), 1);
    }

    #[test]
    fn either_word_ends_a_wait_for_two() {
        for by_post in [true, false] {
            let (word, other) = (AtomicU64::new(0), AtomicU32::new(0));
            std::thread::scope(|s| {
                let waiter = s.spawn(|| {
                    while Semaphore::new(&word).value() == 0 && other.load(Ordering::Acquire) == 0 {
                        Semaphore::new(&word).wait_or(&other, 0, LONG);
                    }
                });
                if by_post {
                    Semaphore::new(&word).post();
                } else {
                    other.store(1, Ordering::Release);
                    wake_private(&other);
                }
                waiter.join().unwrap();
            });
            assert!(word.load(Ordering::Relaxed) < ONE_WAITER);
        }
    }

    #[test]
    fn waits_end_in_time() {
        let (word, other) = (AtomicU64::new(0), AtomicU32::new(0));
        Semaphore::new(&word).wait(Duration::from_millis(1));
        Semaphore::new(&word).wait_or(&other, 0, Duration::from_millis(1));
        wait_private(&other, 0, Duration::from_millis(1));
        assert_eq!(word.load(Ordering::Relaxed), 0);
    }
}
