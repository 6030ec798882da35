//! What differs between the databases.

use super::fixture::DatabaseLab;

/// How many nodes accept writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Topology {
    /// One instance is promoted, and it holds a floating address.
    SinglePrimary,
    /// Every instance is promoted.
    MultiPrimary,
}

/// A database that the cluster runs as the resource `db` in the promotable clone `db-clone`.
pub(crate) trait Database {
    /// The argument of `writer.py`, and the name of the script and the XML file in
    /// `tests/databases`.
    fn name(&self) -> &'static str;

    fn topology(&self) -> Topology;

    /// A shell command that prints the row numbers in the local instance, one on each line.
    fn list_rows(&self) -> &'static str;

    /// Asks the servers whether all `members` take part in replication and could replace `primary`.
    fn check_replication(
        &self,
        lab: &DatabaseLab,
        primary: u32,
        members: &[u32],
    ) -> Result<(), String>;

    /// Does what an administrator must do on a fenced node before it rejoins the cluster.
    fn repair(&self, _lab: &DatabaseLab, _node: u32) {}

    /// Whether the agent fails an action with this exit reason as part of its normal operation.
    fn is_routine_failure(&self, _exit_reason: &str) -> bool {
        false
    }
}
