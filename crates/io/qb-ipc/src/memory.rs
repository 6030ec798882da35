//! Maps the files of a connection into one contiguous address range.
//!
//! The memory is shared with a process that can change it at any moment, or truncate the files. It
//! is therefore never accessed through a Rust reference to plain data. Single words are accessed as
//! atomics. Longer ranges are copied to or from private memory through raw pointers, and only the
//! copy is validated.
#![allow(unsafe_code)]

use std::io;
use std::num::NonZeroUsize;
use std::os::fd::BorrowedFd;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicI32, AtomicU32, AtomicU64};

use nix::sys::mman::{MapFlags, ProtFlags, mmap, mmap_anonymous, munmap};

use crate::sigbus::SigbusGuard;

/// Files that are mapped next to each other, for reading and writing.
pub(crate) struct MappedRegion {
    base: NonNull<u8>,
    len: usize,
    /// `None` only if `map` is about to fail, and during drop.
    guard: Option<SigbusGuard>,
}

// SAFETY: all access is through atomics and raw copies. These must already tolerate races with
// other processes, and races with other threads are no different.
unsafe impl Send for MappedRegion {}
// SAFETY: as above.
unsafe impl Sync for MappedRegion {}

pub(crate) fn page_size() -> usize {
    nix::unistd::sysconf(nix::unistd::SysconfVar::PAGE_SIZE)
        .ok()
        .flatten()
        .and_then(|size| usize::try_from(size).ok())
        .unwrap_or(4096)
}

