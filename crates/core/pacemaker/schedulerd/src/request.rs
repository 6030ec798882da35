//! Reads a `pe_calc` request, whose CIB may be a delta to that of the client's previous request.

use std::collections::BTreeMap;

use ha_xml::delta::{self, Baseline, DeltaError};
use ha_xml::{Document, NodeRef};
use sansio::edge::Conn;

/// The CIB in a request.
pub(crate) fn request_cib(request: NodeRef<'_>) -> Option<NodeRef<'_>> {
    request.child("crm_xml")?.elements().next()
}

/// The serial number of the CIB in a request that [`Baselines`] keeps. An unchanged CIB keeps its
/// number, so it needs no digest.
pub(crate) fn input_serial(request: NodeRef<'_>) -> Option<&str> {
    request.attr(delta::ELEMENT)
}

/// [SCHEDD-12] The last request of each client that may send deltas.
#[derive(Debug, Default)]
pub(crate) struct Baselines {
    requests: BTreeMap<Conn, Baseline>,
    last_serial: u64,
}

impl Baselines {
    /// Returns the request with a whole CIB.
    pub(crate) fn expand(&mut self, conn: Conn, request: Document) -> Result<Document, DeltaError> {
        let root = request.root();
        if root.attr(delta::ELEMENT).is_none() {
            return Ok(request);
        }
        self.last_serial += 1;
        let (mut whole, mut serial) = (request.snapshot(), self.last_serial.to_string());
        if let Some(delta) = request_cib(root).filter(|data| data.is(delta::ELEMENT)) {
            let base = self.requests.get(&conn).ok_or(DeltaError::Mismatch)?;
            let previous = base.document.root();
            whole = base.apply(request_cib(previous).ok_or(DeltaError::Mismatch)?.id(), delta)?;
            whole.replace_attrs(previous.id(), root.attrs().map(|attr| (attr.name, attr.value)))?;
            if delta.first_child().is_none() {
                input_serial(previous).unwrap_or_default().clone_into(&mut serial);
            }
        }
        whole.set_attr(whole.root().id(), delta::ELEMENT, &serial)?;
        let tag = root.attr("reference").unwrap_or_default().to_owned();
        self.requests.insert(conn, Baseline { tag, document: whole.snapshot() });
        Ok(whole)
    }

    pub(crate) fn remove(&mut self, conn: Conn) {
        self.requests.remove(&conn);
    }
}
