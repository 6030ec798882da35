//! Writes the observation file, which has one line for each event that the test checkers evaluate.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use sansio::Now;
use sansio::edge::Level;
use sansio::observe::{Node, Observation};

use crate::log::{LogLine, ObservationFile, Sink};

/// The observation file is written through a queue and a thread, like a log.
pub(crate) struct Observer {
    node: Node,
    sink: Sink,
}

/// How many observations may be queued. The limit is high, because the checkers would miss a
/// dropped observation.
const MAX_QUEUED: usize = 65_536;

impl Observer {
    pub(crate) fn start(path: &Path, node: Node) -> io::Result<Self> {
        let writer = ObservationFile { path: path.into(), node, file: None };
        let sink = Sink::start("observations", Box::new(writer), MAX_QUEUED, u8::MAX)?;
        Ok(Self { node, sink })
    }

    pub(crate) fn write(&self, now: Now, event: sansio::observe::Event) {
        let at = u64::try_from(now.wall.0).unwrap_or(0);
        let line = Observation { at, node: self.node, event }.to_string();
        let offset = now.utc_offset_s;
        self.sink.enqueue(Arc::new(LogLine::at(now.wall, offset, Level::Trace, "observe", &line)));
    }

    /// See [`Sink::wake`].
    pub(crate) fn wake(&self) {
        self.sink.wake();
    }

    pub(crate) fn reopen(&self) {
        self.sink.reopen();
    }

    pub(crate) fn flush(&self, timeout: Duration) {
        self.sink.flush(std::time::Instant::now() + timeout);
    }
}
