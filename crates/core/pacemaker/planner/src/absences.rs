//! [REM-28] Remote nodes that are connected again only once their port accepts connections.

use std::collections::BTreeSet;

use cib_status::{Held, History, Hold, NodeState, Selection, Subject, cluster_nodes, nodes};
use ha_xml::NodeRef;
use pcmk_types::{Task, ocf};

use crate::guests::{guest_name, setting};
use crate::parameters::{Parameters, parse_port};
use crate::reach::Constraints;
use crate::remotes::Remotes;
use crate::status::{is_running, may_be_active};
use crate::unreachable::is_earlier;

/// A remote node that is down, and whose connection no graph would start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Absence {
    pub node: String,
    /// The address or host name of its remote executor.
    pub server: String,
    /// The port of its remote executor, or `None` for the default.
    pub port: Option<u16>,
    /// Whether the connection is held because the node has shut down cleanly.
    pub has_shut_down: bool,
    /// The cluster nodes on which a start of the connection has failed.
    pub failed_hosts: Vec<String>,
}

impl Absence {
    /// The hold that keeps the connection stopped, if the node has shut down cleanly.
    pub(crate) fn hold(&self) -> Option<Hold> {
        let Self { node, server, .. } = self;
        self.has_shut_down.then(|| Hold {
            held: Held::Connection,
            resources: Selection::Only(BTreeSet::from([node.clone()])),
            subject: Subject::Node(node.clone()),
            reason: format!(
                "the remote node has shut down, and {server} accepts no connection yet"
            ),
            remedy: format!(
                "Start pacemaker_remote on {node}. The cluster then connects by itself."
            ),
        })
    }
}

pub(crate) fn find(
    cib: NodeRef<'_>,
    remotes: &Remotes,
    constraints: &Constraints<'_>,
) -> Vec<Absence> {
    let down = nodes(cib).filter(|node| node.is_remote() && !node.is_member());
    down.filter_map(|node| absence_of(cib, node, remotes, constraints)).collect()
}

fn absence_of(
    cib: NodeRef<'_>,
    node: NodeState<'_>,
    remotes: &Remotes,
    constraints: &Constraints<'_>,
) -> Option<Absence> {
    let configuration = cib.child("configuration")?;
    let resources = configuration.child("resources")?;
    let connections: Vec<_> = cluster_nodes(cib).filter_map(|it| it.history(node.id())).collect();
    if connections.iter().copied().any(is_running) {
        return None;
    }
    let mut active = node.histories().filter(|it| may_be_active(*it));
    let has_shut_down = node.has_shut_down()
        && !remotes.has_no_host(node.id())
        && active.all(|it| constraints.is_unmanaged_on(it.id(), node.id()));
    let is_connection = |it: &History<'_>| it.is_connection() && it.id() == node.id();
    let Some(History(primitive)) = resources.descendants().map(History).find(is_connection) else {
        return if has_shut_down { absence_of_guest(cib, resources, node.id()) } else { None };
    };
    let parameters = Parameters::of(primitive)?;
    // The scheduler retries after `reconnect_interval`, and `on-fail` may ask for no retry.
    let is_retried = parameters.get("reconnect_interval").is_none_or(is_zero)
        && !configuration.child("op_defaults").into_iter().chain([primitive]).any(forbids_retry);
    let failed = connections.into_iter().filter(|it| is_retried && has_failed_start(*it));
    let failed_hosts: Vec<_> = failed.filter_map(|it| Some(it.node()?.name().to_owned())).collect();
    let (server, port) = parameters.address(node.id());
    (has_shut_down || !failed_hosts.is_empty()).then(|| Absence {
        node: node.id().to_owned(),
        server: server.to_owned(),
        port,
        has_shut_down,
        failed_hosts,
    })
}

