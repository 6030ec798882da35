//! References, and the line ends and blanks that XML makes alike.

use crate::chars::is_xml_char;

/// What a reference stands for, given without `&` and `;`.
pub(super) fn resolve(name: &str) -> Result<char, String> {
    let number = match name {
        "lt" => return Ok('<'),
        "gt" => return Ok('>'),
        "amp" => return Ok('&'),
        "quot" => return Ok('"'),
        "apos" => return Ok('\''),
        _ => match name.strip_prefix('#') {
            Some(number) => number,
            None => {
                let shown: String = name.chars().take(40).collect();
                return Err(format!(
                    "unknown entity &{shown}; (use lt, gt, amp, quot, apos or a numeric reference)"
                ));
            }
        },
    };
    let digits = |text: &str, radix: u32| {
        let all = !text.is_empty() && text.chars().all(|c| c.is_digit(radix));
        all.then(|| u32::from_str_radix(text.trim_start_matches('0'), radix).ok())
    };
    let value = match number.strip_prefix('x') {
        Some(hex) => digits(hex, 16),
        None => digits(number, 10),
    };
    let shown: String = number.chars().take(20).collect();
    let value = value.ok_or_else(|| format!("&#{shown}; is not a valid character reference"))?;
    let c = value.and_then(char::from_u32).filter(|c| is_xml_char(*c));
    c.ok_or_else(|| format!("&#{shown}; refers to a character that is not allowed in XML"))
}

/// Adds character data with `\r\n` and `\r` as `\n`.
pub(super) fn push_lines(into: &mut String, text: &str) {
    let mut rest = text;
    while let Some(at) = rest.find('\r') {
        into.push_str(&rest[..at]);
        into.push('\n');
        rest = &rest[at + 1..];
        rest = rest.strip_prefix('\n').unwrap_or(rest);
    }
    into.push_str(rest);
}

/// Adds an attribute's value with references resolved, and line ends and tabs
/// that stand there as such made blanks.
///
/// # Errors
/// The offset in `raw` and what is wrong.
pub(super) fn push_value(into: &mut String, raw: &str) -> Result<(), (usize, String)> {
    let mut at = 0;
    let mut rest = raw;
    while let Some(found) = rest.find(['&', '\t', '\n', '\r']) {
        into.push_str(&rest[..found]);
        at += found;
        rest = &rest[found..];
        let used = match rest.strip_prefix('&') {
            Some(reference) => {
                let len = reference
                    .find(';')
                    .ok_or_else(|| (at, "unescaped &; write &amp;".to_owned()))?;
                into.push(resolve(&reference[..len]).map_err(|what| (at, what))?);
                len + 2
            }
            None => {
                into.push(' ');
                if rest.starts_with("\r\n") { 2 } else { 1 }
            }
        };
        at += used;
        rest = &rest[used..];
    }
    into.push_str(rest);
    Ok(())
}
