//! File operations in a daemon's state directory.
//!
//! `Output::Persist` replaces one file, which is enough for most daemons. A core whose files depend
//! on each other must control the order in which changes become durable, so it sends
//! `Output::Files` with a list of [`FileStep`]s. The driver executes the steps in order, stops at
//! the first failure, and answers once. The requests of one [`Lane`] are executed in order, and
//! lanes do not wait for each other.
//!
//! A core must allow for a power loss between any two steps:
//! - The content written by [`FileStep::Create`] or [`FileStep::Append`] is durable when the step
//!   completes.
//! - Directory entries are durable only after the next [`FileStep::SyncDirectory`]. *Any* subset of
//!   the entries that changed since the previous one may be reverted.

use crate::Elided;

/// The ID of a `Persist` request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PersistId(pub u64);

/// The ID of a `Files` request. The core does not reuse it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FilesId(pub u64);

/// A queue of `Files` requests: a number below [`Lane::COUNT`], or [`Lane::RUNTIME`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lane(pub u8);

impl Lane {
    /// How many lanes the state directory has.
    pub const COUNT: u8 = 2;
    /// The lane of the runtime directory, whose files last until the next boot.
    pub const RUNTIME: Self = Self(u8::MAX);
}

/// The length and hash of a file's content. It detects corruption and manual edits, but not
/// forgery.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Fingerprint {
    pub len: u64,
    /// 64-bit FNV-1a.
    pub hash: u64,
}

impl Fingerprint {
    pub fn of(bytes: &[u8]) -> Self {
        let Elided { len, hash } = Elided::of(bytes);
        Self { len, hash }
    }
}

/// One file operation. All names are plain file names in the lane's directory.
#[derive(Clone, PartialEq, Eq)]
pub enum FileStep {
    /// List the files whose names start with `prefix`. Yields [`FileStepResult::Listed`].
    List { prefix: String },
    /// Read a file. Yields [`FileStepResult::Content`], or fails with `EFBIG` if the file is longer
    /// than `max` bytes.
    Read { name: String, max: u64 },
    /// Fail with [`FileError::Changed`] if the file exists and matches none of the fingerprints.
    Expect { name: String, any_of: Vec<Fingerprint> },
    /// Remove any file of this name, then create and sync a new one. The umask does not apply to
    /// `mode`.
    Create { name: String, mode: u32, bytes: Vec<u8> },
    /// Append to an existing file and sync it.
    Append {
        name: String,
        /// The expected length of the file. A longer file is truncated first, which discards the
        /// remains of an append that failed halfway. A shorter one is [`FileError::Changed`].
        at: u64,
        bytes: Vec<u8>,
    },
    /// Create a hard link. Fails if `to` exists.
    Link { from: String, to: String },
    /// Rename a file, replacing `to` if it exists.
    Rename { from: String, to: String },
    /// Remove a file. It is no error if the file does not exist.
    Remove { name: String },
    /// Make all changes of directory entries durable.
    SyncDirectory,
}

/// The data that a `List` or `Read` step returns. Other steps return nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileStepResult {
    /// The matching files, sorted by name.
    Listed(Vec<FileEntry>),
    /// `None` if the file does not exist.
    Content(Option<Vec<u8>>),
}

/// One file in a directory listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileEntry {
    pub name: String,
    pub len: u64,
    /// When the file's content, name or owner last changed, in nanoseconds since 1970.
    pub ctime_ns: i64,
    /// Whether it is a regular file that the daemon's user or group owns and can read and write.
    pub usable: bool,
}

/// The failure that ended a `Files` request. Earlier steps are not undone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FilesFailed {
    /// The index of the step that failed.
    pub step: u32,
    pub error: FileError,
}

/// Why a step failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileError {
    /// A system call failed with this errno.
    System(i32),
    /// The file does not have the content or length that the step expects.
    Changed,
}

/// The answer to a `Files` request: the results of its `List` and `Read` steps, in order.
pub type FilesOutcome = Result<Vec<FileStepResult>, FilesFailed>;
