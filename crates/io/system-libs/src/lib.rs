//! Safe wrappers around the system's C libraries, for features that must behave exactly as they do
//! in Pacemaker or that have no safe binding.
//!
//! | Module | Purpose | Used by |
//! |---|---|---|
//! | [`pam`] | Checks a password and an account through PAM | The CIB manager's remote logins |
//! | [`regex`] | POSIX extended regular expressions, with limits on their cost | `rsc-pattern`, attribute patterns and fencing targets |
//! | [`terminal`] | Terminal modes, size and type | `crm_mon`'s console and password prompts |
//!
//! The modules are independent of each other. The unsafe code is in `pam::sys`, `regex` and
//! `terminal::sys`.

pub mod pam;
pub mod regex;
pub mod terminal;
