//! The one definition of a secret, for logs, recordings, reports and explanations.
//!
//! A value is secret if its parameter's name suggests that, if an agent marks the parameter as
//! private, or if the value has credentials inside.

mod markup;
mod masker;

use std::ops::Range;

pub use self::masker::Masker;

/// What is shown in place of a secret.
pub const MASK: &str = "*****";

/// The value of a CIB secret: a parameter whose real value `cibsecret` keeps in a file on each node.
pub const CIB_SECRET: &str = "lrm://";

/// A name that contains one of these strings denotes a secret in any context.
const CERTAIN_PARTS: [&str; 5] = ["passw", "passphrase", "passcode", "secret", "credential"];
/// A name also denotes a secret in any context if one of its words ends with one of these strings.
const CERTAIN_ENDINGS: [&str; 2] = ["pswd", "psk"];
/// These denote a secret only in a parameter's name. Protocols and logs use "key" and "token" for
/// values that are not secret.
const LIKELY_PARTS: [&str; 2] = ["token", "community"];
const LIKELY_ENDINGS: [&str; 4] = ["pass", "pw", "pwd", "key"];

/// Whether the name of a parameter, or its value, suggests a secret.
pub fn is_secret(parameter: Option<&str>, value: &str) -> bool {
    parameter.is_some_and(is_secret_name)
        || !credential_ranges(value.as_bytes(), is_secret_name).is_empty()
        || suggests_credentials(value)
}

/// The value for a log line: [`MASK`] if it is secret, and otherwise the value itself.
pub fn redact<'a>(parameter: Option<&str>, value: &'a str) -> &'a str {
    if is_secret(parameter, value) { MASK } else { value }
}

/// Whether a value has credentials whose extent is unclear: `"password": "x"`, `password = x`,
/// `Authorization: x`, Samba's `username=name%x`, or a URL whose password has a slash.
fn suggests_credentials(value: &str) -> bool {
    let is_assignment = |(at, _): (usize, &str)| {
        let before = value[..at].trim_end_matches([' ', '"', '\'']).trim_end_matches("&quot;");
        let name = name_before(before.as_bytes(), before.len());
        let word = span_while(value.as_bytes(), at + 1, |byte| byte > b' ' && byte != b',');
        let has_percent = || name.ends_with("username") && value[word.clone()].contains('%');
        at + 1 < value.len()
            && (is_secret_name(name) || name.eq_ignore_ascii_case("authorization") || has_percent())
    };
    let has_login = |url: &str| {
        let login = url.split_once(':').filter(|(user, _)| !user.contains('/'));
        login.is_some_and(|(_, rest)| rest.contains('@'))
    };
    value.match_indices([':', '=']).any(is_assignment)
        || value
            .split_whitespace()
            .filter_map(|word| word.split_once("://"))
            .any(|it| has_login(it.1))
}

fn is_secret_name(name: &str) -> bool {
    is_certainly_secret_name(name) || matches_keyword(name, &LIKELY_PARTS, &LIKELY_ENDINGS)
}

fn is_certainly_secret_name(name: &str) -> bool {
    matches_keyword(name, &CERTAIN_PARTS, &CERTAIN_ENDINGS)
}

fn matches_keyword(name: &str, parts: &[&str], endings: &[&str]) -> bool {
    let name = name.to_ascii_lowercase();
    let mut words = name.split(|c: char| !c.is_ascii_alphabetic());
    parts.iter().any(|part| name.contains(part))
        || words.any(|word| endings.iter().any(|ending| word.ends_with(ending)))
}

/// The byte range of each `x` in `password=x`, `--password x` and `https://user:x@host`.
fn credential_ranges(text: &[u8], denotes_secret: impl Fn(&str) -> bool) -> Vec<Range<usize>> {
    let value_from = |start: usize| match text.get(start) {
        Some(quote @ (b'"' | b'\'')) => {
            span_while(text, start + 1, |byte| byte != *quote && byte >= b' ')
        }
        _ => span_while(text, start, |byte| byte > b' ' && !b",;&\"'<>".contains(&byte)),
    };
    let mut found = Vec::new();
    for (at, byte) in text.iter().enumerate() {
        let is_option = || name_before(text, at).starts_with("--");
        if (*byte == b'=' || *byte == b' ' && is_option()) && denotes_secret(name_before(text, at))
        {
            found.push(value_from(at + 1));
        } else if text[at..].starts_with(b"://") {
            let authority =
                span_while(text, at + 3, |byte| byte > b' ' && !b"/\"'<".contains(&byte));
            let authority_text = &text[authority.clone()];
            let colon = authority_text.iter().position(|byte| *byte == b':');
            let delimiters = colon.zip(authority_text.iter().rposition(|byte| *byte == b'@'));
            found.extend(
                delimiters.map(|(colon, end)| authority.start + colon + 1..authority.start + end),
            );
        }
    }
    found.retain(|range| !range.is_empty());
    found
}

/// The longest range from `start` in which every byte passes the test.
fn span_while(text: &[u8], start: usize, test: impl Fn(u8) -> bool) -> Range<usize> {
    let rest = text.get(start..).unwrap_or_default();
    start..start + rest.iter().take_while(|byte| test(**byte)).count()
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-'
}

/// The name that ends at `end`. It is cut off at 128 bytes, so that scanning a text takes linear
/// time.
fn name_before(text: &[u8], end: usize) -> &str {
    let len = text[..end].iter().rev().take(128).take_while(|byte| is_name_byte(**byte)).count();
    std::str::from_utf8(&text[end - len..end]).unwrap_or_default()
}
