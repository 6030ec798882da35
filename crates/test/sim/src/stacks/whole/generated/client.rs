//! The command-line tools of a node. Each run of a tool connects to a daemon, sends its requests
//! and disconnects.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use messaging::ipc::Flags;
use sansio::edge::{Conn, Input, Output};
use sansio::{JobId, Mono, NoJob, Now};

use crate::Machine;
use crate::stacks::whole::codec;

/// A tool stays connected for this long, so that the daemon can reply.
const LINGER: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Client {
    last_conn: u64,
    unsent: BTreeMap<Conn, Vec<String>>,
    open: VecDeque<(Mono, Conn)>,
    out: VecDeque<Output<&'static str>>,
}

/// The argument of [`crate::World::order`] that runs a tool.
pub(super) fn order(service: &str, requests: &[String]) -> String {
    format!("{service}\n{}", requests.join("\n"))
}

impl Machine for Client {
    fn handle(&mut self, now: Now, input: Input<NoJob>) {
        match input {
            Input::ConfigRead(Ok(order)) => {
                let order = String::from_utf8_lossy(&order);
                let mut lines = order.lines().map(str::to_owned);
                self.last_conn += 1;
                let (conn, service) = (Conn(self.last_conn), lines.next().unwrap_or_default());
                self.unsent.insert(conn, lines.collect());
                self.out.push_back(Output::Connect { conn, service });
            }
            Input::Connected { conn, .. } => {
                for (text, id) in self.unsent.remove(&conn).into_iter().flatten().zip(1..) {
                    let frame = codec().request(id, Flags::CLIENT_RESPONSE, text.as_bytes());
                    let frame = frame.expect("the request fits the IPC buffer");
                    self.out.push_back(Output::Frame { conn, frame });
                }
                self.open.push_back((now.mono + LINGER, conn));
            }
            Input::Closed { conn, .. } => _ = self.unsent.remove(&conn),
            Input::Stop => self.out.push_back(Output::Exit { code: 0 }),
            _ => {}
        }
    }

    fn end_job(&mut self, _: Now, _: JobId, _: Option<&str>) {}

    fn handle_timeout(&mut self, _: Now) {
        if let Some((_, conn)) = self.open.pop_front() {
            self.out.push_back(Output::Close { conn, why: "the tool has exited".into() });
        }
    }

    fn poll_output(&mut self) -> Option<Output<&'static str>> {
        self.out.pop_front()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.open.front().map(|(at, _)| *at)
    }

    fn pause_limit(&self) -> Option<Duration> {
        None
    }

    fn state(&self) -> &'static str {
        "running"
    }

    fn last_timer(&self) -> Option<&'static str> {
        None
    }
}
