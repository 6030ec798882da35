//! `--show-access`: marks each element of a query's result with a user's access under the ACLs.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::io::IsTerminal;

use cib::acl::{Access, Acl};
use ha_xml::{Document, Form, Kind, NodeId, NodeRef};
use nix::unistd::geteuid;
use pcmk_types::codes::ReturnCode;
use schema::Version;

use super::error::CibadminError;
use crate::errno::EINVAL;
use crate::output::Output;
use crate::users;

/// Earlier schemas have an ACL syntax that cannot be evaluated.
const OLDEST_SCHEMA: Version = Version::new(2, 0);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AccessStyle {
    /// A namespace prefix on each element whose access differs from its parent's.
    Namespace,
    /// A marker line above each element whose access differs from its parent's.
    Text,
    /// A terminal colour for every element.
    Color,
}

impl AccessStyle {
    /// Parses the option's value. No value, or `auto`, means colour on a terminal and else text.
    pub(super) fn parse(name: Option<&str>) -> Option<Self> {
        match name {
            None | Some("auto") if std::io::stdout().is_terminal() => Some(Self::Color),
            None | Some("auto" | "text") => Some(Self::Text),
            Some("namespace") => Some(Self::Namespace),
            Some("color") => Some(Self::Color),
            Some(_) => None,
        }
    }
}

/// Refuses a caller whose own ACLs could hide part of the CIB, unless `--force` was given.
pub(super) fn check_caller(force: bool, output: &mut Output) -> Result<(), CibadminError> {
    if users::is_privileged(&users::name(geteuid()).unwrap_or_default()) {
        return Ok(());
    }
    if !force {
        return Err(CibadminError::RestrictedCaller);
    }
    output.error(
        "The supplied command can provide skewed result since it is run under user that also gets \
         guarded per ACLs on their own right. Continuing since --force flag was provided.",
    );
    Ok(())
}

/// Prints the result of a query with the user's access to each element.
///
/// # Errors
/// The user is missing or exempt from ACLs, or the document's ACLs cannot be evaluated.
pub(super) fn print(
    style: AccessStyle,
    user: Option<&str>,
    result: NodeRef<'_>,
    output: &mut Output,
) -> Result<(), CibadminError> {
    let text = user.map_or(Err(EINVAL), |user| render(style, user, result));
    let text =
        text.map_err(|code| CibadminError::Access { user: user.map(str::to_owned), code })?;
    output.embedded("output", &text);
    Ok(())
}

fn render(style: AccessStyle, user: &str, result: NodeRef<'_>) -> Result<String, ReturnCode> {
    // The name is printed unescaped in an XML comment.
    if user.contains(['<', '>', '&']) {
        return Err(EINVAL);
    }
    if users::is_privileged(user) {
        return Err(ReturnCode::ALREADY);
    }
    let schema = result.attr("validate-with").and_then(Version::from_name);
    if schema.is_some_and(|schema| schema < OLDEST_SCHEMA) {
        return Err(ReturnCode::SCHEMA_VALIDATION);
    }
    // The result is evaluated as a document of its own, so only the ACLs inside it apply.
    let document = Document::from_node(result);
    let acl = Acl::for_user(&document, user, &users::groups(user));
    let access = acl.access(&document).ok_or(EINVAL)?.into_iter().collect();
    let mut renderer = Renderer { style, access, text: String::new() };
    let _ = writeln!(renderer.text, "<!-- ACLs as evaluated for user {user} -->");
    renderer.node(document.root(), 0);
    Ok(renderer.text)
}

struct Renderer {
    style: AccessStyle,
    access: BTreeMap<NodeId, Access>,
    text: String,
}

impl Renderer {
    fn access_to(&self, node: NodeRef<'_>) -> Access {
        self.access.get(&node.id()).copied().unwrap_or(Access::Denied)
    }

    /// The recursion is bounded by the parser's limit on nesting.
    fn node(&mut self, node: NodeRef<'_>, depth: usize) {
        let indent = "  ".repeat(depth);
        if node.kind() != Kind::Element {
            if node.kind() != Kind::Text {
                self.line(&indent, node.to_text(Form::UNFORMATTED).as_str());
            }
            return;
        }
        let access = self.access_to(node);
        let differs_from_parent =
            node.parent().is_none_or(|parent| self.access_to(parent) != access);
        if differs_from_parent && self.style == AccessStyle::Text {
            if depth > 0 {
                self.line(&indent, "");
            }
            self.line(&indent, marker(access));
        }
        let prefix = match self.style {
            AccessStyle::Namespace if differs_from_parent => format!("{}:", namespace(access)),
            AccessStyle::Namespace | AccessStyle::Text | AccessStyle::Color => String::new(),
        };
        let (color, reset) = match self.style {
            AccessStyle::Color => (color(access), "\x1b[0m"),
            AccessStyle::Namespace | AccessStyle::Text => ("", ""),
        };
        let (name, attributes) = (node.name(), self.attributes(node, depth));
        if node.first_child().is_none() {
            self.line(&indent, &format!("{color}<{prefix}{name}{attributes}/>{reset}"));
            return;
        }
        self.line(&indent, &format!("{color}<{prefix}{name}{attributes}>"));
        node.children().for_each(|child| self.node(child, depth + 1));
        self.line(&indent, &format!("{color}</{prefix}{name}>{reset}"));
    }

    /// The element's attributes as XML text. In the namespace style, the root also declares the
    /// namespaces that are used.
    fn attributes(&self, node: NodeRef<'_>, depth: usize) -> String {
        let mut bare = Document::new(node.name()).expect("the name of an element");
        let root = bare.root().id();
        for attr in node.attrs() {
            bare.set_attr(root, attr.name, attr.value).expect("of an element");
        }
        let text = bare.to_text(Form::UNFORMATTED);
        let attributes = text.strip_suffix("/>").unwrap_or(&text);
        let mut attributes = attributes[1 + node.name().len()..].to_string();
        if depth == 0 && self.style == AccessStyle::Namespace {
            for access in [Access::Writable, Access::Readable, Access::Denied] {
                if self.access.values().any(|used| *used == access) {
                    let uri = namespace(access).trim_start_matches("pcmk-access-");
                    let uri = format!("http://clusterlabs.org/ns/pacemaker/access/{uri}");
                    attributes.push_str(&format!(" xmlns:{}=\"{uri}\"", namespace(access)));
                }
            }
        }
        attributes
    }

    fn line(&mut self, indent: &str, text: &str) {
        self.text.extend([indent, text, "\n"]);
    }
}

fn marker(access: Access) -> &'static str {
    match access {
        Access::Denied => "vvv---[ ~DENIED~ ]---vvv",
        Access::Readable => "vvv---[ READABLE ]---vvv",
        Access::Writable => "vvv---[ WRITABLE ]---vvv",
    }
}

fn namespace(access: Access) -> &'static str {
    match access {
        Access::Denied => "pcmk-access-denied",
        Access::Readable => "pcmk-access-readable",
        Access::Writable => "pcmk-access-writable",
    }
}

fn color(access: Access) -> &'static str {
    match access {
        Access::Denied => "\x1b[31m",
        Access::Readable => "\x1b[34m",
        Access::Writable => "\x1b[32m",
    }
}
