//! A message as it came from a client or a peer.

use ha_xml::{Document, EditError, Form, NodeRef, ParseError, ParseOptions};
use pcmk_types::boolean::is_true;
use sansio::mutant;

use cib::{CallOptions, Operation};

/// Attributes that only peers say to each other: from a client they would make
/// our peers believe something of us.
const OF_PEERS: [&str; 9] = [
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
const OF_REMOTE_CLIENTS: [&str; 6] = [
    "cib_op",
    "cib_callid",
    "cib_callopt",
    "cib_section",
    "cib_notify_type",
    "cib_notify_activate",
];

/// Elements of messages are nested as deep as the CIB in them, and a little more.
const DEPTH_MAX: u32 = 256;

/// A message.
#[derive(Clone, Debug)]
pub struct Request {
    doc: Document,
}

impl Request {
    /// Reads a text.
    ///
    /// # Errors
    /// It is not XML, or beyond the bounds of a message.
    pub fn parse(text: &[u8]) -> Result<Self, ParseError> {
        let options = ParseOptions { max_depth: DEPTH_MAX, ..ParseOptions::default() };
        Ok(Self { doc: Document::parse_with(text, options)? })
    }

    /// The message's element.
    pub fn root(&self) -> NodeRef<'_> {
        self.doc.root()
    }

    /// An attribute of the message.
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.doc.root().attr(name)
    }

    /// Sets an attribute; one that cannot be set is left as it is.
    pub(crate) fn set(&mut self, name: &str, value: &str) {
        let root = self.doc.root().id();
        // Names are ours and values come from messages: nothing can be wrong with
        // them but a number of attributes that nobody sends in earnest.
        let _ = self.doc.set_attr(root, name, value);
    }

    /// Takes away what no client may say.
    pub(crate) fn drop_words_of_peers(&mut self) {
        let root = self.doc.root().id();
        for name in OF_PEERS {
            self.doc.remove_attr(root, name);
        }
    }

    /// [BASED-27] Replaces all that a remote client claims about its user, node and identity.
    /// Upstream's peers honour these fields in the parts of a transaction, so those are bound too.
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
            let unknown: Vec<String> =
                names.filter(|name| !OF_REMOTE_CLIENTS.contains(name)).map(str::to_owned).collect();
            for name in unknown {
                self.doc.remove_attr(command, &name);
            }
            for (name, value) in identity.into_iter().chain([("t", "cib")]) {
                self.doc.set_attr(command, name, value)?;
            }
        }
        Ok(())
    }

    /// Makes the request's user that of each part of its transaction, where upstream's peers
    /// would honour another. Returns false if they could still read another: libxml2 ignores the
    /// namespace prefix of a name, and an element at the XML limits has no room for the user.
    pub(crate) fn bind_parts(&mut self) -> bool {
        let user = self.attr("cib_user").unwrap_or_default().to_owned();
        let parts = self.data().into_iter().flat_map(NodeRef::elements);
        let parts: Vec<_> = parts.filter(|part| part.is("cib_command")).map(NodeRef::id).collect();
        !has_prefix(self.root(), ENVELOPE_DEPTH)
            && parts.into_iter().all(|part| {
                ["cib_user", "acl_target"]
                    .iter()
                    .all(|name| self.doc.set_attr(part, name, &user).is_ok())
            })
    }

    /// The same as nobody's in particular.
    pub(crate) fn without_client(&self) -> Self {
        let mut request = self.clone();
        let root = request.doc.root().id();
        for name in ["cib_clientid", "cib_callid"] {
            request.doc.remove_attr(root, name);
        }
        request
    }

    /// What is asked, by its name.
    pub fn name(&self) -> &str {
        self.attr("cib_op").unwrap_or("")
    }

    /// What is asked, if that is something.
    pub fn operation(&self) -> Option<Operation> {
        Operation::from_wire(self.name())
    }

    /// The call's options.
    pub fn options(&self) -> CallOptions {
        options(self.attr("cib_callopt"))
    }

    /// The node that it is for, if it is for one.
    pub fn host(&self) -> Option<&str> {
        self.attr("cib_host").filter(|host| !host.is_empty())
    }

    /// Whether `cib_update` says that it is an outcome, not a wish.
    pub fn is_update(&self) -> bool {
        self.attr("cib_update").is_some_and(is_true)
    }

    /// The first element of `cib_calldata`.
    pub fn data(&self) -> Option<NodeRef<'_>> {
        data(self.root())
    }

    /// As it is sent.
    pub fn to_text(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }
}

/// The first element of a message's `cib_calldata`.
pub(crate) fn data(message: NodeRef<'_>) -> Option<NodeRef<'_>> {
    message.child("cib_calldata").and_then(|wrapper| wrapper.elements().next())
}

/// `cib_callopt`: a number, perhaps with blanks; anything else is none.
fn options(text: Option<&str>) -> CallOptions {
    let number = text.and_then(|text| text.trim().parse::<i64>().ok());
    CallOptions(number.and_then(|number| u32::try_from(number).ok()).unwrap_or(0))
}

/// The levels from a request down to the parts of its transaction.
const ENVELOPE_DEPTH: u32 = 3;

/// Whether an element, or one of its descendants down to `depth`, uses a namespace prefix.
fn has_prefix(element: NodeRef<'_>, depth: u32) -> bool {
    element.name().contains(':')
        || element.attrs().any(|attr| attr.name.contains(':'))
        || (depth > 0 && element.elements().any(|child| has_prefix(child, depth - 1)))
}

/// Who acts, by `pcmk__update_acl_user` of the reference: root and the cluster's
/// user may speak for others, everybody else is who the kernel says.
pub(crate) fn set_user(request: &mut Request, peer: &str, privileged: bool) {
    let wanted = request.attr("acl_target").or_else(|| request.attr("cib_user"));
    let user = wanted.filter(|_| privileged).unwrap_or(peer).to_string();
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
        assert_eq!((request.name(), request.host()), ("cib_modify", None));
        assert_eq!(request.data().map(NodeRef::name), Some("nodes"));
        assert!(!request.is_update());
    }

    #[test]
    fn options_are_numbers() {
        let options_are = options(Some("1052672"));
        assert!(options_are.has(CallOptions::SYNC_CALL) && !options_are.has(CallOptions::DRY_RUN));
        for odd in [None, Some(""), Some("x"), Some("-1"), Some("99999999999")] {
            assert_eq!(options(odd), CallOptions::NONE);
        }
    }

    #[test]
    fn no_client_says_what_peers_say() {
        let mut request =
            request(r#"<a cib_update="true" cib_isreplyto="n1" cib_op="x" src="n9"/>"#);
        request.drop_words_of_peers();
        assert_eq!(request.to_text(), r#"<a cib_op="x"/>"#);
    }

    #[test]
    fn only_the_privileged_speak_for_others() {
        let user = |text: &str, peer, privileged| {
            let mut request = request(text);
            set_user(&mut request, peer, privileged);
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
