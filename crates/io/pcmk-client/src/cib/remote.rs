//! The TCP connections to the CIB manager of another machine.
//!
//! Source: `lib/cib/cib_remote.c` of Pacemaker 2.1.9.

use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use ha_xml::Document;
use nix::errno::Errno;
use nix::sys::socket::{setsockopt, sockopt};
use pcmk_proto::cib::Incoming;
use tls::Security;

/// How long connecting may take, with the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a login may take. Systole's server gives up on PAM earlier.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);

/// Where and as which user to connect. It has no `Debug`, because it holds a password.
#[derive(Clone)]
pub struct RemoteServer {
    /// A host name or an IP address.
    pub host: String,
    /// The value of `remote-tls-port` or `remote-clear-port`.
    pub port: u16,
    /// The TLS settings. Without them, the connection is in clear text.
    pub tls: Option<tls::Settings>,
    /// The login name, which also selects the ACLs.
    pub user: String,
    /// The user's password on the server.
    pub password: String,
}

/// Why a remote connection failed. The messages leave out the server, which the caller names.
#[derive(Debug, thiserror::Error)]
pub enum RemoteError {
    /// The TCP connection could not be established.
    #[error(
        "{0}; check CIB_server and CIB_port, and that Pacemaker was started there after the port \
         was configured"
    )]
    Connect(tls::Error),
    /// TLS could not be set up.
    #[error("{0}; for a remote-clear-port, set CIB_encrypted=false")]
    Tls(tls::Error),
    /// The user or the password has a character that XML cannot hold.
    #[error("the user or the password has a control character")]
    Credentials,
    /// The server closed the connection instead of accepting the login.
    #[error(
        "the server refused the login; check CIB_user, the password and CIB_encrypted, or see the \
         server's log for the reason"
    )]
    Refused,
    #[error("the server did not answer the login within {LOGIN_TIMEOUT:?}")]
    LoginTimedOut,
    /// The server's reply to the login is not that of a CIB manager.
    #[error("the server is not a CIB manager; check CIB_port and CIB_encrypted")]
    Protocol,
    #[error("the connection was lost: {0}")]
    Lost(tls::Error),
}

impl RemoteError {
    /// The error number that libcib reports in this case.
    pub(crate) fn errno(&self) -> Errno {
        match self {
            Self::Connect(_) | Self::LoginTimedOut | Self::Lost(_) => Errno::ENOTCONN,
            Self::Tls(_) => Errno::EPERM,
            Self::Credentials => Errno::EINVAL,
            Self::Refused | Self::Protocol => Errno::EPROTO,
        }
    }
}

/// One connection for calls and, once it is needed, one for notifications.
///
/// Upstream's server loses a message that arrives right behind another, so a connection never
/// carries a second message before the first is answered. A subscription gets no answer.
pub(crate) struct RemoteLink {
    server: RemoteServer,
    name: String,
    calls: tls::Client,
    notifications: Option<tls::Client>,
}

impl RemoteLink {
    /// Logs in, and returns the link with the client's ID.
    pub(crate) fn open(server: &RemoteServer, name: &str) -> Result<(Self, String), RemoteError> {
        let (calls, id) = log_in(server, name)?;
        Ok((Self { server: server.clone(), name: name.into(), calls, notifications: None }, id))
    }

    pub(crate) fn send_call(&mut self, text: &[u8], timeout: Duration) -> Result<(), RemoteError> {
        self.calls.send(text, timeout).map_err(RemoteError::Lost)
    }

    /// Waits for the next reply. Returns `None` on a timeout.
    pub(crate) fn receive_reply(
        &mut self,
        timeout: Duration,
    ) -> Result<Option<Vec<u8>>, RemoteError> {
        self.calls.receive(Some(timeout)).map_err(RemoteError::Lost)
    }

    pub(crate) fn subscribe(
        &mut self,
        kind: &str,
        is_enabled: bool,
        timeout: Duration,
    ) -> Result<(), RemoteError> {
        // A remote server accepts only this element, unlike a local one.
        let text = format!(
            "<cib_command cib_op=\"cib_notify\" cib_notify_type=\"{kind}\" \
             cib_notify_activate=\"{}\"/>",
            u8::from(is_enabled)
        );
        let stream = match &mut self.notifications {
            Some(stream) => stream,
            none => none.insert(log_in(&self.server, &self.name)?.0),
        };
        stream.send(text.as_bytes(), timeout).map_err(RemoteError::Lost)
    }

    /// Waits for the next notification. Returns `None` on a timeout.
    pub(crate) fn receive_notification(
        &mut self,
        timeout: Duration,
    ) -> Result<Option<Vec<u8>>, RemoteError> {
        let stream = self.notifications.as_mut().unwrap_or(&mut self.calls);
        stream.receive(Some(timeout)).map_err(RemoteError::Lost)
    }

    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.notifications.as_ref().unwrap_or(&self.calls).as_fd()
    }
}

/// Opens a connection and logs in. Returns it with the client ID that the server assigned.
fn log_in(server: &RemoteServer, name: &str) -> Result<(tls::Client, String), RemoteError> {
    let login = login_message(server, name).map_err(|_| RemoteError::Credentials)?;
    let mut stream = connect(server)?;
    let sent = stream.send(login.as_bytes(), LOGIN_TIMEOUT);
    let reply = match sent.and_then(|()| stream.receive(Some(LOGIN_TIMEOUT))) {
        Ok(Some(reply)) => Document::parse(&reply).map_err(|_| RemoteError::Protocol)?,
        Ok(None) | Err(tls::Error::TimedOut) => return Err(RemoteError::LoginTimedOut),
        Err(tls::Error::Frame(_)) => return Err(RemoteError::Protocol),
        Err(_) => return Err(RemoteError::Refused),
    };
    let id = Incoming(reply.root()).token().ok_or(RemoteError::Protocol)?;
    Ok((stream, id.to_owned()))
}

fn connect(server: &RemoteServer) -> Result<tls::Client, RemoteError> {
    let security = if server.tls.is_some() { Security::Anonymous } else { Security::Clear };
    let settings = server.tls.clone().unwrap_or_default();
    let connected =
        tls::Client::connect(&server.host, server.port, security, &settings, CONNECT_TIMEOUT);
    let stream = connected.map_err(|cause| match cause {
        // A server that expects clear text resets the connection during the handshake.
        tls::Error::Io(ref error) if error.kind() == std::io::ErrorKind::ConnectionReset => {
            RemoteError::Tls(cause)
        }
        tls::Error::Io(_) | tls::Error::TimedOut => RemoteError::Connect(cause),
        _ => RemoteError::Tls(cause),
    })?;
    // Without keepalive, crm_mon would show the last status of a fenced server for ever.
    let _ = setsockopt(&stream, sockopt::KeepAlive, &true)
        .and_then(|()| setsockopt(&stream, sockopt::TcpKeepIdle, &15))
        .and_then(|()| setsockopt(&stream, sockopt::TcpKeepInterval, &5))
        .and_then(|()| setsockopt(&stream, sockopt::TcpKeepCount, &3));
    Ok(stream)
}

fn login_message(server: &RemoteServer, name: &str) -> Result<String, ha_xml::EditError> {
    let mut login = Document::new("cib_command")?;
    let root = login.root().id();
    for (attribute, value) in [
        ("op", "authenticate"),
        ("user", &server.user),
        ("password", &server.password),
        // This makes upstream's server omit the password from its debug log.
        ("hidden", "password"),
        ("name", name),
    ] {
        login.set_attr(root, attribute, value)?;
    }
    Ok(login.to_text(ha_xml::Form::UNFORMATTED))
}
