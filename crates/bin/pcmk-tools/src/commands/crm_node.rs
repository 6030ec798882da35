//! `crm_node`: shows the controller's view of nodes and quorum, and removes a node.
//!
//! The options are those of Pacemaker 2.1.9. The messages and exit statuses are those of 2.1.5,
//! from which 2.1.9 differs only in wording.

mod spare_id;

use std::cmp::Ordering;
use std::time::{Duration, Instant};

use ha_xml::{Document, Element, NodeRef};
use pcmk_proto::attrd::Request;
use pcmk_proto::cib::{Call, CallOptions, Operation};
use pcmk_types::boolean::is_true;
use pcmk_types::codes::{ExitCode, ReturnCode};
use planner::Removal;
use sched_model::UnpackOptions;

use crate::arguments::{Opt, ParsedArgs};
use crate::cib_source::{CibSource, query_xpath};
use crate::daemons::request::{self, Recipient, Reply, RequestError, Task};
use crate::daemons::{attrd, fencer};
use crate::errno::EINVAL;
use crate::output::Output;
use crate::tool::{Invocation, OUTPUT_GROUP, OptionGroup, Tool, VERBOSE_IGNORED};

const TOOL: &str = "crm_node";

/// How long `--remove` waits for the node to leave the membership, because the administrator may
/// have stopped it only a moment ago.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long `--remove` waits for the resources on a removed remote or guest node to stop.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);
const LEAVE_POLL_INTERVAL: Duration = Duration::from_millis(250);

const COMMANDS: OptionGroup = OptionGroup {
    help: "help-commands",
    title: "Commands",
    options: &[
        Opt::new("cluster-id", 'i', "Print the local node's ID"),
        Opt::new(
            "list",
            'l',
            "List the ID, name and state of every cluster node that the controller knows",
        ),
        Opt::new("name", 'n', "Print the local node's name as the cluster knows it"),
        Opt::new("partition", 'p', "Print the names of the members of the local partition"),
        Opt::new("quorum", 'q', "Print 1 if the local partition has quorum, otherwise 0"),
        Opt::new("name-for-id", 'N', "Print the name of the node with this ID").takes("ID"),
        Opt::new(
            "remove",
            'R',
            "Remove a stopped node, by name or ID, from the CIB and the daemons' caches (requires \
             --force)",
        )
        .takes("NODE"),
    ],
};

const ADDITIONAL: OptionGroup = OptionGroup {
    help: "help-additional",
    title: "Command Modifiers",
    options: &[Opt::new("force", 'f', "Confirm --remove"), Opt::new("corosync", 'C', "")],
};

const OPTIONS: &[Opt] = &[Opt::new("quiet", 'Q', "Accepted for compatibility; has no effect")];

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: TOOL,
        operands: "",
        summary: "show node names, membership and quorum, or remove a node",
        verbose_help: VERBOSE_IGNORED,
        groups: &[OUTPUT_GROUP, COMMANDS, ADDITIONAL],
        options: OPTIONS,
    };
    let Invocation { parsed, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    let code = match Command::parse(&parsed).and_then(|command| execute(command, &mut output)) {
        Ok(()) => ExitCode::OK,
        Err(error) => {
            output.error(&error.to_string());
            error.exit_code()
        }
    };
    output.finish(code)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Command<'a> {
    ClusterId,
    List,
    Name,
    Partition,
    Quorum,
    /// As in Pacemaker, an ID that is 0 or not a number means the local node, and is `None`.
    NameForId(Option<u32>),
    /// The node's name or ID.
    Remove(&'a str),
}

impl<'a> Command<'a> {
    /// If several commands are given, the last one is used. It must not replace a removal.
    fn parse(parsed: &'a ParsedArgs) -> Result<Self, NodeError> {
        let mut commands = parsed.options.iter().filter_map(|(name, value)| {
            Some(match *name {
                "cluster-id" => Self::ClusterId,
                "list" => Self::List,
                "name" => Self::Name,
                "partition" => Self::Partition,
                "quorum" => Self::Quorum,
                "name-for-id" => Self::NameForId(value.trim().parse().ok().filter(|id| *id > 0)),
                "remove" => Self::Remove(value),
                _ => return None,
            })
        });
        let last = commands.next_back();
        if commands.any(|command| matches!(command, Self::Remove(_)) && Some(command) != last) {
            return Err(NodeError::DroppedRemoval);
        }
        match last {
            None => Err(NodeError::NoCommand),
            Some(Self::Remove(_)) if !parsed.has("force") => Err(NodeError::ForceRequired),
            Some(command) => Ok(command),
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum NodeError {
    #[error("Usage:\n  crm_node [OPTION...]; crm_node --help-all lists the options")]
    NoCommand,
    #[error(
        "The supplied command is considered dangerous.  To prevent accidental destruction of the \
         cluster, the --force flag is required in order to proceed."
    )]
    ForceRequired,
    #[error("crm_node: --remove cannot be followed by another command. Run them separately")]
    DroppedRemoval,
    #[error(transparent)]
    Controller(#[from] RequestError),
    #[error("Node is not known to cluster")]
    UnknownNode,
    #[error(
        "crm_node: Node {0} is a member of the cluster, and removing it would start its resources \
         a second time elsewhere. Stop Pacemaker and Corosync on it first"
    )]
    StillMember(String),
    #[error(
        "crm_node: Resources may be active on node {0}, and removing it would start \
         them a second time elsewhere. Stop them or fence the node first. If it is off, or you \
         have stopped them by hand, run `stonith_admin --confirm {0}`"
    )]
    MayBeActive(String),
    /// `node` is the name or "by ID", and `store` is the daemon or the CIB.
    #[error("crm_node: Could not purge node {node} from {store}: {}", .code.text())]
    Purge { node: String, store: &'static str, code: ReturnCode },
}

