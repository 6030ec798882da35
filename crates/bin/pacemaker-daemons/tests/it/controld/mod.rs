//! Tests of the `pacemaker-controld` executable.

mod cli;
