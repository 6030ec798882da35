//! Checks a password and an account with the system's PAM library, which is loaded at first use.
//!
//! PAM modules may block for any time, start processes and write to standard output. Call
//! [`check`] only in a process of its own, after [`silence_output`].

mod sys;

use std::ffi::CString;

pub use sys::silence_output;

/// Why a login was rejected. No variant contains the password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    #[error("the credentials contain a NUL character")]
    Nul,
    /// PAM cannot be loaded. The text is the dynamic linker's, and in the next three variants
    /// `pam_strerror`'s.
    #[error("cannot load PAM ({0}); install the package libpam0g")]
    Library(String),
    #[error("cannot start PAM ({0})")]
    Start(String),
    #[error("PAM did not accept the password ({0})")]
    Password(String),
    /// The account is expired or otherwise restricted.
    #[error("PAM did not accept the account ({0})")]
    Account(String),
    /// A module replaced the user's name, so the password may be that of another user.
    #[error("PAM authenticated a user with another name")]
    OtherUser,
}

/// Runs the `auth` and `account` stacks of a PAM service. An account without a password is refused.
/// `address` becomes `PAM_RHOST`, which pam_access checks and other modules log.
///
/// # Errors
/// The login is refused, or PAM is unusable.
pub fn check(service: &str, user: &str, password: &str, address: &str) -> Result<(), LoginError> {
    let c_string = |text: &str| CString::new(text).map_err(|_| LoginError::Nul);
    sys::check(&c_string(service)?, &c_string(user)?, &c_string(password)?, &c_string(address)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nul_cannot_shorten_a_name_or_a_password() {
        assert_eq!(check("login", "root\0x", "secret", "::1"), Err(LoginError::Nul));
        assert_eq!(check("login", "alice", "secret\0x", "::1"), Err(LoginError::Nul));
    }
}
