//! The parsed command line of `crm_resource`.

use std::time::Duration;

use super::command::{AgentAction, ClusterCommand, Command};
use super::error::UsageError;
use crate::arguments::ParsedArgs;
use crate::option_lists::OptionTable;

/// Names and values in the order in which they were set.
pub(super) type Parameters = Vec<(String, String)>;

/// A resource agent, as `--class`, `--provider` and `--agent` or a configured resource name it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct AgentSpec {
    pub(super) class: Option<String>,
    pub(super) provider: Option<String>,
    pub(super) agent: Option<String>,
}

/// The kind of attribute that the `--*-parameter` commands work on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum AttributeKind {
    /// A parameter of the resource agent.
    #[default]
    Instance,
    Meta,
    Utilization,
    /// An XML attribute of the resource's element, such as `description`.
    Element,
}

impl AttributeKind {
    /// The name of the XML element that contains such `nvpair` elements.
    pub(super) fn set_element(self) -> &'static str {
        match self {
            Self::Instance | Self::Element => "instance_attributes",
            Self::Meta => "meta_attributes",
            Self::Utilization => "utilization",
        }
    }
}

/// The command, and the options that modify it.
#[derive(Debug, Default)]
pub(super) struct Args {
    pub(super) command: Command,
    /// Each option that selects a command, with that command. Only the last one takes effect.
    pub(super) selectors: Vec<(&'static str, Command)>,
    /// Whether `--resource` was given. Its value is in `command`.
    pub(super) has_resource: bool,
    pub(super) node: Option<String>,
    /// The agent to run instead of a configured resource.
    pub(super) agent: Option<AgentSpec>,
    /// The parameters for `agent`, from `--option`.
    pub(super) agent_parameters: Parameters,
    /// The value for `OCF_CHECK_LEVEL`.
    pub(super) check_level: Option<i32>,
    /// `--timeout`: 0 if it is not given, and negative if it is invalid.
    pub(super) timeout_ms: i64,
    pub(super) quiet: bool,
    pub(super) verbosity: usize,
    /// Whether `--list-options` includes advanced and deprecated options.
    pub(super) all: bool,
    pub(super) expired: bool,
    pub(super) force: bool,
    pub(super) recursive: bool,
    pub(super) explain: bool,
    pub(super) promoted: bool,
    pub(super) lifetime: Option<String>,
    pub(super) operation: Option<String>,
    pub(super) interval: Option<String>,
    /// The name of the resource's XML element, such as `primitive`.
    pub(super) resource_type: Option<String>,
    pub(super) attribute_kind: AttributeKind,
    /// `--set-name`
    pub(super) set_id: Option<String>,
    /// `--nvpair`
    pub(super) nvpair_id: Option<String>,
    /// `--parameter-value`
    pub(super) value: Option<String>,
    pub(super) xml_file: Option<String>,
}

impl Args {
    /// Interprets the options in order. The last command wins.
    ///
    /// A mandatory resource that is missing is left empty here. [`super::validate`] rejects that
    /// later, because upstream reports other errors first.
    pub(super) fn parse(parsed: &ParsedArgs) -> Result<Self, UsageError> {
        // `--resource` may follow the command that it belongs to.
        let resource = parsed.value("resource");
        let mut args = Self { has_resource: resource.is_some(), ..Self::default() };
        for (name, value) in &parsed.options {
            match args.parse_command(name, value, resource)? {
                Some(command) => args.selectors.push((name, command)),
                None => args.parse_modifier(name, value)?,
            }
        }
        if args.timeout_ms < 0 && feature_set().has_tools_of_3_0_0() {
            return Err(UsageError::InvalidTimeout { option: parsed.spelling("timeout").into() });
        }
        args.command = match args.selectors.last() {
            Some((_, command)) => command.clone(),
            None if args.explain => {
                ClusterCommand::Why { resource: resource.map(Into::into) }.into()
            }
            None => Command::default(),
        };
        Ok(args)
    }

    /// `--timeout`, if it is positive.
    pub(super) fn timeout(&self) -> Option<Duration> {
        u64::try_from(self.timeout_ms).ok().filter(|ms| *ms > 0).map(Duration::from_millis)
    }

