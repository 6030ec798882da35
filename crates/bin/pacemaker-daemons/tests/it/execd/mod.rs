//! Tests of the `pacemaker-execd` executable, most of which compare it with Debian's.

mod hostile;
mod leftovers;
mod output;
mod real;
mod sandbox;
mod secrets;
mod talks;
