//! Parses the output of an agent's `meta-data` action.

use std::cmp::Ordering;

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;
use pcmk_types::version::compare_versions;

use crate::tolerant::{MetadataError, Recovered, recover};

/// The latest supported version of the OCF standard.
const OCF_VERSION: &str = "1.1";
/// The parameters that are private if an agent marks none as private.
const DEFAULT_PRIVATE: [&str; 3] = ["password", "passwd", "user"];
/// The limit of parameters, and of actions, that are read. Further ones are ignored.
const MAX_ITEMS: usize = 10_000;

/// The standard of the agent whose metadata is parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standard {
    /// An OCF agent, whose `<version>` is checked and determines how it reloads.
    Ocf,
    /// Any other agent with metadata in the same format, such as a fence agent or an init script.
    Other,
}

/// The metadata of an agent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    /// The name that the agent declares.
    pub name: String,
    /// The OCF version that the agent declares, or empty if it declares none.
    pub ocf_version: String,
    /// The version of the agent itself.
    pub agent_version: String,
    pub shortdesc: String,
    pub longdesc: String,
    /// The agent's parameters, in document order.
    pub parameters: Vec<Parameter>,
    /// The agent's actions, in document order. `monitor` may appear several times.
    pub actions: Vec<Action>,
    /// Whether the agent declares OCF 1.1 or later.
    pub(crate) is_1_1: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parameter {
    pub name: String,
    pub shortdesc: String,
    pub longdesc: String,
    /// The type of its value: `string`, `integer`, `boolean`, `select`, ...
    pub kind: String,
    /// The allowed values of a `select`.
    pub options: Vec<String>,
    pub default: Option<String>,
    pub required: bool,
    pub uniqueness: Uniqueness,
    /// Whether the agent can apply a new value with `reload-agent`, without a restart.
    pub reloadable: bool,
    /// Whether its value is sensitive, such as a password.
    pub private: bool,
    pub deprecated: bool,
}

/// Whether a parameter's value must differ between the resources that use the agent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Uniqueness {
    /// Resources may share a value.
    #[default]
    None,
    /// The value must be unique (`unique`, OCF 1.0). Changing it also rules out a legacy reload.
    Unique,
    /// The combination of all values in the named `unique-group` must be unique.
    Group(String),
}

/// An action that the agent supports, with its recommended settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Action {
    pub name: String,
    /// The recommended timeout as written in the metadata, such as `20s`.
    pub timeout: Option<String>,
    pub interval: Option<String>,
    pub start_delay: Option<String>,
    /// The value of `OCF_CHECK_LEVEL`.
    pub depth: Option<String>,
    /// The role that the action applies to. `Master` and `Slave` are translated to `Promoted` and
    /// `Unpromoted`.
    pub role: Option<String>,
}

/// Usable metadata, with the problems that were found in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ParsedMetadata {
    pub metadata: Metadata,
    /// Log messages about problems that do not prevent the use of the metadata.
    pub warnings: Vec<String>,
}

impl Metadata {
    /// Parses the output of an agent's `meta-data` action.
    ///
    /// # Errors
    /// The text contains no `resource-agent` element, or is too large.
    pub fn parse(standard: Standard, text: &str) -> Result<ParsedMetadata, MetadataError> {
        let Recovered { document, repair } = recover(text.as_bytes())?;
        let root = document.root();
        if !root.is("resource-agent") {
            return Err(MetadataError::WrongRoot { name: root.name().to_owned() });
        }
        let mut parsed = ParsedMetadata::default();
        parsed.warnings.extend(repair.map(|repair| format!("Metadata was repaired: {repair}")));
        parsed.parse_header(standard, root);
        parsed.parse_parameters(root);
        parsed.parse_actions(root);
        Ok(parsed)
    }

    pub fn parameter(&self, name: &str) -> Option<&Parameter> {
        self.parameters.iter().find(|parameter| parameter.name == name)
    }

    /// The first action with this name.
    pub fn action(&self, name: &str) -> Option<&Action> {
        self.actions.iter().find(|action| action.name == name)
    }

    /// Whether the agent can apply changes of reloadable parameters with `reload-agent`, which OCF
    /// 1.1 introduced.
    pub fn supports_reload_agent(&self) -> bool {
        self.is_1_1 && self.action("reload-agent").is_some()
    }

    /// Whether the agent applies parameter changes with `reload`, as agents before OCF 1.1 do. From
    /// 1.1 on, that action reloads the service's own configuration.
    pub fn supports_legacy_reload(&self) -> bool {
        let is_reload = |action: &Action| action.name.eq_ignore_ascii_case("reload");
        !self.is_1_1 && self.actions.iter().any(is_reload)
    }

    /// Whether changing this parameter needs a restart although the agent supports reloads. That
    /// applies to parameters that are not reloadable, or before OCF 1.1 to unique ones.
    pub fn restarts_for(&self, parameter: &Parameter) -> bool {
        if self.supports_reload_agent() {
            return !parameter.reloadable;
        }
        self.supports_legacy_reload() && parameter.uniqueness != Uniqueness::None
    }
}

impl ParsedMetadata {
    fn parse_header(&mut self, standard: Standard, root: NodeRef<'_>) {
        let metadata = &mut self.metadata;
        metadata.name = owned(root.attr("name"));
        metadata.agent_version = owned(root.attr("version"));
        metadata.shortdesc = description(root, "shortdesc");
        if metadata.shortdesc.is_empty() {
            metadata.shortdesc = owned(root.attr("shortdesc"));
        }
        metadata.longdesc = description(root, "longdesc");
        if standard == Standard::Other {
            return;
        }
        let version = root.child("version").map(NodeRef::text).unwrap_or_default();
        let version = version.trim();
        metadata.is_1_1 = !version.is_empty() && compare_versions(version, "1.1") != Ordering::Less;
        metadata.ocf_version = version.to_owned();
        if version.is_empty() {
            self.warnings.push("The metadata does not specify an OCF version".into());
        } else if compare_versions(version, "2") != Ordering::Less {
            self.warnings.push(format!(
                "The agent uses OCF {version} and may not work: the supported version is \
                 {OCF_VERSION}"
            ));
        }
    }

