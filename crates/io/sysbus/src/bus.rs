//! A connection to the message bus of the machine: made when it is needed, made
//! again when it has ended, with any number of calls under way.
//!
//! Two tasks carry the bytes. Whoever calls waits for his answer alone, and may
//! give up at any time: what he has asked and nobody has sent yet is not sent
//! any more.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::message::{Call, HEAD, Message, Value, whole_length};

/// Calls that nobody has sent yet; who wants more waits.
const QUEUE: usize = 256;
/// Calls that may be sent and unanswered. The system bus fails those beyond 128.
const PENDING_MAX: usize = 100;
/// The longest line of the handshake.
const LINE_MAX: usize = 512;

/// Why a call has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failed {
    /// There is no connection, or it ended.
    Lost(String),
    /// The other side says no.
    Said {
        /// The name of the error.
        name: String,
        /// For people.
        text: String,
    },
}

/// The bus.
#[derive(Debug)]
pub(crate) struct Bus {
    socket: PathBuf,
    connection: tokio::sync::Mutex<Option<Connection>>,
}

impl Bus {
    pub(crate) fn new(socket: PathBuf) -> Self {
        Self { socket, connection: tokio::sync::Mutex::new(None) }
    }

    /// A connection that is there.
    pub(crate) async fn connection(&self) -> Result<Connection, Failed> {
        let mut kept = self.connection.lock().await;
        if let Some(connection) = kept.as_ref().filter(|connection| connection.is_open()) {
            return Ok(connection.clone());
        }
        *kept = None;
        let connection = Connection::open(&self.socket).await?;
        *kept = Some(connection.clone());
        Ok(connection)
    }
}

/// A connection; clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    queue: mpsc::Sender<(u32, Vec<u8>)>,
    waiting: Arc<Mutex<Waiting>>,
}

/// Who waits for answers.
#[derive(Debug, Default)]
struct Waiting {
    last_serial: u32,
    calls: BTreeMap<u32, oneshot::Sender<Result<Message, Failed>>>,
    /// The calls that the bus counts as pending, including those that were given up.
    sent: BTreeMap<u32, OwnedSemaphorePermit>,
    /// Why it has ended.
    ended: Option<String>,
}

/// An answer that is to come; dropping it gives it up.
pub(crate) struct Answer {
    serial: u32,
    receiver: oneshot::Receiver<Result<Message, Failed>>,
    waiting: Arc<Mutex<Waiting>>,
}

fn lock(waiting: &Mutex<Waiting>) -> std::sync::MutexGuard<'_, Waiting> {
    waiting.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Connection {
    async fn open(socket: &Path) -> Result<Self, Failed> {
        let lost = |why: io::Error| Failed::Lost(format!("{}: {why}", socket.display()));
        let mut stream = UnixStream::connect(socket).await.map_err(lost)?;
        authenticate(&mut stream).await.map_err(lost)?;
        let (reader, writer) = stream.into_split();
        let (queue, queued) = mpsc::channel(QUEUE);
        let connection = Self { queue, waiting: Arc::default() };
        tokio::spawn(write(writer, queued, connection.waiting.clone()));
        tokio::spawn(read(reader, connection.waiting.clone()));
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
        lock(&self.waiting).ended.is_none()
    }

    /// Asks, and returns what will be the answer.
    pub(crate) async fn ask(&self, call: &Call<'_>) -> Result<Answer, Failed> {
        let (answer, receiver) = oneshot::channel();
        let serial = {
            let mut waiting = lock(&self.waiting);
            if let Some(why) = &waiting.ended {
                return Err(Failed::Lost(why.clone()));
            }
            // Serials of calls under way differ: there are fewer than 2^32.
            waiting.last_serial = waiting.last_serial.checked_add(1).unwrap_or(1);
            let serial = waiting.last_serial;
            waiting.calls.insert(serial, answer);
            serial
        };
        let answer = Answer { serial, receiver, waiting: self.waiting.clone() };
        let ended = |_| Failed::Lost("the D-Bus connection was closed".into());
        self.queue.send((serial, call.bytes(serial))).await.map_err(ended)?;
        Ok(answer)
    }

    /// Asks and waits.
    pub(crate) async fn call(&self, call: &Call<'_>) -> Result<Vec<Value>, Failed> {
        self.ask(call).await?.get().await
    }
}

impl Answer {
    /// The values of the answer.
    pub(crate) async fn get(mut self) -> Result<Vec<Value>, Failed> {
        let ended = Failed::Lost("the D-Bus connection was closed".into());
        let message = (&mut self.receiver).await.unwrap_or(Err(ended))?;
        match message.error {
            None => Ok(message.body),
            Some(name) => {
                let text = message.body.first().and_then(Value::text).unwrap_or_default();
                Err(Failed::Said { name, text: text.to_owned() })
            }
        }
    }
}

impl Drop for Answer {
    fn drop(&mut self) {
        lock(&self.waiting).calls.remove(&self.serial);
    }
}

fn end(waiting: &Mutex<Waiting>, why: &str) {
    let mut waiting = lock(waiting);
    waiting.ended.get_or_insert_with(|| why.to_owned());
    waiting.sent.clear();
    for (_, call) in std::mem::take(&mut waiting.calls) {
        let _ = call.send(Err(Failed::Lost(why.to_owned())));
    }
}

