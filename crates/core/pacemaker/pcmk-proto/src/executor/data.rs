//! Reads the elements of the executor's messages.

use ha_xml::NodeRef;

/// A typed view of an element in an executor message, such as `<lrmd_rsc>`.
#[derive(Clone, Copy, Debug)]
pub struct DataElement<'a>(NodeRef<'a>);

impl<'a> DataElement<'a> {
    /// Wraps an element of a request or notification. An action of a transition graph works too,
    /// because it stores its parameters in the same way.
    pub fn new(node: NodeRef<'a>) -> Self {
        Self(node)
    }

    pub fn attr(self, name: &str) -> Option<&'a str> {
        self.0.attr(name)
    }

    /// Whether the element has this name.
    pub fn is(self, name: &str) -> bool {
        self.0.is(name)
    }

    pub fn owned_attr(self, name: &str) -> Option<String> {
        self.attr(name).map(str::to_owned)
    }

    /// An attribute as an integer: 0 if it is missing, and -1 if it is invalid.
    pub fn number(self, name: &str) -> i32 {
        self.attr(name).map_or(0, parse_int)
    }

    /// An attribute in milliseconds, or 0 if it is missing, invalid or out of range.
    pub fn milliseconds(self, name: &str) -> u32 {
        let number = self.attr(name).and_then(|text| text.trim().parse::<u64>().ok());
        number.and_then(|number| u32::try_from(number).ok()).unwrap_or(0)
    }

    /// The name and value of each agent parameter, sorted by name.
    pub fn parameters(self) -> Vec<(String, String)> {
        let mut all = std::collections::BTreeMap::new();
        let Some(list) = self.0.child("attributes") else { return Vec::new() };
        for attr in list.attrs() {
            all.insert(attr.name.to_owned(), attr.value.to_owned());
        }
        // A parameter whose name is not a valid XML name has a `<param>` element of its own.
        for param in list.elements().filter(|node| node.is("param")) {
            if let (Some(name), Some(value)) = (param.attr("name"), param.attr("value")) {
                all.insert(name.to_owned(), value.to_owned());
            }
        }
        all.into_iter().collect()
    }
}

/// Parses the leading digits as upstream does. An invalid or out-of-range value becomes -1, which
/// is not a valid timeout or delay.
fn parse_int(text: &str) -> i32 {
    let text = text.trim();
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '-' && c != '+');
    let digits = &text[..end.unwrap_or(text.len())];
    digits.parse::<i64>().ok().and_then(|number| i32::try_from(number).ok()).unwrap_or(-1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_as_the_reference_does() {
        for (text, number) in
            [("20000", 20000), (" 5s", 5), ("", -1), ("x", -1), ("31536000000", -1)]
        {
            assert_eq!(parse_int(text), number, "{text}");
        }
    }
}
