//! Prepares text from agents and users for a record.

use pcmk_types::secret::Masker;

const MAX_LINES: usize = 5;
const MAX_LINE_CHARS: usize = 300;
/// A longer line is omitted. Masking it would delay the daemon, and cutting it first could separate
/// a secret from its name.
const MAX_MASKED_BYTES: usize = 4096;

/// The last lines of an agent's output that are not empty, each as a [`single_line`].
pub fn last_lines(output: &str) -> Vec<String> {
    let backwards = output.lines().rev().filter(|line| !line.trim().is_empty());
    let mut lines: Vec<String> = backwards.take(MAX_LINES).map(single_line).collect();
    lines.reverse();
    lines
}

/// Masks text such as `password=x`, removes control characters and limits the length. The driver
/// has already masked the values of an agent's secret parameters.
pub fn single_line(text: &str) -> String {
    if text.len() > MAX_MASKED_BYTES {
        return format!("(a line of {} bytes)", text.len());
    }
    let masked = Masker::new(|_: &str| false).mask(text.as_bytes());
    let masked = String::from_utf8_lossy(&masked);
    let printable = masked.trim().chars().map(|it| if it.is_control() { ' ' } else { it });
    printable.take(MAX_LINE_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_lines_are_kept() {
        assert_eq!(last_lines("1\n2\n3\n\n4\n5\n6\n \n"), ["2", "3", "4", "5", "6"]);
    }

    #[test]
    fn a_line_has_no_secret_and_no_control_character() {
        let line = single_line("login with password=hunter2 failed\x1b[2J");
        assert_eq!(line, "login with password=***** failed [2J");
        assert_eq!(single_line(&"x".repeat(1000)).len(), MAX_LINE_CHARS);
        assert_eq!(single_line(&"x".repeat(5000)), "(a line of 5000 bytes)");
    }
}