/// Who we are is what the kernel says of us.
async fn authenticate(stream: &mut UnixStream) -> io::Result<()> {
    let uid = nix::unistd::geteuid().to_string();
    let hex: String = uid.bytes().map(|byte| format!("{byte:02x}")).collect();
    stream.write_all(format!("\0AUTH EXTERNAL {hex}\r\n").as_bytes()).await?;
    let mut line = Vec::new();
    while !line.ends_with(b"\r\n") {
        if line.len() > LINE_MAX {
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
    waiting: Arc<Mutex<Waiting>>,
) {
    let pending = Arc::new(Semaphore::new(PENDING_MAX));
    while let Some((serial, bytes)) = queued.recv().await {
        let Ok(permit) = pending.clone().acquire_owned().await else { return };
        {
            let mut waiting = lock(&waiting);
            // An order that its giver has given up must not be carried out later.
            if !waiting.calls.contains_key(&serial) {
                continue;
            }
            waiting.sent.insert(serial, permit);
        }
        if let Err(why) = writer.write_all(&bytes).await {
            return end(&waiting, &why.to_string());
        }
    }
}

async fn read(mut reader: OwnedReadHalf, waiting: Arc<Mutex<Waiting>>) {
    loop {
        match read_one(&mut reader).await {
            Ok(message) => {
                let call = message.answers.and_then(|serial| {
                    let mut waiting = lock(&waiting);
                    waiting.sent.remove(&serial);
                    waiting.calls.remove(&serial)
                });
                if let Some(call) = call {
                    let _ = call.send(Ok(message));
                }
            }
            Err(why) => return end(&waiting, &why.to_string()),
        }
    }
}

async fn read_one(reader: &mut OwnedReadHalf) -> io::Result<Message> {
    let broken = |why: crate::message::Malformed| io::Error::other(why.to_string());
    let mut head = [0; HEAD];
    reader.read_exact(&mut head).await?;
    let whole = whole_length(&head).map_err(broken)?;
    let mut bytes = head.to_vec();
    // Grows as bytes arrive: a length alone takes no memory.
    let mut rest = reader.take((whole - HEAD) as u64);
    rest.read_to_end(&mut bytes).await?;
    if bytes.len() != whole {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Message::read(&bytes).map_err(broken)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn calls_beyond_the_limit_wait_for_replies() {
        let (ours, mut bus) = UnixStream::pair().unwrap();
        let (queue, queued) = mpsc::channel(QUEUE);
        let connection = Connection { queue, waiting: Arc::default() };
        let (_reader, writer) = ours.into_split();
        tokio::spawn(write(writer, queued, connection.waiting.clone()));
        let call = Call { destination: "a.b", path: "/", interface: "a.b", member: "M", args: &[] };
        let mut answers = Vec::new();
        for _ in 0..=PENDING_MAX {
            answers.push(connection.ask(&call).await.unwrap());
        }
        let len = call.bytes(1).len();
        bus.read_exact(&mut vec![0; PENDING_MAX * len]).await.unwrap();
        tokio::task::yield_now().await;
        assert_eq!(lock(&connection.waiting).sent.len(), PENDING_MAX);
        lock(&connection.waiting).sent.remove(&1);
        bus.read_exact(&mut vec![0; len]).await.unwrap();
    }

    /// A private `dbus-daemon` with the system bus's limit of pending replies.
    struct RealBus {
        process: std::process::Child,
        directory: PathBuf,
    }

    impl RealBus {
        fn start() -> Self {
            let directory = std::env::temp_dir().join(format!("real-bus-{}", std::process::id()));
            std::fs::create_dir_all(&directory).unwrap();
            let config = format!(
                "<busconfig><listen>unix:path={}/socket</listen><auth>EXTERNAL</auth>\
                 <limit name='max_replies_per_connection'>128</limit>\
                 <policy context='default'><allow send_destination='*'/>\
                 <allow receive_sender='*'/></policy></busconfig>",
                directory.display()
            );
            std::fs::write(directory.join("bus.conf"), config).unwrap();
            let mut command = std::process::Command::new("dbus-daemon");
            command.arg(format!("--config-file={}/bus.conf", directory.display()));
            command.args(["--nofork", "--print-address"]).stdout(std::process::Stdio::piped());
            let mut bus = Self { process: command.spawn().expect("dbus-daemon"), directory };
            // It prints its address once it listens.
            let mut stdout = io::BufReader::new(bus.process.stdout.as_mut().unwrap());
            io::BufRead::read_line(&mut stdout, &mut String::new()).unwrap();
            bus
        }

        async fn connect(&self) -> Connection {
            Connection::open(&self.directory.join("socket")).await.unwrap()
        }
    }

    impl Drop for RealBus {
        fn drop(&mut self) {
            let _ = self.process.kill();
            let _ = self.process.wait();
            let _ = std::fs::remove_dir_all(&self.directory);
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
        let mut answers = Vec::new();
        for _ in 0..QUEUE {
            answers.push(client.ask(&call).await.unwrap());
        }
        tokio::time::sleep(std::time::Duration::from_millis(500)).await;
        assert_eq!(lock(&client.waiting).calls.len(), QUEUE, "the bus has refused calls");

        // The bus now fails the pending calls, which makes room for the others.
        drop(service);
        for answer in answers {
            let Err(Failed::Said { name, .. }) = answer.get().await else { panic!("no error") };
            assert!(name.ends_with(".NoReply") || name.ends_with(".NameHasNoOwner"), "{name}");
        }
    }
}
