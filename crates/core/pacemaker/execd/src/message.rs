//! The texts on the executor's socket: requests as clients send them, replies
//! and notifications as they read them.

use ha_xml::{Document, EditError, Form, NodeId, NodeRef};

/// The newest protocol; a client's must be 1.0 or later.
pub(crate) const PROTOCOL: &str = "1.2";

/// A request.
#[derive(Debug)]
pub(crate) struct Request {
    doc: Document,
    /// Number of the call, given by the executor.
    pub(crate) call: i32,
}

impl Request {
    /// Reads a text; `call` is its number.
    pub(crate) fn read(text: &[u8], call: i32) -> Result<Self, String> {
        let doc = Document::parse(text).map_err(|why| why.to_string())?;
        Ok(Self { doc, call })
    }

    fn root(&self) -> NodeRef<'_> {
        self.doc.root()
    }

    /// What is wanted.
    pub(crate) fn op(&self) -> &str {
        self.root().attr("lrmd_op").unwrap_or_default()
    }

    /// The name that the client gives itself.
    pub(crate) fn client_name(&self) -> Option<&str> {
        self.root().attr("lrmd_clientname")
    }

    /// An attribute of the request itself.
    pub(crate) fn attr(&self, name: &str) -> Option<&str> {
        self.root().attr(name)
    }

    /// Options of the call.
    pub(crate) fn options(&self) -> i32 {
        self.root().attr("lrmd_callopt").map_or(0, integer)
    }

    /// The data about a resource, wherever it stands.
    pub(crate) fn rsc(&self) -> Option<Data<'_>> {
        self.find("lrmd_rsc")
    }

    /// The data about an alert.
    pub(crate) fn alert(&self) -> Option<Data<'_>> {
        self.find("lrmd_alert")
    }

    /// The first element of the call's data.
    pub(crate) fn data(&self) -> Option<Data<'_>> {
        let node = self.root().child("lrmd_calldata")?.elements().next()?;
        Some(Data(node))
    }

    fn find(&self, name: &str) -> Option<Data<'_>> {
        let root = self.root();
        let mut all = std::iter::once(root).chain(root.descendants());
        all.find(|node| node.is_element() && node.is(name)).map(Data)
    }
}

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

/// A text that is made up.
#[derive(Debug)]
pub struct Text {
    doc: Document,
}

impl Text {
    /// With this root; names are the program's own, so they are XML's.
    pub fn new(root: &str) -> Self {
        let doc = Document::new(root).or_else(|_| Document::new("invalid"));
        Self { doc: doc.expect("a name of XML") }
    }

    /// The root.
    pub fn root(&self) -> NodeId {
        self.doc.root().id()
    }

    /// Sets an attribute of the root.
    pub fn set(&mut self, name: &str, value: &str) -> &mut Self {
        let root = self.root();
        self.set_of(root, name, value);
        self
    }

    /// Sets one that may be missing.
    pub fn set_some(&mut self, name: &str, value: Option<&str>) -> &mut Self {
        if let Some(value) = value {
            self.set(name, value);
        }
        self
    }

    /// Sets a number.
    pub fn number(&mut self, name: &str, value: impl Into<i64>) -> &mut Self {
        self.set(name, &value.into().to_string())
    }

    /// Sets an attribute of an element. What XML cannot hold is left out of the
    /// value: a client could not read the rest either.
    pub fn set_of(&mut self, node: NodeId, name: &str, value: &str) {
        if let Err(EditError::InvalidCharacter(_)) = self.doc.set_attr(node, name, value) {
            let clean: String = value.chars().filter(|c| is_xml(*c)).collect();
            let _ = self.doc.set_attr(node, name, &clean);
        }
    }

    /// A new element.
    pub fn add(&mut self, parent: NodeId, name: &str) -> NodeId {
        self.doc.add_element(parent, name).unwrap_or(parent)
    }

    /// Parameters as `attributes`, in elements where XML has no room for a name.
    pub fn parameters(&mut self, parent: NodeId, parameters: &[(String, String)]) {
        let list = self.add(parent, "attributes");
        for (name, value) in parameters {
            let is_plain = name.starts_with(|c: char| !c.is_ascii_digit());
            let set = |doc: &mut Document| doc.set_attr(list, name, value);
            if is_plain && !matches!(set(&mut self.doc), Err(EditError::InvalidName(_))) {
                self.set_of(list, name, value);
                continue;
            }
            let param = self.add(list, "param");
            self.set_of(param, "name", name);
            self.set_of(param, "value", value);
        }
    }

    /// What it is so far.
    pub fn document(&self) -> &Document {
        &self.doc
    }

    /// As a document, to go on with.
    pub fn into_document(self) -> Document {
        self.doc
    }

    /// As it is sent.
    pub fn bytes(&self) -> Vec<u8> {
        self.doc.to_text(Form::UNFORMATTED).into_bytes()
    }
}

fn is_xml(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r') || (c >= ' ' && !matches!(c, '\u{fffe}' | '\u{ffff}'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_read_wherever_their_data_stands() {
        let text =
            b"<lrmd_command t='lrmd' lrmd_op='lrmd_rsc_exec' lrmd_callopt='6'><lrmd_calldata>\
            <lrmd_rsc lrmd_rsc_id='db' lrmd_timeout='20000' lrmd_rsc_interval='10000'>\
            <attributes state='/run/x'><param name='1st' value='2'/></attributes></lrmd_rsc>\
            </lrmd_calldata></lrmd_command>";
        let request = Request::read(text, 7).expect("well formed");
        let rsc = request.rsc().expect("a resource");
        assert_eq!((request.op(), request.options()), ("lrmd_rsc_exec", 6));
        assert_eq!(
            (rsc.number("lrmd_timeout"), rsc.milliseconds("lrmd_rsc_interval")),
            (20000, 10000)
        );
        let pair = |a: &str, b: &str| (a.to_owned(), b.to_owned());
        assert_eq!(rsc.parameters(), [pair("1st", "2"), pair("state", "/run/x")]);
        assert!(Request::read(b"<a", 1).is_err());
    }

    #[test]
    fn numbers_are_read_as_the_reference_does() {
        for (text, number) in
            [("20000", 20000), (" 5s", 5), ("", -1), ("x", -1), ("31536000000", -1)]
        {
            assert_eq!(integer(text), number, "{text}");
        }
    }

    #[test]
    fn what_xml_cannot_hold_is_left_out() {
        let mut text = Text::new("a");
        text.set("b", "x\u{1}y").number("c", 4);
        let root = text.root();
        text.parameters(root, &[("1st".into(), "2".into()), ("n".into(), "<".into())]);
        let wanted = "<a b=\"xy\" c=\"4\"><attributes n=\"&lt;\"><param name=\"1st\" value=\"2\"/>\
                      </attributes></a>";
        assert_eq!(String::from_utf8(text.bytes()).as_deref(), Ok(wanted));
    }
}
