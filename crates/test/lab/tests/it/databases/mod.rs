//! Replicated databases under Debian's unmodified agents, with a client that writes all the time.

mod acknowledgements;
pub(crate) mod checks;
mod course;
pub(crate) mod database;
mod deletion;
pub(crate) mod fixture;
mod galera;
mod incidents;
pub(crate) mod postgresql;
mod redis;
pub(crate) mod status;
mod writer;

crate::support::tests! {
    postgresql_keeps_acknowledged_writes: course::run(&postgresql::Postgresql);
    deleting_postgresql_during_a_restart_fences_no_node: deletion::fences_no_node();
    galera_keeps_acknowledged_writes: course::run(&galera::Galera);
    redis_keeps_acknowledged_writes: course::run(&redis::Redis);
}
