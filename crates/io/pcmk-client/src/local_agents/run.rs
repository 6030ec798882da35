//! Runs a program and waits for it. On a timeout, its whole process group is killed.

use std::io::{self, ErrorKind, PipeReader, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use sansio::edge::{ChildEvent, ChildOutput};

/// How much of standard output and of standard error is kept.
const MAX_OUTPUT_BYTES: usize = 10 << 20;
const EINVAL: i32 = 22;
const ENOEXEC: i32 = 8;
const SHELL: &str = "/bin/sh";

/// A program to run, with its arguments, environment and input.
#[derive(Clone, Debug)]
pub struct ProgramInvocation {
    /// The path of the program.
    pub program: String,
    /// The arguments, without the program's name.
    pub args: Vec<String>,
    /// The complete environment. Nothing is inherited from this process.
    pub env: Vec<(String, String)>,
    /// The standard input. It is cut off at 64 KiB, the capacity of a pipe.
    pub input: String,
    /// How long the program may run before it is killed.
    pub timeout: Duration,
}

/// Runs a program in its own process group, and waits for it to exit.
///
/// Processes that it leaves behind, such as a service that an agent has started, keep running. The
/// result has the output that was written until the program exited.
pub fn run(invocation: &ProgramInvocation) -> ChildEvent {
    match spawn_and_wait(invocation) {
        Ok(event) => event,
        // Like `execvp`, pass a script without a `#!` line to the shell.
        Err(error) if error.raw_os_error() == Some(ENOEXEC) && invocation.program != SHELL => {
            let mut args = vec![invocation.program.clone()];
            args.extend_from_slice(&invocation.args);
            run(&ProgramInvocation { program: SHELL.to_owned(), args, ..invocation.clone() })
        }
        Err(error) => ChildEvent::SpawnFailed {
            errno: error.raw_os_error().unwrap_or(EINVAL),
            found: Path::new(&invocation.program).exists(),
        },
    }
}

fn spawn_and_wait(invocation: &ProgramInvocation) -> io::Result<ChildEvent> {
    let (out, out_writer) = io::pipe()?;
    let (err, err_writer) = io::pipe()?;
    // Nothing is written to this pipe. The waiting thread closes it when the child has exited, so
    // that `poll` can wait for the exit and the output together.
    let (exit_pipe, exit_writer) = io::pipe()?;
    let input =
        if invocation.input.is_empty() { Stdio::null() } else { input_pipe(&invocation.input)? };
    let mut command = Command::new(&invocation.program);
    command
        .args(&invocation.args)
        .env_clear()
        .envs(invocation.env.iter().map(|(name, value)| (name, value)));
    command.stdin(input).stdout(out_writer).stderr(err_writer).process_group(0);
    let mut child = command.spawn()?;
    drop(command); // This closes the write ends of the output pipes in this process.
    let pid = child.id();
    let waiter = std::thread::spawn(move || {
        let status = child.wait();
        drop(exit_writer);
        status
    });
    let mut outputs = [OutputPipe::new(out)?, OutputPipe::new(err)?];
    let exited_in_time =
        read_until_exit(&mut outputs, &exit_pipe, Instant::now().checked_add(invocation.timeout))?;
    if !exited_in_time {
        let group = Pid::from_raw(i32::try_from(pid).unwrap_or(i32::MAX));
        let _ = killpg(group, Signal::SIGKILL);
    }
    let status = waiter.join().map_err(|_| io::Error::from(ErrorKind::Other))??;
    outputs.iter_mut().for_each(OutputPipe::read_available);
    let [stdout, stderr] = outputs.map(|output| output.bytes);
    let output = ChildOutput { pid, stdout, stderr };
    Ok(if exited_in_time { exit_event(status, output) } else { ChildEvent::TimedOut { output } })
}

/// A pipe that yields `text` and then the end of file. The text is limited to the pipe's capacity,
/// because it is written before the reader starts.
fn input_pipe(text: &str) -> io::Result<Stdio> {
    let (reader, mut writer) = io::pipe()?;
    let len = text.len().min(65_536);
    writer.write_all(&text.as_bytes()[..len])?;
    Ok(reader.into())
}

fn exit_event(status: ExitStatus, output: ChildOutput) -> ChildEvent {
    match (status.code(), status.signal()) {
        (Some(code), _) => ChildEvent::Exited { code, output },
        (None, signal) => ChildEvent::Signalled { signal: signal.unwrap_or_default(), output },
    }
}

/// Reads the outputs until the child has exited. Returns false if the deadline passes first.
fn read_until_exit(
    outputs: &mut [OutputPipe; 2],
    exit_pipe: &PipeReader,
    deadline: Option<Instant>,
) -> io::Result<bool> {
    loop {
        let remaining = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        if remaining == Some(Duration::ZERO) {
            return Ok(false);
        }
        let mut fds = vec![PollFd::new(exit_pipe.as_fd(), PollFlags::POLLIN)];
        let open = outputs.iter().filter(|output| !output.is_closed);
        fds.extend(open.map(|output| PollFd::new(output.pipe.as_fd(), PollFlags::POLLIN)));
        // Wait for at most a second at a time, because a longer timeout may not fit `poll`'s
        // argument.
        let step = remaining.unwrap_or(Duration::MAX).min(Duration::from_secs(1));
        let step = PollTimeout::try_from(step.as_millis() + 1).unwrap_or(PollTimeout::ZERO);
        match poll(&mut fds, step) {
            Ok(_) | Err(nix::errno::Errno::EINTR) => {}
            Err(errno) => return Err(errno.into()),
        }
        let has_exited = fds[0].revents().is_some_and(|events| !events.is_empty());
        outputs.iter_mut().for_each(OutputPipe::read_available);
        if has_exited {
            return Ok(true);
        }
    }
}

/// The child's standard output or standard error, which is read without blocking.
struct OutputPipe {
    pipe: PipeReader,
    bytes: Vec<u8>,
    is_closed: bool,
}

impl OutputPipe {
    fn new(pipe: PipeReader) -> io::Result<Self> {
        fcntl(pipe.as_fd(), FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        Ok(Self { pipe, bytes: Vec::new(), is_closed: false })
    }

    /// Reads what is available. Data beyond the limit is read and discarded.
    fn read_available(&mut self) {
        let mut buffer = [0; 65_536];
        // Cap the reads so that a busy pipe cannot starve the other pipe and the timeout.
        for _ in 0..256 {
            if self.is_closed {
                return;
            }
            match self.pipe.read(&mut buffer) {
                Ok(0) => self.is_closed = true,
                Ok(count) => {
                    let remaining = MAX_OUTPUT_BYTES.saturating_sub(self.bytes.len());
                    self.bytes.extend_from_slice(&buffer[..count.min(remaining)]);
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                Err(_) => self.is_closed = true,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, timeout: Duration) -> ChildEvent {
        run(&ProgramInvocation {
            program: "/bin/sh".to_owned(),
            args: vec!["-c".to_owned(), script.to_owned()],
            env: vec![("A".to_owned(), "b".to_owned())],
            input: "in\n".to_owned(),
            timeout,
        })
    }

    const LONG: Duration = Duration::from_secs(60);

    #[test]
    fn both_outputs_and_the_status() {
        let event = shell("cat; echo $A; echo err >&2; exit 7", LONG);
        let ChildEvent::Exited { code, output } = event else { panic!("{event:?}") };
        assert_eq!((code, &*output.stdout, &*output.stderr), (7, &b"in\nb\n"[..], &b"err\n"[..]));
        let event = shell("kill -9 $$", LONG);
        assert!(matches!(event, ChildEvent::Signalled { signal: 9, .. }), "{event:?}");
    }

    #[test]
    fn what_takes_too_long_is_killed_with_its_children() {
        let began = Instant::now();
        let event =
            shell("echo early; trap '' TERM; sleep 300 & sleep 300", Duration::from_secs(3));
        let ChildEvent::TimedOut { output } = event else { panic!("{event:?}") };
        assert_eq!(output.stdout, b"early\n");
        assert!(began.elapsed() < LONG);
        let group = Pid::from_raw(i32::try_from(output.pid).expect("small"));
        let deadline = Instant::now() + LONG;
        while killpg(group, None).is_ok() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(5));
        }
        assert!(killpg(group, None).is_err(), "something of it goes on");
    }

    #[test]
    fn a_service_that_holds_the_outputs_is_not_waited_for() {
        let began = Instant::now();
        let event = shell("sleep 20 & echo $!", LONG);
        let ChildEvent::Exited { code: 0, output } = event else { panic!("{event:?}") };
        assert!(began.elapsed() < Duration::from_secs(15));
        let pid: i32 = String::from_utf8_lossy(&output.stdout).trim().parse().expect("a number");
        nix::sys::signal::kill(Pid::from_raw(pid), Signal::SIGKILL).expect("it goes on");
    }

    #[test]
    fn much_output_is_taken_and_cut() {
        let event = shell("head -c 12000000 /dev/zero; head -c 300000 /dev/zero >&2", LONG);
        let ChildEvent::Exited { code: 0, output } = event else { panic!("not ended") };
        assert_eq!((output.stdout.len(), output.stderr.len()), (MAX_OUTPUT_BYTES, 300_000));
    }

    #[test]
    fn what_cannot_be_run_says_why() {
        let run_of = |program: &str| {
            let (args, env, input) = (Vec::new(), Vec::new(), String::new());
            run(&ProgramInvocation { program: program.to_owned(), args, env, input, timeout: LONG })
        };
        assert_eq!(run_of("/nowhere/x"), ChildEvent::SpawnFailed { errno: 2, found: false });
        assert_eq!(run_of("/etc/passwd"), ChildEvent::SpawnFailed { errno: 13, found: true });
    }
}
