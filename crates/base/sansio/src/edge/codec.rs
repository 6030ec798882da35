//! The encoding of an [`Input`] in a flight recording.
//!
//! All fields are stored in order and little-endian, and a list starts with its length. A daemon's
//! `redact` may replace fields before it calls [`record`], and may elide the payload afterwards.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use crate::wire::{Malformed, Reader, Writer};

use super::{
    Channel, Child, ChildEvent, ChildOutput, Conn, Credentials, DialError, FileEntry, FileError,
    FileStepResult, FilesFailed, FilesId, FilesOutcome, Frame, Input, Link, ListenerId,
    MachineLoad, PersistId, ProcessEvent, ProcessId, UnitAnswer, UnitError, UnitId, UnitRemains,
    UnitState,
};
use crate::{Elided, JobId, NoJob, Record, RecordError};

/// The longest field. A greater length indicates a corrupt recording.
const MAX_FIELD: usize = 64 << 20;
/// The longest file that a core reads.
const MAX_FILE: usize = 1 << 30;

/// Encodes all fields of `input`. `outcome` encodes the result of a job.
pub fn record<R>(input: &Input<R>, outcome: impl FnOnce(&R) -> Vec<u8>) -> Record {
    let mut w = Writer::new();
    let kind = match input {
        Input::Datagram { link, from, bytes } => {
            put_address(w.u8(link.0), *from).blob(bytes);
            "datagram"
        }
        Input::Accepted { conn, service, peer } => {
            put_credentials(w.u64(conn.0).text(service), *peer);
            "accepted"
        }
        Input::Connected { conn, peer } => {
            put_credentials(w.u64(conn.0), *peer);
            "connected"
        }
        Input::Dialed { conn } => put_conn(&mut w, *conn, "dialed"),
        Input::DialFailed { conn, error, why } => put_dial_failed(&mut w, *conn, *error, why),
        Input::Listening(id) => put_listening(&mut w, *id),
        Input::ListenFailed { id, why } => put_listen_failed(&mut w, *id, why),
        Input::Incoming { conn, listener, address } => {
            w.u64(conn.0).u32(listener.0).text(address);
            "incoming"
        }
        Input::Frame { conn, frame } => put_frame(&mut w, *conn, frame),
        Input::Closed { conn, why } => {
            w.u64(conn.0).text(why);
            "closed"
        }
        Input::Blocked(conn) => put_conn(&mut w, *conn, "blocked"),
        Input::Writable(conn) => put_conn(&mut w, *conn, "writable"),
        Input::Child { child, event } => {
            put_child_event(w.u64(child.0), event);
            "child"
        }
        Input::Persisted(id) => {
            w.u64(id.0);
            "persisted"
        }
        Input::PersistFailed { id, errno } => {
            w.u64(id.0).i32(*errno);
            "persist-failed"
        }
        Input::ConfigRead(read) => put_config(&mut w, read),
        Input::FilesDone { id, outcome } => put_files(&mut w, *id, outcome),
        Input::JobDone { id, outcome: result } => {
            w.u64(id.0).blob(&outcome(result));
            "job-done"
        }
        Input::JobFailed { id, why } => {
            w.u64(id.0).text(why);
            "job-failed"
        }
        Input::Paused { ms } => {
            w.u64(*ms);
            "paused"
        }
        Input::Counters(counters) => put_counters(&mut w, counters),
        Input::ClientName { conn, process } => put_client_name(&mut w, *conn, process),
        Input::LoadRead(machine) => put_machine(&mut w, *machine),
        Input::Unit { id, answer } => put_unit(&mut w, *id, answer),
        Input::Process(event) => put_process(&mut w, event),
        Input::LinkState { up, why } => put_links(&mut w, *up, why),
        Input::PortUnreachable(to) => put_refused(&mut w, *to),
        Input::Reload => "reload",
        Input::Stop => "stop",
    };
    Record { kind, body: w.finish(), elided: None }
}

fn put_address(w: &mut Writer, address: SocketAddr) -> &mut Writer {
    match address.ip() {
        IpAddr::V4(ip) => w.u8(4).raw(&ip.octets()),
        IpAddr::V6(ip) => w.u8(6).raw(&ip.octets()),
    }
    .u16(address.port())
}

fn put_refused(w: &mut Writer, to: SocketAddr) -> &'static str {
    put_address(w, to);
    "refused"
}

