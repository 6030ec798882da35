//! `crm_node`: nodes as the controller knows them, and how to forget one.
//!
//! Options are those of Pacemaker 2.1.9, messages and exit statuses those of 2.1.5,
//! which are the same but for words.

use std::cmp::Ordering;
use std::time::{Duration, Instant};

use ha_xml::Document;
use pcmk_proto::attrd::Request;
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::boolean::is_true;
use pcmk_types::codes::{ExitCode, ReturnCode};

use crate::arguments::Opt;
use crate::attributes::search;
use crate::cib_source::CibSource;
use crate::common::{Group, OUTPUT_GROUP, Started, Tool, VERBOSE_IGNORED};
use crate::daemons::request::{Silence, Whom, ask, ask_attributes, tell, tell_fencer};
use crate::output::Output;
use ha_xml::Element;

const NAME: &str = "crm_node";

const COMMANDS: Group = Group {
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

const ADDITIONAL: Group = Group {
    help: "help-additional",
    title: "Command Modifiers",
    options: &[Opt::new("force", 'f', "Confirm --remove"), Opt::new("corosync", 'C', "")],
};

const OPTIONS: &[Opt] = &[Opt::new("quiet", 'Q', "Accepted for compatibility; has no effect")];

/// Why it ends: the status and the message.
type End = (ExitCode, String);

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: NAME,
        arguments: "",
        summary: "show node names, membership and quorum, or remove a node",
        verbose_help: VERBOSE_IGNORED,
        groups: &[OUTPUT_GROUP, COMMANDS, ADDITIONAL],
        options: OPTIONS,
    };
    let Started { given, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(ended) => return ended,
    };
    let is_command = |name: &str| COMMANDS.options.iter().any(|option| option.long == name);
    let last = given.options.iter().rev().find(|(name, _)| is_command(name));
    let Some((command, value)) = last else {
        output.error("Usage:\n  crm_node [OPTION...]; crm_node --help-all lists the options");
        return output.finish(ExitCode::USAGE);
    };
    let done = match *command {
        "remove" if !given.has("force") => Err((
            ExitCode::USAGE,
            "The supplied command is considered dangerous.  To prevent accidental destruction of \
             the cluster, the --force flag is required in order to proceed."
                .to_owned(),
        )),
        "remove" => remove(value),
        "list" | "partition" => list(*command == "list", &mut output),
        command => info(command, value, &mut output),
    };
    let code = match done {
        Ok(()) => ExitCode::OK,
        Err((code, text)) => {
            output.error(&text);
            code
        }
    };
    output.finish(code)
}

fn end(silence: Silence) -> End {
    (silence.code.exit(), silence.text)
}

/// What the controller knows of one node.
fn info(command: &str, value: &str, output: &mut Output) -> Result<(), End> {
    // Agents of guests' resources are told the name that counts for them.
    if command == "name"
        && let Ok(name) = std::env::var("OCF_RESKEY_CRM_meta_on_node")
    {
        show_name(&name, "0", output);
        return Ok(());
    }
    let id = value.trim().parse::<u32>().ok().filter(|id| command == "name-for-id" && *id > 0);
    let id = id.map(|id| id.to_string());
    let attributes: Vec<_> = id.iter().map(|id| ("id", id.as_str())).collect();
    let node = ask(NAME, Whom::Controller, "node-info", &attributes, None).map_err(end)?;
    let Some(name) = node.attr("uname") else {
        return Err((ExitCode::NOHOST, "Node is not known to cluster".to_owned()));
    };
    match command {
        "cluster-id" => {
            let id = node.attr("id").unwrap_or_default();
            output.line(id);
            output.element(Element::new("node-info").with("nodeid", id));
        }
        "quorum" => {
            let quorate = node.attr("have-quorum").is_some_and(is_true);
            output.line(if quorate { "1" } else { "0" });
            let quorate = if quorate { "true" } else { "false" };
            output.element(Element::new("cluster-info").with("quorum", quorate));
        }
        _ => show_name(name, node.attr("id").unwrap_or("0"), output),
    }
    Ok(())
}

fn show_name(name: &str, id: &str, output: &mut Output) {
    output.line(name);
    output.element(Element::new("node-info").with("nodeid", id).with("uname", name));
}

/// Every node that was ever seen: name, number, and `member` or `lost`.
fn known() -> Result<Vec<(String, String, String)>, End> {
    let answer = ask(NAME, Whom::Controller, "list-nodes", &[], None).map_err(end)?;
    let attr = |node: ha_xml::NodeRef<'_>, name| node.attr(name).unwrap_or_default().to_owned();
    let nodes = answer.data().into_iter().flat_map(ha_xml::NodeRef::elements);
    Ok(nodes.map(|node| (attr(node, "uname"), attr(node, "id"), attr(node, "in_ccm"))).collect())
}

/// All nodes, or the members of this partition in one line.
fn list(all: bool, output: &mut Output) -> Result<(), End> {
    let mut nodes = known()?;
    nodes.retain(|(_, _, state)| all || state == "member");
    nodes.sort_by(|a, b| by_number(&a.0, &b.0));
    let elements = nodes.iter().map(|(name, id, state)| {
        Element::new("node").with("id", id).with("name", name).with("state", state)
    });
    output.element(Element::new("nodes").with_children(elements));
    if all {
        nodes.iter().for_each(|(name, id, state)| output.line(&format!("{id} {name} {state}")));
    } else if !nodes.is_empty() {
        let names: Vec<&str> = nodes.iter().map(|(name, _, _)| name.as_str()).collect();
        output.line(&names.join(" "));
    }
    Ok(())
}

