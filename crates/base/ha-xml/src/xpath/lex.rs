//! Splits an XPath expression into tokens.

use super::XPathError;
use crate::chars::{is_name_char, is_name_start};

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Token {
    /// One of [`SYMBOLS`]. Here `*` is the wildcard.
    Symbol(&'static str),
    /// A `*` after an operand, which multiplies.
    Times,
    /// A name in operand position.
    Name(String),
    /// `and`, `or`, `div` or `mod` after an operand.
    Operator(String),
    Literal(String),
    Number(f64),
}

/// The tokens, each with the column at which it starts, counted in characters from 1.
pub(super) type Tokens = Vec<(usize, Token)>;

/// The maximum length of an expression, which is eight times what fits into a command-line
/// argument.
const MAX_EXPRESSION_BYTES: usize = 1 << 20;

const SYMBOLS: [&str; 21] = [
    "::", "//", "..", "!=", "<=", ">=", "(", ")", "[", "]", ".", "@", ",", "/", "|", "+", "-", "=",
    "<", ">", "*",
];

pub(super) fn tokens(text: &str) -> Result<Tokens, XPathError> {
    if text.len() > MAX_EXPRESSION_BYTES {
        return Err(XPathError::TooLong { limit: MAX_EXPRESSION_BYTES });
    }
    let mut tokens = Tokens::new();
    let mut rest = text;
    let mut column = 1;
    loop {
        let trimmed = rest.trim_start_matches([' ', '\t', '\r', '\n']);
        column += rest.len() - trimmed.len();
        rest = trimmed;
        let Some(c) = rest.chars().next() else { return Ok(tokens) };
        let expects_operator = tokens.last().is_some_and(|(_, token)| ends_operand(token));
        let (token, len) = match c {
            '"' | '\'' => {
                literal(rest, c).ok_or_else(|| syntax(column, "a string literal is not closed"))?
            }
            '$' => return Err(syntax(column, "variables are not supported")),
            c if c.is_ascii_digit() => number(rest),
            '.' if rest[1..].starts_with(|c: char| c.is_ascii_digit()) => number(rest),
            c if is_name_start(c) && c != ':' => name(rest, expects_operator, column)?,
            _ => match SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
                Some(&"*") if expects_operator => (Token::Times, 1),
                Some(symbol) => (Token::Symbol(symbol), symbol.len()),
                None => return Err(syntax(column, format!("unexpected character {c:?}"))),
            },
        };
        tokens.push((column, token));
        column += rest[..len].chars().count();
        rest = &rest[len..];
    }
}

/// Whether an operator can follow this token.
fn ends_operand(token: &Token) -> bool {
    match token {
        Token::Symbol(symbol) => matches!(*symbol, ")" | "]" | "." | ".." | "*"),
        Token::Name(_) | Token::Literal(_) | Token::Number(_) => true,
        Token::Times | Token::Operator(_) => false,
    }
}

fn literal(rest: &str, quote: char) -> Option<(Token, usize)> {
    let len = rest[1..].find(quote)?;
    Some((Token::Literal(rest[1..=len].to_owned()), len + 2))
}

fn number(rest: &str) -> (Token, usize) {
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let mut len = digits(rest);
    if rest[len..].starts_with('.') {
        len += 1 + digits(&rest[len + 1..]);
    }
    (Token::Number(rest[..len].parse().unwrap_or(f64::NAN)), len)
}

fn name(rest: &str, expects_operator: bool, column: usize) -> Result<(Token, usize), XPathError> {
    let len = rest.find(|c| !is_name_char(c) || c == ':').unwrap_or(rest.len());
    let name = rest[..len].to_owned();
    if expects_operator {
        return match &*name {
            "and" | "or" | "div" | "mod" => Ok((Token::Operator(name), len)),
            _ => Err(syntax(column, format!("an operator is missing before {name}"))),
        };
    }
    let after = &rest[len..];
    if after.starts_with(':') && !after.starts_with("::") {
        return Err(syntax(column, format!("namespace prefix {name} is not supported")));
    }
    Ok((Token::Name(name), len))
}

pub(super) fn syntax(column: usize, reason: impl Into<String>) -> XPathError {
    XPathError::Syntax { column, reason: reason.into() }
}