fn put_conn(w: &mut Writer, conn: Conn, kind: &'static str) -> &'static str {
    w.u64(conn.0);
    kind
}

fn put_frame(w: &mut Writer, conn: Conn, frame: &Frame) -> &'static str {
    w.u64(conn.0).u8(frame.channel as u8).i32(frame.id).i32(frame.error).blob(&frame.body);
    "frame"
}

fn put_dial_failed(w: &mut Writer, conn: Conn, error: DialError, why: &str) -> &'static str {
    let error = match error {
        DialError::Key => 0,
        DialError::Rejected => 1,
        DialError::Unreachable => 2,
    };
    w.u64(conn.0).u8(error).text(why);
    "dial-failed"
}

fn put_listening(w: &mut Writer, id: ListenerId) -> &'static str {
    w.u32(id.0);
    "listening"
}

fn put_listen_failed(w: &mut Writer, id: ListenerId, why: &str) -> &'static str {
    w.u32(id.0).text(why);
    "listen-failed"
}

fn put_client_name(w: &mut Writer, conn: Conn, process: &str) -> &'static str {
    w.u64(conn.0).text(process);
    "named"
}

fn put_config(w: &mut Writer, read: &Result<Vec<u8>, String>) -> &'static str {
    match read {
        Ok(bytes) => {
            w.blob(bytes);
            "config-read"
        }
        Err(why) => {
            w.text(why);
            "config-not-read"
        }
    }
}

fn put_files(w: &mut Writer, id: FilesId, outcome: &FilesOutcome) -> &'static str {
    w.u64(id.0);
    let found = match outcome {
        Ok(found) => found,
        Err(FilesFailed { step, error }) => {
            let errno = match error {
                FileError::Changed => 0,
                FileError::System(errno) => *errno,
            };
            w.u32(*step).i32(errno);
            return "files-failed";
        }
    };
    w.u32(count(found.len()));
    for found in found {
        match found {
            FileStepResult::Content(None) => w.u8(0),
            FileStepResult::Content(Some(bytes)) => w.u8(1).blob(bytes),
            FileStepResult::Listed(files) => {
                w.u8(2).u32(count(files.len()));
                for FileEntry { name, len, ctime_ns, usable } in files {
                    w.text(name).u64(*len).i64(*ctime_ns).u8((*usable).into());
                }
                continue;
            }
        };
    }
    "files-done"
}

fn count(len: usize) -> u32 {
    u32::try_from(len).unwrap_or(u32::MAX)
}

fn put_machine(w: &mut Writer, machine: MachineLoad) -> &'static str {
    w.u32(machine.load_15min_hundredths).u32(machine.memory_used_percent);
    "machine"
}

fn put_links(w: &mut Writer, up: bool, why: &str) -> &'static str {
    w.u8(up.into()).text(why);
    "links"
}

fn put_process(w: &mut Writer, event: &ProcessEvent) -> &'static str {
    match event {
        ProcessEvent::Running { process, pid } => w.u8(0).u64(process.0).u32(*pid),
        ProcessEvent::NotStarted { process, errno } => w.u8(1).u64(process.0).i32(*errno),
        ProcessEvent::Exited { process, code } => w.u8(2).u64(process.0).i32(*code),
        ProcessEvent::Signalled { process, signal, dumped } => {
            w.u8(3).u64(process.0).i32(*signal).u8((*dumped).into())
        }
        ProcessEvent::Gone { process } => w.u8(4).u64(process.0),
        ProcessEvent::Found { process, pids } => {
            w.u8(5).u64(process.0).u32(u32::try_from(pids.len()).unwrap_or(u32::MAX));
            pids.iter().fold(w, |w, pid| w.u32(*pid))
        }
        ProcessEvent::Panic => w.u8(6),
    };
    "process"
}

fn put_unit(w: &mut Writer, id: UnitId, answer: &UnitAnswer) -> &'static str {
    w.u64(id.0);
    match answer {
        UnitAnswer::State(state) => {
            let UnitState { load, active, kind, has_job, description, remains } = state;
            let reply_type = match remains {
                None => 0,
                Some(UnitRemains::Processes) => 8,
                Some(UnitRemains::FailedStop) => 9,
                Some(UnitRemains::StoppingPart) => 10,
            };
            w.u8(reply_type)
                .text(load)
                .text(active)
                .text(kind)
                .u8((*has_job).into())
                .text(description)
        }
        UnitAnswer::Accepted => w.u8(1),
        UnitAnswer::Refused(UnitError::Unreachable(why)) => w.u8(2).text(why),
        UnitAnswer::Refused(UnitError::Timeout) => w.u8(3),
        UnitAnswer::Refused(UnitError::NoSuchUnit(why)) => w.u8(4).text(why),
        UnitAnswer::Refused(UnitError::Other(why)) => w.u8(5).text(why),
        UnitAnswer::Refused(UnitError::InvalidName(why)) => w.u8(6).text(why),
        UnitAnswer::Refused(UnitError::MissingDependency(why)) => w.u8(7).text(why),
    };
    "unit"
}

