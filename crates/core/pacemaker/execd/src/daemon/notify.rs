//! What clients are told.

use messaging::ipc::{Flags, IpcError};
use pcmk_proto::executor::options::{CHANGES_ONLY, ORIGINATOR_ONLY};
use pcmk_proto::xml::Text;
use pcmk_types::interval::readable_interval;
use pcmk_types::{ExecStatus, Task};
use sansio::Now;
use sansio::edge::{Conn, Level, Output};

use super::Executor;
use super::op::Op;
use crate::request::Request;

/// What is left of an output that no message has room for, in bytes.
const OUTPUT_SHORT: usize = 4096;

impl Executor {
    pub(super) fn send_reply(&mut self, conn: Conn, number: i32, reply: &Text) {
        match self.clients.response(conn, number, Flags::NONE, &reply.bytes()) {
            Ok(frame) => self.out.push(Output::Frame { conn, frame }),
            Err(why) => {
                let label = self.label(conn);
                self.log(Level::Warning, format!("Reply to client {label} failed: {why}"));
            }
        }
    }

    /// Tells these clients; those that have not said who they are do not expect it.
    fn tell(&mut self, to: &[Conn], text: &Text) -> Result<(), IpcError> {
        if to.is_empty() {
            return Ok(());
        }
        let frame = self.clients.event(Flags::NONE, &text.bytes())?;
        for conn in to {
            self.out.push(Output::Frame { conn: *conn, frame: frame.clone() });
        }
        Ok(())
    }

    fn named_clients(&self) -> Vec<Conn> {
        self.clients
            .iter()
            .filter(|client| client.name.is_some())
            .map(|client| client.conn)
            .collect()
    }

    pub(super) fn tell_of_client(&mut self, conn: Conn) {
        let mut text = Text::new("lrmd_notify");
        text.set("lrmd_origin", "execd").set("lrmd_op", "lrmd_rsc_new_client");
        let mut to = self.named_clients();
        to.retain(|other| *other != conn);
        // It is short: it fits.
        let _ = self.tell(&to, &text);
    }

    pub(super) fn tell_of_request(&mut self, rc: i32, request: &Request) {
        let mut text = Text::new("lrmd_notify");
        text.set("lrmd_origin", "execd").number("lrmd_rc", rc);
        text.number("lrmd_callid", request.call).set("lrmd_op", request.op());
        let rsc = request.rsc();
        text.set_some("lrmd_rsc_id", rsc.and_then(|data| data.text("lrmd_rsc_id")));
        let to = self.named_clients();
        if let Err(why) = self.tell(&to, &text) {
            self.log(
                Level::Warning,
                format!("Could not notify clients of {}: {why}", request.op()),
            );
        }
    }

    /// Tells of an action's end, unless its client wants changes only and this
    /// is none. `deleted`: its resource is not registered any more.
    pub(super) fn tell_of_op(&mut self, now: Now, op: &mut Op, deleted: bool) {
        let (exec_ms, queue_ms) = times(now, op);
        self.log_ended(op, exec_ms, queue_ms);
        let result = (op.outcome.exit, op.outcome.status.number());
        if op.told == Some(result) && op.options & CHANGES_ONLY != 0 {
            return;
        }
        op.told = Some(result);
        let to = if op.options & ORIGINATOR_ONLY != 0 {
            let client = self.clients.by_id(&op.client);
            client
                .filter(|client| client.name.is_some())
                .map(|client| client.conn)
                .into_iter()
                .collect()
        } else {
            self.named_clients()
        };
        let text = notification(op, deleted, exec_ms, queue_ms);
        let Err(why) = self.tell(&to, &text) else { return };
        // Better a result without what the agent said than none.
        let full = op.outcome.output.take();
        op.outcome.output = full.as_deref().map(shortened);
        let text = notification(op, deleted, exec_ms, queue_ms);
        let said = match self.tell(&to, &text) {
            Ok(()) => "its output was truncated",
            Err(_) => "no client was notified",
        };
        let text = format!(
            "The {} result for {} is too large to send, so {said} ({why})",
            op.action, op.rsc
        );
        self.log(Level::Warning, text);
        op.outcome.output = full;
    }

    fn log_ended(&mut self, op: &Op, exec_ms: i64, queue_ms: i64) {
        let is_monitor = op.action.eq_ignore_case(&Task::Monitor);
        let level = if is_monitor { Level::Debug } else { Level::Info };
        let mut text = format!("{} {} (call {}", op.rsc, op.action, op.call);
        if op.pid != 0 {
            text.push_str(&format!(", PID {}", op.pid));
        }
        match op.outcome.status {
            ExecStatus::Done => text.push_str(&format!(") exited with status {}", op.outcome.exit)),
            status => text.push_str(&format!(") could not be executed: {status}")),
        }
        if let Some(reason) = &op.outcome.reason {
            text.push_str(&format!(" ({reason})"));
        }
        let time = |ms: i64| readable_interval(u64::try_from(ms).unwrap_or(0));
        text.push_str(&format!(" (execution time {}", time(exec_ms)));
        if queue_ms > 0 {
            text.push_str(&format!(" after being queued {}", time(queue_ms)));
        }
        text.push(')');
        self.log(level, text);
    }
}

/// For how long it ran and waited before, in milliseconds; 0 where that is not
/// told.
fn times(now: Now, op: &Op) -> (i64, i64) {
    let ms = |span: std::time::Duration| i64::try_from(span.as_millis()).unwrap_or(i64::MAX);
    let Some(begun) = op.begun else { return (0, 0) };
    (ms(now.mono.since(begun)), op.queued.map_or(0, |queued| ms(begun.since(queued))))
}

fn notification(op: &Op, deleted: bool, exec_ms: i64, queue_ms: i64) -> Text {
    let mut text = Text::new("lrmd_notify");
    text.set("lrmd_origin", "execd");
    text.number("lrmd_timeout", op.timeout_ms);
    text.number("lrmd_rsc_interval", op.interval_ms);
    text.number("lrmd_rsc_start_delay", op.start_delay_ms);
    text.number("lrmd_exec_rc", op.outcome.exit);
    text.number("lrmd_exec_op_status", op.outcome.status.number());
    text.number("lrmd_callid", op.call);
    text.number("lrmd_rsc_deleted", i32::from(deleted));
    text.number("lrmd_run_time", op.begun_wall_s);
    text.number("lrmd_rcchange_time", op.changed_wall_s);
    // Clients hold them in 32 bits.
    let most = i64::from(i32::MAX);
    text.number("lrmd_exec_time", exec_ms.min(most));
    text.number("lrmd_queue_time", queue_ms.min(most));
    text.set("lrmd_op", "lrmd_rsc_exec");
    text.set("lrmd_rsc_id", &op.rsc);
    text.set("lrmd_rsc_action", op.action.as_str());
    text.set_some("lrmd_rsc_userdata_str", op.user_data.as_deref());
    text.set_some("lrmd_rsc_exit_reason", op.outcome.reason.as_deref());
    text.set_some("lrmd_rsc_output", op.outcome.output.as_deref());
    let root = text.root();
    text.parameters(root, &op.parameters);
    text
}

fn shortened(text: &str) -> String {
    let mut end = text.len().min(OUTPUT_SHORT);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text[..end].to_owned()
}
