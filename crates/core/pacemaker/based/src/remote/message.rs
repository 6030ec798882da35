//! The messages of remote clients, and what a recording may keep of them.

use ha_xml::Element;

use crate::request::Request;

/// The longest name of a user or a client, in bytes.
const MAX_NAME_BYTES: usize = 256;

/// A message on a remote connection. It has no `Debug`, because it may hold a password.
pub(crate) enum Message {
    Login(Login),
    Request(Request),
    /// Anything else. It may be a malformed login, so no part of it is logged or recorded.
    Invalid,
}

pub(crate) struct Login {
    pub(super) user: String,
    pub(super) password: String,
    /// The name of the client's program.
    pub(super) client_name: Option<String>,
}

impl Message {
    pub(crate) fn parse(text: &[u8]) -> Self {
        let request = Request::parse(text).ok();
        let Some(request) = request.filter(|request| request.root().is("cib_command")) else {
            return Self::Invalid;
        };
        let is_login = request.attr("op").is_some_and(|op| op.eq_ignore_ascii_case("authenticate"));
        match (is_login, request.attr("user"), request.attr("password")) {
            (true, Some(user), Some(password)) if is_valid_name(user) => Self::Login(Login {
                user: user.into(),
                password: password.into(),
                client_name: request
                    .attr("name")
                    .filter(|name| is_valid_name(name))
                    .map(str::to_owned),
            }),
            (false, _, None) if request.attr("cib_op").is_some() => Self::Request(request),
            _ => Self::Invalid,
        }
    }

    /// A text without a password that the daemon treats like this message, for recordings. Returns
    /// `None` for a request, which is recorded as it is.
    pub(crate) fn substitute(&self) -> Option<String> {
        match self {
            Self::Login(login) => Some(
                Element::new("cib_command")
                    .with("op", "authenticate")
                    .with("user", login.user.as_str())
                    .with("password", "*****")
                    .with_opt("name", login.client_name.as_deref())
                    .to_message(),
            ),
            Self::Request(_) => None,
            Self::Invalid => Some("<withheld/>".into()),
        }
    }
}

/// Whether a user or client name has a valid length and no control character. Names appear in the
/// log, where a control character could forge a line.
pub(crate) fn is_valid_name(text: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&text.len()) && !text.contains(char::is_control)
}
