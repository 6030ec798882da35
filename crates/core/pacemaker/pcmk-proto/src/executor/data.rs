//! Reads the elements of the executor's messages.

use ha_xml::NodeRef;

/// An element of a request.
#[derive(Clone, Copy, Debug)]
pub struct Data<'a>(NodeRef<'a>);

impl<'a> Data<'a> {
    /// That of an element: of a notification, or of an action in a graph, which
    /// holds its parameters in the same way.
    pub fn of(node: NodeRef<'a>) -> Self {
        Self(node)
    }

    /// An attribute.
    pub fn text(self, name: &str) -> Option<&'a str> {
        self.0.attr(name)
    }

    /// Whether it is an element of this name.
    pub fn is(self, name: &str) -> bool {
        self.0.is(name)
    }

    /// An attribute, to be kept.
    pub fn owned(self, name: &str) -> Option<String> {
        self.text(name).map(str::to_owned)
    }

    /// A number; 0 where there is none.
    pub fn number(self, name: &str) -> i32 {
        self.text(name).map_or(0, integer)
    }

    /// Milliseconds; 0 where there are none or they are not in range.
    pub fn milliseconds(self, name: &str) -> u32 {
        let number = self.text(name).and_then(|text| text.trim().parse::<u64>().ok());
        number.and_then(|number| u32::try_from(number).ok()).unwrap_or(0)
    }

    /// Name and value of each parameter, in the order of names.
    pub fn parameters(self) -> Vec<(String, String)> {
        let mut all = std::collections::BTreeMap::new();
        let Some(list) = self.0.child("attributes") else { return Vec::new() };
        for attr in list.attrs() {
            all.insert(attr.name.to_owned(), attr.value.to_owned());
        }
        // Names that XML has no room for stand in elements of their own.
        for param in list.elements().filter(|node| node.is("param")) {
            if let (Some(name), Some(value)) = (param.attr("name"), param.attr("value")) {
                all.insert(name.to_owned(), value.to_owned());
            }
        }
        all.into_iter().collect()
    }
}

/// A number as the reference reads it: what does not fit or is none is -1, which
/// no time is.
fn integer(text: &str) -> i32 {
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
            assert_eq!(integer(text), number, "{text}");
        }
    }
}