impl MappedRegion {
    /// Maps the first `len` bytes of each file. Returns the region and each file's offset in it,
    /// which is a multiple of the page size.
    pub(crate) fn map(files: &[(BorrowedFd<'_>, usize)]) -> io::Result<(Self, Vec<usize>)> {
        let page = page_size();
        let total = files.iter().map(|(_, len)| len.next_multiple_of(page)).sum();
        let total = NonZeroUsize::new(total).ok_or(io::ErrorKind::InvalidInput)?;
        let flags = MapFlags::MAP_PRIVATE | MapFlags::MAP_NORESERVE;
        // SAFETY: without a fixed address, this reserves an unused range and replaces no mapping.
        let base = unsafe { mmap_anonymous(None, total, ProtFlags::PROT_NONE, flags) }?;
        let start = base.addr().get();
        base.as_ptr().expose_provenance();
        let guard = SigbusGuard::new(start, total.get());
        let region = Self { base: base.cast(), len: total.get(), guard: guard.ok() };
        let mut offsets = Vec::with_capacity(files.len());
        let mut at = 0;
        for (fd, len) in files {
            let size =
                NonZeroUsize::new(len.next_multiple_of(page)).ok_or(io::ErrorKind::InvalidInput)?;
            let address = NonZeroUsize::new(start + at);
            let protection = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
            let flags = MapFlags::MAP_SHARED | MapFlags::MAP_FIXED;
            // SAFETY: the mapping lies within the range reserved above, so `MAP_FIXED` replaces
            // nothing else.
            unsafe { mmap(address, size, protection, flags, fd, 0) }?;
            offsets.push(at);
            at += size.get();
        }
        if region.guard.is_none() {
            return Err(io::Error::other("no handler for SIGBUS could be installed"));
        }
        Ok((region, offsets))
    }

    /// Whether an access has faulted because the peer truncated a file. The whole region has then
    /// been replaced with private zero pages.
    pub(crate) fn is_truncated(&self) -> bool {
        self.guard.as_ref().is_some_and(SigbusGuard::is_truncated)
    }

    /// The shared word at offset `at`.
    pub(crate) fn u32(&self, at: usize) -> &AtomicU32 {
        let pointer = self.checked_pointer(at, 4, 4);
        // SAFETY: in bounds and aligned, mapped as long as `self` lives.
        unsafe { AtomicU32::from_ptr(pointer.cast()) }
    }

    pub(crate) fn i32(&self, at: usize) -> &AtomicI32 {
        let pointer = self.checked_pointer(at, 4, 4);
        // SAFETY: in bounds and aligned, mapped as long as `self` lives.
        unsafe { AtomicI32::from_ptr(pointer.cast()) }
    }

    pub(crate) fn u64(&self, at: usize) -> &AtomicU64 {
        let pointer = self.checked_pointer(at, 8, 8);
        // SAFETY: in bounds and aligned, mapped as long as `self` lives.
        unsafe { AtomicU64::from_ptr(pointer.cast()) }
    }

    /// Copies `bytes` to offset `at`.
    pub(crate) fn write(&self, at: usize, bytes: &[u8]) {
        let pointer = self.checked_pointer(at, bytes.len(), 1);
        // SAFETY: in bounds; `bytes` is private memory, so they cannot overlap.
        unsafe { pointer.copy_from_nonoverlapping(bytes.as_ptr(), bytes.len()) };
    }

    /// Appends the `len` bytes at offset `at` to `out`.
    pub(crate) fn read(&self, at: usize, len: usize, out: &mut Vec<u8>) {
        let pointer = self.checked_pointer(at, len, 1);
        out.reserve(len);
        // SAFETY: the source is in bounds, `out` has spare capacity for `len` bytes, and these are
        // initialised before the length is increased.
        unsafe {
            out.as_mut_ptr().add(out.len()).copy_from_nonoverlapping(pointer, len);
            out.set_len(out.len() + len);
        }
    }

    /// The pointer to `len` bytes at `at`. This crate computes all offsets from sizes that it has
    /// chosen or validated, so one that is out of bounds or misaligned is a bug and panics.
    fn checked_pointer(&self, at: usize, len: usize, align: usize) -> *mut u8 {
        let end = at.checked_add(len).expect("offsets are small");
        assert!(end <= self.len && at.is_multiple_of(align), "{at}+{len} of {}", self.len);
        // SAFETY: the offset was just checked against the length.
        unsafe { self.base.as_ptr().add(at) }
    }
}

impl Drop for MappedRegion {
    fn drop(&mut self) {
        // The addresses can be reused as soon as they are unmapped, so unregister them from the
        // SIGBUS handler first.
        self.guard = None;
        // SAFETY: the range was mapped by `map`, and no borrow outlives `self`.
        let _ = unsafe { munmap(self.base.cast(), self.len) };
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::os::fd::AsFd;
    use std::sync::atomic::Ordering;

    use nix::sys::memfd::{MFdFlags, memfd_create};

    use super::*;

    fn file(len: u64) -> File {
        let file = File::from(memfd_create("qb-ipc-test", MFdFlags::empty()).unwrap());
        file.set_len(len).unwrap();
        file
    }

    #[test]
    fn files_lie_next_to_each_other() {
        let (a, b) = (file(24), file(8192));
        let (region, offsets) = MappedRegion::map(&[(a.as_fd(), 24), (b.as_fd(), 8192)]).unwrap();
        assert_eq!(offsets, [0, page_size()]);
        region.write(offsets[1], b"hello");
        let mut out = vec![b'>'];
        region.read(offsets[1], 5, &mut out);
        assert_eq!(out, b">hello");
        region.u32(8).store(7, Ordering::Relaxed);
        assert_eq!(region.u64(8).load(Ordering::Relaxed), 7);
        assert!(!region.is_truncated());
    }

    #[test]
    fn a_truncated_file_costs_its_own_region_only() {
        let (a, b) = (file(8192), file(8192));
        let (truncated, _) = MappedRegion::map(&[(a.as_fd(), 8192)]).unwrap();
        let (intact, _) = MappedRegion::map(&[(b.as_fd(), 8192)]).unwrap();
        truncated.write(0, &[1; 8192]);
        intact.write(0, &[1; 8192]);
        a.set_len(0).unwrap();
        assert_eq!(truncated.u32(4096).load(Ordering::Relaxed), 0);
        assert!(truncated.is_truncated());
        let mut out = Vec::new();
        truncated.read(0, 8192, &mut out);
        assert!(out.iter().all(|b| *b == 0));
        truncated.write(0, &[2; 8192]);
        assert!(!intact.is_truncated());
        intact.read(0, 1, &mut out);
        assert_eq!(out.last(), Some(&1));
    }

    #[test]
    fn many_regions_can_be_torn_in_many_threads() {
        let tear = || {
            for _ in 0..100 {
                let a = file(4096);
                let (region, _) = MappedRegion::map(&[(a.as_fd(), 4096)]).unwrap();
                a.set_len(0).unwrap();
                region.write(0, &[1; 4096]);
                assert!(region.is_truncated());
            }
        };
        std::thread::scope(|s| {
            for _ in 0..8 {
                s.spawn(tear);
            }
        });
    }

    #[test]
    #[should_panic(expected = "+4 of ")]
    fn an_out_of_bounds_offset_panics() {
        let a = file(4096);
        let (region, _) = MappedRegion::map(&[(a.as_fd(), 4096)]).unwrap();
        region.u32(page_size());
    }
}
