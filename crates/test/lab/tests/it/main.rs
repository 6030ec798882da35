//! Real labs on this machine. They need root and the reference's packages, and
//! say so where these are missing; each waits until it has the machine for
//! itself (two clusters on few processors disturb each other's clocks).

mod attrd;
mod cib;
mod cleanup;
mod clients;
mod clocks;
mod console;
mod days;
mod dlm;
mod executor;
mod faults;
mod fenced;
mod full;
mod keys;
mod link;
mod live;
mod membership;
mod mix;
mod monitor;
mod ours;
mod pacemakerd;
mod pcs;
mod power;
mod quorum_mixed;
mod scenarios;
mod schedulerd;
mod shells;
mod site;
mod storm;
mod strangers;
mod support;
mod swap;
mod units;
mod upgrade;
mod whole;
