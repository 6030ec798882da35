//! Integration tests of `pacemaker-daemons`.

mod attrd;
mod based;
mod cli;
mod controld;
mod execd;
mod pacemakerd;
mod schedulerd;
