//! The tokenizer of `cib.schema`.

use super::DescriptionError;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Token {
    /// A name or a literal value. A quoted one may contain spaces.
    Word(String),
    /// `@name`
    Attribute(String),
    /// `<name>`
    Datatype(String),
    /// `[from..to]`, without the brackets and not yet parsed.
    Guard(String),
    /// One of [`SYMBOLS`].
    Symbol(char),
}

/// A token and its line number, counted from 1.
pub(super) type LineToken = (Token, usize);

const SYMBOLS: &str = "=:,&|?*+(){}";

pub(super) fn tokens(text: &str) -> Result<Vec<LineToken>, DescriptionError> {
    let mut tokens = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let code = line.split('#').next().unwrap_or_default();
        tokenize_line(code, index + 1, &mut tokens)?;
    }
    Ok(tokens)
}

fn tokenize_line(
    mut rest: &str,
    line: usize,
    tokens: &mut Vec<LineToken>,
) -> Result<(), DescriptionError> {
    loop {
        rest = rest.trim_start();
        let Some(first) = rest.chars().next() else { return Ok(()) };
        let (token, used) = match first {
            '"' => enclosed(rest, '"', line).map(|(inner, used)| (Token::Word(inner), used))?,
            '<' => enclosed(rest, '>', line).map(|(inner, used)| (Token::Datatype(inner), used))?,
            '[' => enclosed(rest, ']', line).map(|(inner, used)| (Token::Guard(inner), used))?,
            '@' => {
                let name = word(&rest[1..]);
                (Token::Attribute(name.to_string()), 1 + name.len())
            }
            // A plus sign before a capital letter is part of a literal, as in `+INFINITY`.
            '+' if rest[1..].starts_with(|c: char| c.is_ascii_uppercase()) => {
                let name = word(&rest[1..]);
                (Token::Word(format!("+{name}")), 1 + name.len())
            }
            symbol if SYMBOLS.contains(symbol) => (Token::Symbol(symbol), 1),
            _ => {
                let name = word(rest);
                if name.is_empty() {
                    return Err(DescriptionError::new(line, format!("stray character {first:?}")));
                }
                (Token::Word(name.to_string()), name.len())
            }
        };
        tokens.push((token, line));
        rest = &rest[used..];
    }
}

/// Returns the text between the first character and `end`, and the length including both.
fn enclosed(rest: &str, end: char, line: usize) -> Result<(String, usize), DescriptionError> {
    match rest[1..].split_once(end) {
        Some((inner, _)) => Ok((inner.to_string(), inner.len() + 2)),
        None => Err(DescriptionError::new(line, format!("{end:?} is missing"))),
    }
}

fn word(text: &str) -> &str {
    let is_word_char = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
    text.split(|c| !is_word_char(c)).next().unwrap_or_default()
}
