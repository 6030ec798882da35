//! Reading an agent's description.

use std::cmp::Ordering;

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;
use pcmk_types::version::compare_versions;

use crate::tolerant::{Recovered, recover};

/// The version of the OCF standard that is known here.
const OCF_VERSION: &str = "1.1";
/// Parameters that are private where an agent does not say of any.
const PRIVATE: [&str; 3] = ["password", "passwd", "user"];
/// Parameters and actions beyond this many are left out.
const MAX_ITEMS: usize = 10_000;

/// By which standard an agent describes itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standard {
    /// Open Cluster Framework: its version counts.
    Ocf,
    /// Anything else that uses the same form: fence agents, init scripts.
    Other,
}

/// An agent's description.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    /// The agent's name by its own account.
    pub name: String,
    /// The version of the standard that it follows; empty: it does not say.
    pub ocf_version: String,
    /// The version of the agent itself.
    pub agent_version: String,
    /// In one line.
    pub shortdesc: String,
    /// In many.
    pub longdesc: String,
    /// In the order of the description.
    pub parameters: Vec<Parameter>,
    /// In the order of the description; a monitor may be there several times.
    pub actions: Vec<Action>,
    /// Whether it follows 1.1 or a later version.
    pub(crate) is_1_1: bool,
}

/// A parameter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parameter {
    /// Its name.
    pub name: String,
    /// In one line.
    pub shortdesc: String,
    /// In many.
    pub longdesc: String,
    /// What a value is: `string`, `integer`, `boolean`, `select`, ...
    pub kind: String,
    /// What it may be, of a `select`.
    pub options: Vec<String>,
    /// What counts where nobody gives a value.
    pub default: Option<String>,
    /// Whether a value must be given.
    pub required: bool,
    /// Whether two resources may have the same value.
    pub uniqueness: Uniqueness,
    /// Whether another value needs no restart: the agent can take it over.
    pub reloadable: bool,
    /// Whether its value is not to be seen by everybody.
    pub private: bool,
    /// Whether it should not be used any more.
    pub deprecated: bool,
}

/// Whether two resources may have the same value of a parameter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Uniqueness {
    /// They may.
    #[default]
    None,
    /// They may not (OCF 1.0; such parameters could also be reloaded then).
    Alone,
    /// Not the same values of all parameters of the group.
    Group(String),
}

/// An action with what it is advised to be run with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Action {
    /// Its name.
    pub name: String,
    /// As the agent writes them, such as `20s`.
    pub timeout: Option<String>,
    /// How often a monitor comes again.
    pub interval: Option<String>,
    /// How long a monitor waits for the first time.
    pub start_delay: Option<String>,
    /// `OCF_CHECK_LEVEL`
    pub depth: Option<String>,
    /// In which role, by the names of today.
    pub role: Option<String>,
}

/// A description, and what is wrong with it all the same.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Read {
    /// The description, as far as it can be used.
    pub metadata: Metadata,
    /// Each a sentence for the log.
    pub complaints: Vec<String>,
}

/// A description that cannot be used at all, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broken(pub(crate) String);

impl Broken {
    /// The output's first element is `name`, and it is not agent metadata.
    pub fn wrong_root(name: &str) -> Self {
        Self(format!("Metadata begins with <{name}>, not <resource-agent>"))
    }
}

impl std::fmt::Display for Broken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Broken {}

impl Metadata {
    /// Reads what an agent has printed.
    ///
    /// # Errors
    /// The text contains no `resource-agent` element, or is too large.
    pub fn read(standard: Standard, text: &str) -> Result<Read, Broken> {
        let Recovered { document, repair } = recover(text.as_bytes())?;
        let root = document.root();
        if !root.is("resource-agent") {
            return Err(Broken::wrong_root(root.name()));
        }
        let mut read = Read::default();
        read.complaints.extend(repair.map(|what| format!("Metadata was repaired: {what}")));
        read.head(standard, root);
        read.parameters(root);
        read.actions(root);
        Ok(read)
    }

