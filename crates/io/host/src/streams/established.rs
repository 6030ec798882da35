//! The task that moves the messages of one established stream (RTP-8).

use std::io;
use std::time::Duration;

use sansio::edge::{Conn, Frame};
use tls::{Connection, Error, Message};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::mpsc::error::TryRecvError;

use super::events::{Reporter, StreamEvent};
use super::setup::{Established, flush, read_once, write_once};

/// The core gets `Blocked` when this many bytes are unsent.
const BLOCKED_BYTES: usize = 8 << 20;
/// A blocked stream reports `Writable` when fewer than this many bytes are unsent.
const WRITABLE_BYTES: usize = 1 << 20;

/// The unsent bytes beyond which the stream is closed. This leaves room for two of the largest
/// messages, which the core may send before it has seen `Blocked`.
const MAX_UNSENT_BYTES: usize = 48 << 20;

/// How many reads, writes or messages a stream handles before the others get a turn.
const STEPS_PER_TURN: usize = 8;

/// How long a closed stream may take to deliver what was queued.
const LINGER: Duration = Duration::from_secs(5);

pub(super) async fn run(
    stream: Established,
    frames: UnboundedReceiver<Frame>,
    reporter: Reporter<Conn>,
) {
    let Established { socket, connection, peer } = stream;
    let outcome = match TcpStream::from_std(socket) {
        Ok(socket) => {
            let reporter = reporter.clone();
            let pump =
                Pump { socket, connection, frames, reporter, is_blocked: false, write_error: None };
            pump.run().await
        }
        Err(error) => Err(error.into()),
    };
    if let Err(error) = outcome {
        reporter.report(StreamEvent::Closed(format!("connection with {peer}: {error}"))).await;
    }
}

/// Moves messages between the core's queue and the socket, through the TLS connection.
struct Pump {
    socket: TcpStream,
    connection: Connection,
    frames: UnboundedReceiver<Frame>,
    reporter: Reporter<Conn>,
    is_blocked: bool,
    /// The error that ended writing. It is reported only when reading ends too, so that the peer's
    /// last messages are not lost.
    write_error: Option<Error>,
}

impl Pump {
    /// Moves messages until the core closes the stream, or an error ends it.
    async fn run(mut self) -> Result<(), Error> {
        loop {
            for _ in 0..STEPS_PER_TURN {
                match self.step().await {
                    Ok(true) => {}
                    Ok(false) => {
                        let _ = tokio::time::timeout(LINGER, self.close()).await;
                        return Ok(());
                    }
                    Err(error) => return Err(self.write_error.unwrap_or(error)),
                }
            }
            tokio::task::yield_now().await;
        }
    }

    /// Queues the core's frames and writes once. Then it delivers one received message, or waits
    /// for the socket or the core. Returns false if the core has closed the stream.
    async fn step(&mut self) -> Result<bool, Error> {
        loop {
            match self.frames.try_recv() {
                Ok(frame) => self.queue(frame)?,
                Err(TryRecvError::Empty) => break,
                Err(TryRecvError::Disconnected) => return Ok(false),
            }
        }
        if self.write_error.is_none() {
            self.write_error = write_once(&self.socket, &mut self.connection).err();
        }
        self.report_pressure().await;
        if let Some(Message { id, text }) = self.connection.next_message()? {
            // Upstream's IDs grow without bound, so wrap them into a frame's non-negative `i32`.
            let id = i32::try_from(id % (1 << 31)).unwrap_or(0);
            self.reporter.report(StreamEvent::Frame(Frame::stream(id, text))).await;
            return Ok(true);
        }
        let has_output = self.write_error.is_none() && self.connection.unsent_bytes() > 0;
        tokio::select! {
            ready = self.socket.readable() => {
                ready?;
                read_once(&self.socket, &mut self.connection)?;
            }
            ready = self.socket.writable(), if has_output => ready?,
            frame = self.frames.recv() => match frame {
                Some(frame) => self.queue(frame)?,
                None => return Ok(false),
            },
        }
        Ok(true)
    }

    fn queue(&mut self, frame: Frame) -> Result<(), Error> {
        self.connection.send(frame.id.cast_unsigned().into(), frame.body)?;
        if self.connection.unsent_bytes() > MAX_UNSENT_BYTES {
            return Err(io::Error::other("the send queue is full: the peer is not reading").into());
        }
        Ok(())
    }

    async fn report_pressure(&mut self) {
        let unsent = self.connection.unsent_bytes();
        let is_blocked = unsent >= if self.is_blocked { WRITABLE_BYTES } else { BLOCKED_BYTES };
        if std::mem::replace(&mut self.is_blocked, is_blocked) != is_blocked {
            let event = if is_blocked { StreamEvent::Blocked } else { StreamEvent::Writable };
            self.reporter.report(event).await;
        }
    }

    async fn close(&mut self) -> Result<(), Error> {
        // Nothing is queued for a remote CIB client that has not logged in. Close at once, so that
        // it cannot tie up a file descriptor.
        if !self.connection.is_trusted() {
            return Ok(());
        }
        // [RTP-9] A dialed stream has a linger time of zero. It sends only what the kernel accepts
        // at once, and is then reset.
        if socket2::SockRef::from(&self.socket).linger()?.is_some() {
            write_available(&self.socket, &mut self.connection)?;
            self.connection.close();
            write_available(&self.socket, &mut self.connection)?;
            return Ok(self.socket.shutdown().await?);
        }
        flush(&self.socket, &mut self.connection).await?;
        self.connection.close();
        flush(&self.socket, &mut self.connection).await?;
        self.socket.shutdown().await?;
        // Closing with unread input would reset the connection and discard what is in flight.
        tokio::io::copy(&mut self.socket, &mut tokio::io::sink()).await?;
        Ok(())
    }
}

/// Writes output until there is none, or the socket takes no more.
fn write_available(socket: &TcpStream, connection: &mut Connection) -> Result<(), Error> {
    loop {
        let unsent = connection.unsent_bytes();
        write_once(socket, connection)?;
        if connection.unsent_bytes() == 0 || connection.unsent_bytes() == unsent {
            return Ok(());
        }
    }
}
