//! A message from a client or a peer, and the binding of a client's request to its identity.

use cib::{CallOptions, Operation};
use ha_xml::{Document, EditError, Form, NodeRef, ParseError, ParseOptions};
use messaging::ipc::Client;
use pcmk_types::boolean::is_true;
use sansio::mutant;

/// [BASED-6] The attributes that only peers may send. A client could otherwise make its request
/// look like a reply or an update from this node.
const PEER_ATTRIBUTES: [&str; 9] = [
    "src",
    "cib_isreplyto",
    "cib_delegated_from",
    "cib_update",
    "cib_upgrade_rc",
    "cib_schema_max",
    "cib_ping_id",
    "cib_rc",
    "original_cib_op",
];

/// The attributes that a remote client may set in a request.
const REMOTE_CLIENT_ATTRIBUTES: [&str; 6] = [
    "cib_op",
    "cib_callid",
    "cib_callopt",
    "cib_section",
    "cib_notify_type",
    "cib_notify_activate",
];

/// The deepest nesting of elements in a message. A message is nested a little deeper than the CIB
/// that it contains.
const MAX_DEPTH: u32 = 256;

/// A message from a client or a peer. Replies from peers have the same form as requests.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    doc: Document,
}

/// Why a client's request could not be bound to its user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BindError {
    #[error("the request has no room for its user")]
    NoRoomForUser,
    #[error("an upstream peer could read another user from the request")]
    AmbiguousUser,
}

impl Request {
    /// Parses a message.
    ///
    /// # Errors
    /// The text is not XML, or exceeds the limits of a message.
    pub(crate) fn parse(text: &[u8]) -> Result<Self, ParseError> {
        let options = ParseOptions { max_depth: MAX_DEPTH, ..ParseOptions::default() };
        Ok(Self { doc: Document::parse_with(text, options)? })
    }