/// The absence of a guest that has shut down its remote executor, but not its virtual machine.
fn absence_of_guest(cib: NodeRef<'_>, resources: NodeRef<'_>, guest: &str) -> Option<Absence> {
    let machine = resources.descendants().find(|it| guest_name(*it) == Some(guest))?;
    // Without a monitor, only an attempt to connect reveals that the guest has powered off.
    let id = machine.xml_id().filter(|_| has_monitor(resources, machine))?;
    let mut hosts = cluster_nodes(cib).filter(|host| host.is_member());
    hosts.any(|host| has_kept_running(host, id, guest)).then(|| Absence {
        node: guest.to_owned(),
        server: setting(machine, "remote-addr").unwrap_or(guest).to_owned(),
        port: setting(machine, "remote-port").and_then(parse_port),
        has_shut_down: true,
        failed_hosts: Vec::new(),
    })
}

/// Whether a virtual machine runs on `host`, and has not started since its connection
/// stopped.
fn has_kept_running(host: NodeState<'_>, machine: &str, guest: &str) -> bool {
    let Some(history) = host.history(machine) else { return false };
    let start = history.last_action().filter(|entry| entry.task() == Task::Start);
    let stop = host.history(guest).and_then(History::last_action);
    is_running(history) && start.zip(stop).is_none_or(|(start, stop)| is_earlier(start, stop))
}

/// Whether a primitive or its template has a recurring monitor for the running resource.
fn has_monitor(resources: NodeRef<'_>, primitive: NodeRef<'_>) -> bool {
    let template =
        primitive.attr("template").and_then(|id| resources.child_with_id("template", id));
    let lists = template.into_iter().chain([primitive]).filter_map(|it| it.child("operations"));
    lists.flat_map(NodeRef::elements).any(|op| {
        op.attr("name") == Some("monitor")
            && !op.attr("interval").is_none_or(is_zero)
            && op.attr("enabled").is_none_or(pcmk_types::boolean::is_true)
            && op.attr("role") != Some("Stopped")
    })
}

fn is_zero(interval: &str) -> bool {
    interval.trim().trim_end_matches(char::is_alphabetic).parse() == Ok(0_u32)
}

/// Whether the connection's last failure was a start. A rejected authentication key does not count,
/// because the node's port is then open all the time.
fn has_failed_start(connection: History<'_>) -> bool {
    connection.last_failure().is_some_and(|failure| {
        failure.task() == Task::Start && failure.rc() != Some(ocf::INVALID_PARAM)
    })
}

/// Whether any `on-fail` below `parent` is `block` or `stop`.
fn forbids_retry(parent: NodeRef<'_>) -> bool {
    parent.descendants().filter(|element| element.is_element()).any(|element| {
        let pair = element.attr("value").filter(|_| element.attr("name") == Some("on-fail"));
        matches!(element.attr("on-fail").or(pair), Some("block" | "stop"))
    })
}

#[cfg(test)]
mod tests {
    use pcmk_types::Task;

    use crate::Doubts;

    const SERVER: &str = "<nvpair id='s' name='server' value='192.0.2.7'/>";
    const STOPPED: &str = "<lrm_rsc_op id='far_last_0' operation='stop' interval='0' rc-code='0'/>";

    fn doubts(pairs: &str, connection: &str, state: &str, entries: &str) -> Doubts {
        let history = |id: &str, entries: &str| {
            format!(
                "<lrm><lrm_resources><lrm_resource id='{id}'>{entries}</lrm_resource></lrm_resources></lrm>"
            )
        };
        let cib = format!(
            "<cib><configuration><resources><primitive id='far' provider='pacemaker' type='remote'>\
             <instance_attributes id='i'>{pairs}</instance_attributes></primitive></resources>\
             </configuration><status><node_state id='2' uname='n2' in_ccm='5' crmd='5'>{}\
             </node_state><node_state id='far' remote_node='true' {state}>{}</node_state></status></cib>",
            history("far", connection),
            history("db", entries),
        );
        Doubts::of(&ha_xml::Document::parse(cib.as_bytes()).expect("XML"))
    }