fn put_counters(w: &mut Writer, counters: &[(String, u64)]) -> &'static str {
    w.u32(u32::try_from(counters.len()).unwrap_or(u32::MAX));
    for (name, count) in counters {
        w.text(name).u64(*count);
    }
    "counters"
}

fn put_credentials(w: &mut Writer, peer: Credentials) {
    w.u32(peer.pid).u32(peer.uid).u32(peer.gid);
}

fn put_child_event(w: &mut Writer, event: &ChildEvent) {
    match event {
        ChildEvent::SpawnFailed { errno, found } => w.u8(0).i32(*errno).u8(u8::from(*found)),
        ChildEvent::Exited { code, output } => put_child_output(w.u8(1).i32(*code), output),
        ChildEvent::Signalled { signal, output } => put_child_output(w.u8(2).i32(*signal), output),
        ChildEvent::TimedOut { output } => put_child_output(w.u8(3), output),
        ChildEvent::NoSecret { why } => w.u8(4).blob(why.as_bytes()),
    };
}

fn put_child_output<'a>(w: &'a mut Writer, output: &ChildOutput) -> &'a mut Writer {
    w.u32(output.pid).blob(&output.stdout).blob(&output.stderr)
}

/// Like [`restore`], for a core that has no jobs and cannot use an elided input.
///
/// # Errors
/// The payload was elided, or the record is malformed or of an unknown kind.
pub fn restore_without_jobs(
    kind: &str,
    body: &[u8],
    elided: Option<Elided>,
) -> Result<Input<NoJob>, RecordError> {
    if elided.is_some() {
        return Err(RecordError::Elided);
    }
    restore(kind, body, |_| Err(RecordError::UnknownKind("outcome of a job".into())))
}

/// Decodes what [`record`] has encoded. `outcome` decodes the result of a job.
pub fn restore<R>(
    kind: &str,
    body: &[u8],
    outcome: impl FnOnce(&[u8]) -> Result<R, RecordError>,
) -> Result<Input<R>, RecordError> {
    let mut r = Reader::new(body);
    let input = match kind {
        "datagram" => Input::Datagram {
            link: Link(r.u8("a link")?),
            from: read_address(&mut r)?,
            bytes: r.blob(MAX_FIELD, "a datagram")?.to_vec(),
        },
        "accepted" => Input::Accepted {
            conn: Conn(r.u64("a connection")?),
            service: r.text(MAX_FIELD, "a service")?.to_string(),
            peer: read_credentials(&mut r)?,
        },
        "connected" => {
            Input::Connected { conn: Conn(r.u64("a connection")?), peer: read_credentials(&mut r)? }
        }
        "frame" => Input::Frame { conn: Conn(r.u64("a connection")?), frame: read_frame(&mut r)? },
        "closed" => Input::Closed { conn: Conn(r.u64("a connection")?), why: read_text(&mut r)? },
        "blocked" => Input::Blocked(Conn(r.u64("a connection")?)),
        "writable" => Input::Writable(Conn(r.u64("a connection")?)),
        "child" => {
            Input::Child { child: Child(r.u64("a child")?), event: read_child_event(&mut r)? }
        }
        "persisted" => Input::Persisted(PersistId(r.u64("a request")?)),
        "persist-failed" => Input::PersistFailed {
            id: PersistId(r.u64("a request")?),
            errno: r.i32("an error number")?,
        },
        "files-done" => {
            let id = FilesId(r.u64("a file request ID")?);
            let count = r.u32("a number of answers")?;
            let found = (0..count).map(|_| read_step_result(&mut r)).collect::<Result<_, _>>()?;
            Input::FilesDone { id, outcome: Ok(found) }
        }
        "files-failed" => {
            let id = FilesId(r.u64("a file request ID")?);
            Input::FilesDone { id, outcome: Err(read_files_failed(&mut r)?) }
        }
        "job-done" => Input::JobDone {
            id: JobId(r.u64("a job")?),
            outcome: outcome(r.blob(MAX_FIELD, "an outcome")?)?,
        },
        "job-failed" => Input::JobFailed { id: JobId(r.u64("a job")?), why: read_text(&mut r)? },
        "paused" => Input::Paused { ms: r.u64("milliseconds")? },
        "config-read" => Input::ConfigRead(Ok(r.blob(MAX_FIELD, "a configuration")?.to_vec())),
        "config-not-read" => Input::ConfigRead(Err(read_text(&mut r)?)),
        "counters" => Input::Counters(read_counters(&mut r)?),
        "named" => {
            Input::ClientName { conn: Conn(r.u64("a connection")?), process: read_text(&mut r)? }
        }
        "machine" => Input::LoadRead(MachineLoad {
            load_15min_hundredths: r.u32("a load")?,
            memory_used_percent: r.u32("used memory")?,
        }),
        "unit" => Input::Unit { id: UnitId(r.u64("a call")?), answer: read_unit_answer(&mut r)? },
        "process" => Input::Process(read_process(&mut r)?),
        "links" => Input::LinkState { up: r.u8("a flag")? != 0, why: read_text(&mut r)? },
        "refused" => Input::PortUnreachable(read_address(&mut r)?),
        "reload" => Input::Reload,
        "stop" => Input::Stop,
        other => read_stream_input(other, &mut r)?,
    };
    r.end()?;
    Ok(input)
}