    pub(crate) fn root(&self) -> NodeRef<'_> {
        self.doc.root()
    }

    pub(crate) fn attr(&self, name: &str) -> Option<&str> {
        self.doc.root().attr(name)
    }

    /// Sets an attribute, unless the element is at the XML limits.
    pub(crate) fn set(&mut self, name: &str, value: &str) {
        let root = self.doc.root().id();
        // The names are constants and the values were valid XML already, so only the limits can
        // make this fail. Callers that depend on an attribute check it afterwards.
        let _ = self.doc.set_attr(root, name, value);
    }

    /// [BASED-6] Replaces everything that a local client claims about its identity.
    pub(crate) fn bind_to_local_client(&mut self, client: &Client) -> Result<(), BindError> {
        self.remove_peer_attributes();
        self.set("cib_clientid", &client.id);
        self.set("cib_clientname", client.name.as_deref().unwrap_or_default());
        set_user(self, &client.user, client.privileged);
        // A request at the XML limits has no room for the user, and would then be free of ACLs.
        let user = self.user().ok_or(BindError::NoRoomForUser)?;
        if !client.privileged || user != client.user {
            self.bind_transaction_parts()?;
        }
        Ok(())
    }

    fn remove_peer_attributes(&mut self) {
        let root = self.doc.root().id();
        for name in PEER_ATTRIBUTES {
            self.doc.remove_attr(root, name);
        }
    }

    /// [BASED-27] Replaces everything that a remote client claims about its user, node and
    /// identity. Upstream's peers honour these fields in the parts of a transaction, so those are
    /// bound too.
    pub(crate) fn bind_to_remote_client(
        &mut self,
        user: &str,
        id: &str,
        name: &str,
    ) -> Result<(), EditError> {
        let parts = self.data().into_iter().flat_map(NodeRef::elements);
        let parts =
            parts.filter(|part| part.is("cib_command") && !mutant::active("BASED-27/weaken"));
        let commands: Vec<_> = parts.chain([self.root()]).map(NodeRef::id).collect();
        let identity = [
            ("cib_user", user),
            ("acl_target", user),
            ("cib_clientid", id),
            ("cib_clientname", name),
        ];
        for command in commands.into_iter().filter(|_| !mutant::active("BASED-27/remove")) {
            let names = self.doc.node(command).attrs().map(|attr| attr.name);
            let unknown: Vec<String> = names
                .filter(|name| !REMOTE_CLIENT_ATTRIBUTES.contains(name))
                .map(str::to_owned)
                .collect();
            for name in unknown {
                self.doc.remove_attr(command, &name);
            }
            for (name, value) in identity.into_iter().chain([("t", "cib")]) {
                self.doc.set_attr(command, name, value)?;
            }
        }
        Ok(())
    }

    /// Sets the request's user on each part of a transaction. Upstream's peers would otherwise
    /// execute a part as whichever user the part names.
    ///
    /// # Errors
    /// Those peers could still read another user: libxml2 ignores the namespace prefix of a name,
    /// and an element at the XML limits has no room for the user.
    pub(crate) fn bind_transaction_parts(&mut self) -> Result<(), BindError> {
        let user = self.user().unwrap_or_default().to_owned();
        let parts = self.data().into_iter().flat_map(NodeRef::elements);
        let parts: Vec<_> = parts.filter(|part| part.is("cib_command")).map(NodeRef::id).collect();
        if has_prefix(self.root(), ENVELOPE_DEPTH) {
            return Err(BindError::AmbiguousUser);
        }
        for part in parts {
            for name in ["cib_user", "acl_target"] {
                self.doc.set_attr(part, name, &user).map_err(|_| BindError::AmbiguousUser)?;
            }
        }
        Ok(())
    }

    /// A copy without the client and call IDs, so that no client gets a reply to it.
    pub(crate) fn without_client(&self) -> Self {
        let mut request = self.clone();
        let root = request.doc.root().id();
        for name in ["cib_clientid", "cib_callid"] {
            request.doc.remove_attr(root, name);
        }
        request
    }

    /// The value of `cib_op`. It also covers `register` and `cib_notify`, which are not operations
    /// on the CIB.
    pub(crate) fn operation_name(&self) -> &str {
        self.attr("cib_op").unwrap_or("")
    }

    /// The operation, or `None` if it is unknown.
    pub(crate) fn operation(&self) -> Option<Operation> {
        Operation::from_wire(self.operation_name())
    }

    pub(crate) fn options(&self) -> CallOptions {
        parse_options(self.attr("cib_callopt"))
    }

    pub(crate) fn has(&self, option: CallOptions) -> bool {
        self.options().contains(option)
    }

    /// The user whose ACLs apply.
    pub(crate) fn user(&self) -> Option<&str> {
        self.attr("cib_user")
    }

    /// The node that the request comes from. The receiving daemon sets it.
    pub(crate) fn origin(&self) -> Option<&str> {
        self.attr("src")
    }

    pub(crate) fn is_from(&self, node: &str) -> bool {
        self.origin().is_some_and(|origin| origin.eq_ignore_ascii_case(node))
    }

    pub(crate) fn is_for_other_node(&self, local_name: &str) -> bool {
        self.host().is_some_and(|host| !host.eq_ignore_ascii_case(local_name))
    }

    /// Whether the request names the status section.
    pub(crate) fn is_for_status(&self) -> bool {
        self.attr("cib_section").is_some_and(|section| section.eq_ignore_ascii_case("status"))
    }

    /// The node that the request is addressed to, if any.
    pub(crate) fn host(&self) -> Option<&str> {
        self.attr("cib_host").filter(|host| !host.is_empty())
    }

    /// Whether `cib_update` marks this as a result that a peer has already computed, such as a full
    /// sync, instead of a request.
    pub(crate) fn is_global_update(&self) -> bool {
        self.attr("cib_update").is_some_and(is_true)
    }

    /// The first element of `cib_calldata`.
    pub(crate) fn data(&self) -> Option<NodeRef<'_>> {
        call_data(self.root())
    }

    /// The patchset of a `cib_apply_diff`.
    pub(crate) fn patchset(&self) -> Option<NodeRef<'_>> {
        let wrapper = if self.is_global_update() { "cib_update_diff" } else { "cib_calldata" };
        self.root().child(wrapper)?.elements().next()
    }

    pub(crate) fn to_text(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }
}

