//! Limits that keep the C library's compiler within its stack, memory and time.
//!
//! The compiler recurses over groups and operators, and it expands `+` and `{m,n}` by
//! copying their operand, so nested repetitions multiply.

use rules::PatternError;

use super::empty_paths::EmptyPathCounter;

const MAX_PATTERN_BYTES: usize = 16_384;
/// The limit on the number of `(`, `|`, `?`, `*`, `+` and `{` in a pattern.
const MAX_OPERATORS: usize = 4096;
const MAX_DEPTH: usize = 256;
/// The limit on the items that expanding the repetitions adds.
const MAX_COPIES: usize = 4096;
/// The limits on what [`EmptyPathCounter`] counts.
const MAX_FORKS: usize = 10;
const MAX_STEPS: usize = 64;
/// The limit on repetitions in a pattern with a back-reference, for which the matcher tries every
/// way to split the text. A pattern may have only one back-reference.
const MAX_REPETITIONS_WITH_REFERENCE: usize = 4;
/// The limit on the length of a text that is matched against a pattern with a back-reference.
pub(crate) const MAX_TEXT_WITH_REFERENCE: usize = 128;

/// Checks a pattern against the limits. Syntax errors are left to the C library. Returns whether
/// the pattern has a back-reference.
///
/// # Errors
/// The limit that the pattern exceeds.
pub(crate) fn check(pattern: &str) -> Result<bool, PatternError> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(PatternError::TooLong { limit: MAX_PATTERN_BYTES });
    }
    // `size` counts items after expansion, and `operand` is where the last operand began.
    let (mut size, mut operand, mut copies, mut operators) = (0_usize, 0, 0_usize, 0);
    let (mut groups, mut references, mut repetitions) = (Vec::new(), 0, 0_usize);
    let mut counter = EmptyPathCounter::default();
    let mut rest = pattern.as_bytes();
    while let Some((byte, tail)) = rest.split_first() {
        rest = tail;
        operators += usize::from(b"(|?*+{".contains(byte));
        repetitions += usize::from(b"?*+{".contains(byte));
        references += usize::from(matches!((byte, tail), (b'\\', [b'1'..=b'9', ..])));
        count_item(&mut counter, *byte, tail);
        match byte {
            b'(' => groups.push(size),
            b')' => operand = groups.pop().unwrap_or(size),
            b'|' | b'?' | b'*' => {}
            b'+' | b'{' => {
                let times = if *byte == b'+' { 2 } else { take_bound(&mut rest) };
                let added = (size - operand).saturating_mul(times.saturating_sub(1));
                copies = copies.saturating_add(added);
                size = size.saturating_add(added);
            }
            _ => {
                operand = size;
                match byte {
                    b'\\' => rest = rest.get(1..).unwrap_or_default(),
                    b'[' => rest = after_bracket(rest),
                    _ => {}
                }
            }
        }
        if copies > MAX_COPIES {
            return Err(PatternError::ExpansionTooLarge { limit: MAX_COPIES });
        }
        if groups.len() > MAX_DEPTH {
            return Err(PatternError::TooDeep { limit: MAX_DEPTH });
        }
        size += usize::from(!b"+{".contains(byte));
    }
    if operators > MAX_OPERATORS {
        return Err(PatternError::TooManyOperators { limit: MAX_OPERATORS });
    }
    if references > 1 || references == 1 && repetitions + copies > MAX_REPETITIONS_WITH_REFERENCE {
        return Err(PatternError::BackReferenceTooCostly {
            max_repetitions: MAX_REPETITIONS_WITH_REFERENCE,
        });
    }
    if counter.forks() > MAX_FORKS {
        return Err(PatternError::TooAmbiguous { limit: MAX_FORKS });
    }
    if counter.steps() > MAX_STEPS {
        return Err(PatternError::TooManyOptions { limit: MAX_STEPS });
    }
    Ok(references > 0)
}