impl NodeError {
    fn exit_code(&self) -> ExitCode {
        match self {
            Self::NoCommand | Self::ForceRequired | Self::DroppedRemoval => ExitCode::USAGE,
            Self::Controller(error) => error.code().exit(),
            Self::UnknownNode => ExitCode::NOHOST,
            Self::StillMember(_) | Self::MayBeActive(_) => ExitCode::UNSAFE,
            Self::Purge { code, .. } => code.exit(),
        }
    }
}

fn execute(command: Command<'_>, output: &mut Output) -> Result<(), NodeError> {
    match command {
        // An agent needs the name of the node that its resource runs on, which may be a guest node.
        Command::Name => match std::env::var("OCF_RESKEY_CRM_meta_on_node") {
            Ok(name) => print_name(&name, "0", output),
            Err(_) => query_name(None, output)?,
        },
        Command::NameForId(id) => query_name(id, output)?,
        Command::ClusterId => {
            let info = node_info(None)?;
            let id = info.attr("id").unwrap_or_default();
            output.line(id);
            output.element(Element::new("node-info").with("nodeid", id));
        }
        Command::Quorum => {
            let is_quorate = node_info(None)?.attr("have-quorum").is_some_and(is_true);
            output.line(if is_quorate { "1" } else { "0" });
            output.element(Element::new("cluster-info").with("quorum", is_quorate.to_string()));
        }
        Command::List => {
            let nodes = sorted(known_nodes()?);
            output.element(nodes_xml(&nodes));
            for KnownNode { name, id, state, .. } in &nodes {
                output.line(&format!("{id} {name} {state}"));
            }
        }
        Command::Partition => {
            let members = sorted(known_nodes()?.into_iter().filter(KnownNode::is_member).collect());
            output.element(nodes_xml(&members));
            let names: Vec<&str> = members.iter().map(|node| node.name.as_str()).collect();
            if !names.is_empty() {
                output.line(&names.join(" "));
            }
        }
        Command::Remove(node) => remove(node)?,
    }
    Ok(())
}

/// Queries the node with this ID, or else the local node. The reply has a `uname`.
fn node_info(id: Option<u32>) -> Result<Reply, NodeError> {
    let id = id.map(|id| id.to_string());
    let key = id.as_deref().map(|id| ("id", id));
    let reply =
        request::call(TOOL, Recipient::LocalController, Task::NodeInfo, key.as_slice(), None)?;
    if reply.attr("uname").is_some() { Ok(reply) } else { Err(NodeError::UnknownNode) }
}

fn query_name(id: Option<u32>, output: &mut Output) -> Result<(), NodeError> {
    let info = node_info(id)?;
    print_name(info.attr("uname").unwrap_or_default(), info.attr("id").unwrap_or("0"), output);
    Ok(())
}

fn print_name(name: &str, id: &str, output: &mut Output) {
    output.line(name);
    output.element(Element::new("node-info").with("nodeid", id).with("uname", name));
}

/// An entry of the controller's node cache.
struct KnownNode {
    name: String,
    id: String,
    /// `member` or `lost`.
    state: String,
    /// Whether Corosync's node list lacks the ID.
    is_unlisted: bool,
}

