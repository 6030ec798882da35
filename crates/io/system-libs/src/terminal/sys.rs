//! Wrappers for `tcgetattr`, `tcsetattr` and `TIOCGWINSZ`. The calls are unsafe because they access
//! structures through pointers. No pointer is kept after a call.
#![allow(unsafe_code, reason = "termios and ioctl have no safe form in the libraries used here")]

use std::io;
use std::mem::MaybeUninit;

/// A terminal's `termios` settings.
#[derive(Clone, Copy)]
pub(crate) struct Mode(libc::termios);

impl std::fmt::Debug for Mode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Mode({:#x})", self.0.c_lflag)
    }
}

impl Mode {
    /// This mode without line buffering and echo. Keys such as Ctrl-C still send signals.
    pub(crate) fn cbreak(mut self) -> Self {
        self.0.c_lflag &= !(libc::ICANON | libc::ECHO);
        self.0.c_cc[libc::VMIN] = 1;
        self.0.c_cc[libc::VTIME] = 0;
        self
    }

    /// This mode without echo.
    pub(crate) fn without_echo(mut self) -> Self {
        self.0.c_lflag &= !libc::ECHO;
        self
    }
}

/// The mode of standard input's terminal.
pub(crate) fn mode() -> io::Result<Mode> {
    let mut mode = MaybeUninit::<libc::termios>::uninit();
    // SAFETY: the pointer is to a structure of the right type, which outlives the call.
    let result = unsafe { libc::tcgetattr(libc::STDIN_FILENO, mode.as_mut_ptr()) };
    if result != 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the call succeeded, so it has filled the structure.
    Ok(Mode(unsafe { mode.assume_init() }))
}

/// Sets the mode of standard input's terminal.
pub(crate) fn set_mode(mode: &Mode) -> io::Result<()> {
    // SAFETY: the pointer is to a fully initialized structure, which outlives the call.
    let result = unsafe { libc::tcsetattr(libc::STDIN_FILENO, libc::TCSANOW, &raw const mode.0) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Columns and rows of standard output's terminal.
pub(crate) fn size() -> Option<(usize, usize)> {
    let mut size = libc::winsize { ws_row: 0, ws_col: 0, ws_xpixel: 0, ws_ypixel: 0 };
    // SAFETY: this request fills in a `winsize`, and the pointer is to one.
    let result = unsafe { libc::ioctl(libc::STDOUT_FILENO, libc::TIOCGWINSZ, &raw mut size) };
    (result == 0 && size.ws_col > 0 && size.ws_row > 0)
        .then(|| (usize::from(size.ws_col), usize::from(size.ws_row)))
}
