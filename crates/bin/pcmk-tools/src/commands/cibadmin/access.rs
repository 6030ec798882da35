//! `--show-access`: what the permissions of a user let him do with each element.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::io::IsTerminal;

use cib::acl::{Access, Acl};
use ha_xml::{Document, Form, Kind, NodeId, NodeRef};
use nix::unistd::geteuid;
use pcmk_types::codes::{ExitCode, ReturnCode};
use schema::Version;

use crate::output::Output;
use crate::users;

use super::options::Request;

/// Documents of schemas before it have permissions of another form.
const OLDEST: Version = Version::new(2, 0);
const EINVAL: ReturnCode = ReturnCode(22);

/// How it is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum How {
    /// As namespaces of the elements where something changes.
    Namespace,
    /// With marks above the elements where something changes.
    Text,
    /// In colour.
    Color,
}

impl How {
    /// By its name; without one, or with `auto`, in colour on a terminal.
    pub(super) fn named(name: Option<&str>) -> Option<Self> {
        match name {
            None | Some("auto") if std::io::stdout().is_terminal() => Some(Self::Color),
            None | Some("auto" | "text") => Some(Self::Text),
            Some("namespace") => Some(Self::Namespace),
            Some("color") => Some(Self::Color),
            Some(_) => None,
        }
    }
}

/// The user who is asked about.
///
/// # Errors
/// None is, or who asks sees only a part himself and did not say `--force`.
pub(super) fn user<'a>(out: &mut Output, request: &'a Request) -> Result<&'a str, ExitCode> {
    let asks = users::name(geteuid()).unwrap_or_default();
    if !users::is_privileged(&asks) {
        let what = "The supplied command can provide skewed result since it is run under user \
                    that also gets guarded per ACLs";
        if !request.force {
            out.error(&format!(
                "{what} in their own right. To accept the risk of such a possible distortion \
                 (without even knowing it at this time), use the --force flag."
            ));
            return Err(ExitCode::UNSAFE);
        }
        out.error(&format!(
            "{what} on their own right. Continuing since --force flag was provided."
        ));
    }
    request.user.as_deref().ok_or_else(|| {
        out.error("The supplied command requires -U user specified.");
        ExitCode::USAGE
    })
}

/// Prints what was found with what the user may do with it.
///
/// # Errors
/// The question makes no sense for this user or this document.
pub(super) fn show(
    out: &mut Output,
    how: How,
    user: Option<&str>,
    output: NodeRef<'_>,
) -> Result<(), ExitCode> {
    let text = user.map_or(Err(EINVAL), |user| evaluated(how, user, output));
    let text = text.map_err(|code| {
        let (user, why) = (user.unwrap_or("(null)"), code.text());
        out.error(&format!("Could not evaluate access per request ({user}, error: {why})"));
        ExitCode::CONFIG
    })?;
    out.embedded("output", &text);
    Ok(())
}

fn evaluated(how: How, user: &str, output: NodeRef<'_>) -> Result<String, ReturnCode> {
    if user.contains(['<', '>', '&']) {
        return Err(EINVAL);
    }
    if users::is_privileged(user) {
        return Err(ReturnCode::ALREADY);
    }
    let schema = output.attr("validate-with").and_then(Version::from_name);
    if schema.is_some_and(|schema| schema < OLDEST) {
        return Err(ReturnCode::SCHEMA_VALIDATION);
    }
    // What was found counts as a document of its own, permissions and all.
    let document = Document::from_node(output);
    let acl = Acl::for_user(&document, user, &users::groups(user));
    let access = acl.access(&document).ok_or(EINVAL)?.into_iter().collect();
    let mut renderer = Renderer { how, access, text: String::new() };
    let _ = writeln!(renderer.text, "<!-- ACLs as evaluated for user {user} -->");
    renderer.node(document.root(), 0);
    Ok(renderer.text)
}

struct Renderer {
    how: How,
    access: BTreeMap<NodeId, Access>,
    text: String,
}

impl Renderer {
    fn of(&self, node: NodeRef<'_>) -> Access {
        self.access.get(&node.id()).copied().unwrap_or(Access::Denied)
    }

    /// As deep as the document is nested, which is bounded.
    fn node(&mut self, node: NodeRef<'_>, depth: usize) {
        let indent = "  ".repeat(depth);
        if node.kind() != Kind::Element {
            if node.kind() != Kind::Text {
                self.line(&indent, node.to_text(Form::UNFORMATTED).as_str());
            }
            return;
        }
        let access = self.of(node);
        let changes = node.parent().is_none_or(|parent| self.of(parent) != access);
        if changes && self.how == How::Text {
            if depth > 0 {
                self.line(&indent, "");
            }
            self.line(&indent, mark(access));
        }
        let prefix = match self.how {
            How::Namespace if changes => format!("{}:", namespace(access)),
            How::Namespace | How::Text | How::Color => String::new(),
        };
        let (color, reset) = match self.how {
            How::Color => (color(access), "\x1b[0m"),
            How::Namespace | How::Text => ("", ""),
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

    /// As they stand in the element's own text; the root declares namespaces.
    fn attributes(&self, node: NodeRef<'_>, depth: usize) -> String {
        let mut bare = Document::new(node.name()).expect("the name of an element");
        let root = bare.root().id();
        for attr in node.attrs() {
            bare.set_attr(root, attr.name, attr.value).expect("of an element");
        }
        let text = bare.to_text(Form::UNFORMATTED);
        let attributes = text.strip_suffix("/>").unwrap_or(&text);
        let mut attributes = attributes[1 + node.name().len()..].to_string();
        if depth == 0 && self.how == How::Namespace {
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

fn mark(access: Access) -> &'static str {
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