fn read_stream_input<R>(kind: &str, r: &mut Reader<'_>) -> Result<Input<R>, RecordError> {
    Ok(match kind {
        "dialed" => Input::Dialed { conn: Conn(r.u64("a connection")?) },
        "dial-failed" => Input::DialFailed {
            conn: Conn(r.u64("a connection")?),
            error: match r.u8("a dial error")? {
                0 => DialError::Key,
                1 => DialError::Rejected,
                2 => DialError::Unreachable,
                _ => return Err(r.refuse("a dial error from 0 to 2").into()),
            },
            why: read_text(r)?,
        },
        "listening" => Input::Listening(ListenerId(r.u32("a listener")?)),
        "listen-failed" => {
            Input::ListenFailed { id: ListenerId(r.u32("a listener")?), why: read_text(r)? }
        }
        "incoming" => Input::Incoming {
            conn: Conn(r.u64("a connection")?),
            listener: ListenerId(r.u32("a listener")?),
            address: read_text(r)?,
        },
        other => return Err(RecordError::UnknownKind(other.to_string())),
    })
}

fn read_process(r: &mut Reader<'_>) -> Result<ProcessEvent, Malformed> {
    let kind = r.u8("an event of a process")?;
    if kind == 6 {
        return Ok(ProcessEvent::Panic);
    }
    let process = ProcessId(r.u64("a process")?);
    Ok(match kind {
        0 => ProcessEvent::Running { process, pid: r.u32("a pid")? },
        1 => ProcessEvent::NotStarted { process, errno: r.i32("an error number")? },
        2 => ProcessEvent::Exited { process, code: r.i32("a status")? },
        3 => ProcessEvent::Signalled {
            process,
            signal: r.i32("a signal")?,
            dumped: r.u8("a flag")? != 0,
        },
        4 => ProcessEvent::Gone { process },
        5 => {
            let count = r.u32("a number of processes")?;
            let pids = (0..count).map(|_| r.u32("a pid")).collect::<Result<_, _>>()?;
            ProcessEvent::Found { process, pids }
        }
        _ => return Err(r.refuse("an event of a process, 0 to 6")),
    })
}

fn read_unit_answer(r: &mut Reader<'_>) -> Result<UnitAnswer, Malformed> {
    Ok(match r.u8("a unit reply type")? {
        0 => read_unit_state(r, None)?,
        1 => UnitAnswer::Accepted,
        2 => UnitAnswer::Refused(UnitError::Unreachable(read_text(r)?)),
        3 => UnitAnswer::Refused(UnitError::Timeout),
        4 => UnitAnswer::Refused(UnitError::NoSuchUnit(read_text(r)?)),
        5 => UnitAnswer::Refused(UnitError::Other(read_text(r)?)),
        6 => UnitAnswer::Refused(UnitError::InvalidName(read_text(r)?)),
        7 => UnitAnswer::Refused(UnitError::MissingDependency(read_text(r)?)),
        8 => read_unit_state(r, Some(UnitRemains::Processes))?,
        9 => read_unit_state(r, Some(UnitRemains::FailedStop))?,
        10 => read_unit_state(r, Some(UnitRemains::StoppingPart))?,
        _ => return Err(r.refuse("a unit reply type from 0 to 10")),
    })
}

