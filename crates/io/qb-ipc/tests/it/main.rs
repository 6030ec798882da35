//! Tests against libqb's own client and server, and against misbehaving peers.
//!
//! They need root, a C compiler, and Debian's `libqb-dev` and `pacemaker`. Without these they fail
//! with a message that names what is missing.
#![allow(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    clippy::needless_pass_by_value,
    reason = "small numbers and short-lived values that the tests make themselves"
)]

mod against_c;
mod brake;
mod corpus;
mod fake_server;
mod filesystem;
mod hostile;
mod idle;
mod support;
mod users;
