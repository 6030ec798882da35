//! Replicated databases under Debian's unmodified agents, with a client that writes all the time.

mod acknowledgements;
mod checks;
mod course;
mod database;
mod fixture;
mod galera;
mod incidents;
mod postgresql;
mod redis;
mod status;
mod writer;

crate::support::tests! {
    postgresql_keeps_acknowledged_writes: course::run(&postgresql::Postgresql);
    galera_keeps_acknowledged_writes: course::run(&galera::Galera);
    redis_keeps_acknowledged_writes: course::run(&redis::Redis);
}
