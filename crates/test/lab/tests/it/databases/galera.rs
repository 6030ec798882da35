//! MariaDB with Galera replication, under the agent `galera`.

use super::database::{Database, Topology};
use super::fixture::{DatabaseLab, expect_equal};

pub(super) struct Galera;

impl Database for Galera {
    fn name(&self) -> &'static str {
        "galera"
    }

    fn topology(&self) -> Topology {
        Topology::MultiPrimary
    }

    fn list_rows(&self) -> &'static str {
        "mariadb -Ne 'SELECT id FROM lab.writes'"
    }

    fn check_replication(
        &self,
        lab: &DatabaseLab,
        _primary: u32,
        members: &[u32],
    ) -> Result<(), String> {
        let query = "SELECT variable_value FROM information_schema.global_status \
            WHERE variable_name IN \
            ('wsrep_cluster_size', 'wsrep_cluster_status', 'wsrep_local_state_comment') \
            ORDER BY variable_name";
        let expected = format!("{}\nPrimary\nSynced", members.len());
        members.iter().try_for_each(|node| {
            let found = lab.run(*node, &format!("mariadb -Ne \"{query}\""))?;
            expect_equal(&format!("Galera's state on n{node}"), &found, &expected)
        })
    }
}
