//! PostgreSQL with synchronous streaming replication, under PAF's agent `pgsqlms`.

use super::database::{Database, Topology};
use super::fixture::{DatabaseLab, expect_equal};

pub(crate) struct Postgresql;

impl Database for Postgresql {
    fn name(&self) -> &'static str {
        "postgresql"
    }

    fn topology(&self) -> Topology {
        Topology::SinglePrimary
    }

    fn list_rows(&self) -> &'static str {
        "psql -U postgres -Atc 'SELECT id FROM writes'"
    }

    fn check_replication(
        &self,
        lab: &DatabaseLab,
        primary: u32,
        members: &[u32],
    ) -> Result<(), String> {
        let query =
            "SELECT application_name, state, sync_state FROM pg_stat_replication ORDER BY 1";
        let found = lab.run(primary, &format!("psql -U postgres -Atc '{query}'"))?;
        let standbys = members.iter().filter(|node| **node != primary);
        let expected: Vec<_> = standbys.map(|node| format!("n{node}|streaming|quorum")).collect();
        expect_equal("the standbys", &found, &expected.join("\n"))?;
        members.iter().try_for_each(|node| lab.check_promotion_score(*node, "forever"))
    }

    /// A fenced primary can have transactions that no standby received, and the agent reports any
    /// instance that was not shut down cleanly as failed.
    fn repair(&self, lab: &DatabaseLab, node: u32) {
        lab.run_script(node, self.name(), "rebuild");
    }

    /// The agent elects the most advanced standby by failing the promotion of any other.
    fn is_routine_failure(&self, exit_reason: &str) -> bool {
        exit_reason.contains("is the best candidate to promote")
    }
}
