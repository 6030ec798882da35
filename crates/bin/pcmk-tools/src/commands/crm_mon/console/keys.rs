//! Reads key presses, and decodes the escape sequences of the navigation keys.

use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// How long to wait for the rest of an incomplete escape sequence.
const ESCAPE_TIMEOUT_MS: u8 = 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Key {
    Char(char),
    /// Scrolls by this many lines. A negative number scrolls up.
    Lines(isize),
    Pages(isize),
    Start,
    End,
    Other,
}

/// Reads the pending keys. Returns `None` if standard input is closed or has failed.
pub(super) fn read_keys() -> Option<Vec<Key>> {
    let stdin = std::io::stdin();
    let mut input = Vec::new();
    loop {
        let mut more = [0; 256];
        let count = nix::unistd::read(stdin.as_fd(), &mut more).unwrap_or(0);
        if count == 0 {
            return None;
        }
        input.extend_from_slice(&more[..count]);
        let (keys, is_complete) = decode(&input);
        let mut fds = [PollFd::new(stdin.as_fd(), PollFlags::POLLIN)];
        if is_complete || poll(&mut fds, PollTimeout::from(ESCAPE_TIMEOUT_MS)).unwrap_or(0) == 0 {
            return Some(keys);
        }
    }
}

/// Decodes keys. Also returns whether the input ends with a complete one.
pub(super) fn decode(mut input: &[u8]) -> (Vec<Key>, bool) {
    let mut keys = Vec::new();
    while let [first, rest @ ..] = input {
        input = rest;
        if *first != 0x1b {
            keys.push(Key::Char(char::from(*first)));
            continue;
        }
        let length = match rest {
            [b'O', _, ..] => 2,
            [b'[', more @ ..] => match more.iter().position(|byte| (0x40..=0x7e).contains(byte)) {
                Some(end) => end + 2,
                None => return (keys, false),
            },
            [] | [b'O'] => {
                keys.push(Key::Other);
                return (keys, false);
            }
            _ => 0,
        };
        let (key, rest) = rest.split_at(length);
        input = rest;
        keys.push(match key {
            b"[A" | b"OA" => Key::Lines(-1),
            b"[B" | b"OB" => Key::Lines(1),
            b"[5~" => Key::Pages(-1),
            b"[6~" => Key::Pages(1),
            b"[H" | b"OH" | b"[1~" => Key::Start,
            b"[F" | b"OF" | b"[4~" => Key::End,
            _ => Key::Other,
        });
    }
    (keys, true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_and_escape_sequences_are_decoded() {
        assert_eq!(decode(b"rA"), (vec![Key::Char('r'), Key::Char('A')], true));
        assert_eq!(decode(b"\x1b[B\x1bOAm").0, [Key::Lines(1), Key::Lines(-1), Key::Char('m')]);
        assert_eq!(decode(b"\x1b[6~\x1b[5~").0, [Key::Pages(1), Key::Pages(-1)]);
        assert_eq!(decode(b"\x1b[H\x1b[4~\x1b[1;5C").0, [Key::Start, Key::End, Key::Other]);
    }

    #[test]
    fn an_incomplete_escape_sequence_is_reported() {
        assert_eq!(decode(b"\x1b"), (vec![Key::Other], false));
        assert_eq!(decode(b"r\x1b[1;"), (vec![Key::Char('r')], false));
        // Alt-r arrives as Escape followed by the letter.
        assert_eq!(decode(b"\x1br"), (vec![Key::Other, Key::Char('r')], true));
    }
}