    /// The command that an option selects, or `None` for any other option. As upstream, the check
    /// level and the recursion of `--stack` stay in effect if a later command replaces this one.
    fn parse_command(
        &mut self,
        option: &str,
        value: &str,
        resource: Option<&str>,
    ) -> Result<Option<Command>, UsageError> {
        use ClusterCommand as Cluster;
        let optional = resource.map(str::to_owned);
        let execute = |action| Command::Execute { action, resource: resource.map(str::to_owned) };
        let (resource, name) = (resource.unwrap_or_default().to_owned(), value.to_owned());
        Ok(Some(match option {
            "list-options" => Command::ListOptions(parse_topic(value)?),
            "list-standards" => Command::ListStandards,
            "list-ocf-providers" => Command::ListProviders { agent: None },
            "list-ocf-alternatives" => Command::ListProviders { agent: Some(name) },
            "list-agents" => Command::ListAgents { spec: name },
            "show-metadata" => Command::ShowMetadata { spec: name },
            "validate" => {
                self.set_check_level(value)?;
                execute(AgentAction::Validate)
            }
            "force-check" => {
                self.set_check_level(value)?;
                execute(AgentAction::Check)
            }
            "force-start" => execute(AgentAction::Start),
            "force-stop" => execute(AgentAction::Stop),
            "force-promote" => execute(AgentAction::Promote),
            "force-demote" => execute(AgentAction::Demote),
            "wait" => Command::Wait,
            "list" => Cluster::List.into(),
            "list-raw" => Cluster::ListRaw.into(),
            "list-cts" => Cluster::ListCts.into(),
            "list-operations" => {
                Cluster::ListOperations { resource: optional, active_only: true }.into()
            }
            "list-all-operations" => {
                Cluster::ListOperations { resource: optional, active_only: false }.into()
            }
            "query-xml" => Cluster::QueryXml { resource, expand_template: true }.into(),
            "query-xml-raw" => Cluster::QueryXml { resource, expand_template: false }.into(),
            "get-parameter" => Cluster::GetParameter { resource, name }.into(),
            "get-property" => Cluster::GetProperty { resource, name }.into(),
            "locate" => Cluster::Locate { resource }.into(),
            "constraints" => Cluster::Constraints { resource }.into(),
            "stack" => {
                self.recursive = true;
                Cluster::Constraints { resource }.into()
            }
            "why" => Cluster::Why { resource: optional }.into(),
            "digests" => Cluster::Digests { resource }.into(),
            "set-parameter" => Cluster::SetParameter { resource, name }.into(),
            "delete-parameter" => Cluster::DeleteParameter { resource, name }.into(),
            "set-property" => Cluster::SetProperty { resource, name }.into(),
            "delete" => Cluster::Delete { resource }.into(),
            "move" => Cluster::Move { resource }.into(),
            "ban" => Cluster::Ban { resource }.into(),
            "clear" => Cluster::Clear { resource: optional }.into(),
            "cleanup" => Cluster::Cleanup { resource: optional }.into(),
            "refresh" => Cluster::Refresh { resource: optional }.into(),
            "fail" => Cluster::Fail { resource }.into(),
            "restart" => Cluster::Restart { resource }.into(),
            _ => return Ok(None),
        }))
    }

    fn parse_modifier(&mut self, option: &str, value: &str) -> Result<(), UsageError> {
        let text = || Some(value.to_owned());
        match option {
            "class" => self.agent.get_or_insert_default().class = text(),
            "provider" => self.agent.get_or_insert_default().provider = text(),
            "agent" => self.agent.get_or_insert_default().agent = text(),
            "option" => {
                let (name, value) = parse_agent_parameter(value)?;
                set_parameter(&mut self.agent_parameters, name, value);
            }
            "timeout" => self.timeout_ms = pcmk_types::interval::milliseconds(value).unwrap_or(-1),
            "quiet" => self.quiet = true,
            "verbose" => self.verbosity += 1,
            "all" => self.all = true,
            "expired" => self.expired = true,
            "node" | "host-uname" => self.node = text(),
            "force" => self.force = true,
            "recursive" => self.recursive = true,
            "explain" => self.explain = true,
            "promoted" | "master" => self.promoted = true,
            "lifetime" => self.lifetime = text(),
            "operation" => self.operation = text(),
            "interval" => self.interval = text(),
            "resource-type" => self.resource_type = text(),
            "meta" => self.attribute_kind = AttributeKind::Meta,
            "utilization" => self.attribute_kind = AttributeKind::Utilization,
            "element" => self.attribute_kind = AttributeKind::Element,
            "set-name" => self.set_id = text(),
            "nvpair" => self.nvpair_id = text(),
            "parameter-value" => self.value = Some(ha_xml::escape_controls(value)),
            "xml-file" => self.xml_file = text(),
            _ => {}
        }
        Ok(())
    }

