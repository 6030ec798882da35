//! The format of `pcmk-init.env`: lines of `NAME=value`, with optional quotes and comments.

/// Yields each assignment of a file, or the line number if a line is invalid. Lines may end with
/// LF, CR or both.
pub(crate) fn parse(text: &str) -> impl Iterator<Item = Result<(&str, &str), usize>> {
    let lines = text.trim_start_matches('\u{feff}').lines().flat_map(|line| line.split('\r'));
    let lines = lines.map(str::trim_start).zip(1..);
    let used = lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
    used.map(|(line, number)| assignment(line).filter(|_| !line.contains('\0')).ok_or(number))
}

fn assignment(line: &str) -> Option<(&str, &str)> {
    let exported = line.strip_prefix("export").filter(|rest| rest.starts_with([' ', '\t']));
    let (name, rest) = exported.unwrap_or(line).trim_start().split_once('=')?;
    let is_name = name.starts_with(|c: char| !c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let (value, rest) = match rest.chars().next() {
        Some(quote @ ('"' | '\'')) => {
            let quoted = &rest[1..];
            let end = find_unescaped(quoted, |c| c == quote)?;
            (&quoted[..end], &quoted[end + 1..])
        }
        _ => rest.split_at(find_unescaped(rest, char::is_whitespace).unwrap_or(rest.len())),
    };
    let rest = rest.trim_start();
    (is_name && (rest.is_empty() || rest.starts_with('#'))).then_some((name, value))
}

/// The byte offset of the first matching character that does not follow a backslash. As in
/// Pacemaker, the backslash stays part of the value.
fn find_unescaped(text: &str, is_match: impl Fn(char) -> bool) -> Option<usize> {
    let found = text.char_indices().find(|(at, c)| is_match(*c) && !text[..*at].ends_with('\\'));
    found.map(|(at, _)| at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_may_be_quoted_and_followed_by_a_comment() {
        let text = "A=1\n  B_2='x y' # note\nC=\"a\\\"b\"\nD=\nE=a\\ b\r\nF=a#b";
        let expected =
            [("A", "1"), ("B_2", "x y"), ("C", "a\\\"b"), ("D", ""), ("E", "a\\ b"), ("F", "a#b")];
        assert_eq!(parse(text).collect::<Vec<_>>(), expected.map(Ok));
    }

    #[test]
    fn a_file_from_a_shell_or_another_system_is_read() {
        let text = "\u{feff}export A=1\rexported=2\r\r";
        assert_eq!(parse(text).collect::<Vec<_>>(), [Ok(("A", "1")), Ok(("exported", "2"))]);
    }

    #[test]
    fn invalid_lines_are_reported() {
        let text = "# A=1\n1A=1\n=1\nA =1\nA='open\nA=x y\nexport\nA=\0\nA\n";
        assert_eq!(Vec::from_iter(parse(text)), Vec::from_iter((2..=9).map(Err)));
    }
}
