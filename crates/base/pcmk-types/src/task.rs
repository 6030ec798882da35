//! The names of operations: `operation` in history entries and transition graphs, and `name` in a
//! configured `<op>`.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

macro_rules! tasks {
    ($($(#[$attribute:meta])* $variant:ident = $name:literal,)+) => {
        /// What an action does: an agent action, a pseudo-action or a cluster action.
        ///
        /// Conversion from a name is case-sensitive and lossless, so `Start` is a [`Task::Other`]
        /// and is written back as `Start`. Equality, order, `Display` and `Debug` are those of the
        /// name. Where Pacemaker ignores case, use [`Task::eq_ignore_case`] or
        /// [`Task::to_lowercase`]. Cloning never allocates.
        ///
        /// ```
        /// use pcmk_types::Task;
        ///
        /// assert_eq!(Task::from("migrate_to"), Task::MigrateTo);
        /// let task = Task::from("Start");
        /// assert!(task != Task::Start && task.eq_ignore_case(&Task::Start));
        /// assert_eq!(task.as_str(), "Start");
        /// ```
        #[derive(Clone, Default, PartialEq, Eq, Hash)]
        pub enum Task {
            $($(#[$attribute])* $variant,)+
            /// Any other name: a custom operation, a known name in another case, or a
            /// pseudo-action whose name includes a node or a constraint.
            Other(OtherTask),
        }

        impl Task {
            /// The name as it is written in XML, in keys and in logs.
            #[inline]
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $name,)+
                    Self::Other(OtherTask(name)) => name,
                }
            }
        }

        impl From<&str> for Task {
            fn from(name: &str) -> Self {
                match name {
                    $($name => Self::$variant,)+
                    _ => Self::Other(OtherTask(name.into())),
                }
            }
        }

        #[cfg(test)]
        const KNOWN_NAMES: &[&str] = &[$($name),+];
    };
}

// Every name must be in lower case, which `eq_ignore_case` relies on.
tasks! {
    /// The name is missing or empty.
    #[default]
    Unnamed = "",

    // Agent actions.
    Start = "start",
    Stop = "stop",
    Promote = "promote",
    Demote = "demote",
    /// A recurring monitor, or a probe if the interval is 0.
    Monitor = "monitor",
    /// The first half of a live migration, which runs on the source node.
    MigrateTo = "migrate_to",
    /// The second half of a live migration, which runs on the target node.
    MigrateFrom = "migrate_from",
    /// Applies changed parameters in agents before OCF 1.1.
    Reload = "reload",
    /// Applies changed parameters in agents from OCF 1.1.
    ReloadAgent = "reload-agent",
    /// A notification of a clone instance, or the pseudo-action that precedes the notifications.
    Notify = "notify",
    MetaData = "meta-data",
    /// The equivalent of `monitor` for init scripts.
    Status = "status",
    /// Restarts a systemd unit. The scheduler uses a stop and a start instead.
    Restart = "restart",

    // Pseudo-actions that mark the completion of an action of a group, clone or bundle.
    /// Follows `start`.
    Running = "running",
    Stopped = "stopped",
    Promoted = "promoted",
    Demoted = "demoted",
    Notified = "notified",

    // Actions that a controller executes without a resource agent.
    /// Cancels a recurring operation.
    Cancel = "cancel",
    /// Removes a resource from the executor and deletes its history, as a resource action.
    Delete = "delete",
    /// Deletes a resource's history on a node, as a cluster action.
    LrmDelete = "lrm_delete",
    ClearFailcount = "clear_failcount",
    /// Fences or unfences a node. The meta-attribute `stonith_action` names the fence action.
    Stonith = "stonith",
    /// Shuts down Pacemaker on a node.
    DoShutdown = "do_shutdown",
    /// Notifies the controllers of remote nodes that enter or leave maintenance mode.
    MaintenanceNodes = "maintenance_nodes",
    /// Deletes a node's history, so that all resources are probed again.
    Reprobe = "reprobe",
    /// The name of [`Task::Reprobe`] in messages between controllers.
    ProbeAgain = "probe_again",
    /// An action of old schedulers, which the controller ignores.
    ProbeComplete = "probe_complete",

    // Names with a special meaning in the configuration, the history or the scheduler.
    /// A configured operation that applies to both halves of a migration.
    Migrate = "migrate",
    /// A history entry for a failure that `crm_resource --fail` has reported.
    Asyncmon = "asyncmon",
    /// The operation under which the digests for unfencing are calculated.
    StonithOn = "stonith-on",
    /// The operation of a planner's hold on the connection to a remote node.
    Connect = "connect",
    /// What the scheduler looks for among the members of a group or clone if their parent's
    /// action has no counterpart there.
    NoAction = "no_action",
}

/// The name in a [`Task::Other`]. Only `Task::from` creates one, so it never equals the name of
/// another variant.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OtherTask(Arc<str>);

const LOAD_STOPPED: &str = "load_stopped";

impl Task {
    /// The pseudo-action that follows the stops that free capacity on a node.
    pub fn load_stopped(node: &str) -> Self {
        Self::from(&*format!("{LOAD_STOPPED}_{node}"))
    }

    /// Whether this is [`Self::load_stopped`] for any node.
    pub fn is_load_stopped(&self) -> bool {
        matches!(self, Self::Other(OtherTask(name)) if name.starts_with(LOAD_STOPPED))
    }

    /// Whether this is either half of a live migration.
    pub fn is_migration(&self) -> bool {
        matches!(self, Self::MigrateTo | Self::MigrateFrom)
    }

    /// Whether this is a reload under either of its names.
    pub fn is_reload(&self) -> bool {
        matches!(self, Self::Reload | Self::ReloadAgent)
    }

    /// Whether the names are equal, ignoring ASCII case.
    #[inline]
    pub fn eq_ignore_case(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Other(_), _) | (_, Self::Other(_)) => {
                self.as_str().eq_ignore_ascii_case(other.as_str())
            }
            _ => self == other,
        }
    }

    /// The task whose name is this one's in ASCII lower case, for a `match` that ignores case.
    #[inline]
    pub fn to_lowercase(&self) -> Self {
        match self {
            Self::Other(OtherTask(name)) if name.bytes().any(|byte| byte.is_ascii_uppercase()) => {
                Self::from(&*name.to_ascii_lowercase())
            }
            _ => self.clone(),
        }
    }
}

/// Maps with tasks as keys are written to XML in the order of the names.
impl Ord for Task {
    fn cmp(&self, other: &Self) -> Ordering {
        self.as_str().cmp(other.as_str())
    }
}

impl PartialOrd for Task {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.as_str(), f)
    }
}

impl fmt::Debug for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_behaves_like_its_name() {
        let others = ["Start", "MIGRATE_TO", "backup", "Backup", "start ", "\u{c9}"];
        let names = [KNOWN_NAMES, &others].concat();
        for name in &names {
            let task = Task::from(*name);
            assert_eq!(matches!(task, Task::Other(_)), others.contains(name), "{name}");
            assert_eq!(format!("{task:<9} {task:?}"), format!("{name:<9} {name:?}"));
            assert_eq!(task.to_lowercase(), Task::from(&*name.to_ascii_lowercase()));
            for other_name in &names {
                let other = Task::from(*other_name);
                assert_eq!(
                    (task == other, task.cmp(&other)),
                    (name == other_name, name.cmp(other_name))
                );
                assert_eq!(task.eq_ignore_case(&other), name.eq_ignore_ascii_case(other_name));
            }
        }
    }
}
