//! A connection to the system bus. It is opened on demand, reopened after a failure, and carries
//! any number of concurrent calls.
//!
//! One task writes and another reads. A caller waits only for its own reply, and can cancel the
//! call at any time by dropping it. A cancelled call that is still queued is never sent.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::message::{Call, DecodeError, HEADER_LEN, Message, Value, message_len};

/// The number of calls that can be queued for sending. Further callers wait.
const QUEUE_LEN: usize = 256;
/// The limit on calls that are sent and have no reply yet. The system bus fails those beyond 128.
const MAX_PENDING: usize = 100;
/// The limit on the length of the authentication reply.
const MAX_AUTH_LINE: usize = 512;

/// Why a method call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The connection could not be opened, or has closed.
    #[error("{0}")]
    Disconnected(String),
    /// The bus or the service replied with an error. `name` is the D-Bus error name.
    #[error("{text} ({name})")]
    ErrorReply { name: String, text: String },
}

/// The bus's address, and the current connection to it.
#[derive(Debug)]
pub(crate) struct Bus {
    socket: PathBuf,
    connection: tokio::sync::Mutex<Option<Connection>>,
}

impl Bus {
    pub(crate) fn new(socket: PathBuf) -> Self {
        Self { socket, connection: tokio::sync::Mutex::new(None) }
    }

    /// The current connection, or a new one if that has closed.
    pub(crate) async fn connection(&self) -> Result<Connection, CallError> {
        let mut current = self.connection.lock().await;
        if let Some(connection) = current.as_ref().filter(|connection| connection.is_open()) {
            return Ok(connection.clone());
        }
        *current = None;
        let connection = Connection::open(&self.socket).await?;
        *current = Some(connection.clone());
        Ok(connection)
    }
}

/// A connection; clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    queue: mpsc::Sender<(u32, Vec<u8>)>,
    pending: Arc<Mutex<PendingCalls>>,
}

/// The calls of a connection that wait for a reply.
#[derive(Debug, Default)]
struct PendingCalls {
    last_serial: u32,
    calls: BTreeMap<u32, oneshot::Sender<Result<Message, CallError>>>,
    /// The calls that the bus counts as pending, including cancelled ones.
    sent: BTreeMap<u32, OwnedSemaphorePermit>,
    /// Why the connection closed, once it has.
    close_reason: Option<String>,
}

/// A call that has been queued. Dropping it cancels the call.
pub(crate) struct PendingReply {
    serial: u32,
    receiver: oneshot::Receiver<Result<Message, CallError>>,
    pending: Arc<Mutex<PendingCalls>>,
}

fn lock(pending: &Mutex<PendingCalls>) -> std::sync::MutexGuard<'_, PendingCalls> {
    pending.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Connection {
    async fn open(socket: &Path) -> Result<Self, CallError> {
        let lost =
            |reason: io::Error| CallError::Disconnected(format!("{}: {reason}", socket.display()));
        let mut stream = UnixStream::connect(socket).await.map_err(lost)?;
        authenticate(&mut stream).await.map_err(lost)?;
        let (reader, writer) = stream.into_split();
        let (queue, queued) = mpsc::channel(QUEUE_LEN);
        let connection = Self { queue, pending: Arc::default() };
        tokio::spawn(write(writer, queued, connection.pending.clone()));
        tokio::spawn(read(reader, connection.pending.clone()));
        let hello = Call {
            destination: "org.freedesktop.DBus",
            path: "/org/freedesktop/DBus",
            interface: "org.freedesktop.DBus",
            member: "Hello",
            args: &[],
        };
        connection.call(&hello).await?;
        Ok(connection)
    }

    fn is_open(&self) -> bool {
        lock(&self.pending).close_reason.is_none()
    }

    /// Queues a call without waiting for its reply, so that several can be pipelined.
    pub(crate) async fn send(&self, call: &Call<'_>) -> Result<PendingReply, CallError> {
        let (reply, receiver) = oneshot::channel();
        let serial = {
            let mut pending = lock(&self.pending);
            if let Some(reason) = &pending.close_reason {
                return Err(CallError::Disconnected(reason.clone()));
            }
            // Wrapping around is harmless, because far fewer than 2^32 calls are pending. Serial 0
            // is invalid.
            pending.last_serial = pending.last_serial.checked_add(1).unwrap_or(1);
            let serial = pending.last_serial;
            pending.calls.insert(serial, reply);
            serial
        };
        let reply = PendingReply { serial, receiver, pending: self.pending.clone() };
        let closed = |_| CallError::Disconnected("the D-Bus connection was closed".into());
        self.queue.send((serial, call.encode(serial))).await.map_err(closed)?;
        Ok(reply)
    }

    /// Makes a call and waits for its reply.
    pub(crate) async fn call(&self, call: &Call<'_>) -> Result<Vec<Value>, CallError> {
        self.send(call).await?.wait().await
    }
}

