//! Reads a `pe_calc` request.

use ha_xml::NodeRef;

/// The CIB in a request.
pub(crate) fn request_cib(request: NodeRef<'_>) -> Option<NodeRef<'_>> {
    request.child("crm_xml")?.elements().next()
}
