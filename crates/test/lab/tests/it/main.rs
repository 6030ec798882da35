//! Real clusters on this machine. The tests need root and upstream's packages.
//!
//! `cargo xtask test` runs the ones in `crates/test/xtask/quick-labs.txt`, and `--long` runs the
//! others. Under plain `cargo test`, each lab waits until it has the machine to itself.

mod attrd;
mod cib;
mod cleanup;
mod clients;
mod clocks;
mod cluster_probe;
mod companions;
mod console;
mod databases;
mod days;
mod debian13;
mod disks;
mod dlm;
mod executor;
mod fast_failover;
mod faults;
mod fenced;
mod full;
mod guides;
mod host_mounts;
mod inspect;
mod keys;
mod knet;
mod large;
mod libvirt;
mod link;
mod live;
mod membership;
mod mix;
mod monitor;
mod ours;
mod pacemakerd;
mod packages;
mod pcs;
mod power;
mod quorum_mixed;
mod released;
mod remote;
mod remote_cib;
mod replay;
mod routine;
mod scenarios;
mod schedulerd;
mod secrets;
mod shells;
mod site;
mod storm;
mod strangers;
mod support;
mod swap;
mod units;
mod upgrade;
mod whole;