    /// The parameter with a name.
    pub fn parameter(&self, name: &str) -> Option<&Parameter> {
        self.parameters.iter().find(|parameter| parameter.name == name)
    }

    /// The first action with a name.
    pub fn action(&self, name: &str) -> Option<&Action> {
        self.actions.iter().find(|action| action.name == name)
    }

    /// Whether the agent takes over other values of reloadable parameters by
    /// `reload-agent`, which came with version 1.1.
    pub fn supports_reload_agent(&self) -> bool {
        self.is_1_1 && self.action("reload-agent").is_some()
    }

    /// Whether it does so by `reload`, as agents before 1.1 did. Since then that
    /// action is the service's.
    pub fn supports_legacy_reload(&self) -> bool {
        let is_reload = |action: &Action| action.name.eq_ignore_ascii_case("reload");
        !self.is_1_1 && self.actions.iter().any(is_reload)
    }

    /// Parameters that another value of restarts the resource, although it may
    /// be reloaded: of agents before 1.1 those that are unique.
    pub fn restarts_for(&self, parameter: &Parameter) -> bool {
        if self.supports_reload_agent() {
            return !parameter.reloadable;
        }
        self.supports_legacy_reload() && parameter.uniqueness != Uniqueness::None
    }
}

impl Read {
    fn head(&mut self, standard: Standard, root: NodeRef<'_>) {
        let metadata = &mut self.metadata;
        metadata.name = owned(root.attr("name"));
        metadata.agent_version = owned(root.attr("version"));
        metadata.shortdesc = described(root, "shortdesc");
        if metadata.shortdesc.is_empty() {
            metadata.shortdesc = owned(root.attr("shortdesc"));
        }
        metadata.longdesc = described(root, "longdesc");
        if standard == Standard::Other {
            return;
        }
        let version = root.child("version").map(NodeRef::text).unwrap_or_default();
        let version = version.trim();
        metadata.is_1_1 = !version.is_empty() && compare_versions(version, "1.1") != Ordering::Less;
        metadata.ocf_version = version.to_owned();
        if version.is_empty() {
            self.complaints.push("The metadata does not specify an OCF version".into());
        } else if compare_versions(version, "2") != Ordering::Less {
            self.complaints.push(format!(
                "The agent uses OCF {version} and may not work: the supported version is \
                 {OCF_VERSION}"
            ));
        }
    }

    fn parameters(&mut self, root: NodeRef<'_>) {
        let Some(list) = root.child("parameters") else { return };
        for element in list.elements().filter(|child| child.is("parameter")).take(MAX_ITEMS) {
            match parameter(element) {
                Some(parameter) => self.metadata.parameters.push(parameter),
                None => self.complaints.push("Ignoring a parameter without a name".into()),
            }
        }
        let parameters = &mut self.metadata.parameters;
        if !parameters.iter().any(|parameter| parameter.private) {
            for parameter in parameters {
                parameter.private = PRIVATE.contains(&parameter.name.as_str());
            }
        }
    }

    fn actions(&mut self, root: NodeRef<'_>) {
        let Some(list) = root.child("actions") else { return };
        for element in list.elements().filter(|child| child.is("action")).take(MAX_ITEMS) {
            match action(element) {
                Some(action) => self.metadata.actions.push(action),
                None => self.complaints.push("Ignoring an action without a name".into()),
            }
        }
        let metadata = &self.metadata;
        if metadata.action("reload-agent").is_some() && !metadata.is_1_1 {
            self.complaints.push(
                "Ignoring the reload-agent action: the agent does not declare OCF 1.1".into(),
            );
        }
    }
}

