//! Sends replies and notifications to clients.

use messaging::ipc::{Flags, IpcError};
use pcmk_proto::executor::CallOptions;
use pcmk_proto::xml::XmlBuilder;
use pcmk_types::interval::readable_interval;
use pcmk_types::{ExecStatus, Task};
use sansio::Now;
use sansio::edge::{Conn, Level, Output};

use super::Executor;
use super::op::Op;
use crate::request::Request;

/// How much of an agent's output is kept if the full result does not fit in an IPC message.
const TRUNCATED_OUTPUT_BYTES: usize = 4096;

impl Executor {
    pub(super) fn send_reply(&mut self, conn: Conn, message_id: i32, reply: &XmlBuilder) {
        match self.clients.response(conn, message_id, Flags::NONE, &reply.to_bytes()) {
            Ok(frame) => self.out.push(Output::Frame { conn, frame }),
            Err(error) => {
                let label = self.client_label(conn);
                self.log(Level::Warning, format!("Reply to client {label} failed: {error}"));
            }
        }
    }

    /// Sends a notification to these clients.
    fn send_notification(&mut self, to: &[Conn], xml: &XmlBuilder) -> Result<(), IpcError> {
        if to.is_empty() {
            return Ok(());
        }
        let frame = self.clients.event(Flags::NONE, &xml.to_bytes())?;
        for conn in to {
            self.out.push(Output::Frame { conn: *conn, frame: frame.clone() });
        }
        Ok(())
    }

    /// The clients that have sent a request. The others do not expect notifications yet.
    fn named_clients(&self) -> Vec<Conn> {
        self.clients
            .iter()
            .filter(|client| client.name.is_some())
            .map(|client| client.conn)
            .collect()
    }

    pub(super) fn notify_new_client(&mut self, conn: Conn) {
        let mut xml = XmlBuilder::new("lrmd_notify");
        xml.set("lrmd_origin", "execd").set("lrmd_op", "lrmd_rsc_new_client");
        let mut to = self.named_clients();
        to.retain(|other| *other != conn);
        // This message is too short to exceed the size limit.
        let _ = self.send_notification(&to, &xml);
    }

    /// Notifies all clients of a registration, an unregistration or a poke.
    pub(super) fn notify_request(&mut self, rc: i32, request: &Request) {
        let mut xml = XmlBuilder::new("lrmd_notify");
        xml.set("lrmd_origin", "execd").set_number("lrmd_rc", rc);
        xml.set_number("lrmd_callid", request.call).set("lrmd_op", request.op());
        let rsc = request.rsc();
        xml.set_opt("lrmd_rsc_id", rsc.and_then(|data| data.attr("lrmd_rsc_id")));
        let to = self.named_clients();
        if let Err(error) = self.send_notification(&to, &xml) {
            self.log(
                Level::Warning,
                format!("Could not notify clients of {}: {error}", request.op()),
            );
        }
    }

    /// [EXE-13] Logs an action's result and notifies the clients, unless only changes were
    /// requested and the result is unchanged. `deleted` is set if the resource has been
    /// unregistered.
    pub(super) fn notify_result(&mut self, now: Now, op: &mut Op, deleted: bool) {
        let (exec_ms, queue_ms) = exec_and_queue_ms(now, op);
        self.log_result(op, exec_ms, queue_ms);
        let result = (op.outcome.exit, op.outcome.status.number());
        if op.last_notified == Some(result) && op.options.contains(CallOptions::CHANGES_ONLY) {
            return;
        }
        op.last_notified = Some(result);
        let to = if op.options.contains(CallOptions::ORIGINATOR_ONLY) {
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
        let Err(error) = self.send_notification(&to, &text) else { return };
        // The message is too large. A result with truncated output is better than no result.
        let full = op.outcome.output.take();
        op.outcome.output = full.as_deref().map(truncate_output);
        let text = notification(op, deleted, exec_ms, queue_ms);
        let consequence = match self.send_notification(&to, &text) {
            Ok(()) => "its output was truncated",
            Err(_) => "no client was notified",
        };
        let text = format!(
            "The {} result for {} is too large to send, so {consequence} ({error})",
            op.action, op.rsc
        );
        self.log(Level::Warning, text);
        op.outcome.output = full;
    }

    fn log_result(&mut self, op: &Op, exec_ms: i64, queue_ms: i64) {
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

/// The execution time and the queue time in milliseconds. Both are 0 for a run that was not timed.
fn exec_and_queue_ms(now: Now, op: &Op) -> (i64, i64) {
    let ms = |span: std::time::Duration| i64::try_from(span.as_millis()).unwrap_or(i64::MAX);
    let Some(started_at) = op.started_at else { return (0, 0) };
    (ms(now.mono.since(started_at)), op.queued_at.map_or(0, |queued| ms(started_at.since(queued))))
}

fn notification(op: &Op, deleted: bool, exec_ms: i64, queue_ms: i64) -> XmlBuilder {
    let mut xml = XmlBuilder::new("lrmd_notify");
    xml.set("lrmd_origin", "execd");
    xml.set_number("lrmd_timeout", op.timeout_ms);
    xml.set_number("lrmd_rsc_interval", op.interval_ms);
    xml.set_number("lrmd_rsc_start_delay", op.start_delay_ms);
    xml.set_number("lrmd_exec_rc", op.outcome.exit);
    xml.set_number("lrmd_exec_op_status", op.outcome.status.number());
    xml.set_number("lrmd_callid", op.call);
    xml.set_number("lrmd_rsc_deleted", i32::from(deleted));
    xml.set_number("lrmd_run_time", op.started_wall_s);
    xml.set_number("lrmd_rcchange_time", op.changed_wall_s);
    // Clients store the times in 32 bits.
    let max_ms = i64::from(i32::MAX);
    xml.set_number("lrmd_exec_time", exec_ms.min(max_ms));
    xml.set_number("lrmd_queue_time", queue_ms.min(max_ms));
    xml.set("lrmd_op", "lrmd_rsc_exec");
    xml.set("lrmd_rsc_id", &op.rsc);
    xml.set("lrmd_rsc_action", op.action.as_str());
    xml.set_opt("lrmd_rsc_userdata_str", op.user_data.as_deref());
    xml.set_opt("lrmd_rsc_exit_reason", op.outcome.reason.as_deref());
    xml.set_opt("lrmd_rsc_output", op.outcome.output.as_deref());
    let root = xml.root();
    xml.add_parameters(root, &op.parameters);
    xml
}

fn truncate_output(text: &str) -> String {
    let mut end = text.len().min(TRUNCATED_OUTPUT_BYTES);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text[..end].to_owned()
}