/// Passes the item that begins with `byte` to the counter.
fn count_item(counter: &mut EmptyPathCounter, byte: u8, mut tail: &[u8]) {
    match (byte, tail.first()) {
        (b'(', _) => counter.open(),
        (b')', _) => counter.close(),
        (b'|', _) => counter.alternative(),
        (b'?' | b'*', _) => counter.repeat(1, true),
        (b'+', _) => counter.repeat(2, false),
        (b'{', next) => counter.repeat(take_bound(&mut tail), matches!(next, Some(b'0' | b','))),
        (b'^' | b'$', _) => counter.anchor(),
        (b'\\', Some(next)) if b"bB<>`'".contains(next) => counter.anchor(),
        _ => counter.character(),
    }
}

/// Consumes the rest of `{m,n}` and returns how many copies of the operand it needs.
fn take_bound(rest: &mut &[u8]) -> usize {
    let end = rest.iter().position(|byte| *byte == b'}').unwrap_or(rest.len());
    let bound = String::from_utf8_lossy(&rest[..end]).into_owned();
    *rest = rest.get(end + 1..).unwrap_or_default();
    let numbers = bound.split(',').filter_map(|number| number.trim().parse::<usize>().ok());
    numbers.max().unwrap_or(1).saturating_add(usize::from(bound.ends_with(',')))
}

/// Skips the rest of a bracket expression, in which operators are ordinary characters.
fn after_bracket(rest: &[u8]) -> &[u8] {
    let rest = rest.strip_prefix(b"^").unwrap_or(rest);
    let mut rest = rest.strip_prefix(b"]").unwrap_or(rest);
    loop {
        rest = match rest {
            [] => return rest,
            [b']', tail @ ..] => return tail,
            [b'[', mark @ (b':' | b'.' | b'='), tail @ ..] => {
                let end = tail.windows(2).position(|pair| pair == [*mark, b']']);
                end.map_or(tail, |end| &tail[end + 2..])
            }
            [_, tail @ ..] => tail,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::check;

    #[test]
    fn consecutive_repetitions_and_long_lists_are_accepted() {
        assert_eq!(check("^[a-z]{1,63}-[[:alnum:](]{1,63}-[0-9]{1,4}$"), Ok(false));
        assert_eq!(check(r"^([a-z]+)-.*-\1$"), Ok(true));
        let names: Vec<String> = (0..1000).map(|number| format!("service{number}")).collect();
        assert_eq!(check(&format!("^({})$", names.join("|"))), Ok(false));
        assert_eq!(check(&format!("^{}.*$", names.join(".*$|^"))), Ok(false));
        assert_eq!(check(r"^(db|web)?(-.*)?-.*?(.*)?\b[0-9]*$"), Ok(false));
    }

    #[test]
    fn each_limit_is_named() {
        for (pattern, limit) in [
            ("x".repeat(20_000), "16384 bytes"),
            ("a?".repeat(5000), "4096 operators"),
            ("(".repeat(300), "256 deep"),
            ("(a{200}[)]){200}".to_owned(), "4096 items"),
            (r"(a*)(a*)\1\2b".to_owned(), "1 back-reference"),
            (r"(a*)*a*a*a*\1b".to_owned(), "4 repetitions"),
            ("a{200}{200}".to_owned(), "4096 items"),
            (format!("3.+{}+++++)+++++6", "?".repeat(95)), "10 anchors"),
            (format!("({})*", "(a?|b?)".repeat(24)), "10 anchors"),
            (r"\b".repeat(64), "10 anchors"),
            (format!("{}(a?)*", "c?".repeat(1000)), "64 groups"),
            ("()".repeat(256), "64 groups"),
            ("((a{0,1})*){256}".to_owned(), "10 anchors"),
            (format!("{}a{}", "(".repeat(30), ")+".repeat(30)), "4096 items"),
        ] {
            assert!(
                check(&pattern).is_err_and(|error| error.to_string().contains(limit)),
                "{limit}"
            );
        }
    }
}