impl KnownNode {
    fn is_member(&self) -> bool {
        self.state == "member"
    }
}

/// Every cluster node that the local controller has seen, including those that have left.
fn known_nodes() -> Result<Vec<KnownNode>, RequestError> {
    let reply = request::call(TOOL, Recipient::LocalController, Task::ListNodes, &[], None)?;
    let nodes = reply.data().into_iter().flat_map(NodeRef::elements).map(|node| {
        let attr = |name| node.attr(name).unwrap_or_default().to_owned();
        KnownNode {
            name: attr("uname"),
            id: attr("id"),
            state: attr("in_ccm"),
            is_unlisted: is_true(node.attr("unlisted")),
        }
    });
    Ok(nodes.collect())
}

fn nodes_xml(nodes: &[KnownNode]) -> Element {
    Element::new("nodes").with_children(nodes.iter().map(
        |KnownNode { name, id, state, .. }| {
            Element::new("node").with("id", id).with("name", name).with("state", state)
        },
    ))
}

fn sorted(mut nodes: Vec<KnownNode>) -> Vec<KnownNode> {
    nodes.sort_by(|a, b| natural_order(&a.name, &b.name));
    nodes
}

/// Compares names, ignoring case and taking runs of digits as numbers, so that `node2` comes before
/// `node10`.
fn natural_order(one: &str, other: &str) -> Ordering {
    let (mut one, mut other) = (one.as_bytes(), other.as_bytes());
    while let (Some(a), Some(b)) = (one.first(), other.first()) {
        let (lengths, order);
        if a.is_ascii_digit() && b.is_ascii_digit() {
            lengths = (count_digits(one), count_digits(other));
            let value = |digits: &[u8]| {
                let zeros = digits.iter().take_while(|digit| **digit == b'0').count();
                (digits.len() - zeros, digits[zeros..].to_vec())
            };
            let numbers = value(&one[..lengths.0]).cmp(&value(&other[..lengths.1]));
            order = numbers.then(lengths.0.cmp(&lengths.1));
        } else {
            lengths = (1, 1);
            order = a.to_ascii_lowercase().cmp(&b.to_ascii_lowercase());
        }
        if order != Ordering::Equal {
            return order;
        }
        (one, other) = (&one[lengths.0..], &other[lengths.1..]);
    }
    one.len().cmp(&other.len())
}

fn count_digits(text: &[u8]) -> usize {
    text.iter().take_while(|byte| byte.is_ascii_digit()).count()
}

/// Removes a node from the caches of the controller, the attribute manager and the fencer, and then
/// from the CIB.
fn remove(node: &str) -> Result<(), NodeError> {
    // The daemons read "03" as the ID 3, but the membership and the CIB are compared as text.
    let id = node.parse::<i64>().ok().filter(|id| *id > 0).map(|id| id.to_string());
    let (is_id, node) = (id.is_some(), id.as_deref().unwrap_or(node));
    wait_until_left(node)?;
    let label = if is_id { "by ID" } else { node };
    let failed = |store, code| NodeError::Purge { node: label.to_owned(), store, code };
    let mut cib =
        CibSource::open(TOOL).map_err(|code| failed("CIB", code.modern()))?.quiet_if_missing();
    if let Some(name) = wait_until_empty(&mut cib, node).map_err(|code| failed("CIB", code))? {
        spare_id::release_id(&mut cib, &name)?;
        return Err(NodeError::MayBeActive(name));
    }
    let spellings = match is_id {
        true => vec![node.to_owned()],
        false => spellings(&mut cib, node).map_err(|code| failed("CIB", code))?,
    };
    if spellings.is_empty() {
        // The daemons' caches may still have the node, so the removal continues.
        crate::print::print_error(&format!(
            "crm_node: Warning: the CIB has no node named '{node}'\n"
        ));
    }
    let node = spellings.first().map_or(node, String::as_str);
    let attribute = if is_id { "id" } else { "uname" };
    // The daemons must not forget a node that the user's ACLs protect.
    if cib.is_live() {
        delete_from_cib(&mut cib, (attribute, node), CallOptions::DRY_RUN)
            .map_err(|code| failed("CIB", code))?;
    }
    request::send(TOOL, Recipient::LocalController, Task::RemoveNodeCache, &[(attribute, node)])?;
    attrd::call(TOOL, Request::RemoveNode { node, is_id })
        .map_err(|code| failed("attribute manager", code))?;
    fencer::remove_node(TOOL, (attribute, node)).map_err(|code| failed("fencer", code))?;
    for spelling in &spellings {
        delete_from_cib(&mut cib, (attribute, spelling), CallOptions::empty())
            .map_err(|code| failed("CIB", code))?;
    }
    cib.finish().map_err(|code| failed("CIB", code.modern()))
}

