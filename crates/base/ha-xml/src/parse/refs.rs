//! Entity and character references, and the normalization of line endings and white space.

use crate::chars::is_xml_char;

/// Why a reference is invalid. Each text is the reference's name or number, truncated.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReferenceError {
    #[error("unknown entity &{0}; (use lt, gt, amp, quot, apos or a numeric reference)")]
    UnknownEntity(String),
    #[error("&#{0}; is not a valid character reference")]
    InvalidNumber(String),
    #[error("&#{0}; refers to a character that is not allowed in XML")]
    ForbiddenCharacter(String),
    #[error("unescaped &; write &amp;")]
    Unterminated,
}

/// The character that a reference denotes. `name` excludes the `&` and `;`.
pub(super) fn resolve(name: &str) -> Result<char, ReferenceError> {
    let number = match name {
        "lt" => return Ok('<'),
        "gt" => return Ok('>'),
        "amp" => return Ok('&'),
        "quot" => return Ok('"'),
        "apos" => return Ok('\''),
        _ => match name.strip_prefix('#') {
            Some(number) => number,
            None => return Err(ReferenceError::UnknownEntity(name.chars().take(40).collect())),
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
    let truncated = || number.chars().take(20).collect();
    let value = value.ok_or_else(|| ReferenceError::InvalidNumber(truncated()))?;
    let c = value.and_then(char::from_u32).filter(|c| is_xml_char(*c));
    c.ok_or_else(|| ReferenceError::ForbiddenCharacter(truncated()))
}

/// Appends character data, with CR and CRLF normalized to LF.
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

/// Appends an attribute value. References are resolved, and literal tabs and line endings become
/// spaces.
///
/// # Errors
/// The offset of an invalid reference in `raw`, and its defect.
pub(super) fn push_value(into: &mut String, raw: &str) -> Result<(), (usize, ReferenceError)> {
    let mut at = 0;
    let mut rest = raw;
    while let Some(found) = rest.find(['&', '\t', '\n', '\r']) {
        into.push_str(&rest[..found]);
        at += found;
        rest = &rest[found..];
        let used = match rest.strip_prefix('&') {
            Some(reference) => {
                let len = reference.find(';').ok_or((at, ReferenceError::Unterminated))?;
                into.push(resolve(&reference[..len]).map_err(|error| (at, error))?);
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
