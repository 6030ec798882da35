//! The shared buffers of `cpg_zcb_alloc`, `cpg_zcb_mcast_joined` and `cpg_zcb_free` [CPG-11].
//!
//! libcpg creates a file in /dev/shm, maps it, and sends its name. The daemon keeps the file open
//! but never maps it: each message is copied with `pread`, so a client that rewrites or truncates
//! the file affects only its own message. The core receives that copy and never sees a file.
//!
//! ```text
//!  file:  size, buffer handle | multicast request: header, guarantee, length | message
//! ```

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};

use corosync_proto::cpg::zero_copy::{self, BODY_HEADER_LEN, BODY_OFFSET, HANDLE_OFFSET};
use corosync_proto::cpg::{MAX_FRAGMENT_LEN, RequestId};
use corosync_proto::{Status, error_reply};
use host::{Filtered, RequestFilter};
use nix::fcntl::OFlag;
use nix::sys::resource::{Resource, getrlimit};
use sansio::edge::{Conn, Credentials, Frame, Level};

const ALLOC: i32 = RequestId::ZeroCopyAlloc.code();
const FREE: i32 = RequestId::ZeroCopyFree.code();
const EXECUTE: i32 = RequestId::ZeroCopyMcast.code();

/// The start of a buffer's path. libcpg appends the six letters or digits of `mkstemp`.
const PATH_PREFIX: &str = "/dev/shm/corosync_zerocopy-";

/// The largest message that libcpg itself sends in one piece.
const MAX_MESSAGE_BYTES: usize = MAX_FRAGMENT_LEN;
const MAX_BUFFERS_PER_CONNECTION: usize = 1024;
const MAX_BYTES_PER_CONNECTION: u64 = 2 << 30;
const MAX_BUFFERS: usize = 4096;

/// The buffers of all cpg clients.
pub(crate) struct ZeroCopy {
    clients: BTreeMap<Conn, Client>,
    last_handle: u64,
}

struct Client {
    peer: Credentials,
    buffers: BTreeMap<u64, Buffer>,
    /// Whether a request of this client has been refused. Only the first refusal is logged, because
    /// a client may retry in a tight loop.
    was_refused: bool,
}

struct Buffer {
    file: File,
    len: u64,
}

impl RequestFilter for ZeroCopy {
    fn accepted(&mut self, conn: Conn, service: &str, peer: Credentials) {
        if service == "cpg" {
            self.clients
                .insert(conn, Client { peer, buffers: BTreeMap::new(), was_refused: false });
        }
    }

    fn request(&mut self, conn: Conn, frame: Frame) -> Filtered {
        if !(ALLOC..=EXECUTE).contains(&frame.id) || !self.clients.contains_key(&conn) {
            return Filtered::Forward(frame);
        }
        let outcome = match frame.id {
            ALLOC => self.alloc(conn, &frame.body).map(|()| answer(Status::Ok)),
            FREE => self.free(conn, &frame.body).map(|()| answer(Status::Ok)),
            _ => self
                .copy_message(conn, &frame.body)
                .map(|body| Filtered::Forward(Frame { body, ..frame })),
        };
        outcome.unwrap_or_else(|error| self.refuse(conn, &error))
    }

    fn closed(&mut self, conn: Conn) {
        self.clients.remove(&conn);
    }
}

impl ZeroCopy {
    pub(crate) fn new() -> Self {
        Self { clients: BTreeMap::new(), last_handle: 0 }
    }

    fn alloc(&mut self, conn: Conn, request: &[u8]) -> Result<(), BufferError> {
        let total: usize = self.clients.values().map(|client| client.buffers.len()).sum();
        let client = self.clients.get_mut(&conn).ok_or(BufferError::UnknownBuffer)?;
        let path = buffer_path(request).ok_or(BufferError::BadPath)?;
        // The file is unlinked before the limits are checked, because libcpg never removes it.
        let buffer = take_file(path, client.peer.uid)?;
        let bytes: u64 = client.buffers.values().map(|buffer| buffer.len).sum();
        if client.buffers.len() >= MAX_BUFFERS_PER_CONNECTION {
            return Err(BufferError::TooManyBuffers);
        }
        if bytes.saturating_add(buffer.len) > MAX_BYTES_PER_CONNECTION {
            return Err(BufferError::TooManyBytes);
        }
        let limit = total_limit();
        if total >= limit {
            return Err(BufferError::TooManyInTotal(limit));
        }
        self.last_handle += 1;
        buffer.file.write_all_at(&self.last_handle.to_ne_bytes(), HANDLE_OFFSET)?;
        client.buffers.insert(self.last_handle, buffer);
        Ok(())
    }

