//! Buffered output, and the exit status.

use std::io::{self, Write};
use std::sync::Mutex;

use corosync_client::CsError;

/// A command's exit status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    Success,
    Failure,
    /// The command succeeded, and the node is not quorate.
    NotQuorate,
    /// The daemon returned this error, whose number becomes the status.
    Service(CsError),
    /// A failure with a status of its own, as in `corosync-keygen`.
    Step(u8),
}

impl Exit {
    pub fn code(self) -> u8 {
        match self {
            Self::Success => 0,
            Self::Failure => 1,
            Self::NotQuorate => 2,
            Self::Service(error) => u8::try_from(error.code() & 0xff).unwrap_or(1),
            Self::Step(code) => code,
        }
    }

    pub fn from_success(success: bool) -> Self {
        if success { Self::Success } else { Self::Failure }
    }
}

/// The output since the last [`flush`]. It is written at exit, or before a command waits.
static PENDING: Mutex<Vec<u8>> = Mutex::new(Vec::new());

/// Appends to the buffer for stdout.
pub(crate) fn print(bytes: impl AsRef<[u8]>) {
    let mut pending = PENDING.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    pending.extend_from_slice(bytes.as_ref());
}

/// Prints to stderr, after flushing stdout so that the two stay in order.
pub(crate) fn eprint(text: impl AsRef<[u8]>) {
    // There is no way to report that stdout or stderr is closed.
    let _ = flush();
    let _ = io::stderr().write_all(text.as_ref());
}

/// Prints an error message, and returns the status with which to exit.
pub(crate) fn fail(text: impl AsRef<[u8]>) -> Exit {
    eprint(text);
    Exit::Failure
}

/// Writes the buffer to stdout.
pub(crate) fn flush() -> io::Result<()> {
    let mut pending = PENDING.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    let bytes = std::mem::take(&mut *pending);
    let mut stdout = io::stdout().lock();
    stdout.write_all(&bytes)?;
    stdout.flush()
}

/// The error's text without Rust's suffix, as strerror(3) returns it.
pub(crate) fn system_text(error: &io::Error) -> String {
    let text = error.to_string();
    match text.rfind(" (os error ") {
        Some(at) => text[..at].to_owned(),
        None => text,
    }
}

/// Appends bytes, escaping a backslash as `\\` and unprintable bytes as `\xNN`.
///
/// Bytes from 0x80 up get eight digits, as in `\xFFFFFF80`, because upstream prints signed
/// characters.
pub(crate) fn escape(bytes: &[u8], out: &mut Vec<u8>) {
    for byte in bytes {
        match byte {
            b'\\' => out.extend_from_slice(b"\\\\"),
            b' '..=b'~' => out.push(*byte),
            _ => {
                let extended = i32::from(byte.cast_signed());
                out.extend_from_slice(format!("\\x{extended:02X}").as_bytes());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escaped_bytes_look_as_the_references() {
        let mut out = Vec::new();
        escape(b"a b\\\0\x1f\x7f\x80\xff~", &mut out);
        assert_eq!(
            String::from_utf8(out).unwrap(),
            "a b\\\\\\x00\\x1F\\x7F\\xFFFFFF80\\xFFFFFFFF~"
        );
    }

    #[test]
    fn system_errors_lose_their_number() {
        let error = io::Error::from_raw_os_error(2);
        assert_eq!(system_text(&error), "No such file or directory");
    }

    #[test]
    fn exit_statuses_are_numbers_of_old() {
        assert_eq!(Exit::NotQuorate.code(), 2);
        assert_eq!(Exit::Service(CsError::NOT_EXIST).code(), 12);
        assert_eq!(Exit::Step(5).code(), 5);
    }
}