/// The first element of a message's `cib_calldata`.
pub(crate) fn call_data(message: NodeRef<'_>) -> Option<NodeRef<'_>> {
    message.child("cib_calldata").and_then(|wrapper| wrapper.elements().next())
}

/// Parses `cib_callopt`. An invalid number means no options.
fn parse_options(text: Option<&str>) -> CallOptions {
    let number = text.and_then(|text| text.trim().parse::<i64>().ok());
    CallOptions::from_bits_retain(number.and_then(|number| u32::try_from(number).ok()).unwrap_or(0))
}

/// The levels from a request down to the parts of its transaction.
const ENVELOPE_DEPTH: u32 = 3;

/// Whether an element, or one of its descendants down to `depth`, uses a namespace prefix.
fn has_prefix(element: NodeRef<'_>, depth: u32) -> bool {
    element.name().contains(':')
        || element.attrs().any(|attr| attr.name.contains(':'))
        || (depth > 0 && element.elements().any(|child| has_prefix(child, depth - 1)))
}

/// [BASED-6] Sets the user whose ACLs apply, as upstream's `pcmk__update_acl_user` does. Root and
/// the cluster user may act as another user. For any other client, the socket's credentials decide.
fn set_user(request: &mut Request, client_user: &str, privileged: bool) {
    let requested = request.attr("acl_target").or_else(|| request.attr("cib_user"));
    let user = requested.filter(|_| privileged).unwrap_or(client_user).to_string();
    request.set("acl_target", &user);
    request.set("cib_user", &user);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(text: &str) -> Request {
        Request::parse(text.as_bytes()).expect("XML")
    }

    #[test]
    fn fields() {
        let text = r#"<cib_command t="cib" cib_op="cib_modify" cib_host="" cib_callopt="8">
            <cib_calldata><nodes/></cib_calldata></cib_command>"#;
        let request = request(text);
        assert_eq!((request.operation_name(), request.host()), ("cib_modify", None));
        assert_eq!(request.data().map(NodeRef::name), Some("nodes"));
        assert!(!request.is_global_update());
    }

    #[test]
    fn options_are_numbers() {
        let parsed = parse_options(Some("1052672"));
        assert!(parsed.contains(CallOptions::SYNC_CALL) && !parsed.contains(CallOptions::DRY_RUN));
        for invalid in [None, Some(""), Some("x"), Some("-1"), Some("99999999999")] {
            assert_eq!(parse_options(invalid), CallOptions::NONE);
        }
    }

    #[test]
    fn peer_attributes_are_removed_from_client_requests() {
        let mut request =
            request(r#"<a cib_update="true" cib_isreplyto="n1" cib_op="x" src="n9"/>"#);
        request.remove_peer_attributes();
        assert_eq!(request.to_text(), r#"<a cib_op="x"/>"#);
    }

    #[test]
    fn only_privileged_clients_may_act_as_another_user() {
        let user = |text: &str, client_user, privileged| {
            let mut request = request(text);
            set_user(&mut request, client_user, privileged);
            (
                request.attr("cib_user").map(str::to_string),
                request.attr("acl_target").map(str::to_string),
            )
        };
        let both = |name: &str| (Some(name.to_string()), Some(name.to_string()));
        assert_eq!(user("<a/>", "root", true), both("root"));
        assert_eq!(user(r#"<a cib_user="alice"/>"#, "root", true), both("alice"));
        assert_eq!(user(r#"<a cib_user="root" acl_target="root"/>"#, "bob", false), both("bob"));
        assert_eq!(user(r#"<a cib_user="x" acl_target="y"/>"#, "hacluster", true), both("y"));
    }

    #[test]
    fn what_is_no_message_is_refused() {
        for bad in
            ["", "x", "<a", "<a></b>", "<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>", "<a>\0</a>"]
        {
            assert!(Request::parse(bad.as_bytes()).is_err(), "{bad:?}");
        }
        let deep = "<a>".repeat(300) + &"</a>".repeat(300);
        assert!(Request::parse(deep.as_bytes()).is_err());
    }
}