/// Names in the order of people: numbers in them count as such, case does not.
fn by_number(one: &str, other: &str) -> Ordering {
    let (mut one, mut other) = (one.as_bytes(), other.as_bytes());
    while let (Some(a), Some(b)) = (one.first(), other.first()) {
        let (parts, order);
        if a.is_ascii_digit() && b.is_ascii_digit() {
            parts = (digits(one), digits(other));
            let value = |digits: &[u8]| {
                let zeros = digits.iter().take_while(|digit| **digit == b'0').count();
                (digits.len() - zeros, digits[zeros..].to_vec())
            };
            let numbers = value(&one[..parts.0]).cmp(&value(&other[..parts.1]));
            order = numbers.then(parts.0.cmp(&parts.1));
        } else {
            parts = (1, 1);
            order = a.to_ascii_lowercase().cmp(&b.to_ascii_lowercase());
        }
        if order != Ordering::Equal {
            return order;
        }
        (one, other) = (&one[parts.0..], &other[parts.1..]);
    }
    one.len().cmp(&other.len())
}

fn digits(text: &[u8]) -> usize {
    text.iter().take_while(|byte| byte.is_ascii_digit()).count()
}

/// How long a node that is to be forgotten may take to leave: who removes it has perhaps
/// just stopped it.
const LEAVING: Duration = Duration::from_secs(5);

/// Refuses to have a node forgotten that is a member: what runs there would be started
/// elsewhere, too.
fn refuse_member(node: &str) -> Result<(), End> {
    let patience = Instant::now() + LEAVING;
    let is_member = |(name, id, state): &(String, String, String)| {
        state == "member" && (name.eq_ignore_ascii_case(node) || id == node)
    };
    while known()?.iter().any(is_member) {
        if Instant::now() > patience {
            let text = format!(
                "{NAME}: Node {node} is a member of the cluster, and removing it would start its \
                 resources a second time elsewhere. Stop Pacemaker and Corosync on it first"
            );
            return Err((ExitCode::UNSAFE, text));
        }
        std::thread::sleep(Duration::from_millis(250));
    }
    Ok(())
}

/// All daemons forget a node, and the CIB does.
fn remove(node: &str) -> Result<(), End> {
    refuse_member(node)?;
    let is_id = node.parse::<i64>().is_ok_and(|id| id > 0);
    let label = if is_id { "by ID" } else { node };
    let cannot = |whom: &str, code: ReturnCode| {
        (code.exit(), format!("{NAME}: Could not purge node {label} from {whom}: {}", code.text()))
    };
    let mut cib = CibSource::open(NAME).map_err(|code| cannot("CIB", code.modern()))?.looking();
    let spellings = match is_id {
        true => vec![node.to_owned()],
        false => spellings(&mut cib, node).map_err(|code| cannot("CIB", code))?,
    };
    let node = spellings.first().map_or(node, String::as_str);
    let known_as = (if is_id { "id" } else { "uname" }, node);
    tell(NAME, Whom::Controller, "rm_node_cache", &[known_as]).map_err(end)?;
    ask_attributes(NAME, Request::RemoveNode { node, is_id })
        .map_err(|code| cannot("attribute manager", code))?;
    tell_fencer(NAME, &[known_as]).map_err(|code| cannot("fencer", code))?;
    for spelling in &spellings {
        forget(&mut cib, (known_as.0, spelling)).map_err(|code| cannot("CIB", code))?;
    }
    cib.finish().map_err(|code| cannot("CIB", code.modern()))
}

/// The ways in which the CIB spells a node's name, the configured one first. Deletes match
/// attribute values exactly, while node names are case-insensitive.
fn spellings(cib: &mut CibSource, name: &str) -> Result<Vec<String>, ReturnCode> {
    let whole = search(cib, "/cib")?;
    let nodes = whole.root().child("configuration").and_then(|all| all.child("nodes"));
    let sections = nodes.into_iter().chain(whole.root().child("status"));
    let names = sections.flat_map(ha_xml::NodeRef::elements).filter_map(|node| node.attr("uname"));
    let mut spellings: Vec<String> =
        names.filter(|known| known.eq_ignore_ascii_case(name)).map(str::to_owned).collect();
    spellings.dedup();
    Ok(spellings)
}

fn forget(cib: &mut CibSource, (attribute, value): (&str, &str)) -> Result<(), ReturnCode> {
    for (section, element) in [("nodes", "node"), ("status", "node_state")] {
        let mut input = Document::new(element).map_err(|_| ReturnCode(22))?;
        let root = input.root().id();
        input.set_attr(root, attribute, value).map_err(|_| ReturnCode(22))?;
        let (section, input) = (Some(section), Some(input.root()));
        let options = CallOptions::SYNC_CALL;
        let code = cib.call(Call { section, data: input, options, ..Call::new("cib_delete") }).code;
        if code.0 < 0 {
            return Err(code.modern());
        }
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
        let mut cib = CibSource::in_memory(NAME, Document::parse(text.as_bytes()).expect("XML"));
        let found = spellings(&mut cib, "ALPHA").expect("a query");
        assert_eq!(found, ["Alpha", "alpha"]);
        for spelling in &found {
            forget(&mut cib, ("uname", spelling)).expect("a delete");
        }
        assert_eq!(spellings(&mut cib, "alpha"), Ok(vec![]));
        assert_eq!(spellings(&mut cib, "BETA"), Ok(vec!["beta".to_owned()]));
    }

    #[test]
    fn names_are_in_the_order_of_people() {
        let mut names = ["node10", "Node2", "a", "node1", "10", "9", "node1b", "node02"];
        names.sort_by(|a, b| by_number(a, b));
        assert_eq!(names, ["9", "10", "a", "node1", "node1b", "Node2", "node02", "node10"]);
    }
}