/// Fails if the node stays a member. Removing a member would erase its resource history, and the
/// scheduler would start the resources that run there on another node too.
fn wait_until_left(node: &str) -> Result<(), NodeError> {
    let deadline = Instant::now() + LEAVE_TIMEOUT;
    let is_target = |known: &KnownNode| known.name.eq_ignore_ascii_case(node) || known.id == node;
    while known_nodes()?.iter().any(|known| known.is_member() && is_target(known)) {
        if Instant::now() > deadline {
            return Err(NodeError::StillMember(node.to_owned()));
        }
        std::thread::sleep(LEAVE_POLL_INTERVAL);
    }
    Ok(())
}

/// [REM-34] Returns the node's name if resources may stay active on it. `node` may be its ID.
fn wait_until_empty(cib: &mut CibSource, node: &str) -> Result<Option<String>, ReturnCode> {
    let began = Instant::now();
    loop {
        let live = query_xpath(cib, "/cib")?;
        let timeout = match planner::removal(&live, node, UnpackOptions::default()) {
            Removal::Safe => return Ok(None),
            Removal::Draining => DRAIN_TIMEOUT,
            Removal::Unsafe => LEAVE_TIMEOUT,
        };
        if began.elapsed() > timeout {
            let state = cib_status::nodes(live.root()).find(|it| it.id() == node);
            return Ok(Some(state.map_or(node, |it| it.name()).to_owned()));
        }
        std::thread::sleep(LEAVE_POLL_INTERVAL);
    }
}

/// The ways in which the CIB spells a node's name, the configured one first. Deletes match
/// attribute values exactly, while node names are case-insensitive.
fn spellings(cib: &mut CibSource, name: &str) -> Result<Vec<String>, ReturnCode> {
    let document = query_xpath(cib, "/cib")?;
    let nodes = document.root().child("configuration").and_then(|all| all.child("nodes"));
    let sections = nodes.into_iter().chain(document.root().child("status"));
    let names = sections.flat_map(NodeRef::elements).filter_map(|node| node.attr("uname"));
    let mut spellings: Vec<String> =
        names.filter(|known| known.eq_ignore_ascii_case(name)).map(str::to_owned).collect();
    spellings.dedup();
    Ok(spellings)
}

/// Deletes the node's entries in the configuration and in the status.
fn delete_from_cib(
    cib: &mut CibSource,
    (attribute, value): (&str, &str),
    options: CallOptions,
) -> Result<(), ReturnCode> {
    for (section, element) in [("nodes", "node"), ("status", "node_state")] {
        let mut input = Document::new(element).map_err(|_| EINVAL)?;
        let root = input.root().id();
        input.set_attr(root, attribute, value).map_err(|_| EINVAL)?;
        let call = Call::new(Operation::Delete).with(CallOptions::SYNC_CALL | options);
        cib.execute(Call { section: Some(section), data: Some(input.root()), ..call })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_removed_however_its_name_is_spelled() {
        let text = r#"<cib validate-with="pacemaker-3.9" crm_feature_set="3.16.1" epoch="1"
            num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes>
            <node id="1" uname="Alpha"/><node id="2" uname="beta"/></nodes><resources/>
            <constraints/></configuration><status><node_state id="1" uname="alpha"/></status>
            </cib>"#;
        let mut cib = CibSource::in_memory(TOOL, Document::parse(text.as_bytes()).expect("XML"));
        let found = spellings(&mut cib, "ALPHA").expect("a query");
        assert_eq!(found, ["Alpha", "alpha"]);
        for spelling in &found {
            delete_from_cib(&mut cib, ("uname", spelling), CallOptions::empty()).expect("a delete");
        }
        assert_eq!(spellings(&mut cib, "alpha"), Ok(vec![]));
        assert_eq!(spellings(&mut cib, "BETA"), Ok(vec!["beta".to_owned()]));
    }

    #[test]
    fn node_names_sort_in_natural_order() {
        let mut names = ["node10", "Node2", "a", "node1", "10", "9", "node1b", "node02"];
        names.sort_by(|a, b| natural_order(a, b));
        assert_eq!(names, ["9", "10", "a", "node1", "node1b", "Node2", "node02", "node10"]);
    }
}
