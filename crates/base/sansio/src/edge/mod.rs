//! The inputs and outputs that a daemon's outermost core exchanges with its driver.
//!
//! Every daemon is a `Core<Input = edge::Input<..>, Output = edge::Output<..>>`. `host` drives it
//! in a process and the simulator in virtual time, by the same rules. Start with [`Input`] and
//! [`Output`]; the other types are their parts.
//!
//! Messages reach the core as raw bytes, so that its decoders are simulated and fuzzed with
//! hostile input. The driver hides three things from every core: encryption, the libqb handshake,
//! and the bounded send queue of each connection.

mod children;
mod codec;
mod debug;
mod files;
mod input;
mod ipc;
mod machine;
mod network;
mod output;
mod processes;
mod stream;
mod units;

use crate::{Core, Job, Recorded};

pub use children::{Child, ChildEvent, ChildOutput, Secret, Spawn, SpawnOptions, User};
pub use codec::{record, restore, restore_without_jobs};
pub use files::{
    FileEntry, FileError, FileStep, FileStepResult, FilesFailed, FilesId, FilesOutcome,
    Fingerprint, Lane, PersistId,
};
pub use input::Input;
pub use ipc::{Channel, Conn, Credentials, Frame, Principal};
pub use machine::{MachineLoad, Reset, WatchdogCommand};
pub use network::{KeyStep, Link, NetworkCommand, Tap};
pub use output::{Level, Output};
pub use processes::{Account, Launch, ProcessCommand, ProcessEvent, ProcessId};
pub use stream::{DialError, ListenerId, Security};
pub use units::{UnitAnswer, UnitCall, UnitError, UnitId, UnitRemains, UnitState, UnitVerb};

/// A daemon's outermost core: it uses [`Input`] and [`Output`] and can be recorded, so any driver
/// can run it.
pub trait Daemon:
    Core<Input = Input<<Self::Jobs as Job>::Outcome>, Output = Output<Self::Jobs>> + Recorded
{
    /// The type of its jobs, or [`crate::NoJob`] if it has none.
    type Jobs: Job;
}
