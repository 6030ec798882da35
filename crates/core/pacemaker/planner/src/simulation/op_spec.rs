//! Operation specifications of the form `RESOURCE_ACTION_INTERVAL@NODE=RC`.

/// Splits `KEY@NODE=RC` into its three fields.
///
/// # Errors
/// The number of leading fields that are valid, as `sscanf` would return it.
pub(super) fn parse(text: &str) -> Result<(&str, &str, i32), usize> {
    let (key, rest) = text.split_once('@').unwrap_or((text, ""));
    if key.is_empty() {
        return Err(0);
    }
    let (node, rc) = rest.split_once('=').unwrap_or((rest, ""));
    if node.is_empty() {
        return Err(1);
    }
    Ok((key, node, leading_number(rc).ok_or(2_usize)?))
}

/// Parses the integer at the start of `text` and ignores the rest, like `%d` in `sscanf`.
pub(super) fn leading_number(text: &str) -> Option<i32> {
    let text = text.trim_start();
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let digits = digits.len() - digits.trim_start_matches(|c: char| c.is_ascii_digit()).len();
    let sign = usize::from(text.starts_with(['-', '+']));
    text.get(..sign + digits).filter(|_| digits > 0)?.trim_start_matches('+').parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn specifications_are_taken_apart_as_c_does() {
        for (text, expected) in [
            ("db_monitor_10@n1=7", Ok(("db_monitor_10", "n1", 7))),
            ("db_monitor_10@n1= -7x", Ok(("db_monitor_10", "n1", -7))),
            ("db_monitor_10@n1=", Err(2)),
            ("db_monitor_10@n1", Err(2)),
            ("db_monitor_10@=7", Err(1)),
            ("db_monitor_10", Err(1)),
            ("", Err(0)),
        ] {
            assert_eq!(parse(text), expected, "{text}");
        }
    }
}
