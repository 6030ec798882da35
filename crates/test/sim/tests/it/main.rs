//! Tests of the simulator's engine, and of each stack in it.

mod cib;
mod cib_disk;
mod corosync;
mod engine;
mod ideal;
mod knet;
mod miniature;
mod scenario_files;
mod whole;