fn parameter(element: NodeRef<'_>) -> Option<Parameter> {
    let name = element.attr("name").filter(|name| !name.is_empty())?;
    let content = element.child("content");
    let options = content.into_iter().flat_map(|content| content.elements().collect::<Vec<_>>());
    let options = options.filter(|option| option.is("option")).filter_map(|o| o.attr("value"));
    let group = element.attr("unique-group").filter(|group| !group.is_empty());
    let uniqueness = match group {
        Some(group) => Uniqueness::Group(group.to_owned()),
        None if is_true(element.attr("unique")) => Uniqueness::Alone,
        None => Uniqueness::None,
    };
    Some(Parameter {
        name: name.to_owned(),
        shortdesc: described(element, "shortdesc"),
        longdesc: described(element, "longdesc"),
        kind: owned(content.and_then(|content| content.attr("type"))),
        options: options.map(str::to_owned).collect(),
        default: content.and_then(|content| content.attr("default")).map(str::to_owned),
        required: is_true(element.attr("required")),
        uniqueness,
        reloadable: is_true(element.attr("reloadable")),
        private: is_true(element.attr("private")),
        deprecated: is_true(element.attr("deprecated")) || element.child("deprecated").is_some(),
    })
}

fn action(element: NodeRef<'_>) -> Option<Action> {
    let name = element.attr("name").filter(|name| !name.is_empty())?;
    let text = |name: &str| element.attr(name).map(str::to_owned);
    let role = element.attr("role").map(|role| match role {
        "Master" => "Promoted".to_owned(),
        "Slave" => "Unpromoted".to_owned(),
        role => role.to_owned(),
    });
    Some(Action {
        name: name.to_owned(),
        timeout: text("timeout"),
        interval: text("interval"),
        start_delay: text("start-delay"),
        depth: text("depth"),
        role,
    })
}

fn owned(text: Option<&str>) -> String {
    text.unwrap_or_default().to_owned()
}

