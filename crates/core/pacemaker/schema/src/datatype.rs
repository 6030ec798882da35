//! The datatypes of attribute values: the XML Schema types that the CIB uses, checked as libxml2
//! checks them, and a few restrictions of those.

use crate::version::{OTHER_SCHEMA_NAMES, VERSIONS};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Datatype {
    /// `xs:ID`: a name that is unique in the document.
    Id,
    /// `xs:IDREF`. Only its syntax is checked here; the validator checks that the ID exists.
    IdRef,
    Boolean,
    Integer,
    /// A non-negative integer.
    Count,
    /// A positive integer.
    Positive,
    /// An integer from 1 to 9.
    FencingLevel,
    /// A value of `validate-with`.
    SchemaName,
    /// Comma-separated names of fence devices.
    DeviceList,
    /// A port or a range of ports.
    DigitsAndDashes,
}

impl Datatype {
    pub(crate) fn named(name: &str) -> Option<Self> {
        Some(match name {
            "ID" => Self::Id,
            "IDREF" => Self::IdRef,
            "boolean" => Self::Boolean,
            "integer" => Self::Integer,
            "count" => Self::Count,
            "positive" => Self::Positive,
            "fencing-level" => Self::FencingLevel,
            "schema-name" => Self::SchemaName,
            "device-list" => Self::DeviceList,
            "digits-and-dashes" => Self::DigitsAndDashes,
            _ => return None,
        })
    }

    /// Whether a value has this type. Surrounding white space is ignored, except for `DeviceList`
    /// and `DigitsAndDashes`, which are strings restricted by a pattern.
    pub(crate) fn accepts(self, value: &str) -> bool {
        let collapsed = value.trim_matches(is_space);
        match self {
            Self::Id | Self::IdRef => is_ncname(collapsed),
            Self::Boolean => matches!(collapsed, "true" | "false" | "1" | "0"),
            Self::Integer => Integer::parse(collapsed).is_some(),
            Self::Count => Integer::parse(collapsed).is_some_and(|i| i.is_zero || !i.is_negative),
            Self::Positive => {
                Integer::parse(collapsed).is_some_and(|i| !i.is_zero && !i.is_negative)
            }
            Self::FencingLevel => {
                let digits = collapsed.trim_start_matches(['+', '0']);
                Self::Positive.accepts(collapsed) && digits.len() == 1
            }
            Self::SchemaName => {
                OTHER_SCHEMA_NAMES.contains(&collapsed)
                    || VERSIONS.iter().any(|v| v.name() == collapsed)
            }
            Self::DeviceList => value.split(',').all(is_device),
            Self::DigitsAndDashes => {
                !value.is_empty() && value.bytes().all(|b| b.is_ascii_digit() || b == b'-')
            }
        }
    }

    /// A description of the type for error messages.
    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::Id => "a valid XML ID (starting with a letter or _, without spaces or colons)",
            Self::IdRef => "the ID of another element",
            Self::Boolean => "true or false",
            Self::Integer => "an integer",
            Self::Count => "a non-negative integer",
            Self::Positive => "a positive integer",
            Self::FencingLevel => "an integer from 1 to 9",
            Self::SchemaName => "a known schema name",
            Self::DeviceList => "a comma-separated list of device names",
            Self::DigitsAndDashes => "a port, or a range of ports",
        }
    }
}

/// Trims and collapses white space, as RELAX NG does before it compares a value with a literal.
pub(crate) fn collapse_space(value: &str) -> String {
    value.split(is_space).filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\n' | '\r')
}

fn is_device(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"_.-".contains(&b))
}

struct Integer {
    is_negative: bool,
    is_zero: bool,
}

impl Integer {
    /// libxml2 accepts up to 24 digits, not counting leading zeros.
    fn parse(text: &str) -> Option<Self> {
        let (is_negative, digits) = match text.strip_prefix(['+', '-']) {
            Some(digits) => (text.starts_with('-'), digits),
            None => (false, text),
        };
        let significant = digits.trim_start_matches('0');
        let is_number = !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
        let number = Self { is_negative, is_zero: significant.is_empty() };
        (is_number && significant.len() <= 24).then_some(number)
    }
}

/// Whether the text is an XML name without a colon.
fn is_ncname(text: &str) -> bool {
    let mut chars = text.chars();
    chars.next().is_some_and(|c| c == '_' || is_letter(c)) && chars.all(is_name_char)
}

fn is_name_char(c: char) -> bool {
    is_letter(c)
        || matches!(c, '-' | '.' | '_' | '\u{b7}')
        || c.is_ascii_digit()
        || (!c.is_ascii() && c.is_numeric())
        || matches!(c, '\u{300}'..='\u{36f}' | '\u{203f}'..='\u{2040}')
}

fn is_letter(c: char) -> bool {
    if c.is_ascii() { c.is_ascii_alphabetic() } else { c.is_alphabetic() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_those_of_xml_schema() {
        for good in ["0", "-0", "+5", " 7\n", "000000000000000000000000000000001"] {
            assert!(Datatype::Integer.accepts(good), "{good:?}");
        }
        for bad in ["", "-", "+-1", "1.0", "1 2", "0x1", "1000000000000000000000000"] {
            assert!(!Datatype::Integer.accepts(bad), "{bad:?}");
        }
        assert!(Datatype::Count.accepts("-0") && !Datatype::Count.accepts("-1"));
        assert!(Datatype::Positive.accepts("1") && !Datatype::Positive.accepts("0"));
    }

    #[test]
    fn names_begin_with_a_letter_and_have_no_colon() {
        for good in ["a", "_1", "a.b-c_d", "\u{fc}ber", " spaced "] {
            assert!(Datatype::Id.accepts(good), "{good:?}");
        }
        for bad in ["", "1a", "-a", "a:b", "a b", ".a", "a/b"] {
            assert!(!Datatype::Id.accepts(bad), "{bad:?}");
        }
    }

    #[test]
    fn lists_of_devices_have_no_gaps() {
        assert!(Datatype::DeviceList.accepts("a,b-1,c.d"));
        for bad in ["", "a,", ",a", "a, b", "a,,b"] {
            assert!(!Datatype::DeviceList.accepts(bad), "{bad:?}");
        }
    }
}