impl PendingReply {
    /// Waits for the reply, and returns the values of its body.
    pub(crate) async fn wait(mut self) -> Result<Vec<Value>, CallError> {
        let closed = CallError::Disconnected("the D-Bus connection was closed".into());
        let message = (&mut self.receiver).await.unwrap_or(Err(closed))?;
        match message.error {
            None => Ok(message.body),
            Some(name) => {
                let text = message.body.first().and_then(Value::text).unwrap_or_default();
                Err(CallError::ErrorReply { name, text: text.to_owned() })
            }
        }
    }
}

impl Drop for PendingReply {
    fn drop(&mut self) {
        lock(&self.pending).calls.remove(&self.serial);
    }
}

/// Marks the connection as closed, and fails all its calls.
fn close(pending: &Mutex<PendingCalls>, reason: &str) {
    let mut pending = lock(pending);
    pending.close_reason.get_or_insert_with(|| reason.to_owned());
    pending.sent.clear();
    for (_, call) in std::mem::take(&mut pending.calls) {
        let _ = call.send(Err(CallError::Disconnected(reason.to_owned())));
    }
}

/// Authenticates with `EXTERNAL`, for which the bus checks the socket's peer credentials.
async fn authenticate(stream: &mut UnixStream) -> io::Result<()> {
    let uid = nix::unistd::geteuid().to_string();
    let hex: String = uid.bytes().map(|byte| format!("{byte:02x}")).collect();
    stream.write_all(format!("\0AUTH EXTERNAL {hex}\r\n").as_bytes()).await?;
    let mut line = Vec::new();
    while !line.ends_with(b"\r\n") {
        if line.len() > MAX_AUTH_LINE {
            return Err(io::Error::other("the D-Bus authentication reply is too long"));
        }
        line.push(stream.read_u8().await?);
    }
    if !line.starts_with(b"OK ") {
        return Err(io::Error::other("D-Bus authentication was rejected"));
    }
    stream.write_all(b"BEGIN\r\n").await
}

async fn write(
    mut writer: OwnedWriteHalf,
    mut queued: mpsc::Receiver<(u32, Vec<u8>)>,
    pending: Arc<Mutex<PendingCalls>>,
) {
    let permits = Arc::new(Semaphore::new(MAX_PENDING));
    while let Some((serial, bytes)) = queued.recv().await {
        let Ok(permit) = permits.clone().acquire_owned().await else { return };
        {
            let mut pending = lock(&pending);
            // A cancelled call, such as a start that timed out, must not be executed later.
            if !pending.calls.contains_key(&serial) {
                continue;
            }
            pending.sent.insert(serial, permit);
        }
        if let Err(reason) = writer.write_all(&bytes).await {
            return close(&pending, &reason.to_string());
        }
    }
}

async fn read(mut reader: OwnedReadHalf, pending: Arc<Mutex<PendingCalls>>) {
    loop {
        match read_message(&mut reader).await {
            Ok(message) => {
                let call = message.reply_serial.and_then(|serial| {
                    let mut pending = lock(&pending);
                    pending.sent.remove(&serial);
                    pending.calls.remove(&serial)
                });
                if let Some(call) = call {
                    let _ = call.send(Ok(message));
                }
            }
            Err(reason) => return close(&pending, &reason.to_string()),
        }
    }
}