    fn free(&mut self, conn: Conn, request: &[u8]) -> Result<(), BufferError> {
        let client = self.clients.get_mut(&conn).ok_or(BufferError::UnknownBuffer)?;
        let handle = zero_copy::free_handle(request);
        let buffer = handle.and_then(|handle| client.buffers.remove(&handle));
        buffer.map(drop).ok_or(BufferError::UnknownBuffer)
    }

    /// Returns the body of an ordinary multicast request.
    fn copy_message(&self, conn: Conn, request: &[u8]) -> Result<Vec<u8>, BufferError> {
        let handle = zero_copy::mcast_handle(request);
        let buffer = handle.and_then(|handle| self.clients.get(&conn)?.buffers.get(&handle));
        let file = &buffer.ok_or(BufferError::UnknownBuffer)?.file;
        let mut body = vec![0; BODY_HEADER_LEN];
        file.read_exact_at(&mut body, BODY_OFFSET)?;
        // The length is read once, from the copy, so the client cannot change it after the check.
        let len = zero_copy::payload_len(&body);
        let len = len.and_then(|len| usize::try_from(len).ok());
        let len = len.filter(|len| *len <= MAX_MESSAGE_BYTES).ok_or(BufferError::TooLong)?;
        body.resize(BODY_HEADER_LEN + len, 0);
        file.read_exact_at(&mut body[BODY_HEADER_LEN..], BODY_OFFSET + BODY_HEADER_LEN as u64)?;
        Ok(body)
    }

    fn refuse(&mut self, conn: Conn, error: &BufferError) -> Filtered {
        if let Some(client) = self.clients.get_mut(&conn)
            && !std::mem::replace(&mut client.was_refused, true)
        {
            let pid = client.peer.pid;
            let text = format!("Refusing a zero-copy request of process {pid}: {error}");
            host::log::emit("CPG", Level::Warning, &text);
        }
        answer(error.status())
    }
}

/// The limit for the buffers of all clients together. Each buffer takes a file descriptor, and most
/// descriptors must remain for connections.
fn total_limit() -> usize {
    let open_files = getrlimit(Resource::RLIMIT_NOFILE).map_or(0, |(soft, _)| soft);
    usize::try_from(open_files / 4).unwrap_or(usize::MAX).min(MAX_BUFFERS)
}

/// The path in an allocation request. Only the names that libcpg creates are accepted, so a request
/// cannot reach any other file.
fn buffer_path(request: &[u8]) -> Option<&str> {
    let path = zero_copy::alloc_path(request)?;
    let path = std::str::from_utf8(path).ok()?;
    let suffix = path.strip_prefix(PATH_PREFIX)?;
    (suffix.len() == 6 && suffix.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(path)
}

/// Opens and unlinks a regular file of the user `uid`. Anything else is left untouched.
fn take_file(path: &str, uid: u32) -> Result<Buffer, BufferError> {
    // O_NONBLOCK keeps a FIFO or a file lease from blocking the event loop.
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK | OFlag::O_NOCTTY;
    let file = OpenOptions::new().read(true).write(true).custom_flags(flags.bits()).open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.uid() != uid || metadata.nlink() != 1 {
        return Err(BufferError::NotOwnFile);
    }
    fs::remove_file(path)?;
    Ok(Buffer { file, len: metadata.len() })
}

fn answer(status: Status) -> Filtered {
    Filtered::Answer(error_reply(status))
}

/// Why a zero-copy request is refused.
#[derive(Debug, thiserror::Error)]
enum BufferError {
    #[error("its buffer is not named {PATH_PREFIX}XXXXXX")]
    BadPath,
    #[error("its buffer is not a regular file with one link, owned by the client's user")]
    NotOwnFile,
    #[error("this connection has no such buffer")]
    UnknownBuffer,
    #[error("the limit is {MAX_MESSAGE_BYTES} bytes per message")]
    TooLong,
    #[error("the limit is {MAX_BUFFERS_PER_CONNECTION} buffers per connection")]
    TooManyBuffers,
    #[error("the limit is {MAX_BYTES_PER_CONNECTION} bytes of buffers per connection")]
    TooManyBytes,
    #[error("the limit is {0} buffers for all clients")]
    TooManyInTotal(usize),
    #[error("its buffer is shorter than the message")]
    Truncated,
    #[error("cannot use its buffer: {0}")]
    File(io::Error),
}

impl BufferError {
    fn status(&self) -> Status {
        match self {
            Self::BadPath | Self::Truncated | Self::File(_) => Status::InvalidParam,
            Self::NotOwnFile => Status::Access,
            Self::UnknownBuffer => Status::BadHandle,
            Self::TooLong => Status::TooBig,
            Self::TooManyBuffers | Self::TooManyBytes | Self::TooManyInTotal(_) => {
                Status::NoResources
            }
        }
    }
}

impl From<io::Error> for BufferError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof {
            Self::Truncated
        } else {
            Self::File(error)
        }
    }
}