    #[test]
    fn a_connection_is_held_only_after_a_shutdown_that_left_nothing_active() {
        let (stopped, started) = (STOPPED.replace("far", "db"), STOPPED.replace("stop", "start"));
        let (down, rule) = ("in_ccm='0' node_shut_down='1'", format!("<rule id='r'/>{SERVER}"));
        for (pairs, connection, state, entries, is_held) in [
            (SERVER, STOPPED, down, &stopped, true),
            (SERVER, STOPPED, down, &started, false),
            (SERVER, &started, down, &stopped, false),
            (SERVER, STOPPED, "in_ccm='0' node_shut_down='0'", &stopped, false),
            (SERVER, STOPPED, "in_ccm='5' node_shut_down='1'", &stopped, false),
            (&rule, STOPPED, down, &stopped, false),
        ] {
            let doubts = doubts(pairs, connection, state, entries);
            let has_hold = doubts.holds().iter().any(|hold| hold.covers(&Task::Connect, "far"));
            let servers: Vec<_> = doubts.absences().iter().map(|it| it.server.as_str()).collect();
            let expected = Vec::from_iter(is_held.then_some("192.0.2.7"));
            assert_eq!((has_hold, servers), (is_held, expected), "{pairs} {connection} {state}");
        }
    }

    #[test]
    fn failed_starts_are_watched_unless_the_scheduler_retries_or_the_key_is_wrong() {
        let interval = |it| format!("<nvpair id='r' name='reconnect_interval' value='{it}'/>");
        for (pairs, task, rc, expected) in [
            (String::new(), "start", 1, &["n2"][..]),
            (interval("0s"), "start", 1, &["n2"]),
            (interval("60s"), "start", 1, &[]),
            (String::new(), "start", 2, &[]),
            (String::new(), "monitor", 1, &[]),
        ] {
            let entries = format!(
                "<lrm_rsc_op id='far_last_failure_0' operation='{task}' interval='0' \
                 rc-code='{rc}'/>{STOPPED}"
            );
            let doubts = doubts(&pairs, &entries, "in_ccm='0' node_fenced='9'", "");
            let hosts: Vec<_> = doubts.absences().iter().flat_map(|it| &it.failed_hosts).collect();
            assert_eq!(hosts, expected, "{pairs} {task} {rc}");
        }
    }

    #[test]
    fn a_guest_is_held_only_while_its_monitored_machine_keeps_running() {
        let cib = "<cib><configuration><resources><primitive id='vm'><meta_attributes id='m'>\
            <nvpair id='n' name='remote-node' value='far'/>\
            <nvpair id='a' name='remote-addr' value='192.0.2.7'/>\
            <nvpair id='p' name='remote-port' value='99'/></meta_attributes><operations>\
            <op id='o' name='monitor' interval='10s'/></operations></primitive></resources>\
            </configuration><status><node_state id='2' uname='n2' in_ccm='5' crmd='5'><lrm>\
            <lrm_resources><lrm_resource id='vm'><lrm_rsc_op id='vm_last_0' operation='start' \
            interval='0' rc-code='0' transition-key='1:2:0:x'/></lrm_resource>\
            <lrm_resource id='far'><lrm_rsc_op id='far_last_0' operation='stop' interval='0' \
            rc-code='0' transition-key='1:5:0:x'/></lrm_resource></lrm_resources></lrm>\
            </node_state><node_state id='far' remote_node='true' in_ccm='0' node_shut_down='1'/>\
            </status></cib>";
        for (old, new, is_held) in [
            ("", "", true),
            ("'start'", "'migrate_from'", true),
            ("'start'", "'stop'", false),
            ("1:2:0:x", "1:5:0:x", false),
            ("1:2:0:x", "1:6:0:x", false),
            ("'10s'", "'0'", false),
            ("in_ccm='5' crmd='5'", "in_ccm='0' crmd='0'", false),
            ("node_shut_down='1'", "", false),
        ] {
            let cib = cib.replace(old, new);
            let doubts = Doubts::of(&ha_xml::Document::parse(cib.as_bytes()).expect("XML"));
            let has_hold = doubts.holds().iter().any(|hold| hold.covers(&Task::Connect, "far"));
            let watched = doubts.absences().first().map(|it| (it.server.as_str(), it.port));
            let expected = is_held.then_some(("192.0.2.7", Some(99)));
            assert_eq!((has_hold, watched), (is_held, expected), "{old} {new}");
        }
    }
}
