//! Words and signs of the description.

use super::Mistake;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Token {
    /// A name, or a word in a type. Quoted words may hold spaces.
    Word(String),
    /// `@name`
    Attribute(String),
    /// `<name>`
    Datatype(String),
    /// `[from..to]`, as written
    Guard(String),
    /// Any of `= : , & | ? * + ( ) { }`
    Sign(char),
}

/// A token and the line that it stands in, from 1.
pub(super) type Placed = (Token, usize);

const SIGNS: &str = "=:,&|?*+(){}";

pub(super) fn tokens(text: &str) -> Result<Vec<Placed>, Mistake> {
    let mut all = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let code = line.split('#').next().unwrap_or_default();
        of_line(code, index + 1, &mut all)?;
    }
    Ok(all)
}

fn of_line(mut rest: &str, line: usize, all: &mut Vec<Placed>) -> Result<(), Mistake> {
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
            // A plus that begins a word is part of it: `+INFINITY`.
            '+' if rest[1..].starts_with(|c: char| c.is_ascii_uppercase()) => {
                let name = word(&rest[1..]);
                (Token::Word(format!("+{name}")), 1 + name.len())
            }
            sign if SIGNS.contains(sign) => (Token::Sign(sign), 1),
            _ => {
                let name = word(rest);
                if name.is_empty() {
                    return Err(Mistake::new(line, format!("stray character {first:?}")));
                }
                (Token::Word(name.to_string()), name.len())
            }
        };
        all.push((token, line));
        rest = &rest[used..];
    }
}

fn enclosed(rest: &str, end: char, line: usize) -> Result<(String, usize), Mistake> {
    match rest[1..].split_once(end) {
        Some((inner, _)) => Ok((inner.to_string(), inner.len() + 2)),
        None => Err(Mistake::new(line, format!("{end:?} is missing"))),
    }
}

fn word(text: &str) -> &str {
    let is_inner = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
    text.split(|c| !is_inner(c)).next().unwrap_or_default()
}
