//! The requests that arrive on the executor's socket.

use ha_xml::{Document, NodeRef};
use pcmk_proto::executor::Data;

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
        Data::of(self.root()).number("lrmd_callopt")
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
        Some(Data::of(node))
    }

    fn find(&self, name: &str) -> Option<Data<'_>> {
        let root = self.root();
        let mut all = std::iter::once(root).chain(root.descendants());
        all.find(|node| node.is_element() && node.is(name)).map(Data::of)
    }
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
}
