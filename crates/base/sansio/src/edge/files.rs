//! Files that a core keeps itself: small programs of steps in the daemon's
//! state directory.
//!
//! `Persist` replaces one file and is enough for most daemons. A core whose
//! files depend on each other says in which order what becomes durable: it asks
//! for a program of [`FileStep`]s, which is carried out in order, stops at the
//! first step that fails, and is answered once. Programs of one [`Lane`] are
//! carried out in the order asked; lanes do not wait for each other.
//!
//! What power loss does: the content of [`FileStep::Create`] and
//! [`FileStep::Append`] is safe when the step is done, for it is synced; which
//! name leads to which file is safe behind the next [`FileStep::SyncFolder`],
//! and of the names changed since the last one *any* may be as before.

use crate::Elided;

/// A program of steps, by a number that its core does not use again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FilesId(pub u64);

/// A queue of programs: one of [`Lane::COUNT`], or [`Lane::RUNTIME`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lane(pub u8);

impl Lane {
    /// How many lanes the state directory has.
    pub const COUNT: u8 = 2;
    /// The lane of the runtime directory, whose files last until the next boot.
    pub const RUNTIME: Self = Self(u8::MAX);
}

/// Whether content is what it was: its length and a hash, against accidents
/// and editors, not against forgers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Print {
    /// Its length in bytes.
    pub len: u64,
    /// Its 64-bit FNV-1a hash.
    pub hash: u64,
}

impl Print {
    /// Of these bytes.
    pub fn of(bytes: &[u8]) -> Self {
        let Elided { len, hash } = Elided::of(bytes);
        Self { len, hash }
    }
}

/// One step. Names are plain file names in the state directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileStep {
    /// Which files there are; answered by [`FileFound::Listed`].
    List {
        /// Those whose names begin so.
        prefix: String,
    },
    /// What a file holds; answered by [`FileFound::Content`].
    Read {
        /// Its name.
        name: String,
        /// Its greatest length in bytes; a longer one fails with `EFBIG`.
        max: u64,
    },
    /// Fails with [`FileError::Changed`] when the file is there and is none of
    /// these.
    Expect {
        /// Its name.
        name: String,
        /// What it may be.
        is: Vec<Print>,
    },
    /// A new file with this content, synced; what bore the name is removed first.
    Create {
        /// Its name.
        name: String,
        /// Its mode, whatever the process's mask.
        mode: u32,
        /// Its content.
        bytes: Vec<u8>,
    },
    /// Writes at the end of a file that is there, and syncs it. The file is as
    /// long as the step says or is cut to that: a step that failed half way
    /// leaves nothing before the next one.
    Append {
        /// Its name.
        name: String,
        /// How long it is before.
        at: u64,
        /// What comes behind that.
        bytes: Vec<u8>,
    },
    /// A second name for a file; fails where that is in use.
    Link {
        /// The name it has.
        from: String,
        /// The name it gets too.
        to: String,
    },
    /// Another name for a file, in the place of what bore that.
    Rename {
        /// The name it had.
        from: String,
        /// The name it gets.
        to: String,
    },
    /// Takes a name away; it need not be there.
    Remove {
        /// The name.
        name: String,
    },
    /// Makes all changes of names safe.
    SyncFolder,
}

/// What a step found out; steps that only change something find nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileFound {
    /// The files, by name.
    Listed(Vec<Listing>),
    /// The content; none where there is no such file.
    Content(Option<Vec<u8>>),
}

/// A file as a listing shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// Its name.
    pub name: String,
    /// Its length in bytes.
    pub len: u64,
    /// When its content, name or owner last changed, in nanoseconds since 1970.
    pub ctime_ns: i64,
    /// Whether it is a regular file that the daemon's user or group owns, and
    /// that they can read and write.
    pub usable: bool,
}

/// Why a program ended early. What its steps before that did stays done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FilesFailed {
    /// The step that failed, from 0.
    pub step: u32,
    /// Why.
    pub error: FileError,
}

/// Why a step failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileError {
    /// The system's error number.
    System(i32),
    /// The file is not what was expected.
    Changed,
}

/// The answer to a program: what its steps found, in their order.
pub type FilesOutcome = Result<Vec<FileFound>, FilesFailed>;