fn read_unit_state(
    r: &mut Reader<'_>,
    remains: Option<UnitRemains>,
) -> Result<UnitAnswer, Malformed> {
    Ok(UnitAnswer::State(UnitState {
        load: read_text(r)?,
        active: read_text(r)?,
        kind: read_text(r)?,
        has_job: r.u8("a flag")? != 0,
        description: read_text(r)?,
        remains,
    }))
}

fn read_counters(r: &mut Reader<'_>) -> Result<Vec<(String, u64)>, Malformed> {
    let count = r.u32("a number of counters")?;
    (0..count).map(|_| Ok((read_text(r)?, r.u64("a count")?))).collect()
}

fn read_text(r: &mut Reader<'_>) -> Result<String, Malformed> {
    Ok(r.text(MAX_FIELD, "a reason")?.to_string())
}

fn read_address(r: &mut Reader<'_>) -> Result<SocketAddr, Malformed> {
    let family = r.u8("an address family")?;
    let ip = match family {
        4 => {
            let mut octets = [0; 4];
            octets.copy_from_slice(r.take(4, "an IPv4 address")?);
            IpAddr::V4(Ipv4Addr::from(octets))
        }
        6 => {
            let mut octets = [0; 16];
            octets.copy_from_slice(r.take(16, "an IPv6 address")?);
            IpAddr::V6(Ipv6Addr::from(octets))
        }
        _ => return Err(r.refuse("address family 4 or 6")),
    };
    Ok(SocketAddr::new(ip, r.u16("a port")?))
}

fn read_step_result(r: &mut Reader<'_>) -> Result<FileStepResult, Malformed> {
    Ok(match r.u8("a file result type")? {
        0 => FileStepResult::Content(None),
        1 => FileStepResult::Content(Some(r.blob(MAX_FILE, "a file's content")?.to_vec())),
        2 => {
            let count = r.u32("a number of files")?;
            let files = (0..count).map(|_| read_file_entry(r)).collect::<Result<_, _>>()?;
            FileStepResult::Listed(files)
        }
        _ => return Err(r.refuse("no content, content or a listing")),
    })
}

fn read_file_entry(r: &mut Reader<'_>) -> Result<FileEntry, Malformed> {
    Ok(FileEntry {
        name: r.text(MAX_FIELD, "a file's name")?.to_string(),
        len: r.u64("a length")?,
        ctime_ns: r.i64("a time")?,
        usable: r.u8("a flag")? != 0,
    })
}

fn read_files_failed(r: &mut Reader<'_>) -> Result<FilesFailed, Malformed> {
    let step = r.u32("a step")?;
    let error = match r.i32("an error number")? {
        0 => FileError::Changed,
        errno => FileError::System(errno),
    };
    Ok(FilesFailed { step, error })
}

fn read_credentials(r: &mut Reader<'_>) -> Result<Credentials, Malformed> {
    Ok(Credentials { pid: r.u32("a pid")?, uid: r.u32("a uid")?, gid: r.u32("a gid")? })
}

fn read_frame(r: &mut Reader<'_>) -> Result<Frame, Malformed> {
    let channel = match r.u8("a channel")? {
        0 => Channel::Request,
        1 => Channel::Response,
        2 => Channel::Event,
        _ => return Err(r.refuse("channel 0, 1 or 2")),
    };
    Ok(Frame {
        channel,
        id: r.i32("a message id")?,
        error: r.i32("an error")?,
        body: r.blob(MAX_FIELD, "a body")?.to_vec(),
    })
}

fn read_child_event(r: &mut Reader<'_>) -> Result<ChildEvent, Malformed> {
    Ok(match r.u8("a child's event")? {
        0 => ChildEvent::SpawnFailed {
            errno: r.i32("an error number")?,
            found: r.u8("a flag")? != 0,
        },
        1 => ChildEvent::Exited { code: r.i32("an exit status")?, output: read_child_output(r)? },
        2 => ChildEvent::Signalled { signal: r.i32("a signal")?, output: read_child_output(r)? },
        3 => ChildEvent::TimedOut { output: read_child_output(r)? },
        4 => ChildEvent::NoSecret { why: read_text(r)? },
        _ => return Err(r.refuse("a child's event from 0 to 4")),
    })
}

fn read_child_output(r: &mut Reader<'_>) -> Result<ChildOutput, Malformed> {
    Ok(ChildOutput {
        pid: r.u32("a process")?,
        stdout: r.blob(MAX_FIELD, "an output")?.to_vec(),
        stderr: r.blob(MAX_FIELD, "an output")?.to_vec(),
    })
}

#[cfg(test)]
mod tests;
