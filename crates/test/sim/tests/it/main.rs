//! The simulator: scenario files, plants, seeds; on the miniature, the CIB manager and the
//! membership daemon.

mod cib;
mod cib_disk;
mod corosync;
mod ideal;
mod knet;
mod scenarios;
mod seeds;
mod whole;
