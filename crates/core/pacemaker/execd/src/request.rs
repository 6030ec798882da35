//! The requests that arrive on the executor's socket.

use ha_xml::{Document, NodeRef, ParseError};
use pcmk_proto::executor::{CallOptions, DataElement};

/// The operation that a request names in `lrmd_op`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    RegisterClient,
    RegisterResource,
    ResourceInfo,
    UnregisterResource,
    Execute,
    Cancel,
    /// Tests the connection.
    Poke,
    CheckWatchdog,
    Alert,
    ListRecurring,
    ListClaims,
    ExpectArrival,
    /// A message of the IPC proxy, which only pacemaker-remoted supports.
    ForwardIpc,
    Unknown,
}

/// A client's parsed request.
#[derive(Debug)]
pub(crate) struct Request {
    doc: Document,
    /// The call ID that the executor has assigned.
    pub(crate) call: i32,
}

impl Request {
    pub(crate) fn read(text: &[u8], call: i32) -> Result<Self, ParseError> {
        Ok(Self { doc: Document::parse(text)?, call })
    }

    fn root(&self) -> NodeRef<'_> {
        self.doc.root()
    }

    /// The operation's name as the client sent it.
    pub(crate) fn op(&self) -> &str {
        self.root().attr("lrmd_op").unwrap_or_default()
    }

    pub(crate) fn kind(&self) -> RequestKind {
        match self.op() {
            "register" => RequestKind::RegisterClient,
            "lrmd_rsc_register" => RequestKind::RegisterResource,
            "lrmd_rsc_info" => RequestKind::ResourceInfo,
            "lrmd_rsc_unregister" => RequestKind::UnregisterResource,
            "lrmd_rsc_exec" => RequestKind::Execute,
            "lrmd_rsc_cancel" => RequestKind::Cancel,
            "lrmd_rsc_poke" => RequestKind::Poke,
            "lrmd_check" => RequestKind::CheckWatchdog,
            "lrmd_alert_exec" => RequestKind::Alert,
            "lrmd_get_recurring" => RequestKind::ListRecurring,
            "lrmd_get_claims" => RequestKind::ListClaims,
            "lrmd_expect_arrival" => RequestKind::ExpectArrival,
            "ipc_fwd" => RequestKind::ForwardIpc,
            _ => RequestKind::Unknown,
        }
    }

    pub(crate) fn client_name(&self) -> Option<&str> {
        self.root().attr("lrmd_clientname")
    }

    /// An attribute of the root element.
    pub(crate) fn attr(&self, name: &str) -> Option<&str> {
        self.root().attr(name)
    }

    pub(crate) fn options(&self) -> CallOptions {
        CallOptions::from_bits_retain(DataElement::new(self.root()).number("lrmd_callopt"))
    }

    /// The `<lrmd_rsc>` element, at any depth.
    pub(crate) fn rsc(&self) -> Option<DataElement<'_>> {
        self.find("lrmd_rsc")
    }

    /// The `<lrmd_alert>` element, at any depth.
    pub(crate) fn alert(&self) -> Option<DataElement<'_>> {
        self.find("lrmd_alert")
    }

    /// The first element in `<lrmd_calldata>`.
    pub(crate) fn data(&self) -> Option<DataElement<'_>> {
        let node = self.root().child("lrmd_calldata")?.elements().next()?;
        Some(DataElement::new(node))
    }

    fn find(&self, name: &str) -> Option<DataElement<'_>> {
        let root = self.root();
        let mut all = std::iter::once(root).chain(root.descendants());
        all.find(|node| node.is_element() && node.is(name)).map(DataElement::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_data_is_found_at_any_depth() {
        let text =
            b"<lrmd_command t='lrmd' lrmd_op='lrmd_rsc_exec' lrmd_callopt='6'><lrmd_calldata>\
            <lrmd_rsc lrmd_rsc_id='db' lrmd_timeout='20000' lrmd_rsc_interval='10000'>\
            <attributes state='/run/x'><param name='1st' value='2'/></attributes></lrmd_rsc>\
            </lrmd_calldata></lrmd_command>";
        let request = Request::read(text, 7).expect("well formed");
        let rsc = request.rsc().expect("a resource");
        assert_eq!((request.op(), request.options().bits()), ("lrmd_rsc_exec", 6));
        assert_eq!(
            (rsc.number("lrmd_timeout"), rsc.milliseconds("lrmd_rsc_interval")),
            (20000, 10000)
        );
        let pair = |a: &str, b: &str| (a.to_owned(), b.to_owned());
        assert_eq!(rsc.parameters(), [pair("1st", "2"), pair("state", "/run/x")]);
        assert!(Request::read(b"<a", 1).is_err());
    }
}
