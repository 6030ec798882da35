//! Booleans in the CIB, in messages and in environment variables.

const TRUE_WORDS: [&str; 5] = ["true", "on", "yes", "y", "1"];
const FALSE_WORDS: [&str; 5] = ["false", "off", "no", "n", "0"];

/// Parses a boolean in any case, as `crm_str_to_boolean` does. Spaces are not trimmed.
pub fn parse_boolean(text: &str) -> Option<bool> {
    let is_among = |words: &[&str]| words.iter().any(|word| text.eq_ignore_ascii_case(word));
    if is_among(&TRUE_WORDS) { Some(true) } else { is_among(&FALSE_WORDS).then_some(false) }
}

/// Whether a `&str` or `Option<&str>` is true. As in `crm_is_true`, a missing or invalid value
/// is false.
pub fn is_true<'a>(text: impl Into<Option<&'a str>>) -> bool {
    text.into().and_then(parse_boolean).unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_match_in_any_case() {
        for word in ["true", "ON", "Yes", "y", "1"] {
            assert_eq!((parse_boolean(word), is_true(word)), (Some(true), true), "{word}");
        }
        for word in ["False", "OFF", "no", "N", "0"] {
            assert_eq!((parse_boolean(word), is_true(word)), (Some(false), false), "{word}");
        }
    }

    #[test]
    fn an_invalid_boolean_is_neither_true_nor_false() {
        for text in ["", "2", " yes", "yes # as shipped", "yes\r"] {
            assert_eq!((parse_boolean(text), is_true(text)), (None, false), "{text}");
        }
        assert!(!is_true(None));
    }
}
