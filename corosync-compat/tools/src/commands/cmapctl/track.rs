//! Prints the changes of tracked keys until the user enters `q`.

use std::io::{self, BufRead};
use std::os::fd::AsFd;
use std::time::Duration;

use corosync_client::{Change, Cmap, CsError, Track};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::render::{self, Style};
use crate::output::{Exit, eprint, fail, flush, print};

/// After a hangup, the connection reports its error within this time.
const HANGUP_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) fn track(
    style: Style,
    cmap: &mut Cmap,
    track: Track,
    keys: &[Vec<u8>],
) -> Result<(), Exit> {
    for key in keys {
        cmap.track(key, track)
            .map_err(|e| fail(format!("Failed to add tracking function. Error {e}\n")))?;
    }
    print("Type \"q\" to finish\n");
    let mut input_is_open = true;
    loop {
        // Show each change at once, even if stdout is a pipe.
        if flush().is_err() {
            return Ok(());
        }
        let (service, input) = wait(cmap, input_is_open);
        let quits = input.contains(PollFlags::POLLIN) && wants_to_quit();
        if !input.is_empty() && !input.contains(PollFlags::POLLIN) {
            input_is_open = false;
        }
        // Print the changes that have arrived, even if the user has just quit.
        if !service.is_empty()
            && let Err(e) = print_changes(style, cmap, service)
        {
            eprint(format!("Dispatch error {e}\n"));
            return Ok(());
        }
        if quits {
            return Ok(());
        }
    }
}

/// Waits, and returns the poll events of the connection and of stdin.
fn wait(cmap: &Cmap, with_input: bool) -> (PollFlags, PollFlags) {
    let stdin = io::stdin();
    let mut fds =
        [PollFd::new(cmap.fd(), PollFlags::POLLIN), PollFd::new(stdin.as_fd(), PollFlags::POLLIN)];
    let watched = if with_input { &mut fds[..] } else { &mut fds[..1] };
    // An interrupted poll returns no events.
    let _ = poll(watched, PollTimeout::NONE);
    let flags = |at: usize| match watched.get(at).and_then(PollFd::revents) {
        Some(flags) => flags,
        None => PollFlags::empty(),
    };
    (flags(0), flags(1))
}

/// Reads from stdin, and returns whether the user has entered `q` or the input has ended.
fn wants_to_quit() -> bool {
    let mut stdin = io::stdin().lock();
    let Ok(typed) = stdin.fill_buf().map(<[u8]>::to_vec) else { return true };
    stdin.consume(typed.len());
    typed.is_empty() || typed.split(|b| *b == b'\n').any(|line| line.first() == Some(&b'q'))
}

fn print_changes(style: Style, cmap: &mut Cmap, events: PollFlags) -> Result<(), CsError> {
    while let Some(change) = cmap.next_change(Some(Duration::ZERO))? {
        let (label, key, value) = match change {
            Change::Created(key, value) => ("create> ", key, value),
            Change::Deleted(key, value) => ("delete> ", key, value),
            Change::Modified(key, value) => ("modify> ", key, value),
        };
        print(label);
        print(render::line(style, &key, &value));
    }
    if events.intersects(PollFlags::POLLHUP | PollFlags::POLLERR) {
        cmap.next_change(Some(HANGUP_TIMEOUT))?;
    }
    Ok(())
}
