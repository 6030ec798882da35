//! Tokens of an expression.

use super::XPathError;
use crate::chars::{is_name_char, is_name_start};

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Token {
    /// `( ) [ ] . .. @ , :: / // | + - = != < <= > >= *`, the last as an
    /// operator or test according to what stands before it.
    Sign(&'static str),
    /// A `*` that multiplies.
    Times,
    /// A name where a name can stand.
    Name(String),
    /// `and`, `or`, `div`, `mod` where an operator can stand.
    Operator(String),
    Literal(String),
    Number(f64),
}

/// The tokens, each with the character that it starts at, from 1.
pub(super) type Tokens = Vec<(usize, Token)>;

/// The longest expression in bytes: eight times what fits into a command-line argument.
const LONGEST: usize = 1 << 20;

const SIGNS: [&str; 21] = [
    "::", "//", "..", "!=", "<=", ">=", "(", ")", "[", "]", ".", "@", ",", "/", "|", "+", "-", "=",
    "<", ">", "*",
];

pub(super) fn tokens(text: &str) -> Result<Tokens, XPathError> {
    if text.len() > LONGEST {
        return Err(XPathError::TooLong { limit: LONGEST });
    }
    let mut tokens = Tokens::new();
    let mut rest = text;
    let mut column = 1;
    loop {
        let trimmed = rest.trim_start_matches([' ', '\t', '\r', '\n']);
        column += rest.len() - trimmed.len();
        rest = trimmed;
        let Some(c) = rest.chars().next() else { return Ok(tokens) };
        let may_operate = tokens.last().is_some_and(|(_, token)| ends_operand(token));
        let (token, len) = match c {
            '"' | '\'' => {
                literal(rest, c).ok_or_else(|| syntax(column, "a string literal is not closed"))?
            }
            '$' => return Err(syntax(column, "variables are not supported")),
            c if c.is_ascii_digit() => number(rest),
            '.' if rest[1..].starts_with(|c: char| c.is_ascii_digit()) => number(rest),
            c if is_name_start(c) && c != ':' => name(rest, may_operate, column)?,
            _ => match SIGNS.iter().find(|sign| rest.starts_with(**sign)) {
                Some(&"*") if may_operate => (Token::Times, 1),
                Some(sign) => (Token::Sign(sign), sign.len()),
                None => return Err(syntax(column, format!("unexpected character {c:?}"))),
            },
        };
        tokens.push((column, token));
        column += rest[..len].chars().count();
        rest = &rest[len..];
    }
}

/// Whether an operator can follow.
fn ends_operand(token: &Token) -> bool {
    match token {
        Token::Sign(sign) => matches!(*sign, ")" | "]" | "." | ".." | "*"),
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

fn name(rest: &str, may_operate: bool, column: usize) -> Result<(Token, usize), XPathError> {
    let len = rest.find(|c| !is_name_char(c) || c == ':').unwrap_or(rest.len());
    let name = rest[..len].to_owned();
    if may_operate {
        return match &*name {
            "and" | "or" | "div" | "mod" => Ok((Token::Operator(name), len)),
            _ => Err(syntax(column, format!("an operator is missing before {name}"))),
        };
    }
    let behind = &rest[len..];
    if behind.starts_with(':') && !behind.starts_with("::") {
        return Err(syntax(column, format!("namespace prefix {name} is not supported")));
    }
    Ok((Token::Name(name), len))
}

pub(super) fn syntax(column: usize, what: impl Into<String>) -> XPathError {
    XPathError::Syntax { column, what: what.into() }
}
