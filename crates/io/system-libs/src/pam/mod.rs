//! Checks a password and an account with the system's PAM library, which is loaded at first use.
//!
//! PAM modules may block for any time, start processes and write to standard output. Call
//! [`check`] only in a process of its own, after [`silence_output`].

mod sys;

use std::ffi::CString;
use std::fmt;

pub use sys::silence_output;

/// Why a login was refused. No variant contains the password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoginError {
    /// The service, the user or the password contains a NUL.
    Nul,
    /// libpam cannot be loaded. The text is the dynamic linker's.
    Library(String),
    /// PAM cannot start the service.
    Start(String),
    /// PAM did not accept the password.
    Password(String),
    /// The account is expired or otherwise restricted.
    Account(String),
    /// A module replaced the user's name, so the password may be that of another user.
    OtherUser,
}

impl fmt::Display for LoginError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nul => f.write_str("the credentials contain a NUL character"),
            Self::Library(why) => {
                write!(f, "cannot load PAM ({why}); install the package libpam0g")
            }
            Self::Start(why) => write!(f, "cannot start PAM ({why})"),
            Self::Password(why) => write!(f, "PAM did not accept the password ({why})"),
            Self::Account(why) => write!(f, "PAM did not accept the account ({why})"),
            Self::OtherUser => f.write_str("PAM authenticated a user with another name"),
        }
    }
}

impl std::error::Error for LoginError {}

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