    /// An omitted level keeps the previous one.
    fn set_check_level(&mut self, value: &str) -> Result<(), UsageError> {
        if !value.is_empty() {
            let invalid = |_| UsageError::InvalidCheckLevel { value: value.to_owned() };
            self.check_level = Some(value.trim_start().parse().map_err(invalid)?);
        }
        Ok(())
    }
}

fn parse_topic(value: &str) -> Result<OptionTable, UsageError> {
    match value {
        "fencing" => Ok(OptionTable::Fencing),
        "primitive" => Ok(OptionTable::Primitive),
        _ => Err(UsageError::InvalidOptionType),
    }
}

/// Splits `NAME=VALUE`. Pacemaker accepts an empty value since 3.0.2.
fn parse_agent_parameter(text: &str) -> Result<(&str, &str), UsageError> {
    let pair = text.split_once('=').filter(|(name, value)| {
        !name.is_empty() && (!value.is_empty() || feature_set().has_tools_of_3_0_2())
    });
    pair.ok_or(UsageError::InvalidAgentParameter)
}

/// Queries the cluster's feature set, which selects the upstream release to imitate.
pub(super) fn feature_set() -> pcmk_types::FeatureSet {
    crate::cib_source::feature_set("crm_resource")
}

/// Appends a parameter, and removes any earlier one of the same name.
pub(super) fn set_parameter(parameters: &mut Parameters, name: &str, value: &str) {
    parameters.retain(|(known, _)| known != name);
    parameters.push((name.to_owned(), value.to_owned()));
}

#[cfg(test)]
mod tests {
    use super::*;

    const WHY: Command = Command::Cluster(ClusterCommand::Why { resource: None });

    fn parse(options: &[(&'static str, &str)]) -> Result<Args, UsageError> {
        let options = options.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        Args::parse(&ParsedArgs { options, ..ParsedArgs::default() })
    }

    #[test]
    fn the_last_command_wins() {
        let args = parse(&[("list-standards", ""), ("list-agents", "ocf")]).expect("valid");
        assert_eq!(args.command, Command::ListAgents { spec: "ocf".into() });
        let args = parse(&[]).expect("valid");
        assert_eq!(args.command, Command::Cluster(ClusterCommand::List));
    }

    #[test]
    fn parameters_need_a_name_and_a_value() {
        let args = parse(&[("option", "a=1"), ("option", "b=x=y"), ("option", "a=2")]);
        let pairs = [("b", "x=y"), ("a", "2")].map(|(n, v)| (n.to_owned(), v.to_owned()));
        assert_eq!(args.expect("valid").agent_parameters, pairs);
        for bad in ["a", "=b", "a=", ""] {
            assert!(parse(&[("option", bad)]).is_err(), "{bad}");
        }
    }

    #[test]
    fn explain_implies_why_unless_a_command_is_given() {
        let args = parse(&[("explain", "")]).expect("valid");
        assert_eq!(args.command, WHY);
        for command in ["list", "locate"] {
            assert_ne!(parse(&[(command, ""), ("explain", "")]).expect("valid").command, WHY);
        }
    }

    #[test]
    fn the_check_level_is_an_optional_integer() {
        let level = |value| parse(&[("validate", value)]).map(|args| args.check_level);
        assert_eq!((level(""), level("10"), level("-1")), (Ok(None), Ok(Some(10)), Ok(Some(-1))));
        assert!(level("x").is_err());
    }
}
