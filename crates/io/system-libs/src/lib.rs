//! Bindings to the system's PAM, POSIX regular expressions and terminal.

pub mod pam;
pub mod regex;
pub mod terminal;