async fn read_message(reader: &mut OwnedReadHalf) -> io::Result<Message> {
    let invalid = |error: DecodeError| io::Error::other(format!("invalid D-Bus message: {error}"));
    let mut header = [0; HEADER_LEN];
    reader.read_exact(&mut header).await?;
    let len = message_len(&header).map_err(invalid)?;
    let mut bytes = header.to_vec();
    // The buffer grows as bytes arrive, so a large length field alone allocates nothing.
    let mut rest = reader.take((len - HEADER_LEN) as u64);
    rest.read_to_end(&mut bytes).await?;
    if bytes.len() != len {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Message::decode(&bytes).map_err(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn calls_beyond_the_limit_wait_for_replies() {
        let (client, mut bus) = UnixStream::pair().unwrap();
        let (queue, queued) = mpsc::channel(QUEUE_LEN);
        let connection = Connection { queue, pending: Arc::default() };
        let (_reader, writer) = client.into_split();
        tokio::spawn(write(writer, queued, connection.pending.clone()));
        let call = Call { destination: "a.b", path: "/", interface: "a.b", member: "M", args: &[] };
        let mut replies = Vec::new();
        for _ in 0..=MAX_PENDING {
            replies.push(connection.send(&call).await.unwrap());
        }
        let len = call.encode(1).len();
        bus.read_exact(&mut vec![0; MAX_PENDING * len]).await.unwrap();
        tokio::task::yield_now().await;
        assert_eq!(lock(&connection.pending).sent.len(), MAX_PENDING);
        lock(&connection.pending).sent.remove(&1);
        bus.read_exact(&mut vec![0; len]).await.unwrap();
    }

    /// A private `dbus-daemon` with the system bus's limit of pending replies.
    struct RealBus {
        process: std::process::Child,
        directory: tempfile::TempDir,
    }

    impl RealBus {
        fn start() -> Self {
            let directory = tempfile::tempdir().unwrap();
            let config = format!(
                "<busconfig><listen>unix:path={}/socket</listen><auth>EXTERNAL</auth>\
                 <limit name='max_replies_per_connection'>128</limit>\
                 <policy context='default'><allow send_destination='*'/>\
                 <allow receive_sender='*'/></policy></busconfig>",
                directory.path().display()
            );
            std::fs::write(directory.path().join("bus.conf"), config).unwrap();
            let mut command = std::process::Command::new("dbus-daemon");
            command.arg(format!("--config-file={}/bus.conf", directory.path().display()));
            command.args(["--nofork", "--print-address"]).stdout(std::process::Stdio::piped());
            let mut bus = Self { process: command.spawn().expect("dbus-daemon"), directory };
            // It prints its address once it listens.
            let mut stdout = io::BufReader::new(bus.process.stdout.as_mut().unwrap());
            io::BufRead::read_line(&mut stdout, &mut String::new()).unwrap();
            bus
        }

        async fn connect(&self) -> Connection {
            Connection::open(&self.directory.path().join("socket")).await.unwrap()
        }
    }

    impl Drop for RealBus {
        fn drop(&mut self) {
            let _ = self.process.kill();
            let _ = self.process.wait();
        }
    }

    #[tokio::test]
    async fn replies_reach_their_calls_across_the_wrap() {
        let bus = RealBus::start();
        let client = bus.connect().await;
        lock(&client.pending).last_serial = u32::MAX - 1;
        let mut replies = Vec::new();
        // Each of these names is its own owner.
        for (serial, name) in [(u32::MAX, ":1.0"), (1, "org.freedesktop.DBus")] {
            let call = Call {
                destination: "org.freedesktop.DBus",
                path: "/org/freedesktop/DBus",
                interface: "org.freedesktop.DBus",
                member: "GetNameOwner",
                args: &[name],
            };
            let reply = client.send(&call).await.unwrap();
            assert_eq!(reply.serial, serial);
            replies.push((name, reply));
        }
        for (name, reply) in replies {
            assert_eq!(reply.wait().await.unwrap()[0].text(), Some(name));
        }
    }

    #[tokio::test]
    async fn a_real_bus_refuses_no_call_to_a_stalled_service() {
        let bus = RealBus::start();
        // The first connection gets the name ":1.0". This one never replies.
        let service = bus.connect().await;
        let client = bus.connect().await;
        let call =
            Call { destination: ":1.0", path: "/", interface: "a.b", member: "M", args: &[] };
        let mut replies = Vec::new();
        for _ in 0..QUEUE_LEN {
            replies.push(client.send(&call).await.unwrap());
        }
        tokio::time::sleep(std::time::Duration::from_millis(500)).await;
        assert_eq!(lock(&client.pending).calls.len(), QUEUE_LEN, "the bus has refused calls");

        // The bus now fails the pending calls, which makes room for the others.
        drop(service);
        for reply in replies {
            let Err(CallError::ErrorReply { name, .. }) = reply.wait().await else {
                panic!("no error")
            };
            assert!(name.ends_with(".NoReply") || name.ends_with(".NameHasNoOwner"), "{name}");
        }
    }
}
