//! The analysis behind `systole why`, `timeline`, `check` and the status page.

pub mod audit;
pub mod dashboard;
pub mod diagnosis;
pub mod failover;
