//! The thread that establishes streams, and the steps that dialing and listening share.

use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sansio::edge::{Level, Security};
use tls::{Connection, Error, READ_BYTES, Role};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::resolve::Resolver;

const LOG_LINES: u32 = 10;
const LOG_PERIOD: Duration = Duration::from_secs(60);

/// The settings of a daemon's TCP streams.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamSettings {
    /// The key files and algorithms.
    pub tls: tls::Settings,
    /// `TCP_USER_TIMEOUT`: how long sent data may stay unacknowledged before a stream fails.
    pub user_timeout: Option<Duration>,
}

/// Where to connect or listen.
pub(crate) struct Target {
    /// The host to dial or the address to listen on. A listener with `None` uses all addresses.
    pub(crate) host: Option<String>,
    pub(crate) port: u16,
    pub(crate) security: Security,
}

impl std::fmt::Display for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.host {
            Some(host) => write!(f, "{host} port {}", self.port),
            None => write!(f, "port {}", self.port),
        }
    }
}

/// A stream whose handshake is complete. The setup thread passes it to the event loop's thread.
pub(super) struct Established {
    pub(super) socket: std::net::TcpStream,
    pub(super) connection: Connection,
    pub(super) peer: IpAddr,
}

/// A handle on the setup thread, which runs until the process exits.
#[derive(Clone)]
pub(super) struct Setup {
    runtime: Handle,
    settings: Arc<StreamSettings>,
    /// Lets one thread at a time read the key, so that a hanging file system costs one thread.
    key_reader: Arc<Semaphore>,
    pub(super) resolver: Resolver,
    /// Logs problems with keys and handshakes.
    pub(super) problem_log: LimitedLog,
    /// Logs peers that time out or disconnect. It has its own rate limit, so that a port scan
    /// cannot suppress the message about a wrong key.
    pub(super) disconnect_log: LimitedLog,
}

impl Setup {
    pub(super) fn start(settings: StreamSettings) -> io::Result<Self> {
        // Start the thread before building the runtime. If the thread could not be started
        // afterwards, the runtime would be dropped on the event loop, which panics.
        let (sender, receiver) = std::sync::mpsc::channel::<Runtime>();
        crate::threads::small("streams").spawn(move || {
            if let Ok(runtime) = receiver.recv() {
                runtime.block_on(std::future::pending::<()>());
            }
        })?;
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let handle = runtime.handle().clone();
        let _ = sender.send(runtime);
        Ok(Self {
            runtime: handle,
            settings: Arc::new(settings),
            key_reader: Arc::new(Semaphore::new(1)),
            resolver: Resolver::default(),
            problem_log: LimitedLog::default(),
            disconnect_log: LimitedLog::default(),
        })
    }

    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        self.runtime.spawn(task)
    }

    /// Prepares one end of a stream, which reads the key afresh. Warnings start with `context`.
    pub(super) async fn prepare(
        &self,
        role: Role,
        security: Security,
        context: &str,
    ) -> Result<Connection, Error> {
        if security == Security::Clear {
            return Connection::new(role, security, &self.settings.tls);
        }
        let permit = self.key_reader.clone().acquire_owned().await.map_err(io::Error::other)?;
        let settings = self.settings.clone();
        let (sender, prepared) = tokio::sync::oneshot::channel();
        // Unlike `spawn_blocking`, this reports a shortage of threads instead of panicking.
        crate::threads::small("tls-key").spawn(move || {
            let _ = sender.send(Connection::new(role, security, &settings.tls));
            drop(permit);
        })?;
        let connection = prepared.await.map_err(io::Error::other)??;
        for warning in connection.warnings() {
            self.problem_log.log(Level::Warning, &format!("{context}: {warning}"));
        }
        Ok(connection)
    }

    /// Sets the socket's options and completes the handshake. The caller limits the time.
    pub(super) async fn handshake(
        &self,
        socket: TcpStream,
        mut connection: Connection,
    ) -> Result<Box<Established>, Error> {
        let peer = socket.peer_addr()?.ip().to_canonical();
        socket.set_nodelay(true)?;
        if let Some(timeout) = self.settings.user_timeout {
            socket2::SockRef::from(&socket).set_tcp_user_timeout(Some(timeout))?;
        }
        loop {
            // A failed handshake leaves a TLS alert in the output. Flush it, so that the peer
            // learns the reason.
            let progress = connection.handshake();
            let flushed = flush(&socket, &mut connection).await;
            let is_complete = progress?;
            flushed?;
            if is_complete {
                return Ok(Box::new(Established { socket: socket.into_std()?, connection, peer }));
            }
            socket.readable().await?;
            read_once(&socket, &mut connection)?;
        }
    }
}

/// Reads at most one buffer from the socket without waiting, and feeds it to the connection.
pub(super) fn read_once(socket: &TcpStream, connection: &mut Connection) -> Result<(), Error> {
    let mut buffer = [0; READ_BYTES];
    match socket.try_read(&mut buffer) {
        Ok(count) => connection.feed(&buffer[..count]),
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Writes as much of the connection's next output as the socket takes.
pub(super) fn write_once(socket: &TcpStream, connection: &mut Connection) -> Result<(), Error> {
    let output = connection.output()?;
    if !output.is_empty() {
        match socket.try_write(output) {
            Ok(count) => connection.written(count),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Writes all output, and lets other tasks run between the pieces.
pub(super) async fn flush(socket: &TcpStream, connection: &mut Connection) -> Result<(), Error> {
    while !connection.output()?.is_empty() {
        socket.writable().await?;
        write_once(socket, connection)?;
        if connection.unsent_bytes() > 0 {
            tokio::task::yield_now().await;
        }
    }
    Ok(())
}

/// A rate-limited log for lines that peers can provoke. It accepts [`LOG_LINES`] lines in each
/// [`LOG_PERIOD`].
#[derive(Clone, Default)]
pub(super) struct LimitedLog(Arc<Mutex<LogBudget>>);

impl LimitedLog {
    pub(super) fn log(&self, level: Level, text: &str) {
        let admitted = self.0.lock().unwrap_or_else(PoisonError::into_inner).admit(Instant::now());
        match admitted {
            None => {}
            Some(0) => crate::log::emit("remote", level, text),
            Some(count) => {
                let text = format!("{text} ({count} similar messages were suppressed)");
                crate::log::emit("remote", level, &text);
            }
        }
    }
}

#[derive(Default)]
struct LogBudget {
    period_end: Option<Instant>,
    logged: u32,
    suppressed: u64,
}

impl LogBudget {
    /// If a line may be logged, returns how many were suppressed before it.
    fn admit(&mut self, now: Instant) -> Option<u64> {
        if self.period_end.is_none_or(|end| end <= now) {
            (self.period_end, self.logged) = (Some(now + LOG_PERIOD), 0);
        }
        if self.logged == LOG_LINES {
            self.suppressed += 1;
            return None;
        }
        self.logged += 1;
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suppressed_lines_are_counted_in_the_next_period() {
        let (mut budget, now) = (LogBudget::default(), Instant::now());
        assert_eq!((0..25).filter_map(|_| budget.admit(now)).collect::<Vec<_>>(), [0; 10]);
        assert_eq!(budget.admit(now + LOG_PERIOD), Some(15));
        assert_eq!(budget.admit(now + LOG_PERIOD), Some(0));
    }
}
