//! The user, groups and capabilities with which each daemon runs.
//!
//! They are applied once, before the first thread starts, because capabilities belong to each
//! thread and only later threads inherit them.

use std::io;

use nix::sys::prctl;
use nix::unistd::{Gid, Group, Uid, User, setgroups, setresgid, setresuid};

use crate::sys;

/// The privileges that a daemon keeps after startup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Privileges {
    /// The user to switch to. `None` keeps the current one.
    pub user: Option<String>,
    /// The primary group to switch to.
    pub group: Option<String>,
    pub supplementary_groups: Vec<String>,
    pub capabilities: Capabilities,
    /// Whether programs that the daemon executes are prevented from gaining privileges. It is off
    /// for daemons that start agents, because agents and their services must not be restricted.
    pub no_new_privs: bool,
    /// Whether the daemon's memory may be dumped or traced. It is off for daemons that hold keys,
    /// device passwords or the CIB.
    pub dumpable: bool,
}

/// The capabilities that a daemon keeps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Capabilities {
    /// All capabilities that the daemon was started with.
    All,
    /// Only these capabilities, and only if the daemon was started with them. The limit also
    /// applies across exec.
    Keep(Vec<Capability>),
}

macro_rules! capabilities {
    ($($(#[$doc:meta])* $name:ident = $number:literal),+ $(,)?) => {
        /// A Linux capability, with its number from `linux/capability.h`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u32)]
        pub enum Capability { $($(#[$doc])* $name = $number),+ }
    };
}

capabilities! {
    /// Change the owner of files, such as those of IPC connections.
    Chown = 0,
    /// Access other users' files, such as state that belongs to hacluster.
    DacOverride = 1,
    /// Change the mode of other users' files.
    Fowner = 3,
    /// Multicast and device settings.
    NetAdmin = 12,
    /// Raw sockets.
    NetRaw = 13,
    /// Lock memory beyond the limit.
    IpcLock = 14,
    /// Real-time scheduling.
    SysNice = 23,
    /// Exceed limits, lower the OOM score.
    SysResource = 24,
    /// Ports below 1024.
    NetBindService = 10,
}

/// The daemons of the stack. Those that start agents keep all privileges, because an agent may need
/// any of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Corosync,
    Pacemakerd,
    Based,
    Schedulerd,
    Execd,
    Fenced,
    Attrd,
    Controld,
    Remoted,
}

impl Role {
    pub const ALL: [Self; 9] = [
        Self::Corosync,
        Self::Pacemakerd,
        Self::Based,
        Self::Schedulerd,
        Self::Execd,
        Self::Fenced,
        Self::Attrd,
        Self::Controld,
        Self::Remoted,
    ];

    /// The daemon's name without the prefix `pacemaker-`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Corosync => "corosync",
            Self::Pacemakerd => "pacemakerd",
            Self::Based => "based",
            Self::Schedulerd => "schedulerd",
            Self::Execd => "execd",
            Self::Fenced => "fenced",
            Self::Attrd => "attrd",
            Self::Controld => "controld",
            Self::Remoted => "remoted",
        }
    }

    /// The privileges that this daemon keeps.
    pub fn privileges(self) -> Privileges {
        match self {
            Self::Based | Self::Schedulerd | Self::Attrd | Self::Controld => cluster_user(),
            Self::Execd | Self::Fenced | Self::Remoted => root(Capabilities::All, false),
            Self::Pacemakerd => root(Capabilities::All, true),
            Self::Corosync => Privileges {
                no_new_privs: true,
                ..root(Capabilities::Keep(COROSYNC_CAPABILITIES.to_vec()), false)
            },
        }
    }
}

/// What Corosync needs for its network, real-time scheduling and locked memory, and to hand IPC
/// files to its clients.
const COROSYNC_CAPABILITIES: [Capability; 9] = [
    Capability::Chown,
    Capability::DacOverride,
    Capability::Fowner,
    Capability::NetAdmin,
    Capability::NetRaw,
    Capability::NetBindService,
    Capability::IpcLock,
    Capability::SysNice,
    Capability::SysResource,
];

/// hacluster:haclient without capabilities. These daemons hold all or part of the CIB.
fn cluster_user() -> Privileges {
    Privileges {
        user: Some("hacluster".into()),
        group: Some("haclient".into()),
        supplementary_groups: Vec::new(),
        capabilities: Capabilities::Keep(Vec::new()),
        no_new_privs: true,
        dumpable: false,
    }
}

fn root(capabilities: Capabilities, dumpable: bool) -> Privileges {
    Privileges {
        user: None,
        group: None,
        supplementary_groups: Vec::new(),
        capabilities,
        no_new_privs: false,
        dumpable,
    }
}

const REMEDY: &str = "the package normally creates it; run systemd-sysusers or";

/// Why the privileges could not be set. The daemon must not continue.
#[derive(Debug, thiserror::Error)]
pub enum PrivilegeError {
    #[error("user \"{0}\" does not exist ({REMEDY} useradd -r -g haclient {0})")]
    NoUser(String),
    #[error("group \"{0}\" does not exist ({REMEDY} groupadd -r {0})")]
    NoGroup(String),
    /// A system call failed. The text describes the step, such as `set the user`.
    #[error("cannot {0}: {1}")]
    System(&'static str, io::Error),
}

impl Privileges {
    /// Irreversibly applies these privileges to the process.
    ///
    /// # Errors
    /// A step failed. Earlier steps are not undone.
    pub fn apply(&self) -> Result<(), PrivilegeError> {
        let system = |step| move |error: nix::Error| PrivilegeError::System(step, error.into());
        let uid = self.user.as_deref().map(find_user).transpose()?;
        let gid = self.group.as_deref().map(find_group).transpose()?;
        let others = self.supplementary_groups.iter().map(|name| find_group(name));
        let others = others.collect::<Result<Vec<_>, _>>()?;
        if uid.is_some() || gid.is_some() {
            // The list includes the primary group, as it does after initgroups(3).
            let list: Vec<Gid> = gid.into_iter().chain(others).collect();
            setgroups(&list).map_err(system("set the supplementary groups"))?;
        }
        if let Some(gid) = gid {
            setresgid(gid, gid, gid).map_err(system("set the group"))?;
        }
        self.set_user_and_capabilities(uid)?;
        if self.no_new_privs {
            prctl::set_no_new_privs().map_err(system("forbid new privileges"))?;
        }
        // This comes last, because a change of user or group resets the flag.
        prctl::set_dumpable(self.dumpable).map_err(system("set the dumpable flag"))
    }

    fn set_user_and_capabilities(&self, uid: Option<Uid>) -> Result<(), PrivilegeError> {
        let system = |step| move |error: nix::Error| PrivilegeError::System(step, error.into());
        let capabilities = |error| PrivilegeError::System("set the capabilities", error);
        // Read these before the user changes. In a container, some of the kept ones may be missing.
        let permitted = sys::permitted_capabilities().map_err(capabilities)?;
        if let Capabilities::Keep(kept) = &self.capabilities {
            limit_bounding(kept)?;
            prctl::set_keepcaps(true).map_err(system("keep capabilities"))?;
        }
        if let Some(uid) = uid {
            setresuid(uid, uid, uid).map_err(system("set the user"))?;
        }
        if let Capabilities::Keep(kept) = &self.capabilities {
            let set = kept.iter().fold(0, |set, capability| set | 1_u64 << (*capability as u32));
            let set = set & permitted;
            sys::set_capabilities(set, set, 0).map_err(capabilities)?;
            prctl::set_keepcaps(false).map_err(system("stop keeping capabilities"))?;
        }
        Ok(())
    }
}

/// Drops all capabilities except `kept` from the bounding set, so that exec cannot restore them. An
/// ordinary user may not do this, but has none to drop.
fn limit_bounding(kept: &[Capability]) -> Result<(), PrivilegeError> {
    for number in 0..64 {
        if kept.iter().any(|capability| *capability as u32 == number) {
            continue;
        }
        match sys::drop_bounding(number) {
            Ok(true) => {}
            Ok(false) => return Ok(()),
            Err(_) if !Uid::effective().is_root() => return Ok(()),
            Err(error) => return Err(PrivilegeError::System("limit the capabilities", error)),
        }
    }
    Ok(())
}

fn find_user(name: &str) -> Result<Uid, PrivilegeError> {
    let found =
        User::from_name(name).map_err(|e| PrivilegeError::System("look up the user", e.into()))?;
    found.map(|user| user.uid).ok_or_else(|| PrivilegeError::NoUser(name.into()))
}

fn find_group(name: &str) -> Result<Gid, PrivilegeError> {
    let found = Group::from_name(name)
        .map_err(|e| PrivilegeError::System("look up the group", e.into()))?;
    found.map(|group| group.gid).ok_or_else(|| PrivilegeError::NoGroup(name.into()))
}
