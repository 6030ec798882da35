//! The CIB of another machine, which `CIB_port` selects.
//!
//! Source: `cib_new()` in `lib/cib/cib_client.c` of Pacemaker 2.1.9.

use std::sync::OnceLock;

use pcmk_client::cib::{Client, RemoteServer, TlsSettings};
use pcmk_types::boolean::parse_boolean;
use pcmk_types::codes::LegacyCode;

use crate::print::hint;

const EINVAL: LegacyCode = LegacyCode(-22);
const EPROTO: LegacyCode = LegacyCode(-71);
const ENOTCONN: LegacyCode = LegacyCode(-107);

/// Why a tool has no remote connection.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RemoteError {
    #[error("CIB_port is '{0}': use a number from 1 to 65535")]
    Port(String),
    #[error("CIB_encrypted is '{0}': use true or false")]
    Encrypted(String),
    #[error(
        "CIB_port is set, but there is no password: set CIB_passwd, or run this command on a \
         terminal"
    )]
    NoPassword,
    /// The connection or the login failed.
    #[error("cannot connect to the CIB on {host} port {port} as {user}: {reason}")]
    Connection { host: String, port: u16, user: String, code: LegacyCode, reason: String },
}

impl RemoteError {
    /// The code that libcib reports in this case.
    pub(crate) fn code(&self) -> LegacyCode {
        match self {
            Self::Port(_) => ENOTCONN,
            Self::Encrypted(_) => EINVAL,
            Self::NoPassword => EPROTO,
            Self::Connection { code, .. } => *code,
        }
    }

    /// Whether a later attempt may succeed. Repeating a refused login could lock the account.
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(self, Self::Connection { code: ENOTCONN, .. })
    }
}

/// Whether the live CIB is that of another machine.
pub(crate) fn is_selected() -> bool {
    super::variable("CIB_port").is_some()
}

/// Connects and logs in.
pub(crate) fn connect(tool: &str) -> Result<Client, RemoteError> {
    let server = server()?;
    Client::connect_remote(server, tool).map_err(|error| RemoteError::Connection {
        host: server.host.clone(),
        port: server.port,
        user: server.user.clone(),
        code: error.code(),
        reason: error.to_string(),
    })
}

/// The server that the environment names. The first call prompts for a missing password.
pub(super) fn server() -> Result<&'static RemoteServer, RemoteError> {
    static SERVER: OnceLock<Result<RemoteServer, RemoteError>> = OnceLock::new();
    let read = || {
        hint("CIB_port is set: unset it to use the cluster on this node");
        // A core dump would contain the password.
        let _ = nix::sys::prctl::set_dumpable(false);
        let variable = |name: &str| Some(super::variable(name)?.to_string_lossy().into_owned());
        read_server(variable, || system_libs::terminal::read_password("Password: ").ok())
    };
    SERVER.get_or_init(read).as_ref().map_err(Clone::clone)
}

fn read_server(
    variable: impl Fn(&str) -> Option<String>,
    prompt: impl FnOnce() -> Option<String>,
) -> Result<RemoteServer, RemoteError> {
    let port = variable("CIB_port").unwrap_or_default();
    let port = port.trim().parse().ok().filter(|port| *port != 0).ok_or(RemoteError::Port(port))?;
    // Only an explicit "false" may send the password in clear text.
    let is_encrypted = match variable("CIB_encrypted") {
        Some(value) => parse_boolean(&value).ok_or(RemoteError::Encrypted(value))?,
        None => true,
    };
    let user = variable("CIB_user").unwrap_or_else(|| "hacluster".into());
    let tls = || TlsSettings::for_cib_client(&user, &variable);
    Ok(RemoteServer {
        host: variable("CIB_server").unwrap_or_else(|| "localhost".into()),
        port,
        tls: is_encrypted.then(tls),
        user,
        password: variable("CIB_passwd").or_else(prompt).ok_or(RemoteError::NoPassword)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(variables: &str, typed: Option<&str>) -> Result<RemoteServer, RemoteError> {
        let variable = |name: &str| {
            let mut pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
            pairs.find(|(key, _)| *key == name).map(|(_, value)| value.to_owned())
        };
        read_server(variable, || typed.map(str::to_owned))
    }

    #[test]
    fn the_default_is_hacluster_on_localhost_with_tls() {
        let server = read("CIB_port=1234", Some("typed")).unwrap();
        let RemoteServer { host, port, user, password, tls } = server;
        assert_eq!((&*host, port, &*user, &*password), ("localhost", 1234, "hacluster", "typed"));
        assert!(tls.is_some());
        let server = read("CIB_port=1 CIB_encrypted=no CIB_passwd=set", Some("typed")).unwrap();
        assert_eq!((server.tls, &*server.password), (None, "set"));
    }

    #[test]
    fn invalid_settings_are_refused() {
        let failure = |variables| read(variables, None).err();
        assert_eq!(failure("CIB_port=65536"), Some(RemoteError::Port("65536".into())));
        assert_eq!(failure("CIB_port=0"), Some(RemoteError::Port("0".into())));
        let typo = failure("CIB_port=1 CIB_encrypted=ture");
        assert_eq!(typo, Some(RemoteError::Encrypted("ture".into())));
        assert_eq!(failure("CIB_port=1"), Some(RemoteError::NoPassword));
    }
}
