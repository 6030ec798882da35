//! The example cluster. No test outside this module uses it.

mod scenarios;
mod seeds;