    fn parse_parameters(&mut self, root: NodeRef<'_>) {
        let Some(list) = root.child("parameters") else { return };
        for element in list.elements().filter(|child| child.is("parameter")).take(MAX_ITEMS) {
            match parse_parameter(element) {
                Some(parameter) => self.metadata.parameters.push(parameter),
                None => self.warnings.push("Ignoring a parameter without a name".into()),
            }
        }
        let parameters = &mut self.metadata.parameters;
        if !parameters.iter().any(|parameter| parameter.private) {
            for parameter in parameters {
                parameter.private = DEFAULT_PRIVATE.contains(&parameter.name.as_str());
            }
        }
    }

    fn parse_actions(&mut self, root: NodeRef<'_>) {
        let Some(list) = root.child("actions") else { return };
        for element in list.elements().filter(|child| child.is("action")).take(MAX_ITEMS) {
            match parse_action(element) {
                Some(action) => self.metadata.actions.push(action),
                None => self.warnings.push("Ignoring an action without a name".into()),
            }
        }
        let metadata = &self.metadata;
        if metadata.action("reload-agent").is_some() && !metadata.is_1_1 {
            self.warnings.push(
                "Ignoring the reload-agent action: the agent does not declare OCF 1.1".into(),
            );
        }
    }
}

fn parse_parameter(element: NodeRef<'_>) -> Option<Parameter> {
    let name = element.attr("name").filter(|name| !name.is_empty())?;
    let content = element.child("content");
    let options = content.into_iter().flat_map(|content| content.elements().collect::<Vec<_>>());
    let options = options.filter(|option| option.is("option")).filter_map(|o| o.attr("value"));
    let group = element.attr("unique-group").filter(|group| !group.is_empty());
    let uniqueness = match group {
        Some(group) => Uniqueness::Group(group.to_owned()),
        None if is_true(element.attr("unique")) => Uniqueness::Unique,
        None => Uniqueness::None,
    };
    Some(Parameter {
        name: name.to_owned(),
        shortdesc: description(element, "shortdesc"),
        longdesc: description(element, "longdesc"),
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

fn parse_action(element: NodeRef<'_>) -> Option<Action> {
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

/// The trimmed text of a child element. If there are several languages, English is preferred.
fn description(element: NodeRef<'_>, name: &str) -> String {
    let all: Vec<NodeRef<'_>> = element.elements().filter(|child| child.is(name)).collect();
    let english = all.iter().find(|child| child.attr("lang").is_some_and(|l| l.starts_with("en")));
    let chosen = english.or(all.first());
    chosen.map(|child| child.text().trim().to_owned()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> ParsedMetadata {
        Metadata::parse(Standard::Ocf, text).expect("it can be used")
    }

    fn agent(version: &str, inner: &str) -> String {
        format!("<resource-agent name='a'><version>{version}</version>{inner}</resource-agent>")
    }

    #[test]
    fn all_fields_are_parsed() {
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
        assert_eq!((key.uniqueness.clone(), key.default.clone()), (Uniqueness::Unique, None));
        // The agent marks another parameter as private, so the default does not apply.
        assert!(!metadata.parameter("passwd").expect("there").private);
        let monitor = metadata.action("monitor").expect("there");
        assert_eq!(monitor.role.as_deref(), Some("Promoted"));
        assert_eq!(
            (monitor.interval.as_deref(), monitor.start_delay.as_deref()),
            (Some("10"), Some("1s"))
        );
        assert_eq!(
            read.warnings,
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
                read.warnings.len(),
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
            |text: &str| Metadata::parse(Standard::Ocf, text).expect_err("refused").to_string();
        for text in ["", "usage: agent start|stop", "<!-- <resource-agent/> -->"] {
            assert!(refused(text).starts_with("Metadata is not valid XML: "), "{text}");
        }
        assert_eq!(refused("<html/>"), "Metadata begins with <html>, not <resource-agent>");
    }

    #[test]
    fn metadata_with_only_a_name_is_accepted() {
        let read = read("\n <resource-agent name='x'/>");
        assert_eq!(read.metadata.parameters, []);
        assert!(!read.metadata.supports_reload_agent() && !read.metadata.supports_legacy_reload());
        assert_eq!(read.warnings.len(), 1);
        let fence =
            "<resource-agent name='fence_x' shortdesc='Fences'><parameters/></resource-agent>";
        let fence = Metadata::parse(Standard::Other, fence).expect("good");
        assert_eq!((&*fence.metadata.shortdesc, fence.warnings.len()), ("Fences", 0));
    }

    #[test]
    fn any_damage_is_an_error_or_a_description_and_never_a_panic() {
        let whole = agent(
            "1.1",
            "<parameters><parameter name='a' unique='1'><content type='x'/></parameter>
            </parameters><actions><action name='start' timeout='5'/></actions>",
        );
        for cut in 0..whole.len() {
            let _ = Metadata::parse(Standard::Ocf, &whole[..cut]);
            let mut bytes = whole.clone().into_bytes();
            bytes[cut] = bytes[cut].wrapping_add(1) & 0x7f;
            let _ = Metadata::parse(Standard::Ocf, &String::from_utf8_lossy(&bytes));
        }
    }
}
