//! Checks that both implementations have the same stdout, stderr and exit status.

use std::process::Output;

use crate::node::{Node, User, Vendor};

/// A tool's output and exit status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) stdout: String,
    pub(crate) stderr: String,
    pub(crate) status: Option<i32>,
}

impl Outcome {
    pub(crate) fn of(output: &Output) -> Self {
        // Escape output that is not UTF-8, so that differences stay visible.
        let text = |bytes: &[u8]| {
            String::from_utf8(bytes.to_vec()).unwrap_or_else(|_| bytes.escape_ascii().to_string())
        };
        Self {
            stdout: text(&output.stdout),
            stderr: text(&output.stderr),
            status: output.status.code(),
        }
    }
}

/// Runs Debian's tool and Systole's, checks that their results are equal, and returns the result.
#[track_caller]
pub(crate) fn same(node: &Node, line: &str) -> Outcome {
    same_as(node, User::Root, line, "")
}

/// As [`same`], as a user and with input.
#[track_caller]
pub(crate) fn same_as(node: &Node, user: User, line: &str, input: &str) -> Outcome {
    let [theirs, ours] = [Vendor::Debian, Vendor::Ours]
        .map(|vendor| mask_date(Outcome::of(&node.run(vendor, user, line, input))));
    assert_eq!(ours, theirs, "{line:?} by {user:?}");
    theirs
}

/// Like [`same`], for a command that changes state. `reset` restores the state between the runs.
#[track_caller]
pub(crate) fn same_after(node: &Node, line: &str, reset: impl Fn()) -> Outcome {
    let theirs = mask_date(Outcome::of(&node.run(Vendor::Debian, User::Root, line, "")));
    reset();
    let ours = mask_date(Outcome::of(&node.run(Vendor::Ours, User::Root, line, "")));
    assert_eq!(ours, theirs, "{line:?}");
    theirs
}

/// Masks the date, because the two runs may fall in different seconds.
fn mask_date(mut outcome: Outcome) -> Outcome {
    let lines =
        outcome.stdout.split_inclusive('\n').map(|line| match line.strip_prefix("Date: ") {
            Some(date) => format!("Date: {}\n", shape(date.trim_end())),
            None => line.to_owned(),
        });
    outcome.stdout = lines.collect();
    outcome
}

/// Replaces each digit with 9 and each letter with a, which keeps only the date's format.
fn shape(date: &str) -> String {
    let kind = |c: char| match c {
        c if c.is_ascii_digit() => '9',
        c if c.is_ascii_alphabetic() => 'a',
        c => c,
    };
    // Days are padded to two columns, so the format does not depend on the day.
    date.chars().map(kind).collect()
}
