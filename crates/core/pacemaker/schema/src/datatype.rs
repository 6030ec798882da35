//! Types of attribute values: those of XML Schema that the CIB uses, as
//! libxml2 checks them, and a few of our own.

use crate::version::{OTHER_NAMES, VERSIONS};

/// A type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Datatype {
    /// A name that no other element has.
    Id,
    /// A name, usually of another element; nobody checks that there is one.
    IdRef,
    Boolean,
    Integer,
    /// An integer from 0.
    Count,
    /// An integer from 1.
    Positive,
    /// An integer from 1 to 9.
    FencingLevel,
    /// What `validate-with` may say.
    SchemaName,
    /// Names of devices, with commas between.
    DeviceList,
    /// Numbers of ports.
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

    /// Whether a value is of this type. White space around it does not count,
    /// except for the two that are texts of a certain form.
    pub(crate) fn admits(self, value: &str) -> bool {
        let collapsed = value.trim_matches(is_space);
        match self {
            Self::Id | Self::IdRef => is_ncname(collapsed),
            Self::Boolean => matches!(collapsed, "true" | "false" | "1" | "0"),
            Self::Integer => Integer::of(collapsed).is_some(),
            Self::Count => Integer::of(collapsed).is_some_and(|i| i.is_zero || !i.is_negative),
            Self::Positive => Integer::of(collapsed).is_some_and(|i| !i.is_zero && !i.is_negative),
            Self::FencingLevel => {
                let digits = collapsed.trim_start_matches(['+', '0']);
                Self::Positive.admits(collapsed) && digits.len() == 1
            }
            Self::SchemaName => {
                OTHER_NAMES.contains(&collapsed) || VERSIONS.iter().any(|v| v.name() == collapsed)
            }
            Self::DeviceList => value.split(',').all(is_device),
            Self::DigitsAndDashes => {
                !value.is_empty() && value.bytes().all(|b| b.is_ascii_digit() || b == b'-')
            }
        }
    }

    /// What it is, for a message.
    pub(crate) fn described(self) -> &'static str {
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

/// Collapses white space as the words of a schema are compared.
pub(crate) fn as_word(value: &str) -> String {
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
    /// libxml2 takes up to 24 digits, zeros in front not counted.
    fn of(text: &str) -> Option<Self> {
        let (is_negative, digits) = match text.strip_prefix(['+', '-']) {
            Some(digits) => (text.starts_with('-'), digits),
            None => (false, text),
        };
        let counted = digits.trim_start_matches('0');
        let is_number = !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
        let number = Self { is_negative, is_zero: counted.is_empty() };
        (is_number && counted.len() <= 24).then_some(number)
    }
}

/// Names without a colon, of XML.
fn is_ncname(text: &str) -> bool {
    let mut chars = text.chars();
    chars.next().is_some_and(|c| c == '_' || is_letter(c)) && chars.all(is_inner)
}

fn is_inner(c: char) -> bool {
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
            assert!(Datatype::Integer.admits(good), "{good:?}");
        }
        for bad in ["", "-", "+-1", "1.0", "1 2", "0x1", "1000000000000000000000000"] {
            assert!(!Datatype::Integer.admits(bad), "{bad:?}");
        }
        assert!(Datatype::Count.admits("-0") && !Datatype::Count.admits("-1"));
        assert!(Datatype::Positive.admits("1") && !Datatype::Positive.admits("0"));
    }

    #[test]
    fn names_begin_with_a_letter_and_have_no_colon() {
        for good in ["a", "_1", "a.b-c_d", "\u{fc}ber", " spaced "] {
            assert!(Datatype::Id.admits(good), "{good:?}");
        }
        for bad in ["", "1a", "-a", "a:b", "a b", ".a", "a/b"] {
            assert!(!Datatype::Id.admits(bad), "{bad:?}");
        }
    }

    #[test]
    fn lists_of_devices_have_no_gaps() {
        assert!(Datatype::DeviceList.admits("a,b-1,c.d"));
        for bad in ["", "a,", ",a", "a, b", "a,,b"] {
            assert!(!Datatype::DeviceList.admits(bad), "{bad:?}");
        }
    }
}
