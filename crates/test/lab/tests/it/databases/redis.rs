//! Redis with one primary and two replicas, under the agent `redis`.

use super::database::{Database, Topology};
use super::fixture::{DatabaseLab, expect_equal};

pub(super) struct Redis;

impl Database for Redis {
    fn name(&self) -> &'static str {
        "redis"
    }

    fn topology(&self) -> Topology {
        Topology::SinglePrimary
    }

    fn list_rows(&self) -> &'static str {
        "redis-cli -e SMEMBERS writes"
    }

    /// The agent's monitor does not check the link, so only this check notices a replica that
    /// missed the post-promote notification.
    fn check_replication(
        &self,
        lab: &DatabaseLab,
        primary: u32,
        members: &[u32],
    ) -> Result<(), String> {
        let expected = format!("slave n{primary} 6379 connected");
        for replica in members.iter().filter(|node| **node != primary) {
            let found = lab.run(*replica, "redis-cli ROLE | head -n 4 | xargs")?;
            expect_equal(&format!("the role of n{replica}"), &found, &expected)?;
        }
        members.iter().try_for_each(|node| lab.check_promotion_score(*node, "reboot"))
    }
}