/// The text of a child, without blanks around it; the English one where there are
/// several.
fn described(element: NodeRef<'_>, name: &str) -> String {
    let all: Vec<NodeRef<'_>> = element.elements().filter(|child| child.is(name)).collect();
    let english = all.iter().find(|child| child.attr("lang").is_some_and(|l| l.starts_with("en")));
    let chosen = english.or(all.first());
    chosen.map(|child| child.text().trim().to_owned()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Read {
        Metadata::read(Standard::Ocf, text).expect("it can be used")
    }

    fn agent(version: &str, inner: &str) -> String {
        format!("<resource-agent name='a'><version>{version}</version>{inner}</resource-agent>")
    }

    #[test]
    fn everything_that_an_agent_says() {
        let read = read(
            "<?xml version='1.0'?>\n<!DOCTYPE resource-agent SYSTEM \"ra-api-1.dtd\">\n
             <resource-agent name='Web' version='0.9'><version> 1.1 </version>
             <longdesc lang='de'>Lang</longdesc><longdesc lang='en'> long
             text </longdesc><shortdesc lang='en'>short</shortdesc>
             <parameters><parameter name='mode' required='1' unique-group='g' reloadable='true'>
               <longdesc lang='en'>l</longdesc><shortdesc>s</shortdesc>
               <content type='select' default='fast'><option value='fast'/><option value='slow'/>
               </content></parameter>
               <parameter name='key' unique='1' private='1' deprecated='yes'><content type='string'/></parameter>
               <parameter name='passwd'/><parameter/></parameters>
             <actions><action name='monitor' timeout='20s' interval='10' depth='0' role='Master'
               start-delay='1s'/><action/></actions></resource-agent>",
        );
        let metadata = &read.metadata;
        assert_eq!((&*metadata.name, &*metadata.agent_version), ("Web", "0.9"));
        assert_eq!((&*metadata.ocf_version, &*metadata.shortdesc), ("1.1", "short"));
        assert!(metadata.longdesc.starts_with("long"));
        let mode = metadata.parameter("mode").expect("there");
        assert_eq!(mode.options, ["fast", "slow"]);
        assert_eq!((&*mode.kind, mode.default.as_deref()), ("select", Some("fast")));
        assert!(mode.required && mode.reloadable && !mode.private && !mode.deprecated);
        assert_eq!(mode.uniqueness, Uniqueness::Group("g".into()));
        let key = metadata.parameter("key").expect("there");
        assert!(key.private && key.deprecated);
        assert_eq!((key.uniqueness.clone(), key.default.clone()), (Uniqueness::Alone, None));
        // The agent says itself which are private.
        assert!(!metadata.parameter("passwd").expect("there").private);
        let monitor = metadata.action("monitor").expect("there");
        assert_eq!(monitor.role.as_deref(), Some("Promoted"));
        assert_eq!(
            (monitor.interval.as_deref(), monitor.start_delay.as_deref()),
            (Some("10"), Some("1s"))
        );
        assert_eq!(
            read.complaints,
            ["Ignoring a parameter without a name", "Ignoring an action without a name"]
        );
    }

    #[test]
    fn passwords_are_private_where_nothing_is_said_to_be() {
        let text = agent(
            "1.0",
            "<parameters><parameter name='passwd'/><parameter name='user'/>
            <parameter name='username'/></parameters>",
        );
        let private: Vec<bool> =
            read(&text).metadata.parameters.iter().map(|p| p.private).collect();
        assert_eq!(private, [true, true, false]);
    }

    #[test]
    fn reloading_by_version() {
        let actions =
            "<parameters><parameter name='u' unique='1'/><parameter name='r' reloadable='1'/>
            </parameters><actions><action name='reload'/><action name='reload-agent'/></actions>";
        let of = |version: &str| {
            let read = read(&agent(version, actions));
            let metadata = read.metadata;
            let restarts = metadata.parameters.iter().map(|p| metadata.restarts_for(p)).collect();
            (
                metadata.supports_reload_agent(),
                metadata.supports_legacy_reload(),
                restarts,
                read.complaints.len(),
            )
        };
        assert_eq!(of("1.1"), (true, false, vec![true, false], 0));
        assert_eq!(of("1.10"), (true, false, vec![true, false], 0));
        assert_eq!(of("1.0"), (false, true, vec![true, false], 1));
        assert_eq!(of(""), (false, true, vec![true, false], 2));
        assert_eq!(of("2.0"), (true, false, vec![true, false], 1));
        let neither =
            read(&agent("1.1", "<parameters><parameter name='u' unique='1'/></parameters>"));
        assert!(!neither.metadata.restarts_for(&neither.metadata.parameters[0]));
    }

    #[test]
    fn broken_descriptions_are_refused_and_say_why() {
        let refused =
            |text: &str| Metadata::read(Standard::Ocf, text).expect_err("refused").to_string();
        for text in ["", "usage: agent start|stop", "<!-- <resource-agent/> -->"] {
            assert!(refused(text).starts_with("Metadata is not valid XML: "), "{text}");
        }
        assert_eq!(refused("<html/>"), "Metadata begins with <html>, not <resource-agent>");
    }

    #[test]
    fn nothing_but_a_name_is_a_description() {
        let read = read("\n <resource-agent name='x'/>");
        assert_eq!(read.metadata.parameters, []);
        assert!(!read.metadata.supports_reload_agent() && !read.metadata.supports_legacy_reload());
        assert_eq!(read.complaints.len(), 1);
        let fence =
            "<resource-agent name='fence_x' shortdesc='Fences'><parameters/></resource-agent>";
        let fence = Metadata::read(Standard::Other, fence).expect("good");
        assert_eq!((&*fence.metadata.shortdesc, fence.complaints.len()), ("Fences", 0));
    }

    #[test]
    fn any_damage_is_an_error_or_a_description_and_never_a_panic() {
        let whole = agent(
            "1.1",
            "<parameters><parameter name='a' unique='1'><content type='x'/></parameter>
            </parameters><actions><action name='start' timeout='5'/></actions>",
        );
        for cut in 0..whole.len() {
            let _ = Metadata::read(Standard::Ocf, &whole[..cut]);
            let mut bytes = whole.clone().into_bytes();
            bytes[cut] = bytes[cut].wrapping_add(1) & 0x7f;
            let _ = Metadata::read(Standard::Ocf, &String::from_utf8_lossy(&bytes));
        }
    }
}
