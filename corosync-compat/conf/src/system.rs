//! The `system` section: the daemon's IPC, priority and state directory.

use crate::document::Document;
use crate::error::{ConfigError, ErrorKind};
use crate::options::{self, OptionValues};

/// The value of `qb_ipc_type`: how local clients are connected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IpcType {
    /// The platform's default, which is shared memory.
    #[default]
    Native,
    SharedMemory,
    Socket,
}

/// Whether the daemon moves to the root cgroup, where it can get real-time priority.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RootCgroup {
    Yes,
    No,
    /// Only if it cannot get real-time priority otherwise.
    #[default]
    Auto,
}

/// The value of `priority`: the nice value of a daemon without real-time priority.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Nice {
    /// The nice value that the daemon was started with.
    #[default]
    Default,
    /// The highest priority.
    Max,
    /// The lowest priority.
    Min,
    Value(i32),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct System {
    pub ipc_type: IpcType,
    /// Whether the daemon requests real-time priority.
    pub sched_rr: bool,
    /// The nice value if `sched_rr` is off.
    pub nice: Nice,
    pub root_cgroup: RootCgroup,
    /// Whether knet may run without privileges.
    pub allow_knet_handle_fallback: bool,
    pub state_dir: String,
}

impl System {
    pub(crate) fn of(document: &Document) -> Result<Self, ConfigError> {
        let values = OptionValues::new(&document.keys);
        Ok(Self {
            ipc_type: match values.text(&options::QB_IPC_TYPE) {
                "shm" => IpcType::SharedMemory,
                "socket" => IpcType::Socket,
                _ => IpcType::Native,
            },
            sched_rr: values.text(&options::SCHED_RR) != "no",
            nice: nice(document)?,
            root_cgroup: match values.text(&options::MOVE_TO_ROOT_CGROUP) {
                "yes" => RootCgroup::Yes,
                "no" => RootCgroup::No,
                _ => RootCgroup::Auto,
            },
            allow_knet_handle_fallback: values.is_yes(&options::ALLOW_KNET_HANDLE_FALLBACK),
            state_dir: values.text(&options::STATE_DIR).to_owned(),
        })
    }
}

fn nice(document: &Document) -> Result<Nice, ConfigError> {
    let key = &options::PRIORITY.key();
    match document.keys.text(key) {
        None | Some("") => Ok(Nice::Default),
        Some("max") => Ok(Nice::Max),
        Some("min") => Ok(Nice::Min),
        Some(text) => text.parse().map(Nice::Value).map_err(|_| {
            document.error_at(
                ErrorKind::Unprefixed,
                key,
                format!("Priority value {text} is invalid"),
            )
        }),
    }
}
