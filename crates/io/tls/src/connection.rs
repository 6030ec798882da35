//! One end of a stream. It converts between messages and socket bytes, but does no I/O itself.

use std::collections::VecDeque;
use std::time::Duration;

use pcmk_types::remote_frame::{self, Decoder, MAX_BYTES, MAX_UNAUTHENTICATED_BYTES, Message};

use crate::credentials::{Method, read_user_key, read_user_keys};
use crate::gnutls::Session;
use crate::{Error, Security, Settings, key};

/// How long a handshake may take.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The size of a buffer for reading: the payload of the largest TLS record.
pub const READ_BYTES: usize = 16 << 10;

/// How much is encrypted at a time, so that a large message does not hold up an event loop.
const WRITE_BYTES: usize = 64 << 10;

/// How many bytes the peer may send during the handshake. A handshake needs a small fraction of
/// this, even with a chain of certificates.
const MAX_HANDSHAKE_BYTES: usize = 64 << 10;

/// A certificate that expires within this time causes a warning.
const EXPIRY_WARNING_DAYS: i64 = 30;

const ANONYMOUS_WARNING: &str = "Anonymous TLS does not authenticate this server, so a man in the middle \
    can read passwords; configure certificates or pre-shared keys";

/// Which end of the stream this is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The end that connected.
    Client,
    /// The end that accepted.
    Server,
}

/// The state of a stream without its socket. Only [`Connection::new`] may block.
///
/// The owner passes what it reads to [`Connection::feed`] and writes [`Connection::output`]. It
/// calls [`Connection::handshake`] until that is complete, and from then on
/// [`Connection::next_message`] until that needs more input.
pub struct Connection {
    /// `None` on a clear-text stream.
    session: Option<Session>,
    /// What the administrator should check if the handshake fails.
    advice: String,
    warnings: Vec<String>,
    is_established: bool,
    is_trusted: bool,
    handshake_bytes: usize,
    decoder: Decoder,
    /// Clear text that the decoder has not seen.
    received: VecDeque<u8>,
    /// Headers and payloads to send. No TLS record spans two of them (RTP-3).
    queue: VecDeque<VecDeque<u8>>,
    queued_bytes: usize,
    /// Bytes that are ready for the socket.
    output: VecDeque<u8>,
}

impl Connection {
    /// Prepares a stream. This loads GnuTLS and reads the key file if `security` needs them.
    ///
    /// # Errors
    /// The library, the settings or the key are unusable, which is checked in this order.
    pub fn new(role: Role, security: Security, settings: &Settings) -> Result<Self, Error> {
        let is_trusted = role == Role::Client || security == Security::Psk;
        let limit = if is_trusted { MAX_BYTES } else { MAX_UNAUTHENTICATED_BYTES };
        let mut connection = Self {
            session: None,
            advice: String::new(),
            warnings: Vec::new(),
            is_established: security == Security::Clear,
            is_trusted,
            handshake_bytes: 0,
            decoder: Decoder::new(limit),
            received: VecDeque::new(),
            queue: VecDeque::new(),
            queued_bytes: 0,
            output: VecDeque::new(),
        };
        if security == Security::Clear {
            return Ok(connection);
        }
        let method = Method::choose(role, security, settings);
        let session = Session::new(role, method, settings)?;
        connection.authenticate(&session, role, method, settings)?;
        connection.session = Some(session);
        if settings.has_partial_certificates {
            let warning =
                "not using certificates, which need all of ca_file, cert_file and key_file";
            connection.warnings.push(warning.into());
        }
        Ok(connection)
    }

    /// Gives the session its keys, and notes the warnings and the advice for this method.
    fn authenticate(
        &mut self,
        session: &Session,
        role: Role,
        method: Method<'_>,
        settings: &Settings,
    ) -> Result<(), Error> {
        const POLICY: &str = "that PCMK_tls_priorities and the system's TLS policy allow";
        self.advice = match method {
            Method::ClusterKey => {
                let key = key::find(&settings.key_files)?;
                let (file, size) = (key.file.display(), key.bytes.len());
                self.warnings = key.warnings;
                session.transport().key = Some(key.bytes);
                format!(
                    "that the key in {file} ({size} bytes) is identical on both nodes, and \
                     {POLICY} a common cipher"
                )
            }
            Method::UserKey(file) => {
                let mut transport = session.transport();
                match settings.user_key.as_ref().filter(|_| role == Role::Client) {
                    Some((user, _)) => {
                        transport.key = Some(read_user_key(file)?);
                        transport.identity = Some(user.clone());
                    }
                    None => transport.user_keys = read_user_keys(file)?,
                }
                let server_file = settings.user_keys_file.display();
                format!("that CIB_key_file has the key that {server_file} lists for CIB_user")
            }
            Method::Certificates(files) => {
                self.warnings.extend(expiry_warning(&files.certificate, session.expires_at()));
                format!(
                    "that both ends use certificates, and that {} has signed them and has not \
                     revoked them",
                    files.authority.display()
                )
            }
            Method::Anonymous => {
                self.warnings.push(ANONYMOUS_WARNING.into());
                format!(
                    "on both nodes {POLICY} anonymous Diffie-Hellman, or use keys or certificates on both"
                )
            }
        };
        Ok(())
    }

    /// Warnings for the administrator about the key or certificate in use.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Whether the peer may send messages of full size. This is false on an accepted stream without
    /// a pre-shared key, until this end sends its first message. Until then the peer has not logged
    /// in.
    pub fn is_trusted(&self) -> bool {
        self.is_trusted
    }

