//! One program, started, waited for, and killed with all that it started when its
//! time is up.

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
use sansio::edge::{ChildEvent, Said};

/// What is kept of each output.
const OUTPUT_MAX: usize = 10 << 20;
const EINVAL: i32 = 22;
const ENOEXEC: i32 = 8;
const SHELL: &str = "/bin/sh";

/// What is to be run.
#[derive(Clone, Debug)]
pub struct Run {
    /// Path of the program.
    pub program: String,
    /// Arguments after its name.
    pub args: Vec<String>,
    /// The whole environment.
    pub env: Vec<(String, String)>,
    /// What it reads; at most what a pipe holds, 64 KiB.
    pub input: String,
    /// When it is killed.
    pub timeout: Duration,
}

/// Runs a program in a process group of its own and waits for its end; what it
/// started and left running goes on. Its output is what was written until then.
pub fn run(asked: &Run) -> ChildEvent {
    match supervise(asked) {
        Ok(event) => event,
        // A script without a first line is the shell's, as `execvp` has it.
        Err(error) if error.raw_os_error() == Some(ENOEXEC) && asked.program != SHELL => {
            let mut args = vec![asked.program.clone()];
            args.extend_from_slice(&asked.args);
            run(&Run { program: SHELL.to_owned(), args, ..asked.clone() })
        }
        Err(error) => ChildEvent::SpawnFailed {
            errno: error.raw_os_error().unwrap_or(EINVAL),
            found: Path::new(&asked.program).exists(),
        },
    }
}

fn supervise(asked: &Run) -> io::Result<ChildEvent> {
    let (out, out_writer) = io::pipe()?;
    let (err, err_writer) = io::pipe()?;
    // Nobody writes to this one: it ends when the thread that waits has ended.
    let (end, end_writer) = io::pipe()?;
    let input = if asked.input.is_empty() { Stdio::null() } else { pipe_with(&asked.input)? };
    let mut command = Command::new(&asked.program);
    command.args(&asked.args).env_clear().envs(asked.env.iter().map(|(name, value)| (name, value)));
    command.stdin(input).stdout(out_writer).stderr(err_writer).process_group(0);
    let mut child = command.spawn()?;
    drop(command); // Holds the other ends of the pipes.
    let pid = child.id();
    let waiter = std::thread::spawn(move || {
        let status = child.wait();
        drop(end_writer);
        status
    });
    let mut outputs = [Output::new(out)?, Output::new(err)?];
    let in_time = watch(&mut outputs, &end, Instant::now().checked_add(asked.timeout))?;
    if !in_time {
        let group = Pid::from_raw(i32::try_from(pid).unwrap_or(i32::MAX));
        let _ = killpg(group, Signal::SIGKILL);
    }
    let status = waiter.join().map_err(|_| io::Error::from(ErrorKind::Other))??;
    outputs.iter_mut().for_each(Output::read);
    let [stdout, stderr] = outputs.map(|output| output.bytes);
    let said = Said { pid, stdout, stderr };
    Ok(if in_time { ended(status, said) } else { ChildEvent::TimedOut { said } })
}

/// A pipe with this in it, and nothing behind.
fn pipe_with(text: &str) -> io::Result<Stdio> {
    let (reader, mut writer) = io::pipe()?;
    let held = text.len().min(65_536);
    writer.write_all(&text.as_bytes()[..held])?;
    Ok(reader.into())
}

fn ended(status: ExitStatus, said: Said) -> ChildEvent {
    match (status.code(), status.signal()) {
        (Some(code), _) => ChildEvent::Exited { code, said },
        (None, signal) => ChildEvent::Signalled { signal: signal.unwrap_or_default(), said },
    }
}

