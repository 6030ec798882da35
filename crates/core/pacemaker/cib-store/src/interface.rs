//! The store's inputs and outputs.

use sansio::JobId;
use sansio::edge::{FileError, FileStep, FilesId, FilesOutcome, Lane, Level};

use crate::change::Change;
use crate::loaded::LoadedCib;
use crate::text::{BaseJob, BaseText};

/// The lane for writing the journal. A lane is one of the driver's queues of file operations. Lanes
/// run in parallel, and each one runs its steps in order.
pub const JOURNAL_LANE: Lane = Lane(0);
/// The lane for all other file operations.
pub const BASE_LANE: Lane = Lane(1);

/// An input of a [`Store`](crate::Store).
#[derive(Clone, Debug)]
pub enum Input {
    /// The result of an [`Output::Files`].
    FilesDone { id: FilesId, outcome: FilesOutcome },
    /// Whether the CIB from [`Output::Loaded`] is valid against its schema. An invalid one stays on
    /// disk unchanged until a change replaces it.
    Validated { valid: bool },
    /// The configuration has changed; see [`Store::change`](crate::Store::change).
    Changed(Box<Change>),
    /// An [`Output::MakeBase`] job has completed.
    BaseMade { id: JobId, base: BaseText },
    /// An [`Output::MakeBase`] job has failed.
    BaseFailed {
        id: JobId,
        /// The reason, for the log.
        why: String,
    },
    /// Shut down cleanly: write all changes to `cib.xml`, and remove the journal.
    Stop,
}

/// An output of a [`Store`](crate::Store).
#[derive(Clone, Debug)]
pub enum Output {
    /// Execute these steps in order, and reply with [`Input::FilesDone`].
    Files {
        id: FilesId,
        lane: Lane,
        steps: Vec<FileStep>,
    },
    /// Run this job, and reply with [`Input::BaseMade`] or [`Input::BaseFailed`].
    MakeBase {
        /// Unique among this store's jobs.
        id: JobId,
        job: BaseJob,
    },
    /// The files have been read, and this is the resulting CIB.
    Loaded(Box<LoadedCib>),
    /// The files cannot be used, so the daemon must not start. The text is for the log.
    LoadFailed(String),
    /// All changes up to this number are durable.
    Durable(u64),
    /// The changes that are not durable yet could be written to neither the journal nor `cib.xml`.
    /// The store keeps trying, and reports each further failure.
    NotDurable(Fault),
    /// The result of [`Store::test_write`](crate::Store::test_write).
    TestWriteDone {
        /// The ID that [`Store::test_write`](crate::Store::test_write) returned.
        id: FilesId,
        /// Why the test write failed, if it did.
        fault: Option<Fault>,
    },
    /// The store's [`Durability`] has changed to this value.
    State(Durability),
    Log {
        level: Level,
        text: String,
    },
    /// The shutdown that [`Input::Stop`] requested is complete.
    Stopped,
}

/// Whether new changes become durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Durability {
    Durable,
    /// The disk is full, failing or not responding. The daemon refuses clients' configuration
    /// changes before it broadcasts them.
    Failing(Fault),
    /// Writes are disabled for this reason, and nothing waits for the disk. Either the
    /// administrator disabled them, another process modified a file, or a file could not be set
    /// aside.
    Disabled(String),
}

/// Why changes cannot be made durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The reason, for the log.
    pub reason: String,
    /// The error for clients: `ENOSPC`, `EROFS` or `EDQUOT`, which suggest a remedy, or else `EIO`.
    pub errno: i32,
}

impl Fault {
    /// `ENOSPC`, `EROFS` and `EDQUOT`.
    const SPECIFIC_ERRNOS: [i32; 3] = [28, 30, 122];
    const EIO: i32 = 5;

    /// Creates a fault with the errno that clients get for `error`. `error` is `None` if no system
    /// call has failed, as when the disk does not respond.
    pub(crate) fn new(reason: String, error: Option<FileError>) -> Self {
        let errno = match error {
            Some(FileError::System(errno)) if Self::SPECIFIC_ERRNOS.contains(&errno) => errno,
            _ => Self::EIO,
        };
        Self { reason, errno }
    }
}