    /// Takes the result of one read from the socket.
    ///
    /// # Errors
    /// `bytes` is empty, which means that the peer has closed, or the handshake is too large.
    pub fn feed(&mut self, bytes: &[u8]) -> Result<(), Error> {
        if !self.is_established {
            self.handshake_bytes += bytes.len();
            if bytes.is_empty() {
                // Upstream's server answers a wrong key by closing, without an alert.
                return Err(self.handshake_error(Error::Closed.to_string()));
            } else if self.handshake_bytes > MAX_HANDSHAKE_BYTES {
                return Err(self.handshake_error("the peer sent too much data".into()));
            }
        }
        match &self.session {
            _ if bytes.is_empty() => return Err(Error::Closed),
            Some(session) => session.transport().incoming.extend(bytes),
            None => self.received.extend(bytes),
        }
        Ok(())
    }

    /// Advances the handshake and returns whether it is complete. There may be output in any case.
    ///
    /// # Errors
    /// The handshake failed.
    pub fn handshake(&mut self) -> Result<bool, Error> {
        let Some(session) = self.session.as_mut().filter(|_| !self.is_established) else {
            return Ok(true);
        };
        match session.handshake() {
            Ok(false) => {}
            Ok(true) => {
                session.transport().clear_keys();
                self.is_established = true;
            }
            Err(code) => {
                let reason = session.describe(code);
                return Err(self.handshake_error(reason));
            }
        }
        Ok(self.is_established)
    }

    /// The next complete message, or `None` if more input is needed.
    ///
    /// # Errors
    /// The peer has closed or sent invalid data. The stream is unusable afterwards.
    pub fn next_message(&mut self) -> Result<Option<Message>, Error> {
        loop {
            let mut rest = &*self.received.make_contiguous();
            let available = rest.len();
            let message = self.decoder.decode(&mut rest)?;
            let used = available - rest.len();
            discard(&mut self.received, used);
            if message.is_some() || !self.decrypt()? {
                return Ok(message);
            }
        }
    }

    /// Queues a message. It is sent once the handshake is complete.
    ///
    /// # Errors
    /// The message is too large.
    pub fn send(&mut self, id: u64, text: Vec<u8>) -> Result<(), Error> {
        let (header, payload) = remote_frame::encode(id, text)?;
        self.queued_bytes += header.len() + payload.len();
        self.queue.extend([header.into(), payload.into()]);
        self.is_trusted = true;
        self.decoder.lift_limit();
        Ok(())
    }

    /// How many bytes have been queued but not written.
    pub fn unsent_bytes(&self) -> usize {
        self.queued_bytes + self.output.len()
    }

    /// The next bytes for the socket. They are empty if there is nothing to write.
    ///
    /// # Errors
    /// Encryption failed.
    pub fn output(&mut self) -> Result<&[u8], Error> {
        if self.output.is_empty() {
            self.encrypt()?;
        }
        Ok(self.output.make_contiguous())
    }

    /// Reports that the first `count` bytes of [`Connection::output`] were written.
    pub fn written(&mut self, count: usize) {
        discard(&mut self.output, count);
    }

    /// Adds the end of the TLS session to the output. Call it when all messages are written.
    pub fn close(&mut self) {
        if let Some(session) = &mut self.session {
            session.close();
        }
    }

    /// Decrypts one record, and returns false if none is complete.
    fn decrypt(&mut self) -> Result<bool, Error> {
        let Some(session) = self.session.as_mut().filter(|_| self.is_established) else {
            return Ok(false);
        };
        let mut buffer = [0; READ_BYTES];
        match session.read(&mut buffer).map_err(|code| Error::Record(session.describe(code)))? {
            Some(0) => Err(Error::Closed),
            Some(count) => {
                self.received.extend(&buffer[..count]);
                Ok(true)
            }
            None => {
                session.transport().incoming.shrink_to_fit();
                Ok(false)
            }
        }
    }

    /// Fills the empty output: encrypts the start of the queue, and adds any handshake or alert
    /// records that TLS has to send.
    fn encrypt(&mut self) -> Result<(), Error> {
        let mut total = 0;
        while self.is_established && total < WRITE_BYTES {
            let Some(part) = self.queue.front_mut() else { break };
            let bytes = part.make_contiguous();
            let bytes = &bytes[..bytes.len().min(WRITE_BYTES)];
            let count = match &mut self.session {
                Some(session) => {
                    session.write(bytes).map_err(|code| Error::Record(session.describe(code)))?
                }
                None => {
                    self.output.extend(bytes);
                    bytes.len()
                }
            };
            discard(part, count);
            if part.is_empty() {
                self.queue.pop_front();
            }
            self.queued_bytes -= count;
            total += count;
        }
        if let Some(session) = &self.session {
            self.output = std::mem::take(&mut session.transport().outgoing).into();
        }
        Ok(())
    }

    fn handshake_error(&self, reason: String) -> Error {
        Error::Handshake { reason, advice: self.advice.clone() }
    }
}

fn expiry_warning(file: &std::path::Path, expires_at: Option<i64>) -> Option<String> {
    let now = i64::try_from(std::time::UNIX_EPOCH.elapsed().ok()?.as_secs()).ok()?;
    let when = match (expires_at? - now).div_euclid(86_400) {
        EXPIRY_WARNING_DAYS.. => return None,
        ..0 => "has expired".to_owned(),
        days => format!("expires in less than {} days", days + 1),
    };
    Some(format!("the certificate {} {when}; renew it", file.display()))
}

/// Removes bytes from the front. An empty buffer is freed, so that an idle stream stays small.
fn discard(buffer: &mut VecDeque<u8>, count: usize) {
    buffer.drain(..count);
    if buffer.is_empty() {
        *buffer = VecDeque::new();
    }
}