/// Reads outputs until the end; false: the time came first. None: it never comes.
fn watch(outputs: &mut [Output; 2], end: &PipeReader, at: Option<Instant>) -> io::Result<bool> {
    loop {
        let left = at.map(|at| at.saturating_duration_since(Instant::now()));
        if left == Some(Duration::ZERO) {
            return Ok(false);
        }
        let mut fds = vec![PollFd::new(end.as_fd(), PollFlags::POLLIN)];
        let open = outputs.iter().filter(|output| !output.is_over);
        fds.extend(open.map(|output| PollFd::new(output.pipe.as_fd(), PollFlags::POLLIN)));
        // A second at most: a longer time need not fit into what poll takes.
        let step = left.unwrap_or(Duration::MAX).min(Duration::from_secs(1));
        let step = PollTimeout::try_from(step.as_millis() + 1).unwrap_or(PollTimeout::ZERO);
        match poll(&mut fds, step) {
            Ok(_) | Err(nix::errno::Errno::EINTR) => {}
            Err(errno) => return Err(errno.into()),
        }
        let has_ended = fds[0].revents().is_some_and(|events| !events.is_empty());
        outputs.iter_mut().for_each(Output::read);
        if has_ended {
            return Ok(true);
        }
    }
}

/// One output, read without waiting.
struct Output {
    pipe: PipeReader,
    bytes: Vec<u8>,
    is_over: bool,
}

impl Output {
    fn new(pipe: PipeReader) -> io::Result<Self> {
        fcntl(pipe.as_fd(), FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        Ok(Self { pipe, bytes: Vec::new(), is_over: false })
    }

    /// Takes what is there; what is too much is read and dropped.
    fn read(&mut self) {
        let mut buffer = [0; 65_536];
        // Somebody who goes on writing does not keep the others waiting.
        for _ in 0..256 {
            if self.is_over {
                return;
            }
            match self.pipe.read(&mut buffer) {
                Ok(0) => self.is_over = true,
                Ok(count) => {
                    let room = OUTPUT_MAX.saturating_sub(self.bytes.len());
                    self.bytes.extend_from_slice(&buffer[..count.min(room)]);
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                Err(_) => self.is_over = true,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, timeout: Duration) -> ChildEvent {
        run(&Run {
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
        let ChildEvent::Exited { code, said } = event else { panic!("{event:?}") };
        assert_eq!((code, &*said.stdout, &*said.stderr), (7, &b"in\nb\n"[..], &b"err\n"[..]));
        let event = shell("kill -9 $$", LONG);
        assert!(matches!(event, ChildEvent::Signalled { signal: 9, .. }), "{event:?}");
    }

    #[test]
    fn what_takes_too_long_is_killed_with_its_children() {
        let begun = Instant::now();
        let event =
            shell("echo early; trap '' TERM; sleep 300 & sleep 300", Duration::from_secs(3));
        let ChildEvent::TimedOut { said } = event else { panic!("{event:?}") };
        assert_eq!(said.stdout, b"early\n");
        assert!(begun.elapsed() < LONG);
        let group = Pid::from_raw(i32::try_from(said.pid).expect("small"));
        let end = Instant::now() + LONG;
        while killpg(group, None).is_ok() && Instant::now() < end {
            std::thread::sleep(Duration::from_millis(5));
        }
        assert!(killpg(group, None).is_err(), "something of it goes on");
    }

    #[test]
    fn a_service_that_holds_the_outputs_is_not_waited_for() {
        let begun = Instant::now();
        let event = shell("sleep 20 & echo $!", LONG);
        let ChildEvent::Exited { code: 0, said } = event else { panic!("{event:?}") };
        assert!(begun.elapsed() < Duration::from_secs(15));
        let pid: i32 = String::from_utf8_lossy(&said.stdout).trim().parse().expect("a number");
        nix::sys::signal::kill(Pid::from_raw(pid), Signal::SIGKILL).expect("it goes on");
    }

    #[test]
    fn much_output_is_taken_and_cut() {
        let event = shell("head -c 12000000 /dev/zero; head -c 300000 /dev/zero >&2", LONG);
        let ChildEvent::Exited { code: 0, said } = event else { panic!("not ended") };
        assert_eq!((said.stdout.len(), said.stderr.len()), (OUTPUT_MAX, 300_000));
    }

    #[test]
    fn what_cannot_be_run_says_why() {
        let run_of = |program: &str| {
            let (args, env, input) = (Vec::new(), Vec::new(), String::new());
            run(&Run { program: program.to_owned(), args, env, input, timeout: LONG })
        };
        assert_eq!(run_of("/nowhere/x"), ChildEvent::SpawnFailed { errno: 2, found: false });
        assert_eq!(run_of("/etc/passwd"), ChildEvent::SpawnFailed { errno: 13, found: true });
    }
}
